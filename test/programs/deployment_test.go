//go:build servers

package programs

import (
	"context"
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// site is the server and the node that all runs share. The runs take turns, because roles belong to the whole server: a group that
// served several databases would have more rights than its form gives it.
type site struct {
	node   *node
	server *dbtest.Server
	dir    string // where the tools run
}

func startSite(t *testing.T) *site {
	t.Helper()
	server := dbtest.StartPostgresWith(t, "wal_level=logical", "log_statement=none")
	return &site{node: startNode(t, "76"), server: server, dir: prepareTools(t, server)}
}

// deployment is a new database app, and a mount whose role migrate has one of the forms.
type deployment struct {
	*site
	db     *sql.DB // the administrator's connections to app
	advice string  // what the role's write and "database check" have printed, on one line
}

// deploy sets up a form. All that it creates is removed at the end of the test.
func (s *site) deploy(t *testing.T, f form) *deployment {
	t.Helper()
	attribute := "CREATEROLE"
	if f.superuser {
		attribute = "SUPERUSER"
	}
	t.Cleanup(func() { s.clearServer(t) })
	s.server.Exec(t, "CREATE DATABASE app", "CREATE ROLE leasehold LOGIN "+attribute+" PASSWORD 'of-the-account'")

	connector, err := s.server.Connector(s.server.User, s.server.Password, "app")
	must(t, err)
	db := sql.OpenDB(connector)
	t.Cleanup(func() { db.Close() })

	// The database is not empty, so that a grant on all its tables and sequences has an effect.
	for _, statement := range append([]string{"CREATE TABLE older (id serial PRIMARY KEY)"}, f.setUp...) {
		if _, err := db.Exec(statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}

	s.node.command(t, "secrets", "enable", "-path=postgresql", "-default-lease-ttl=1h", "database")
	t.Cleanup(func() { s.clearNode(t) })
	s.node.command(t, "write", "postgresql/config/main", "plugin_name=postgresql-database-plugin", "allowed_roles=migrate",
		"connection_url=postgresql://{{username}}:{{password}}@"+s.server.Addr+"/app?sslmode=disable",
		"username=leasehold", "password=of-the-account", "password_authentication=scram-sha-256")

	advice := s.node.command(t, append([]string{"write", "postgresql/roles/migrate"}, f.role()...)...)
	advice += s.node.command(t, "database", "check", "postgresql", "main")
	return &deployment{site: s, db: db, advice: strings.Join(strings.Fields(advice), " ")}
}

// clearNode removes the mount, even if it has an irrevocable lease.
func (s *site) clearNode(t *testing.T) {
	must(t, s.node.api.RevokeForce(context.Background(), "postgresql/"))
	s.node.command(t, "secrets", "disable", "postgresql")
}

// clearServer drops the database and all roles but the administrator.
func (s *site) clearServer(t *testing.T) {
	s.server.Exec(t, "DROP DATABASE IF EXISTS app WITH (FORCE)")

	// A role that has granted a membership cannot be dropped before the member, which is the newer of the two.
	s.server.Exec(t, s.server.Column(t, `SELECT format('DROP ROLE %I', rolname) FROM pg_roles
		WHERE rolname !~ '^pg_' AND rolname <> current_user ORDER BY oid DESC`)...)
}

// objectsQuery lists all that was created in a database. Whatever initdb creates has an OID below 16384.
const objectsQuery = `SELECT DISTINCT type || ' ' || identity FROM pg_depend, pg_identify_object(classid, objid, 0) WHERE objid >= 16384`

// job is the result of a command under "leasehold run".
type job struct {
	code    int      // the exit code of run
	output  string   // of the command and of run
	objects []string // what objectsQuery has found after the command, while the lease was still active
}

// run runs a shell command under "leasehold run", with a user of the role. The command must succeed, but run need not.
func (d *deployment) run(t *testing.T, command string) job {
	t.Helper()

	// The list is written only after a success, which tells a failure of the command from one of the revocation.
	list := filepath.Join(t.TempDir(), "objects")
	script := "(" + command + `) && psql -At -c "$1" -o "$2"`

	cmd := exec.Command(d.node.Bin, "run", "-path=postgresql/creds/migrate", "-env=PGUSER=username", "-env=PGPASSWORD=password", "--",
		"sh", "-c", script, "sh", objectsQuery, list)
	cmd.Dir = d.dir
	cmd.Env = append(toolEnvironment(t, d.server, d.dir), "VAULT_ADDR="+d.node.Nodes[0], "VAULT_TOKEN="+d.node.Token)
	output, runErr := cmd.CombinedOutput()

	objects, err := os.ReadFile(list)
	if err != nil {
		t.Fatalf("%s has failed (%v):\n%s", command, runErr, output)
	}
	return job{code: cmd.ProcessState.ExitCode(), output: string(output), objects: strings.Split(strings.TrimSpace(string(objects)), "\n")}
}

// column returns the only column of a query that the administrator runs in app.
func (d *deployment) column(t *testing.T, query string, args ...any) (values []string) {
	t.Helper()
	rows, err := d.db.Query(query, args...)
	must(t, err)
	defer rows.Close()

	for rows.Next() {
		var value string
		must(t, rows.Scan(&value))
		values = append(values, value)
	}
	must(t, rows.Err())
	return values
}
