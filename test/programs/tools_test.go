//go:build servers

package programs

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// tool is a program that creates a schema, with its migrations in testdata. What it creates decides who may own that afterwards, so the
// tools differ in it.
type tool struct {
	name    string
	command string // for sh, in a copy of testdata
	last    string // one of the last objects that it creates, as objectsQuery names it
}

var tools = []tool{
	// Plain tables.
	{"Django", "cd django && python3 -m django migrate --settings=settings", "table public.shop_order"},
	// A view and a trigger.
	{"Alembic", "cd alembic && python3 -m alembic upgrade head", "trigger touch on public.invoices"},
	// Plain tables and extensions.
	{"ActiveRecord", "ruby activerecord/migrate.rb", "index public.index_posts_on_title"},
	// Schemas of its own, a view, and a SECURITY DEFINER function.
	{"sqitch", "cd sqitch && sqitch deploy db:pg:app", "function ledger.book(integer,numeric)"},
	// Partitions.
	{"pgbench", "pgbench --initialize --quiet --partitions=2 --foreign-keys", "index public.pgbench_accounts_2_pkey"},
	// An extension, partitions, a materialized view and a publication.
	{"pg_restore", "pg_restore --no-owner --exit-on-error --dbname=app pg_restore/dump",
		"publication relation public.readings in publication telemetry"},
}

// prepareTools returns a copy of testdata in which the tools can run. It adds the dump for pg_restore, which must be of the server's
// version.
func prepareTools(t *testing.T, server *dbtest.Server) (dir string) {
	t.Helper()
	dir = t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata")))

	dump := exec.Command("sh", "-ec", `createdb source
		psql -q -v ON_ERROR_STOP=1 -f pg_restore/source.sql source
		pg_dump --format=custom --file=pg_restore/dump source
		dropdb source`)
	dump.Dir = dir
	dump.Env = append(toolEnvironment(t, server, dir), "PGUSER="+server.User, "PGPASSWORD="+server.Password)
	if out, err := dump.CombinedOutput(); err != nil {
		t.Fatalf("make the dump: %v\n%s", err, out)
	}
	return dir
}

// toolEnvironment returns the variables with which a tool finds the database app. They name no user.
func toolEnvironment(t *testing.T, server *dbtest.Server, home string) []string {
	t.Helper()
	host, port, err := net.SplitHostPort(server.Addr)
	must(t, err)
	return append(environment(t, home), "PGHOST="+host, "PGPORT="+port, "PGDATABASE=app", "PGSSLMODE=disable")
}
