// Package builtin lists the kinds of databases that Leasehold supports. It is the only part of the database engine that imports a dialect.
package builtin

import (
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/mysql"
	"github.com/leasehold/leasehold/backend/engine/database/postgres"
	"github.com/leasehold/leasehold/backend/engine/database/redis"
)

// Kinds has a row for each kind of database, with Vault's plugin names. If a role has no connection yet and no dialect accepts its
// statements, the error of the first row is shown.
var Kinds = []dialect.Kind{
	dialect.SQLKind(postgres.Dialect{}, dialect.Names{
		Product: "PostgreSQL", Plugins: []string{"postgresql-database-plugin"},
		Schemes: []string{"postgresql", "postgres"}, Port: 5432,
	}),
	dialect.SQLKind(mysql.Dialect{}, dialect.Names{
		Product: "MySQL",
		Plugins: []string{"mysql-database-plugin", "mysql-aurora-database-plugin", "mysql-rds-database-plugin", "mysql-legacy-database-plugin"},
		Schemes: []string{"mysql", "mariadb"}, Port: 3306,
	}),
	dialect.DistributedKind(redis.Dialect{}, dialect.Names{
		Product: "Redis", Plugins: []string{"redis-database-plugin", "valkey-database-plugin"},
		Schemes: []string{"redis", "rediss"}, Port: 6379,
	}),
}

// SuggestedPlugins is for the error about an unknown plugin name.
const SuggestedPlugins = "postgresql-database-plugin or mysql-database-plugin, or redis-database-plugin or valkey-database-plugin"
