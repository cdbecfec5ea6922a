//go:build integration

package database_test

import (
	"os"
	"regexp"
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

func TestTheCheckWarnsWherePostgresLogsPasswords(t *testing.T) {
	m := mountBefore(t, "postgres", dbtest.StartPostgresWith(t, "log_statement=none"))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)

	for _, c := range []struct {
		settings       []string
		warned, logged bool
	}{
		{settings: nil},
		{settings: []string{"log_statement = ddl"}, warned: true, logged: true},
		{settings: []string{"log_min_duration_statement = 0"}, warned: true, logged: true},
		{settings: []string{"log_min_duration_statement = '1h'"}, warned: true},
		{settings: []string{"log_min_duration_sample = 0"}, warned: true, logged: true},
		{settings: []string{"log_min_duration_sample = 0", "log_statement_sample_rate = 0"}},
		{settings: []string{"log_transaction_sample_rate = 1"}, warned: true, logged: true},
		{settings: []string{"debug_print_parse = on"}, warned: true, logged: true},
		{settings: []string{"debug_print_rewritten = on"}, warned: true, logged: true},
		{settings: []string{"log_duration = on"}},

		// The server keeps the settings of an extension that is not loaded, but logs nothing.
		{settings: []string{"pgaudit.log = 'ddl, FUNCTION'"}, warned: true},
		{settings: []string{"pgaudit.log = 'all, -function'"}},
		{settings: []string{"pgaudit.log = 'role'"}},
	} {
		m.srv.Exec(t, "ALTER ROLE "+usualAccount+" RESET ALL")
		for _, setting := range c.settings {
			m.srv.Exec(t, "ALTER ROLE "+usualAccount+" SET "+setting)
		}

		advice := m.serverAdvice()
		if c.warned {
			name, _, _ := strings.Cut(c.settings[0], " ")
			wantPart(t, advice, "because of "+name+":")
		} else if strings.Contains(advice, "log") {
			t.Errorf("%q: got the warning %q, want none", c.settings, advice)
		}

		l := m.issue("app")
		if got := strings.Contains(m.srv.Log(), l.password); got != c.logged {
			t.Errorf("%q: the password is in the log: %v, want %v", c.settings, got, c.logged)
		}
	}
}

// The server of the tests logs every statement.
func TestTheManualsConnectionsKeepPasswordsOutOfTheLog(t *testing.T) {
	page, err := os.ReadFile("../../../docs/engines/postgresql.md")
	must(t, err)
	const method = "scram-sha-256"
	commands := regexp.MustCompile(`plugin_name=postgresql(.*\\\n)*.*`).FindAllString(string(page), -1)
	if len(commands) == 0 {
		t.Fatal("the page writes no connection")
	}
	for _, command := range commands {
		wantPart(t, command, "password_authentication="+method)
	}

	m := mountBefore(t, "postgres", dbtest.StartPostgres(t))
	m.connect(m.srv.Addr, fields{"password_authentication": method})
	if got := m.serverAdvice(); strings.Contains(got, "log") {
		t.Errorf("got the warning %q, want none", got)
	}
	m.write("rotate-root/main", nil)
	m.role("app", nil)
	m.issue("app").session()

	verifiers := 0
	for _, match := range regexp.MustCompile(`PASSWORD E?'([^']*)'`).FindAllStringSubmatch(m.srv.Log(), -1) {
		if strings.HasPrefix(match[1], "SCRAM-SHA-256$") {
			verifiers++
		} else if match[1] != usualPassword { // the first one, which no longer works
			t.Errorf("the log has the password %q", match[1])
		}
	}
	if verifiers < 2 {
		t.Errorf("got %d verifiers in the log, want the account's and the login's", verifiers)
	}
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
	wantPart(t, m.serverAdvice(), "general_log")
}

// Aurora's readers have read_only=0.
func TestTheCheckRecognizesAReaderByInnoDBReadOnly(t *testing.T) {
	m := mountBefore(t, "mariadb", dbtest.StartMariaDBWith(t, "--innodb-read-only=1"))
	m.connect(m.srv.Addr, m.superuser())
	wantPart(t, m.problems(), "the database is read-only")
}
