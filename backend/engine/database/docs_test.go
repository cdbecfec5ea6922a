//go:build integration

package database_test

import (
	"net"
	"os"
	osexec "os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// The account that each dialect's page describes is no superuser, and is enough for the whole life of a login that has objects and
// sessions (T19, accounts with too many rights).
func TestT19_DocumentedGrantsAreEnough(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		srv := map[string]func(testing.TB) *dbtest.Server{"postgres": dbtest.StartPostgres, "mariadb": dbtest.StartMariaDB}[kind](t)
		m := mountBefore(t, kind, srv)
		create, own := "", ""
		switch kind {
		case "postgres":
			m.srv.Exec(t, documented(t, statement.PostgreSQL)...)
			m.srv.Exec(t, "GRANT CREATE ON SCHEMA public TO app_reader")
			create = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' IN ROLE app_reader`
			own = "CREATE TABLE owned_by_login (id int)"
		case "mariadb":
			m.srv.Exec(t, "CREATE DATABASE app")
			m.srv.Exec(t, documented(t, statement.MySQL)...)
			create = `CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT SELECT ON app.* TO '{{name}}'@'%'`
			own = "SELECT * FROM app.nothing" // a login without the right to create anything
			m.srv.Exec(t, "CREATE TABLE app.nothing (id int)")
			m.srv.Database = "app"
		}

		m.connect(m.srv.Addr, map[string]any{"username": "leasehold", "password": "change-me-by-rotate-root"})
		if got := m.problems(); got != "" {
			t.Errorf("the check says %q", got)
		}

		m.write("rotate-root/main", nil)
		for _, custom := range []string{"", map[string]string{
			"postgres": `DROP ROLE "{{name}}"`,
			"mariadb":  `REVOKE ALL PRIVILEGES, GRANT OPTION FROM '{{name}}'@'%'; DROP USER '{{name}}'@'%'`,
		}[kind]} {
			m.role("app", map[string]any{"creation_statements": create, "revocation_statements": custom})
			l := m.issue("app")
			must(t, l.create(t.Context()))
			must(t, l.renew(t.Context()))

			s := l.session()
			if custom == "" {
				if _, err := s.ExecContext(t.Context(), own); err != nil {
					t.Fatalf("%s: %v", own, err)
				}
			}

			must(t, l.destroy(t.Context()))
			l.wantRefused()
			l.wantLiving(false)
			if s.PingContext(t.Context()) == nil {
				t.Error("a session outlived its login")
			}
			must(t, l.destroy(t.Context()))
		}
	})
}

// The PostgreSQL of docker-compose.yml gives Leasehold's account exactly the rights that docs/engines/postgresql.md describes, and they are
// enough (T19, accounts with too many rights). The script runs as it does in the image.
func TestT19_TheAccountOfTheComposeFileIsEnough(t *testing.T) {
	const script = "../../../scripts/compose/postgres.sql"
	srv := dbtest.StartPostgres(t)
	passwordFile := filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(passwordFile, []byte(`it's"; a \ password`), 0o600))
	programs, err := filepath.Glob("/usr/lib/postgresql/*/bin/psql")
	must(t, err)
	psql := append(programs, "psql")[0]
	host, port, err := net.SplitHostPort(srv.Addr)
	must(t, err)
	run := osexec.Command(psql, "-v", "ON_ERROR_STOP=1", "--username", srv.User, "--no-password", "--no-psqlrc", "--dbname", srv.Database,
		"--host", host, "--port", port, "-f", script)
	run.Env = append(os.Environ(), "ACCOUNT_PASSWORD_FILE="+passwordFile, "PGPASSWORD="+srv.Password,
		"PGOPTIONS=-c default_transaction_read_only=off")
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	text, err := os.ReadFile(script)
	must(t, err)
	for _, want := range documented(t, statement.PostgreSQL) {
		want = strings.Replace(want, "'change-me-by-rotate-root'", ":'password'", 1)
		if !strings.Contains(string(text), want+";\n") {
			t.Errorf("%s has no %q, which docs/engines/postgresql.md has", script, want)
		}
	}
	if got := srv.Column(t, `SELECT rolname FROM pg_roles WHERE rolname IN ('leasehold', 'app_reader')
		AND NOT (rolsuper OR rolcreatedb OR rolreplication OR rolbypassrls)
		AND (rolname = 'leasehold') = (rolcreaterole AND rolcanlogin)`); len(got) != 2 {
		t.Errorf("accounts with the rights they are to have: got %q, want leasehold and app_reader", got)
	}

	m := mountBefore(t, "postgres", srv)
	m.connect(srv.Addr, map[string]any{"username": "leasehold", "password": `it's"; a \ password`})
	m.write("rotate-root/main", nil)
	m.role("readonly", map[string]any{
		"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' IN ROLE app_reader`})
	l := m.issue("readonly")
	s := l.session()
	var name string
	must(t, s.QueryRowContext(t.Context(), "SELECT name FROM items").Scan(&name))
	if _, err := s.ExecContext(t.Context(), "DELETE FROM items"); err == nil {
		t.Error("a login that may read deletes")
	}
	must(t, l.renew(t.Context()))
	must(t, l.destroy(t.Context()))
	l.wantRefused()
	l.wantLiving(false)
}
