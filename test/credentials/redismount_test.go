//go:build integration || faults

package credentials

import (
	"maps"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// redisRules are those of the role app.
var redisRules = []string{"~app:*", "+@read", "+@write"}

// redis mounts the database engine for Redis, with the role app. where has the fields that name the nodes.
func (c *cluster) redis(path string, where map[string]any) *engine {
	c.t.Helper()
	e := &engine{cluster: c, path: path}
	config := map[string]any{"plugin_name": "redis-database-plugin", "username": dbtest.RedisUser, "password": dbtest.RedisPassword,
		"allowed_roles": "*"}
	maps.Copy(config, where)
	e.mount(path, map[string]any{"type": "database"})
	e.write(path+"/config/main", config)
	e.write(path+"/roles/app", map[string]any{"db_name": "main", "creation_statements": redisRules, "default_ttl": "1h"})
	return e
}
