//go:build integration

package credentials

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// lockOutPassword is that of the manual's account. The logins that open a session get it too.
const lockOutPassword = "change-me-by-rotate-root"

// lockOutKind is a database for BenchmarkLockOut.
type lockOutKind struct {
	name, plugin string
	start        func(b *testing.B) (srv *dbtest.Server, creation string)
	setPassword  string // the statement that gives a login a password, with verbs for both
	// These select a row for each login of the role app, for each that can log in, and for each of their sessions.
	existing, open, sessions string
	bare                     func(names, attached []string) (lock, unlock []string)
	tidy                     []string // removes what bare has left behind
}

var lockOutPostgres = lockOutKind{
	name: "PostgreSQL", plugin: "postgresql-database-plugin",
	start: func(b *testing.B) (*dbtest.Server, string) {
		srv := dbtest.StartPostgresWith(b, production...)
		createManualsAccount(b, srv, "postgresql.md")

		// Deriving a verifier for each login would be most of the set-up.
		return srv, `CREATE ROLE "{{name}}" LOGIN VALID UNTIL '{{expiration}}' IN ROLE app_reader`
	},
	setPassword: `ALTER ROLE "%s" PASSWORD '%s'`,
	existing:    "SELECT 1 FROM pg_authid WHERE rolname LIKE '%-app-lh-%'",
	open:        "SELECT 1 FROM pg_authid WHERE rolcanlogin AND rolname LIKE '%-app-lh-%'",
	sessions:    "SELECT 1 FROM pg_stat_activity WHERE usename LIKE '%-app-lh-%'",
	bare: func(names, attached []string) (lock, unlock []string) {
		lock = []string{
			forEach(`ALTER ROLE "%s" NOLOGIN`, names, "; "), // one transaction
			"GRANT " + forEach(`"%s"`, attached, ", ") + " TO CURRENT_USER",
			"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename IN (" + forEach("'%s'", attached, ", ") + ")",
		}
		unlock = []string{forEach(`ALTER ROLE "%s" LOGIN`, names, "; "), "REVOKE " + forEach(`"%s"`, attached, ", ") + " FROM CURRENT_USER"}
		return lock, unlock
	},
	tidy: []string{"VACUUM FULL pg_authid", "ANALYZE"},
}

var lockOutMariaDB = lockOutKind{
	name: "MariaDB", plugin: "mysql-database-plugin",
	start: func(b *testing.B) (*dbtest.Server, string) {
		srv := dbtest.StartMariaDBWith(b, "--performance-schema=ON", "--aria-log-file-size=1G")
		createManualsAccount(b, srv, "mysql.md")
		return srv, "CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT SELECT ON test.* TO '{{name}}'@'%'"
	},
	setPassword: "ALTER USER '%s' IDENTIFIED BY '%s'",
	existing:    "SELECT 1 FROM mysql.global_priv WHERE User LIKE '%-app-lh-%'",
	open:        `SELECT 1 FROM mysql.global_priv WHERE User LIKE '%-app-lh-%' AND Priv NOT LIKE '%"account_locked":true%'`,
	sessions:    "SELECT 1 FROM information_schema.PROCESSLIST WHERE USER LIKE '%-app-lh-%'",
	bare: func(names, attached []string) (lock, unlock []string) {
		alter := "ALTER USER " + forEach("'%s'", names, ", ")
		lock = []string{alter + " ACCOUNT LOCK"}
		for _, name := range attached {
			lock = append(lock, "KILL USER '"+name+"'")
		}
		return lock, []string{alter + " ACCOUNT UNLOCK"}
	},
}

// createManualsAccount runs the first SQL of an engine's page.
func createManualsAccount(b *testing.B, srv *dbtest.Server, page string) {
	text, err := os.ReadFile("../../docs/engines/" + page)
	block := regexp.MustCompile("(?s)```sql\n(.*?);\n```").FindSubmatch(text)
	if block == nil {
		b.Fatalf("%s has no SQL (%v)", page, err)
	}
	srv.Exec(b, strings.Split(strings.ReplaceAll(string(block[1]), "app.*", "test.*"), ";")...)
}

func forEach(format string, names []string, separator string) string {
	parts := make([]string, len(names))
	for i, name := range names {
		parts[i] = fmt.Sprintf(format, name)
	}
	return strings.Join(parts, separator)
}
