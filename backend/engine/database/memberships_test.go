//go:build integration

package database_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// hasGrantOptions reports whether a server is PostgreSQL 16 or later.
func hasGrantOptions(t testing.TB, srv *dbtest.Server) bool {
	return srv.Column(t, "SELECT current_setting('server_version_num')::int >= 160000")[0] == "true"
}

// grantIn returns the statement with which a message ends.
func grantIn(t *testing.T, message string) string {
	t.Helper()
	_, rest, found := strings.Cut(message, "GRANT ")
	if !found {
		t.Fatalf("got %q, want a GRANT in it", message)
	}
	statement, _, _ := strings.Cut(rest, ";")
	return "GRANT " + statement
}

func TestMembershipsOutliveTheLoginThatGrantedThem(t *testing.T) {
	for name, revocation := range map[string]string{
		"no statements": "",
		"DROP ROLE":     `REVOKE own_writer FROM "{{name}}"; DROP ROLE "{{name}}"`,
		"DROP OWNED":    `REASSIGN OWNED BY "{{name}}" TO own_writer; DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`,
	} {
		for _, group := range []string{"own_writer", "migrated"} { // the account administers only the first
			t.Run(name+"/"+group, func(t *testing.T) {
				m := newOwnersMount(t)
				if revocation == "" { // the login is nearer to the group than the role through which the account administers it
					m.srv.Exec(t, "REVOKE own_writer FROM own_keeper", "GRANT own_stranger TO own_other",
						"GRANT own_writer TO own_stranger WITH ADMIN OPTION")
				}
				m.role("app", fields{"revocation_statements": revocation, "creation_statements": `CREATE ROLE "{{name}}" LOGIN CREATEROLE ` +
					`PASSWORD '{{password}}'; GRANT own_writer TO "{{name}}" WITH ADMIN OPTION`})

				l := m.issue("app")
				l.run("CREATE ROLE migrated", "CREATE ROLE permanent", "GRANT "+group+" TO permanent WITH ADMIN OPTION",
					"CREATE TABLE own.t ()")
				defer m.srv.Exec(t, "DROP ROLE permanent, migrated")

				wantMember := func() {
					t.Helper()
					query := fmt.Sprintf("SELECT pg_has_role('permanent', '%s', 'USAGE') AND "+
						"pg_has_role('permanent', '%[1]s', 'MEMBER WITH ADMIN OPTION')", group)
					if m.srv.Column(t, query)[0] != "true" {
						t.Error("the permanent account has lost its membership")
					}
				}

				if group == "migrated" && hasGrantOptions(t, m.srv) {
					l.wantKept("has granted a membership")
					wantMember()
					m.srv.Exec(t, grantIn(t, lease.CutError(l.destroy(t.Context()).Error())))
				}

				must(t, l.destroy(t.Context()))
				l.wantLiving(false)
				wantMember()
				if got := l.dropWarning.Text; strings.Contains(got, "only a superuser") != hasGrantOptions(t, m.srv) {
					t.Errorf("got the warning %q, want one about the new roles from PostgreSQL 16 on", got)
				}
			})
		}
	}
}

// checkProblems returns why check/main is not ready, without its advice.
func (s *statics) checkProblems() []string {
	s.t.Helper()
	resp, err := s.do(backend.Write, "check/main", nil)
	must(s.t, err)
	return resp.Warnings
}

func TestTheCheckFindsUsersThatANewAccountCannotManage(t *testing.T) {
	s := newStatics(t, "postgres")
	s.write("config/main", fields{"username": s.srv.User, "password": s.srv.Password})
	s.write("roles/dynamic", fields{"db_name": "main", "creation_statements": creation[s.kind]})
	issued, err := s.Lessor.Issue(t.Context(), s.Request(s.mount, backend.Read, "creds/dynamic"))
	must(t, err)
	s.create(nil)
	s.srv.Exec(t, "REVOKE "+s.a+" FROM "+usualAccount)

	warnings := s.write("config/main", s.connection(nil))
	for _, user := range []string{issued.Lease.ExternalName(), s.a} {
		if got, want := strings.Contains(warnings, user), hasGrantOptions(t, s.srv); got != want {
			t.Errorf("got the warnings %q, want %s in them: %t", warnings, user, want)
		}
	}

	for _, problem := range s.checkProblems() {
		s.srv.Exec(t, grantIn(t, problem))
	}
	if got := s.checkProblems(); len(got) > 0 {
		t.Errorf("after the grants the check says %q", got)
	}

	s.write("rotate-role/app", nil)
}

func TestALoginOfAnotherAccountLosesItsSessionsAndNamesTheGrant(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, m.superuser())
	m.role("app", nil)
	l := m.issue("app")
	s := l.session()
	m.srv.Exec(t, "CREATE ROLE successor LOGIN CREATEROLE PASSWORD 'of-the-successor' IN ROLE pg_signal_backend")
	defer m.srv.Exec(t, "DROP ROLE successor")
	m.connect(m.srv.Addr, fields{"username": "successor", "password": "of-the-successor"})
	if hasGrantOptions(t, m.srv) {
		wantError(t, l.renew(t.Context()), lease.Upstream, "WITH ADMIN OPTION")
		grant := grantIn(t, lease.CutError(fmt.Sprint(l.destroy(t.Context()))))
		awaitEnded(t, s)
		m.srv.Exec(t, grant)
	}
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

// Whatever the two accounts are to each other, the statements of the check let the new one end the old one's logins.
func TestAfterTheRemediesOfTheCheckASuccessorEndsEveryLogin(t *testing.T) {
	for _, attributes := range []string{"", "NOINHERIT", "IN ROLE " + usualAccount, "NOINHERIT IN ROLE " + usualAccount} {
		t.Run(attributes, func(t *testing.T) {
			s := newStatics(t, "postgres")
			s.srv.Exec(t, "CREATE TABLE inherited ()", "CREATE ROLE heir LOGIN CREATEROLE PASSWORD 'of-the-heir' "+attributes,
				"GRANT SELECT ON inherited TO heir WITH GRANT OPTION")
			defer s.srv.Exec(t, "DROP TABLE inherited", "DROP ROLE heir")
			s.write("roles/app", fields{"db_name": "main",
				"creation_statements": creation[s.kind] + `GRANT SELECT ON inherited TO "{{name}}"`})

			l := s.lease("app")
			alive := s.open(l.shown)

			for line := range strings.Lines(s.write("config/main", fields{"username": "heir", "password": "of-the-heir"})) {
				_, remedy, _ := strings.Cut(line, " run ")
				s.srv.Exec(t, remedy)
			}
			if got := s.checkProblems(); len(got) > 0 {
				t.Errorf("after the remedies the check says %q", got)
			}

			s.revokeLease(l)
			if alive() {
				t.Error("the login's session is left")
			}
			if len(living(t, s.kind, s.srv, l.username)) > 0 {
				t.Error("the login is left")
			}
		})
	}
}

// A session of PostgreSQL sometimes misses a membership that another one has just granted. A trigger makes that certain.
func TestADropThatIsDeniedOnceSucceeds(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	m.srv.Exec(t, "CREATE SEQUENCE public.denials", `CREATE FUNCTION public.deny() RETURNS event_trigger SECURITY DEFINER LANGUAGE plpgsql AS
		$$ BEGIN IF nextval('public.denials') <= 1 THEN RAISE insufficient_privilege; END IF; END $$`,
		"CREATE EVENT TRIGGER deny ON ddl_command_start WHEN TAG IN ('DROP OWNED') EXECUTE FUNCTION public.deny()")
	defer m.srv.Exec(t, "DROP FUNCTION public.deny CASCADE", "DROP SEQUENCE public.denials")
	l := m.issue("app")
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)

	m.srv.Exec(t, "ALTER SEQUENCE public.denials MINVALUE -100 RESTART -100")
	l = m.issue("app")
	l.wantKept("42501")
	m.srv.Exec(t, "ALTER SEQUENCE public.denials RESTART 2")
	must(t, l.destroy(t.Context()))
}
