//go:build integration

package database_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// problems returns the warnings of check/main, one a line.
func (m *mount) problems() string {
	m.t.Helper()
	resp, err := m.do(backend.Write, "check/main", nil)
	must(m.t, err)
	if resp.Data["ready"] != (len(resp.Warnings) == 0) {
		m.t.Errorf("ready is %v with the warnings %q", resp.Data["ready"], resp.Warnings)
	}
	return strings.Join(resp.Warnings, "\n")
}

func setDefaultRole(role, user string) string {
	return "SET DEFAULT ROLE " + role + dbtest.ByFlavour(" FOR ", " TO ") + user
}

// A write warns of all that the account lacks. The statements in the warnings mend it: afterwards a login's whole life works.
func TestTheCheckNamesTheStatementsThatMend(t *testing.T) {
	attributes := []string{"ALTER ROLE checked CREATEROLE", "ALTER ROLE checked INHERIT", "ALTER ROLE checked CONNECTION LIMIT -1"}
	if hasGrantOptions(t, server(t, "postgres")) { // there NOINHERIT does no harm
		attributes = slices.Delete(attributes, 1, 2)
	}
	forDefiners := dbtest.ByFlavour([]string{"SHOW VIEW, TRIGGER, EVENT", "mysql.proc"}, []string{"TRIGGER, EVENT, SHOW_ROUTINE"})

	for _, c := range []struct {
		name, kind   string
		setUp, after []string
		want         []string
	}{
		{"attributes", "postgres", []string{"CREATE ROLE checked LOGIN NOINHERIT CONNECTION LIMIT 3 PASSWORD 'p'"}, nil, attributes},
		{"an attribute of a group", "postgres",
			[]string{"CREATE ROLE checkers CREATEROLE", "CREATE ROLE checked LOGIN PASSWORD 'p' IN ROLE checkers"},
			[]string{"DROP ROLE checkers"}, []string{"ALTER ROLE checked CREATEROLE"}},
		{"a hardened catalog", "postgres", []string{"CREATE ROLE checked LOGIN CREATEROLE PASSWORD 'p'",
			"REVOKE EXECUTE ON FUNCTION pg_terminate_backend FROM PUBLIC", "REVOKE SELECT ON pg_stat_activity FROM PUBLIC"},
			[]string{"GRANT EXECUTE ON FUNCTION pg_terminate_backend TO PUBLIC", "GRANT SELECT ON pg_stat_activity TO PUBLIC",
				"DROP OWNED BY checked"},
			[]string{"pg_stat_activity TO checked", "pg_terminate_backend"}},
		{"no privileges", "mariadb", []string{"CREATE USER checked IDENTIFIED BY 'p' WITH MAX_USER_CONNECTIONS 3"}, nil,
			slices.Concat([]string{"CREATE USER ON *.* TO 'checked'@'%'", "SELECT ON mysql.user", "PROCESS"},
				[]string{dbtest.Respell("CONNECTION ADMIN")}, forDefiners, []string{"MAX_USER_CONNECTIONS"})},
		{"privileges of a role", "mariadb", []string{"CREATE USER checked IDENTIFIED BY 'p'", "CREATE ROLE checkers",
			"GRANT CREATE USER, SELECT, CONNECTION ADMIN, TRIGGER, EVENT ON *.* TO checkers", "GRANT checkers TO checked",
			setDefaultRole("checkers", "checked")},
			[]string{"DROP ROLE checkers"}, []string{"PROCESS"}},
	} {
		t.Run(c.kind+" "+c.name, func(t *testing.T) {
			m := newMount(t, c.kind)
			m.srv.Exec(t, c.setUp...)
			defer m.srv.Exec(t, append(c.after, "DROP USER checked")...)
			if c.kind == "mariadb" {
				m.srv.Exec(t, "GRANT SELECT ON test.* TO checked WITH GRANT OPTION")
			} else {
				m.srv.Exec(t, "GRANT pg_monitor TO checked WITH ADMIN OPTION")
			}

			resp, err := m.do(backend.Write, "config/main",
				map[string]any{"plugin_name": plugins[c.kind], "connection_url": m.srv.URL(m.srv.Addr),
					"username": "checked", "password": "p", "allowed_roles": "*"})
			must(t, err)
			switch {
			case resp == nil:
				t.Fatalf("got no response, want advice about %q", c.want)
			case resp.Data != nil:
				t.Fatalf("data = %v, want only advice", resp.Data)
			case resp.Warnings != nil:
				t.Fatalf("warnings = %q, want only advice", resp.Warnings)
			case len(resp.Advice) != len(c.want):
				t.Fatalf("advice = %q, want one each about %q", resp.Advice, c.want)
			}

			if got, want := m.problems(), strings.Join(resp.Advice, "\n"); got != want {
				t.Errorf("the check says %q, want what the write said: %q", got, want)
			}

			for i, text := range resp.Advice {
				_, mend, _ := strings.Cut(text, ": run ")
				if !strings.Contains(mend, c.want[i]) {
					t.Errorf("got %q, want a statement with %q", text, c.want[i])
				}
				m.srv.Exec(t, mend)
			}
			if got := m.problems(); got != "" {
				t.Errorf("after the statements the check says %q", got)
			}

			m.role("app", nil)
			l := m.issue("app")
			s := l.session()
			must(t, l.destroy(t.Context()))
			l.wantLiving(false)
			wantEnded(t, s, true)
		})
	}
}

func TestTheCheckNeedsAConnectionThatWorks(t *testing.T) {
	m := newMount(t, "postgres")
	_, err := m.do(backend.Write, "check/main", nil)
	wantError(t, err, lease.Invalid, "failed to find entry")
	m.connect(m.srv.Addr, map[string]any{"password": "wrong", "verify_connection": false})
	_, err = m.do(backend.Write, "check/main", nil)
	wantError(t, err, lease.Invalid, "error verifying connection")
}
