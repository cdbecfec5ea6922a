//go:build integration

package database_test

import (
	"os"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// serverAdvice returns what check/main says about the server's settings. The connection must be ready in spite of it.
func (m *mount) serverAdvice() string {
	m.t.Helper()
	resp, err := m.do(backend.Write, "check/main", nil)
	must(m.t, err)
	if resp.Data["ready"] != true {
		m.t.Errorf("the connection is not ready: %q", resp.Warnings)
	}
	return strings.Join(resp.Advice, "\n")
}

func TestTheCheckWarnsWherePostgresStoresMD5(t *testing.T) {
	m := mountBefore(t, "postgres", dbtest.StartPostgres(t))
	m.connect(m.srv.Addr, nil)
	if got := m.serverAdvice(); strings.Contains(got, "server's log") {
		t.Errorf("got the warning %q, want none", got)
	}

	m.srv.Exec(t, "ALTER ROLE "+usualAccount+" SET password_encryption = md5")
	wantPart(t, m.serverAdvice(), "password_encryption is md5")
}

func TestTheCheckWarnsWhereTheGeneralLogGetsPasswords(t *testing.T) {
	m := mountBefore(t, "mariadb", dbtest.StartMariaDBWith(t, "--general-log-file=general.log"))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)

	for _, setting := range append([]string{"general_log = 0", "general_log = 1"}, dbtest.ByFlavour(nil, []string{"log_raw = 1"})...) {
		m.srv.Exec(t, "SET GLOBAL "+setting)
		advice, l := m.serverAdvice(), m.issue("app")

		log, _ := os.ReadFile(m.srv.Column(t, "SELECT @@datadir")[0] + "general.log") // absent until it is turned on
		if logged := strings.Contains(string(log), l.password); strings.Contains(advice, "general_log") != logged {
			t.Errorf("%s: got the warning %q, and the password is in the log: %v", setting, advice, logged)
		}
	}
}

// Aurora's readers have read_only=0.
func TestTheCheckRecognizesAReaderByInnoDBReadOnly(t *testing.T) {
	m := mountBefore(t, "mariadb", dbtest.StartMariaDBWith(t, "--innodb-read-only=1"))
	m.connect(m.srv.Addr, m.superuser())
	wantPart(t, m.problems(), "the database is read-only")
}
