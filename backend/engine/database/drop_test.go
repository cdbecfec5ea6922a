//go:build system

package database_test

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// Objects and rights of a login do not prevent its drop, and its objects are not lost.
func TestDropHandsOverWhatTheLoginOwns(t *testing.T) {
	m := newMount(t, "postgres")
	m.srv.Exec(t, "CREATE SCHEMA IF NOT EXISTS owned", "CREATE TABLE IF NOT EXISTS owned.given (id int)", "CREATE ROLE owners")
	m.connect(m.srv.Addr, nil)
	m.srv.Exec(t, "GRANT owners TO "+usualAccount+" WITH ADMIN OPTION", "GRANT CREATE ON SCHEMA owned TO owners",
		"GRANT CREATE ON DATABASE postgres TO owners")
	for _, object := range []string{"SCHEMA owned", "owned.given", "DATABASE postgres"} {
		m.srv.Exec(t, "GRANT ALL ON "+object+" TO "+usualAccount+" WITH GRANT OPTION")
	}

	m.role("app", map[string]any{"creation_statements": []any{
		`CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' IN ROLE owners; GRANT ALL ON SCHEMA owned TO "{{name}}"`,
		`GRANT SELECT ON owned.given TO "{{name}}"; GRANT CONNECT, CREATE ON DATABASE postgres TO "{{name}}"`,
		`ALTER DEFAULT PRIVILEGES IN SCHEMA owned GRANT SELECT ON TABLES TO "{{name}}"`,
	}})

	l := m.issue("app")
	s := l.session()
	for _, statement := range []string{"CREATE TABLE owned.mine (id int)", "INSERT INTO owned.mine VALUES (7)",
		"CREATE SCHEMA private", "BEGIN", "LOCK TABLE owned.mine"} { // with a transaction that holds a lock
		if _, err := s.ExecContext(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}

	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
	if got := m.srv.Column(t, "SELECT id FROM owned.mine"); !slices.Equal(got, []string{"7"}) {
		t.Errorf("the table holds %q, want what the login put there", got)
	}
	if got := m.srv.Column(t, "SELECT tableowner FROM pg_tables WHERE tablename = 'mine'"); !slices.Equal(got, []string{"owners"}) {
		t.Errorf("the table belongs to %q, want the login's group", got)
	}

	m.srv.Exec(t, "DROP SCHEMA owned CASCADE", "DROP SCHEMA private", "DROP OWNED BY owners", "DROP ROLE owners")
}

// A role's own statements drop the login. If it is already gone, that is success, even if the statements would fail (S13,
// revocation may be repeated).
func TestCustomRevocation(t *testing.T) {
	drop := map[string]string{
		"postgres": `REVOKE pg_monitor FROM "{{name}}"; DROP ROLE "{{name}}"`,
		"mariadb":  `REVOKE ALL PRIVILEGES, GRANT OPTION FROM '{{name}}'@'%'; DROP USER '{{name}}'@'%'`,
	}
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", map[string]any{"revocation_statements": drop[kind]})
		l := m.issue("app")
		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
		must(t, l.destroy(t.Context()))

		never, err := m.prepare("app")
		must(t, err)
		must(t, never.destroy(t.Context()))

		// For a deleted role, its statements at the time of the issue are used; otherwise its current ones.
		m.srv.Exec(t, "DROP TABLE IF EXISTS revoked", "CREATE TABLE revoked (name varchar(80))")
		m.role("app", map[string]any{"revocation_statements": []any{drop[kind], map[string]string{
			"postgres": m.noteIn("revoked"), "mariadb": "INSERT INTO test.revoked VALUES ('{{name}}')"}[kind]}})
		leaseData := m.issue("app")
		if _, err := m.do(backend.Delete, "roles/app", nil); err != nil {
			t.Fatal(err)
		}
		must(t, leaseData.destroy(t.Context()))
		leaseData.wantLiving(false)
		if got := m.srv.Column(t, "SELECT name FROM revoked"); !slices.Equal(got, []string{leaseData.name}) {
			t.Errorf("the statements of the deleted role left %q, want the login's name", got)
		}
	})
}

// If the statements keep the login but prevent its use, the lease ends as well.
func TestRevocationMayKeepALoginThatLetsNobodyIn(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", map[string]any{"revocation_statements": `ALTER ROLE "{{name}}" NOLOGIN`})
	l := m.issue("app")
	must(t, l.destroy(t.Context()))
	l.wantRefused()
	l.wantLiving(true)
	m.role("app", map[string]any{"revocation_statements": ""})
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

// A SCRAM password survives a change of the name, so it would go on working there.
func TestALoginThatItsRevocationRenamesIsDisabled(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", map[string]any{"revocation_statements": `ALTER ROLE "{{name}}" RENAME TO "Retired user"`})
	t.Cleanup(func() { m.srv.Exec(t, `DROP OWNED BY "Retired user"`, `DROP ROLE "Retired user"`) })

	l := m.issue("app")
	must(t, l.destroy(t.Context()))

	got := m.srv.Column(t, "SELECT rolcanlogin::text FROM pg_roles WHERE rolname = 'Retired user'")
	if !slices.Equal(got, []string{"false"}) {
		t.Errorf("rolcanlogin of the renamed login: got %q, want false", got)
	}
}

// If the server refuses the creation, nothing is left, and the rollback statements run.
func TestRollback(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		first, _, _ := strings.Cut(creation[kind], ";")
		m.srv.Exec(t, "DROP TABLE IF EXISTS rolled_back", "CREATE TABLE rolled_back (name varchar(80))")
		m.role("app", map[string]any{
			"creation_statements": first + "; GRANT nothing TO nobody_there",
			"rollback_statements": map[string]string{
				"postgres": m.noteIn("rolled_back"),
				"mariadb":  "INSERT INTO test.rolled_back VALUES ('{{name}}'); DROP USER '{{name}}'@'%'",
			}[kind],
		})

		l, err := m.prepare("app")
		must(t, err)
		err = l.create(t.Context())
		if err == nil || !strings.Contains(err.Error(), "make the login: the database returned an error (") {
			t.Errorf("got %v, want an error with the server's code", err)
		} else if !strings.Contains(err.Error(), "statement 2") {
			t.Errorf("got %v, want an error that names the second statement", err)
		}

		l.wantLiving(false)
		if got := m.srv.Column(t, "SELECT name FROM rolled_back"); !slices.Equal(got, []string{l.name}) {
			t.Errorf("the rollback statements left %q, want the login's name once", got)
		}

		must(t, l.destroy(t.Context()))
	})
}

// If the statements create no login of the expected name, the issue fails: the login could never be dropped.
func TestStatementsMustMakeTheLogin(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", map[string]any{"creation_statements": "SELECT '{{name}}'"})
		l, err := m.prepare("app")
		must(t, err)
		if err := l.create(t.Context()); err == nil {
			t.Error("got a login that nobody made")
		}
		m.role("app", map[string]any{"creation_statements": strings.ReplaceAll(creation[kind], "{{name}}", "{{name}}x")})
		l, err = m.prepare("app")
		must(t, err)
		if err := l.create(t.Context()); err == nil {
			t.Error("got a login under another name than the lease's")
		}
		if got := living(t, kind, m.srv, l.name); kind == "postgres" && len(got) != 0 {
			t.Errorf("the transaction left %q", got)
		}
	})
}

// Clients log in continuously while the login is dropped. No session survives the drop, not even one whose password was checked
// just before (S15, a lease is gone only after its credential).
func TestNoSessionSlipsPastTheDrop(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", nil)
		for range 25 {
			l := m.issue("app")

			opened := make([][]*dbtest.Session, 12)
			var wg sync.WaitGroup
			for i := range opened {
				wg.Go(func() {
					for {
						s, err := l.srv.Login(t.Context(), l.name, l.password)
						if err != nil {
							return
						}
						opened[i] = append(opened[i][max(0, len(opened[i])-3):], s)
						if len(opened[i]) > 3 {
							opened[i][0].Close()
						}
					}
				})
			}

			time.Sleep(20 * time.Millisecond)
			must(t, l.destroy(t.Context()))
			wg.Wait()

			for _, s := range slices.Concat(opened...) {
				if err := s.PingContext(t.Context()); err == nil {
					t.Errorf("a session of %s is alive", l.name)
				}
				s.Close()
			}
		}
	})
}

// A client that has passed the check of its role and waits for its database may be the user's, so the drop cannot be confirmed yet.
func TestADropNamesTheClientThatItWaitsFor(t *testing.T) {
	// The unfriendly limit on transactions would end the client's login while the drop waits for it.
	var settings []string
	if dbtest.Unfriendly() {
		settings = []string{"transaction_timeout=0"}
	}

	m := mountBefore(t, "postgres", dbtest.StartPostgresWith(t, settings...))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")
	m.srv.Exec(t, "CREATE DATABASE other", "CREATE ROLE stranger LOGIN PASSWORD 'secret'")

	// This keeps the lock on the database, as CREATE DATABASE ... TEMPLATE does while it copies.
	tx, err := m.srv.DB(t).Begin()
	must(t, err)
	defer tx.Rollback()
	_, err = tx.Exec("ALTER DATABASE other RENAME TO another")
	must(t, err)

	connector, err := m.srv.Connector("stranger", "secret", "other")
	must(t, err)
	db := sql.OpenDB(connector)
	defer db.Close()
	go db.PingContext(t.Context())
	for len(m.srv.Column(t, "SELECT pid FROM pg_locks WHERE locktype = 'object' AND NOT granted")) == 0 {
		time.Sleep(10 * time.Millisecond)
	}

	// An attempt whose time ends during a query reports only that, so there may be several.
	named := false
	for attempt := 0; attempt < 10 && !named; attempt++ {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err = l.destroy(ctx)
		cancel()
		if err == nil {
			t.Fatal("the drop was confirmed while a client was logging in")
		}
		named = strings.Contains(err.Error(), "still logging in")
	}
	if !named {
		t.Errorf("got %v, want the client as the cause", err)
	}

	must(t, tx.Rollback())
	must(t, l.destroy(t.Context()))
}
