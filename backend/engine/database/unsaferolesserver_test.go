//go:build integration

package database_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestAUserThatCannotLogInIsNotIssued(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)

	for _, statements := range []string{
		`CREATE ROLE "{{name}}" PASSWORD '{{password}}'`,
		createLogin + `; ALTER ROLE "{{name}}" NOLOGIN`,
	} {
		m.role("app", fields{"creation_statements": statements})
		l, err := m.prepare("app")
		must(t, err)

		wantError(t, l.create(t.Context()), lease.Upstream, "add LOGIN to CREATE ROLE")
		l.wantLiving(false)
		must(t, l.destroy(t.Context()))
	}

	// These users would authenticate in another way.
	for _, statements := range []string{`CREATE USER "{{name}}"`, `CREATE ROLE "{{name}}" LOGIN PASSWORD NULL`} {
		m.role("app", fields{"creation_statements": statements})
		must(t, m.issue("app").destroy(t.Context()))
	}
}

func TestTheManualsFunctionLogsUsers(t *testing.T) {
	m := newDocumentedMount(t)
	m.srv.Exec(t, documentedIn(t, "docs/engines/postgresql.md", "## Statements that are refused", statement.PostgreSQL)...)
	m.role("app", fields{"creation_statements": createLogin + "; SELECT user_log.add('{{name}}')"})

	l := m.issue("app")

	wantValue(t, m.srv.DB(t), "SELECT name FROM user_log.users", l.name)
	if _, err := l.session().ExecContext(t.Context(), "TABLE user_log.users"); err == nil {
		t.Error("the user can reach the table")
	}
}

func TestAStoredStaticRoleThatWritesToATableRotatesAndIsADefect(t *testing.T) {
	m := newDocumentedMount(t)
	m.srv.Exec(t, "CREATE ROLE reports LOGIN ADMIN leasehold", "CREATE TABLE rotations (name text)", "GRANT ALL ON rotations TO leasehold")
	m.write("static-roles/reports", fields{"db_name": "main", "username": "reports", "rotation_period": "1h",
		"rotation_statements": `ALTER ROLE "{{name}}" PASSWORD '{{password}}'; SELECT ('{{name}}')`})
	m.wantDefects("")

	m.replaceStored("static-roles/reports", "SELECT", "INSERT INTO rotations VALUES")
	m.write("rotate-role/reports", nil)

	wantValue(t, m.srv.DB(t), "TABLE rotations", "reports")
	m.wantDefects("static-roles/reports")

	_, err := m.do(backend.Write, "static-roles/reports", fields{"rotation_period": "2h"})
	wantError(t, err, lease.Invalid, "rotation_statements write to a table")
}
