//go:build system

package database_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// Managed servers allow no account to KILL, but have a procedure for it. Without both, the error names the missing privilege, and
// the login is dropped all the same.
func TestSessionsAreEndedByAProcedure(t *testing.T) {
	m := newMount(t, "mariadb")
	m.srv.Exec(t, "CREATE USER managed IDENTIFIED BY 'p'", "GRANT CREATE USER, PROCESS ON *.* TO managed",
		"GRANT SELECT ON mysql.user TO managed",
		"GRANT SELECT ON test.* TO managed WITH GRANT OPTION")
	m.connect(m.srv.Addr, map[string]any{"username": "managed", "password": "p"})
	m.role("app", nil)
	l := m.issue("app")
	s := l.session()

	err := l.destroy(t.Context())
	if !backend.IsPermanent(err) {
		t.Errorf("got %v, want a permanent error", err)
	} else if !strings.Contains(err.Error(), dbtest.Respell("grant it CONNECTION ADMIN")) {
		t.Errorf("got %v, want an error that names the privilege", err)
	}
	l.wantLiving(false)

	m.srv.Exec(t, "CREATE PROCEDURE mysql.rds_kill(IN thread BIGINT) SQL SECURITY DEFINER KILL thread",
		"GRANT EXECUTE ON PROCEDURE mysql.rds_kill TO managed")
	must(t, l.destroy(t.Context()))
	if s.PingContext(t.Context()) == nil {
		t.Error("a session goes on")
	}

	m.srv.Exec(t, "DROP PROCEDURE mysql.rds_kill", "DROP USER managed")
}
