//go:build system

package docs

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// postgresShell returns a shell on a development server that is set up as docs/engines/postgresql.md says, which is what most guides
// need. The database is on loopback: give atLoopback to a guide that names its host.
func postgresShell(t *testing.T) (*shell, *dbtest.Server) {
	t.Helper()
	postgres := dbtest.StartPostgres(t)
	_, port, _ := strings.Cut(postgres.Addr, ":")
	sh := developmentShell(t, "PGPORT="+port)

	setUp := func(block string) string { return step{page: "engines/postgresql.md", block: block}.find(t).text }
	postgres.Exec(t, "CREATE DATABASE app", setUp("CREATE ROLE app_reader"))

	here := strings.NewReplacer("db.example.com:5432", postgres.Addr, "verify-full", "disable")
	sh.run(setUp("default_ttl=1h max_ttl=24h") + here.Replace(setUp("sslmode=verify-full")))
	return sh, postgres
}

// atLoopback replaces the host of the manual's database.
var atLoopback = []string{"db.example.com", "127.0.0.1"}
