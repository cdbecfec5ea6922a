//go:build integration

package database_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// startLogging starts a server that logs every statement, and returns a function that reads its log.
func startLogging(t *testing.T, kind string) (*dbtest.Server, func() string) {
	if kind == "postgres" {
		srv := dbtest.StartPostgres(t)
		return srv, srv.Log
	}

	srv := dbtest.StartMariaDBWith(t, "--general-log", "--general-log-file=statements.log")
	return srv, func() string {
		text, err := os.ReadFile(filepath.Join(srv.Dir(), "data", "statements.log"))
		must(t, err)
		return string(text)
	}
}

func TestNoWorkingPasswordReachesTheServersLog(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		srv, log := startLogging(t, kind)
		m := mountBefore(t, kind, srv)
		m.connect(srv.Addr, fields{"password_authentication": "password"})
		m.role("app", nil)

		// The second creation is that of a repeated issuance, which only sets a password.
		l := m.issue("app")
		first := l.password
		must(t, l.create(t.Context()))
		l.session()

		m.write("rotate-root/main", nil)
		root := m.storedFields()["password"].(string)
		session, err := srv.Login(t.Context(), usualAccount, root)
		must(t, err)
		session.Close()

		if !strings.Contains(log(), l.name) {
			t.Fatal("the server does not log the statements")
		}
		for _, password := range []string{first, l.password, root} {
			if strings.Contains(log(), password) {
				t.Errorf("the server's log has the password %s", password)
			}
		}
	})
}

func TestAStaticPasswordDoesNotReachTheLogOfPostgreSQL(t *testing.T) {
	s := newStatics(t, "postgres")
	for _, statements := range []string{"", `DO $$ BEGIN EXECUTE format('ALTER ROLE %I PASSWORD %L', '{{name}}', '{{password}}'); END $$`} {
		s.write("static-roles/app", s.role(fields{"rotation_statements": statements}))
		s.write("rotate-role/app", nil)

		creds := s.creds()
		s.wantWorks(creds, true)
		if strings.Contains(s.srv.Log(), creds.password) {
			t.Errorf("with the statements %q, the server's log has the password", statements)
		}
	}
}

func TestOnlyTheRolesPasswordBecomesAVerifier(t *testing.T) {
	m := newMount(t, "postgres")
	m.srv.Exec(t, "CREATE TABLE issued (password text)",
		"CREATE FUNCTION note(text) RETURNS void LANGUAGE sql AS 'INSERT INTO issued SELECT $1'")
	t.Cleanup(func() { m.srv.Exec(t, "DROP FUNCTION note", "DROP TABLE issued") })
	m.connect(m.srv.Addr, m.superuser())
	m.role("app", fields{"creation_statements": creation["postgres"] + "SELECT note('{{password}}')"})

	l := m.issue("app")
	l.session()
	if got := m.srv.Column(t, "SELECT password FROM issued"); len(got) != 1 || got[0] != l.password {
		t.Errorf("the table has %q, want the password", got)
	}
	must(t, l.destroy(t.Context()))
}

func TestAServerThatStoresMD5GetsNoVerifier(t *testing.T) {
	srv := dbtest.StartPostgres(t)
	m := mountBefore(t, "postgres", srv)
	m.connect(srv.Addr, m.superuser())
	m.role("usual", nil)
	m.role("md5", fields{"creation_statements": "SET LOCAL password_encryption = 'md5';" + creation["postgres"]})
	wantMD5 := func(l *login) {
		t.Helper()
		if got := srv.Column(t, "SELECT left(rolpassword, 3) FROM pg_authid WHERE rolname = $1", l.name); got[0] != "md5" {
			t.Errorf("the password of %s begins with %q, want md5", l.role, got[0])
		}
	}
	wantMD5(m.issue("md5"))

	srv.Exec(t, "ALTER ROLE "+srv.User+" SET password_encryption = 'md5'")
	m.write("reset/main", nil)
	wantMD5(m.issue("usual"))
}

// refusingCreation stands in for an extension that checks passwords, and so refuses verifiers.
const refusingCreation = `DO $$ BEGIN
	CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}';
	IF strpos(current_query(), 'SCRAM-' || 'SHA') > 0 THEN RAISE 'password type is not a plain text'; END IF;
END $$`

func TestAServerThatRefusesHashes(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", fields{"creation_statements": refusingCreation})

	l, err := m.prepare("app")
	must(t, err)
	wantError(t, l.create(t.Context()), lease.Upstream, "password_authentication=plain")
	l.wantLiving(false)

	// A connection of an earlier release goes on.
	m.forgetStored("insists_on_hashes")
	m.wantDefect("")
	for range 2 {
		m.issue("app").session()
		m.wantDefect("password_authentication=plain")
	}

	m.write("config/main", fields{"password_authentication": "plain"})
	m.issue("app").session()
	m.wantDefect("")

	read, err := m.do(backend.Read, "config/main", nil)
	must(t, err)
	if got := read.Data["connection_details"].(map[string]any)["password_authentication"]; got != "plain" {
		t.Errorf("password_authentication reads as %v, want plain", got)
	}
}

func TestAPasswordInTheLogOfPostgresIsHiddenOrWarnedOf(t *testing.T) {
	srv := dbtest.StartPostgres(t)
	m := mountBefore(t, "postgres", srv)
	m.connect(srv.Addr, m.superuser())
	srv.Exec(t, "CREATE FUNCTION make_login(text, text) RETURNS void LANGUAGE plpgsql AS "+
		"$$ BEGIN EXECUTE format('CREATE ROLE %I LOGIN PASSWORD %L', $1, $2); END $$")

	for name, statements := range map[string]string{
		"two in one format": `DO $$ BEGIN EXECUTE format('CREATE ROLE %1$I LOGIN PASSWORD %2$L; GRANT pg_monitor TO %1$I',
			'{{name}}', '{{password}}'); END $$`,
		"variable": `DO $$ DECLARE p text := '{{password}}';
			BEGIN EXECUTE format('CREATE ROLE %I LOGIN PASSWORD %L', '{{name}}', p); END $$`,
		"function": `SELECT make_login('{{name}}', '{{password}}')`,
	} {
		t.Run(name, func(t *testing.T) {
			m.t = t
			written, err := m.do(backend.Write, "roles/app", fields{"db_name": "main", "creation_statements": statements})
			must(t, err)
			checked, err := m.do(backend.Write, "check/main", nil)
			must(t, err)

			var said []string
			for _, resp := range []*backend.Response{written, checked} {
				if resp != nil {
					said = append(append(said, resp.Advice...), resp.Warnings...)
				}
			}

			l := m.issue("app")
			l.session()
			if strings.Contains(srv.Log(), l.password) && !strings.Contains(strings.Join(said, " "), "server's log") {
				t.Errorf("the server's log has the password, and all that was said is %q", said)
			}
		})
	}
}
