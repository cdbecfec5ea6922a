//go:build integration

package database_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// Transactions set all their properties: the server's defaults may be read-only, or an isolation level with which a query after
// the lock does not see the latest state.
func TestDefaultsOfTheServerDoNotMatter(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		account := m.manager("by_default", "p")
		if kind == "postgres" {
			m.srv.Exec(t, "ALTER ROLE by_default NOSUPERUSER CREATEROLE", "ALTER ROLE by_default SET default_transaction_read_only = on",
				"ALTER ROLE by_default SET default_transaction_isolation = 'repeatable read'",
				"GRANT pg_monitor TO by_default WITH ADMIN OPTION")
		} else {
			m.srv.Exec(t, "SET GLOBAL TRANSACTION READ ONLY")
			defer m.srv.Exec(t, "SET GLOBAL TRANSACTION READ WRITE")
		}

		m.connect(m.srv.Addr, account)
		m.write("rotate-root/main", nil)

		drop := map[string]string{"postgres": `REVOKE pg_monitor FROM "{{name}}"; DROP ROLE "{{name}}"`,
			"mariadb": "DROP USER '{{name}}'@'%'"}[kind]
		for _, custom := range []string{"", drop} {
			m.role("app", map[string]any{"revocation_statements": custom, "creation_statements": creation[kind]})
			l := m.issue("app")
			must(t, l.create(t.Context()))
			must(t, l.renew(t.Context()))
			s := l.session()

			must(t, l.destroy(t.Context()))
			l.wantLiving(false)
			if s.PingContext(t.Context()) == nil {
				t.Error("a session goes on")
			}
		}
	})
}

// If the server is a standby, for example after a failover, the call is repeated soon.
func TestStandbyIsAskedAgain(t *testing.T) {
	m := mountBefore(t, "postgres", dbtest.StartPostgres(t))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")
	must(t, m.srv.Restart(true))
	switch err := l.destroy(t.Context()); {
	case err == nil:
		t.Error("destroy at a standby: got no error")
	case backend.IsPermanent(err):
		t.Errorf("got %v, want an error that is tried again", err)
	case !strings.Contains(err.Error(), "is a read-only standby"):
		t.Errorf("got %v, want an error that names the standby", err)
	}
	wantError(t, l.renew(t.Context()), lease.Upstream, "is a read-only standby")
	must(t, m.srv.Restart(false))
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

// If the account has a right without the grant option, PostgreSQL only warns and grants nothing. The caller gets a warning,
// without the server's message (T24, malicious targets).
func TestRightsThatWereNotGranted(t *testing.T) {
	m := newMount(t, "postgres")
	m.srv.Exec(t, "CREATE TABLE granted (id int)", "CREATE TABLE ungranted (id int)", "CREATE ROLE passes_on LOGIN CREATEROLE PASSWORD 'p'",
		"GRANT SELECT ON granted TO passes_on WITH GRANT OPTION", "GRANT SELECT ON ungranted TO passes_on")
	m.connect(m.srv.Addr, map[string]any{"username": "passes_on", "password": "p"})
	const login = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'; `

	for _, test := range []struct{ statements, want string }{
		{`GRANT SELECT ON granted TO "{{name}}"`, ""},
		{`GRANT SELECT ON granted TO "{{name}}"; GRANT SELECT ON granted, ungranted TO "{{name}}"`, "statement 3 "},
		{`DROP TABLE IF EXISTS not_there; DO $$ BEGIN RAISE WARNING 'hello'; END $$`, ""},
	} {
		m.role("app", map[string]any{"creation_statements": login + test.statements})
		l := m.issue("app")
		got := strings.Join(l.warnings, "\n")
		if (test.want == "") != (got == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got the warnings %q, want %q", test.statements, got, test.want)
		}
		if strings.Contains(got, "ungranted") {
			t.Errorf("%s: the warnings %q name the table ungranted", test.statements, got)
		}

		must(t, l.create(t.Context())) // an existing login only gets a new password
		if len(l.warnings) != 0 {
			t.Errorf("a repeat warns: %q", l.warnings)
		}
		must(t, l.destroy(t.Context()))
	}

	m.srv.Exec(t, "DROP TABLE granted, ungranted", "DROP ROLE passes_on")
}
