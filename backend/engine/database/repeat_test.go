//go:build integration

package database_test

import (
	"bytes"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// A repeated issue replaces the secret of an active lease. The creation statements do not run again: what they created exists,
// and what they need may be gone (S20, a repeated call makes one lease and one credential).
func TestARepeatChangesThePasswordAlone(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.srv.Exec(t, "DROP TABLE IF EXISTS moved", "CREATE TABLE moved (id int)")
		m.role("app", map[string]any{
			"creation_statements": []any{creation[kind], map[string]string{
				"postgres": `GRANT SELECT ON moved TO "{{name}}"`, "mariadb": "GRANT SELECT ON test.moved TO '{{name}}'@'%'"}[kind]},
			"rollback_statements": map[string]string{
				"postgres": `DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`, "mariadb": "DROP USER '{{name}}'@'%'"}[kind],
		})

		l := m.issue("app")
		l.session()
		first := l.password

		m.srv.Exec(t, "DROP TABLE moved") // a migration while the lease is active
		stored := l.internal
		l.intent.Living = true
		must(t, l.create(t.Context()))
		if !bytes.Equal(l.internal, stored) {
			t.Errorf("after the repeat the lease has the data %s, want %s", l.internal, stored)
		}
		l.session()
		if l.password == first {
			t.Error("the repeat returns the first password, which nobody kept")
		}

		must(t, l.destroy(t.Context()))
	})
}

func TestARepeatDoesNotBringBackADroppedLogin(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", nil)
		l := m.issue("app")
		must(t, l.destroy(t.Context()))
		l.intent.Living = true
		wantError(t, l.create(t.Context()), lease.Conflict, "no longer exists")
		if got := living(t, kind, m.srv, l.name); len(got) != 0 {
			t.Errorf("%q is back", got)
		}
	})
}

func TestARepeatKeepsTheRulesOfARedisUser(t *testing.T) {
	s := behindSentinel(t)
	r := s.Request(s.mount, backend.Read, "creds/app")
	r.IdempotencyKey = "k1"
	_, err := s.Lessor.Issue(t.Context(), r)
	must(t, err)
	s.write("roles/app", fields{"creation_statements": "~other:* +@all"})
	again, err := s.Lessor.Issue(t.Context(), r)
	must(t, err)
	user, password := again.Data["username"].(string), again.Data["password"].(string)
	for key, want := range map[string]bool{"app:1": true, "other:1": false} {
		if _, err := s.nodes[0].Try(user, password, "EXISTS", key); (err == nil) != want {
			t.Errorf("read %s: got the error %v, want access: %v", key, err, want)
		}
	}
}

// The rollback statements run only for a login that the refused creation made, never for one that existed before: it may belong
// to a lease by now.
func TestRollbackLeavesALoginOfBefore(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.srv.Exec(t, "DROP TABLE IF EXISTS rolled_back, refused", "CREATE TABLE rolled_back (name varchar(80))",
			"CREATE TABLE refused (id int)")
		m.connect(m.srv.Addr, m.manager("modest", "p"))
		if kind == "postgres" {
			m.srv.Exec(t, "ALTER ROLE modest NOSUPERUSER CREATEROLE", "GRANT ALL ON rolled_back TO modest")
		}

		m.role("app", map[string]any{
			"creation_statements": map[string]string{
				"postgres": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`,
				"mariadb": `CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; ` +
					`GRANT SELECT ON test.refused TO '{{name}}'@'%'`}[kind],
			"rollback_statements": map[string]string{
				"postgres": m.noteIn("rolled_back"),
				"mariadb":  "INSERT INTO test.rolled_back VALUES ('{{name}}'); DROP USER '{{name}}'@'%'"}[kind],
		})

		l := m.issue("app")
		if kind == "postgres" {
			m.srv.Exec(t, `ALTER ROLE "`+l.name+`" SUPERUSER`) // which the account may not change
		} else {
			m.srv.Exec(t, "DROP TABLE refused")
		}

		if err := l.create(t.Context()); err == nil {
			t.Fatal("the second try was not refused: this test proves nothing")
		}
		l.session()
		if got := m.srv.Column(t, "SELECT name FROM rolled_back"); len(got) != 0 {
			t.Errorf("the rollback statements ran for %q, which was there before", got)
		}

		m.connect(m.srv.Addr, m.superuser())
		must(t, l.destroy(t.Context()))
	})
}
