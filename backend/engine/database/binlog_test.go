//go:build integration

package database_test

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// loggedStatements returns the statements in a server's binary log that contain a text.
func loggedStatements(t *testing.T, srv *dbtest.Server, text string) (statements []string) {
	t.Helper()
	rows, err := srv.DB(t).QueryContext(t.Context(), "SHOW BINLOG EVENTS")
	must(t, err)
	defer rows.Close()

	for rows.Next() {
		var other sql.RawBytes
		var info string
		must(t, rows.Scan(&other, &other, &other, &other, &other, &info))
		if !strings.Contains(info, text) {
			continue
		}
		if strings.HasPrefix(info, "use ") {
			_, info, _ = strings.Cut(info, "; ")
		}
		statements = append(statements, info)
	}
	must(t, rows.Err())
	return statements
}

// A point-in-time recovery replays the binary log at a server that may have lost a login already, and stops at the first error.
func TestOurStatementsInTheBinaryLogDoNotNeedTheirLogin(t *testing.T) {
	m := mountBefore(t, "mariadb", dbtest.StartMariaDBWith(t, "--log-bin=binlog", "--server-id=1"))
	m.srv.Exec(t, dbtest.ByFlavour("RESET MASTER", "RESET BINARY LOGS AND GTIDS"))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)

	// The login gets a new password, is locked out, is kept as a definer, and is dropped.
	l := m.issue("app")
	l.intent.Living = true
	must(t, l.create(t.Context()))
	must(t, m.wantLockOut(t, 1, l))
	m.srv.Exec(t, "CREATE DEFINER = '"+l.name+"'@'%' PROCEDURE test.p() DO 1")
	l.wantKept("DEFINER")
	m.srv.Exec(t, "DROP PROCEDURE test.p")
	must(t, l.destroy(t.Context()))

	var replayed []string
	for _, statement := range loggedStatements(t, m.srv, l.name) {
		if verb, _, _ := strings.Cut(statement, " "); verb != "CREATE" && verb != "GRANT" { // those are the role's, or the test's
			m.srv.Exec(t, statement)
			replayed = append(replayed, statement)
		}
	}
	for _, want := range []string{"IDENTIFIED", "ACCOUNT LOCK", "PASSWORD EXPIRE", "DROP USER"} {
		wantPart(t, strings.Join(replayed, "\n"), want)
	}
}
