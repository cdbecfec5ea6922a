//go:build integration

package database_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

const createDefiner = `CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT ALL ON defs.* TO '{{name}}'@'%'`

// newDefinersMount returns a mount with the account of docs/engines/mysql.md, whose role app may do everything in the database defs.
func newDefinersMount(t *testing.T) *mount {
	m := newMount(t, "mariadb")
	m.srv.Exec(t, documented(t, statement.MySQL)...)
	m.srv.Exec(t, "CREATE DATABASE defs", "CREATE TABLE defs.items (n int)", "GRANT ALL ON defs.* TO leasehold WITH GRANT OPTION",
		"GRANT SELECT ON test.* TO leasehold WITH GRANT OPTION")
	t.Cleanup(func() { m.srv.Exec(t, "DROP DATABASE defs", "DROP USER leasehold") })
	m.connect(m.srv.Addr, map[string]any{"username": "leasehold", "password": "change-me-by-rotate-root"})
	m.role("app", map[string]any{"creation_statements": createDefiner + "; GRANT SELECT ON test.* TO '{{name}}'@'%'"})
	return m
}

func TestALoginThatDefinedSomethingStays(t *testing.T) {
	m := newDefinersMount(t)
	for _, c := range []struct{ what, create, use string }{
		{"trigger defs.x", "TRIGGER defs.x BEFORE INSERT ON defs.items FOR EACH ROW SET NEW.n = ABS(NEW.n)",
			"INSERT INTO defs.items VALUES (-1)"},
		{"view defs.x", "VIEW defs.x AS SELECT n FROM defs.items", "SELECT * FROM defs.x"},
		{"procedure defs.x", "PROCEDURE defs.x() DELETE FROM defs.items", "CALL defs.x()"},
		{"function defs.x", "FUNCTION defs.x() RETURNS int RETURN (SELECT COUNT(*) FROM defs.items)", "SELECT defs.x()"},
		{"event defs.x", "EVENT defs.x ON SCHEDULE EVERY 1 DAY DO DELETE FROM defs.items", "DO 1"},
	} {
		for _, statements := range []string{"", "REVOKE ALL PRIVILEGES, GRANT OPTION FROM '{{name}}'@'%'; DROP USER '{{name}}'@'%'"} {
			m.write("roles/app", map[string]any{"revocation_statements": statements})
			l := m.issue("app")
			must(t, m.issue("app").destroy(t.Context())) // what this drop has seen is out of date at the next
			s := l.session()
			l.run("CREATE " + c.create)
			l.wantKept("DEFINER of "+c.what, "another DEFINER, or drop it")
			wantEnded(t, s, true)
			m.srv.Exec(t, c.use, "DROP "+c.what)
			must(t, l.destroy(t.Context()))
			l.wantLiving(false)
		}
	}

	m.write("roles/app", map[string]any{"revocation_statements": "DROP VIEW IF EXISTS defs.scratch; DROP USER '{{name}}'@'%'"})
	l := m.issue("app")
	l.run("CREATE VIEW defs.scratch AS SELECT 1")
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

// The server counts a statement when it begins. One that is still running while another login is dropped must be found later.
func TestADefinitionThatWasUnderWayIsFound(t *testing.T) {
	m := newDefinersMount(t)
	l, other := m.issue("app"), m.issue("app")

	report, err := m.srv.DB(t).Begin()
	must(t, err)
	defer report.Rollback()
	_, err = report.Exec("SELECT * FROM defs.items")
	must(t, err)

	s, created := l.session(), make(chan error, 1)
	go func() {
		_, err := s.ExecContext(t.Context(), "CREATE TRIGGER defs.late BEFORE INSERT ON defs.items FOR EACH ROW SET NEW.n = 1")
		created <- err
	}()
	eventually(t, "a statement that waits", func() bool {
		return len(m.srv.Column(t, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock%'")) > 0
	})

	must(t, other.destroy(t.Context()))
	must(t, report.Commit())
	must(t, <-created)
	l.wantKept("trigger defs.late")

	m.srv.Exec(t, "DROP TRIGGER defs.late")
	must(t, l.destroy(t.Context()))
}

// A comparison drops no definer, not even through an account that cannot see what it defined. Such an account ends other logins.
func TestAComparisonDropsNoDefiner(t *testing.T) {
	m := newDefinersMount(t)
	l, plain, orphan := m.issue("app"), m.issue("app"), m.issue("app")
	l.run("CREATE TRIGGER defs.x BEFORE INSERT ON defs.items FOR EACH ROW SET NEW.n = 1")
	l.intent.LeaseID, orphan.intent.LeaseID = "", ""
	l.wantKept("trigger defs.x")

	m.srv.Exec(t, "CREATE USER earlier IDENTIFIED BY 'of-the-account'", "GRANT CREATE USER, PROCESS, CONNECTION ADMIN ON *.* TO earlier",
		"GRANT SELECT ON mysql.user TO earlier")
	defer m.srv.Exec(t, "DROP USER earlier")
	m.connect(m.srv.Addr, map[string]any{"username": "earlier", "password": "of-the-account"})
	l.wantKept("cannot see", "leasehold database check")
	for _, other := range []*login{plain, orphan} {
		must(t, other.destroy(t.Context()))
		other.wantLiving(false)
	}
	m.srv.Exec(t, "INSERT INTO defs.items VALUES (1)", "DROP TRIGGER defs.x")
	m.connect(m.srv.Addr, nil)
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

func TestSessionsThatCannotBeSeenAreNotReportedAsEnded(t *testing.T) {
	m := newMount(t, "mariadb")
	m.srv.Exec(t, "CREATE USER blind IDENTIFIED BY 'of-the-account'", "GRANT CREATE USER, SELECT ON *.* TO blind WITH GRANT OPTION")
	defer m.srv.Exec(t, "DROP USER blind")
	m.connect(m.srv.Addr, map[string]any{"username": "blind", "password": "of-the-account"})
	m.role("app", nil)
	l := m.issue("app")
	s := l.session()
	wantUnconfirmed := func() {
		t.Helper()
		if err := l.destroy(t.Context()); !backend.IsPermanent(err) {
			t.Errorf("got %v, want a permanent error", err)
		} else if !strings.Contains(err.Error(), "PROCESS") {
			t.Errorf("got %v, want an error that names PROCESS", err)
		}
	}
	wantUnconfirmed()
	l.wantRefused()
	wantEnded(t, s, false)

	next := m.issue("app") // leaves a connection in the pool, which does not get the new privileges
	m.srv.Exec(t, "GRANT PROCESS, CONNECTION ADMIN ON *.* TO blind")
	wantUnconfirmed()
	must(t, l.destroy(t.Context()))
	wantEnded(t, s, true)
	must(t, next.destroy(t.Context()))
}
