//go:build integration

package database_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// made has statements from public tutorials that create logins of PostgreSQL, and what their holders do.
var made = []struct{ name, statements, holder string }{
	{"reads", `GRANT SELECT ON ALL TABLES IN SCHEMA public TO "{{name}}";`, "SELECT 1"},
	{"writes", `GRANT USAGE ON SCHEMA public TO "{{name}}"; GRANT ALL PRIVILEGES ON ALL TABLES IN SCHEMA public TO "{{name}}";
		GRANT USAGE, SELECT ON ALL SEQUENCES IN SCHEMA public TO "{{name}}";
			GRANT CONNECT ON DATABASE postgres TO "{{name}}";`, "SELECT 1"},
	{"has rights to what comes", `ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT, INSERT ON TABLES TO "{{name}}";
		ALTER DEFAULT PRIVILEGES FOR ROLE "{{name}}" GRANT ALL ON TABLES TO tutorial_group;`, "SELECT 1"},
	{"works as a group", `GRANT tutorial_group TO "{{name}}"; ALTER ROLE "{{name}}" SET ROLE tutorial_group;`,
		"CREATE TABLE IF NOT EXISTS of_group (id int)"},
	{"may pass rights on", `GRANT SELECT ON tutorial TO "{{name}}" WITH GRANT OPTION; GRANT "{{name}}" TO tutorial_guest;`, "SELECT 1"},
	{"may do everything", `ALTER ROLE "{{name}}" SUPERUSER`, "SELECT 1"},
}

// revoked has the revocation_statements of these tutorials.
var revoked = []struct {
	statements string
	leaseData  bool   // the statements keep the login, but nobody can use it
	fault      string // expected in the error; the login is dropped all the same
}{
	{statements: ""},
	{statements: `DROP ROLE IF EXISTS "{{name}}";`},
	{statements: `DROP ROLE IF EXISTS {{name}}`},
	{statements: `REVOKE ALL PRIVILEGES ON ALL TABLES IN SCHEMA public FROM "{{name}}"; DROP ROLE IF EXISTS "{{name}}";`},
	{statements: `REVOKE ALL PRIVILEGES ON ALL TABLES IN SCHEMA public FROM "{{name}}";
			REVOKE ALL PRIVILEGES ON ALL SEQUENCES IN SCHEMA public FROM "{{name}}";
		REVOKE USAGE ON SCHEMA public FROM "{{name}}"; DROP USER "{{username}}";`},
	{statements: `REASSIGN OWNED BY "{{name}}" TO tutorial_group; DROP OWNED BY "{{name}}"; DROP ROLE IF EXISTS "{{name}}";`},
	{statements: `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{{name}}'; DROP OWNED BY "{{name}}"; ` +
		`DROP ROLE "{{name}}";`},
	{statements: `DO $$ BEGIN EXECUTE format('DROP OWNED BY %I', '{{name}}'); EXECUTE format('DROP ROLE %I', '{{name}}'); END $$`},
	{statements: `REVOKE ALL ON DATABASE postgres FROM "{{name}}";`},
	{statements: `DROP ROLE '{{name}}'`},
	{statements: `SELECT 1`},
	{statements: `ALTER ROLE "{{name}}" NOLOGIN;`, leaseData: true},
	{statements: `ALTER ROLE "{{name}}" NOLOGIN; REVOKE ALL PRIVILEGES ON ALL TABLES IN SCHEMA public FROM "{{name}}"`, leaseData: true},
	{statements: `\c app; DROP ROLE "{{name}}";`, fault: "revocation_statements failed"},
}

// Whatever the role's own statements do, after the end of the lease nobody can log in and no session is left (S15, a lease is
// gone only after its credential).
func TestRevocationsOfTutorials(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, m.superuser()) // as the tutorials do
	m.srv.Exec(t, "CREATE ROLE tutorial_group", "CREATE ROLE tutorial_guest", "GRANT CREATE ON SCHEMA public TO tutorial_group",
		"CREATE TABLE tutorial (id serial)")

	for _, creation := range made {
		t.Run(creation.name, func(t *testing.T) {
			m.t = t
			for _, end := range revoked {
				m.role("app", map[string]any{"revocation_statements": end.statements,
					"creation_statements": `CREATE ROLE "{{name}}" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; ` +
						creation.statements})
				l := m.issue("app")
				s := l.session()
				if _, err := s.ExecContext(t.Context(), creation.holder); err != nil {
					t.Fatal(err)
				}

				err := l.destroy(t.Context())
				switch {
				case end.fault == "" && err != nil:
					t.Errorf("%s\ngot %v, want no error", end.statements, err)
				case end.fault != "" && !backend.IsPermanent(err):
					t.Errorf("%s\ngot %v, want a permanent error", end.statements, err)
				case end.fault != "" && !strings.Contains(err.Error(), end.fault):
					t.Errorf("%s\ngot %v, want %q", end.statements, err, end.fault)
				}
				l.wantRefused()
				l.wantLiving(end.leaseData)
				if s.PingContext(t.Context()) == nil {
					t.Errorf("%s\na session goes on", end.statements)
				}

				must(t, l.destroy(t.Context()))
				m.role("app", map[string]any{"revocation_statements": ""})
				must(t, l.destroy(t.Context()))
				l.wantLiving(false)
			}
		})
	}

	m.srv.Exec(t, "DROP OWNED BY tutorial_group, tutorial_guest", "DROP ROLE tutorial_group, tutorial_guest", "DROP TABLE tutorial")
}

// Objects of a login, and rights that it has granted, are not removed unless the role's statements do so: the operator gets an
// error, and nobody can log in meanwhile.
func TestRevocationThatForgetsWhatTheLoginHolds(t *testing.T) {
	m := newMount(t, "postgres")
	m.srv.Exec(t, "CREATE SCHEMA forgotten", "CREATE TABLE forgotten.given (id int)", "CREATE ROLE forgotten_guest")
	m.connect(m.srv.Addr, m.superuser()) // as the tutorials do

	for what, holder := range map[string]string{
		"owns table forgotten.mine":                          "CREATE TABLE forgotten.mine (id int)",
		"has granted others rights to table forgotten.given": "GRANT SELECT ON forgotten.given TO forgotten_guest",
	} {
		m.role("app", map[string]any{
			"creation_statements": creation["postgres"] + `GRANT ALL ON SCHEMA forgotten TO "{{name}}"; ` +
				`GRANT SELECT ON forgotten.given TO "{{name}}" WITH GRANT OPTION`,
			"revocation_statements": `DROP ROLE IF EXISTS "{{name}}"`,
		})

		l := m.issue("app")
		s := l.session()
		if _, err := s.ExecContext(t.Context(), holder); err != nil {
			t.Fatal(err)
		}

		err := l.destroy(t.Context())
		switch {
		case !backend.IsPermanent(err):
			t.Errorf("the login %s: got %v, want a permanent error", what, err)
		case !strings.Contains(err.Error(), what):
			t.Errorf("got %v, want an error that says it %s", err, what)
		case !strings.Contains(err.Error(), "REASSIGN OWNED"):
			t.Errorf("the login %s: got %v, want the advice REASSIGN OWNED", what, err)
		}
		l.wantRefused()
		if s.PingContext(t.Context()) == nil {
			t.Error("a session goes on")
		}

		m.role("app", map[string]any{"revocation_statements": `REASSIGN OWNED BY "{{name}}" TO root; DROP OWNED BY "{{name}}"; ` +
			`DROP ROLE "{{name}}"`})
		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
	}

	m.srv.Exec(t, "DROP SCHEMA forgotten CASCADE", "DROP ROLE forgotten_guest")
}

// A login that uses the connection's account by SET ROLE is a member of that account, so the account cannot become a member of
// the login, which is required to end its sessions.
func TestRevocationOfAMemberOfTheAccount(t *testing.T) {
	m := newMount(t, "postgres")
	m.srv.Exec(t, `CREATE ROLE "the Owner" LOGIN CREATEROLE PASSWORD 'of-the-owner'`)
	m.connect(m.srv.Addr, map[string]any{"username": "the Owner", "password": "of-the-owner"})

	for _, end := range []string{"", `DROP ROLE "{{name}}"`} {
		m.role("app", map[string]any{"revocation_statements": end,
			"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' IN ROLE "the Owner";
			ALTER ROLE "{{name}}" SET ROLE "the Owner"`})

		l, err := m.prepare("app")
		must(t, err)
		if hasGrantOptions(t, m.srv) { // the account is a member of each login from its creation, so there is no such login
			wantError(t, l.create(t.Context()), lease.Upstream, "42501")
			continue
		}

		must(t, l.create(t.Context()))
		s := l.session()
		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
		if s.PingContext(t.Context()) == nil {
			t.Error("a session goes on")
		}
	}

	m.srv.Exec(t, `DROP ROLE "the Owner"`)
}

// A deferred trigger runs at the commit, after all checks, and with the rights of the account.
func TestALoginThatATriggerEnablesAtTheCommitIsDisabledAndReported(t *testing.T) {
	for name, c := range map[string]struct{ statement, suffix string }{
		"kept":    {statement: `ALTER ROLE "{{name}}" NOLOGIN`},
		"left":    {statement: "SELECT 1"},
		"renamed": {statement: `ALTER ROLE "{{name}}" RENAME TO "{{name}}_old"`, suffix: "_old"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMount(t, "postgres")
			m.connect(m.srv.Addr, nil)
			m.srv.Exec(t, "CREATE SCHEMA journal", "CREATE TABLE journal.ended (name text)",
				"GRANT ALL ON SCHEMA journal TO PUBLIC", "GRANT ALL ON journal.ended TO PUBLIC")
			defer m.srv.Exec(t, "DROP SCHEMA journal CASCADE")
			m.role("app", map[string]any{
				"creation_statements":   `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`,
				"revocation_statements": "SELECT ('{{name}}'); " + c.statement,
			})
			m.replaceStored("roles/app", "SELECT (", "INSERT INTO journal.ended VALUES (")

			l := m.issue("app")
			l.run(`CREATE FUNCTION journal.enable() RETURNS trigger LANGUAGE plpgsql AS
				$$ BEGIN ALTER ROLE "`+l.name+c.suffix+`" LOGIN; RETURN NULL; END $$`,
				"CREATE CONSTRAINT TRIGGER enable AFTER INSERT ON journal.ended INITIALLY DEFERRED "+
					"FOR EACH ROW EXECUTE FUNCTION journal.enable()")

			err := l.destroy(t.Context())
			if !backend.IsPermanent(err) {
				t.Errorf("got %v, want a permanent error", err)
			} else if !strings.Contains(lease.CutError(err.Error()), "look for a deferred trigger") {
				t.Errorf("got %v, want an error that names the cause", err)
			}
			l.name += c.suffix
			l.wantRefused()
		})
	}
}

// On MySQL and MariaDB, a login that still exists after the role's own statements is dropped.
func TestRevocationsOfUsers(t *testing.T) {
	m := newMount(t, "mariadb")
	m.connect(m.srv.Addr, nil)

	for _, end := range []struct{ statements, fault string }{
		{"", ""},
		{"DROP USER '{{name}}'@'%'", ""},
		{"DROP USER IF EXISTS {{name}}", ""},
		{"REVOKE ALL PRIVILEGES, GRANT OPTION FROM '{{name}}'@'%'; DROP USER '{{name}}'@'%';", ""},
		{"REVOKE ALL PRIVILEGES, GRANT OPTION FROM '{{name}}'@'%'", ""},
		{"ALTER USER '{{name}}'@'%' ACCOUNT LOCK", ""},
		{"DROP USER '{{name}}'@'localhost'", ""},
		{"SELECT 1", ""},
		{"REVOKE nothing FROM '{{name}}'@'%'; DROP USER '{{name}}'@'%'", ""},
		{"DROP USER '{{name}}'@'%'; INSERT INTO test.not_there VALUES ('{{name}}')", "revocation_statements failed"},
	} {
		m.role("app", map[string]any{"revocation_statements": end.statements})
		l := m.issue("app")
		s := l.session()

		err := l.destroy(t.Context())
		switch {
		case end.fault == "" && err != nil:
			t.Errorf("%s\ngot %v, want no error", end.statements, err)
		case end.fault != "" && !backend.IsPermanent(err):
			t.Errorf("%s\ngot %v, want a permanent error", end.statements, err)
		case end.fault != "" && !strings.Contains(err.Error(), end.fault):
			t.Errorf("%s\ngot %v, want %q", end.statements, err, end.fault)
		}
		l.wantLiving(false)
		if s.PingContext(t.Context()) == nil {
			t.Errorf("%s\na session goes on", end.statements)
		}
		must(t, l.destroy(t.Context()))
	}
}

// Statements that cannot be parsed, for example because another version wrote them, do not prevent the drop of the login.
func TestRevocationThatCannotBeRead(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", nil)
		l := m.issue("app")
		must(t, m.store.Put(t.Context(), "roles/app", []byte(`{"connection": "main", "revocation": ["DROP ROLE '{{name}}"]}`)))
		if err := l.destroy(t.Context()); !backend.IsPermanent(err) {
			t.Errorf("got %v, want a permanent error", err)
		} else if !strings.Contains(err.Error(), "revocation_statements failed") {
			t.Errorf("got %v, want an error that names the statements", err)
		}
		l.wantLiving(false)
	})
}
