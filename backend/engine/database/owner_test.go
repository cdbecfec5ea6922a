//go:build integration

package database_test

import (
	"database/sql"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

const createLogin = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' `

// database returns a pool of root's connections to a database.
func (m *mount) database(name string) *sql.DB {
	m.t.Helper()
	connector, err := m.srv.Connector(m.srv.User, m.srv.Password, name)
	must(m.t, err)
	db := sql.OpenDB(connector)
	db.SetMaxIdleConns(0)
	m.t.Cleanup(func() { db.Close() })
	return db
}

func wantValue(t *testing.T, db *sql.DB, query, want string) {
	t.Helper()
	var got string
	if err := db.QueryRow(query).Scan(&got); err != nil || got != want {
		t.Errorf("%s: got %q (%v), want %q", query, got, err, want)
	}
}

// newOwnersMount returns a mount whose account own_keeper is no superuser, and roles of which logins can be members. All may create
// in the schema own. own_payroll may read own.salaries.
func newOwnersMount(t *testing.T) *mount {
	m := newMount(t, "postgres")
	const groups = "own_writer, own_other, own_payroll, own_admin, own_bypass, own_reads_all"
	m.srv.Exec(t, "CREATE ROLE own_writer", "CREATE ROLE own_other", "CREATE ROLE own_payroll", "CREATE ROLE own_admin CREATEROLE",
		"CREATE ROLE own_bypass BYPASSRLS", "CREATE ROLE own_reads_all IN ROLE pg_read_all_data", "CREATE ROLE own_stranger",
		"CREATE ROLE own_keeper LOGIN CREATEROLE PASSWORD 'of-the-keeper'", "GRANT pg_monitor, "+groups+" TO own_keeper WITH ADMIN OPTION",
		"CREATE SCHEMA own", "GRANT ALL ON SCHEMA own TO own_keeper WITH GRANT OPTION", "GRANT ALL ON SCHEMA own TO "+groups,
		"CREATE TABLE own.salaries AS SELECT 4200 AS amount", "GRANT SELECT ON own.salaries TO own_payroll")
	t.Cleanup(func() {
		m.srv.Exec(t, "DROP SCHEMA own CASCADE", "DROP ROLE own_keeper, own_stranger, "+groups)
	})
	m.connect(m.srv.Addr, map[string]any{"username": "own_keeper", "password": "of-the-keeper"})
	return m
}

func TestObjectsGainNoRightsAtTheEndOfTheLease(t *testing.T) {
	const (
		view     = "CREATE VIEW own.thing AS SELECT amount FROM own.salaries"
		function = "CREATE FUNCTION own.thing() RETURNS name LANGUAGE sql SECURITY DEFINER AS 'SELECT current_user'"
		table    = "CREATE TABLE own.thing (id int)"
		indexed  = `DO $$ BEGIN CREATE TABLE own.thing (id int);
			CREATE FUNCTION own.f(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
			CREATE INDEX ON own.thing (own.f(id)); END $$`
		code = `DO $$ BEGIN CREATE TABLE own.thing (id int PRIMARY KEY);
			CREATE FUNCTION own.f(int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT true'; %s; END $$`
		direct   = `; GRANT ALL ON SCHEMA own TO "{{name}}"`
		writer   = "IN ROLE own_writer"
		reassign = `REASSIGN OWNED BY "{{name}}" TO %s; DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`
	)

	m := newOwnersMount(t)
	for _, c := range []struct{ name, login, named, statements, creates, owner, why string }{
		{name: "to the only group", login: writer, creates: view, owner: "own_writer"},
		{name: "predefined roles are no groups", login: writer + ", pg_monitor", creates: function, owner: "own_writer"},
		{name: "what statements leave goes to the group", login: writer, statements: `DROP ROLE "{{name}}"`, creates: view,
			owner: "own_writer"},
		{name: "no group", login: direct, creates: table, why: "belongs to no group"},
		{name: "two groups", login: writer + ", own_other", creates: view, why: "belongs to 2 groups"},
		{name: "a group with an attribute", login: "IN ROLE own_admin", creates: function, why: "own_admin has more rights (CREATEROLE)"},
		{name: "a group that passes policies", login: "IN ROLE own_bypass", creates: view, why: "own_bypass has more rights (BYPASSRLS)"},
		{name: "a group that it does not inherit", login: "NOINHERIT IN ROLE own_payroll" + direct, creates: view,
			why: "(table own.salaries)"},
		{name: "to the named owner", login: writer + ", own_payroll", named: "own_other", owner: "own_other",
			creates: "CREATE VIEW own.thing AS SELECT 1"}, // it has fewer rights than the login, and the view needs none of them
		{name: "a table to an owner with more rights", login: writer, named: "own_payroll", creates: table, owner: "own_payroll"},
		{name: "no view to such an owner", login: writer, named: "own_payroll", creates: view, why: "(table own.salaries)"},
		{name: "no code in an index either", login: writer, named: "own_admin", creates: indexed, why: "(CREATEROLE)"},
		{name: "nor behind an operator", login: writer, named: "own_admin", why: "(CREATEROLE)", creates: fmt.Sprintf(code,
			"CREATE OPERATOR own.!! (RIGHTARG = int, FUNCTION = own.f); CREATE INDEX ON own.thing ((OPERATOR(own.!!) id))")},
		{name: "nor behind a domain", login: writer, named: "own_admin", why: "(CREATEROLE)", creates: fmt.Sprintf(code,
			"CREATE DOMAIN own.d AS int CHECK (own.f(VALUE)); CREATE INDEX ON own.thing ((id::own.d))")},
		{name: "nor in statistics", login: writer, named: "own_admin", why: "(CREATEROLE)", creates: fmt.Sprintf(code,
			"CREATE STATISTICS own.s ON (own.f(id)) FROM own.thing")},
		{name: "nor in a check that a cascade runs", login: writer, named: "own_admin", why: "(CREATEROLE)", creates: fmt.Sprintf(code,
			"ALTER TABLE own.thing ADD up int REFERENCES own.thing ON UPDATE CASCADE CHECK (own.f(up))")},
		{name: "nor in one that the planner may run", login: writer, named: "own_admin", why: "(CREATEROLE)", creates: fmt.Sprintf(code,
			"ALTER TABLE own.thing ADD up int REFERENCES own.thing CHECK (own.f(1))")},
		{name: "a cascade that only deletes runs no code", login: writer, named: "own_admin", owner: "own_admin", creates: fmt.Sprintf(code,
			"ALTER TABLE own.thing ADD up int REFERENCES own.thing ON DELETE CASCADE CHECK (up > 0)")},
		{name: "an owner in a predefined role", login: writer, named: "own_reads_all", creates: view, why: "(pg_read_all_data)"},
		{name: "a superuser as the owner", login: writer, named: "root", creates: table,
			why: "root has the rights of the connection's account"},
		{name: "an owner that does not exist", login: writer, named: "no'body", creates: table, why: "no'body does not exist"},
		{name: "an owner beyond the account's reach", login: writer, named: "own_stranger", creates: table,
			why: "must be a member of their new owner"},
		{name: "to the owner in the statements", login: writer, statements: fmt.Sprintf(reassign, "own_other"), creates: view,
			owner: "own_other"},
		{name: "statements that name an owner with more rights", login: writer, statements: fmt.Sprintf(reassign, "Own_Payroll"),
			creates: view, why: "(table own.salaries)"},
		{name: "statements that name the account", login: writer, statements: fmt.Sprintf(reassign, "CURRENT_USER"), creates: function,
			why: "would give it the account's rights"},
		{name: "statements that miss the login", login: writer, statements: "REASSIGN OWNED BY own_bypass TO own_writer", creates: table,
			why: "do not reassign it"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m.t = t
			m.role("app", map[string]any{"creation_statements": createLogin + c.login, "reassign_owned_to": c.named,
				"revocation_statements": c.statements})
			l := m.issue("app")
			l.run(c.creates)

			const ownerOfThing = "SELECT pg_get_userbyid(relowner) FROM pg_class WHERE relname = 'thing' " +
				"UNION SELECT pg_get_userbyid(proowner) FROM pg_proc WHERE proname = 'thing'"
			if c.why != "" {
				l.wantKept(c.why)
				wantValue(t, m.srv.DB(t), ownerOfThing, l.name)
				m.srv.Exec(t, `REASSIGN OWNED BY "`+l.name+`" TO own_other`)
				c.owner = "own_other"
			}

			must(t, l.destroy(t.Context()))
			l.wantLiving(false)
			wantValue(t, m.srv.DB(t), ownerOfThing, c.owner)

			m.srv.Exec(t, "DO $$ BEGIN DROP VIEW IF EXISTS own.thing; EXCEPTION WHEN wrong_object_type THEN DROP TABLE own.thing; END $$",
				"DROP FUNCTION IF EXISTS own.thing(), own.f(int) CASCADE", "DROP DOMAIN IF EXISTS own.d")
		})
	}
}

// The owner can be named after the lease has got stuck, and is remembered when the role is deleted.
func TestTheOwnerFollowsTheRole(t *testing.T) {
	m := newOwnersMount(t)
	role := map[string]any{"creation_statements": createLogin + "IN ROLE own_writer, own_other"}
	m.role("app", role)
	stuck := m.issue("app")
	stuck.run("CREATE TABLE own.a_table_with_a_name_that_takes_all_the_room_that_a_name_has (id int)")
	stuck.wantKept("owns table own.a_table", "in database postgres", "set reassign_owned_to in its role, or run REASSIGN OWNED")
	role["reassign_owned_to"] = "own_other"
	m.role("app", role)
	must(t, stuck.destroy(t.Context()))

	l := m.issue("app")
	l.run("CREATE TABLE own.later (id int)")
	_, err := m.do(backend.Delete, "roles/app", nil)
	must(t, err)
	must(t, l.destroy(t.Context()))
	wantValue(t, m.srv.DB(t), "SELECT tableowner FROM pg_tables WHERE tablename = 'later'", "own_other")
}

func TestARoleCannotNameTheAccountAsOwner(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	_, err := m.do(backend.Write, "roles/app", map[string]any{"reassign_owned_to": usualAccount})
	wantError(t, err, lease.Invalid, "this is the connection's account")
}

// What a login owns or was granted in other databases follows the same rules, with and without statements.
func TestDropReachesOtherDatabases(t *testing.T) {
	m := newOwnersMount(t)
	const name = "else where"
	m.srv.Exec(t, `CREATE DATABASE "else where"`)
	defer m.srv.Exec(t, `DROP DATABASE "else where"`) // fails if the engine keeps a connection
	other := m.database(name)
	exec(t, other, "GRANT CREATE ON SCHEMA public TO own_writer, own_other; CREATE TABLE given (id int); "+
		"ALTER TABLE given OWNER TO own_payroll")

	issue := func(statements, table string) *login {
		m.role("app", map[string]any{"creation_statements": createLogin + "IN ROLE own_writer", "revocation_statements": statements})
		l := m.issue("app")
		exec(t, other, `GRANT SELECT ON given TO "`+l.name+`"`)
		if table != "" {
			exec(t, other, `BEGIN; SET LOCAL ROLE "`+l.name+`"; CREATE TABLE `+table+` (id int); COMMIT`)
		}
		return l
	}

	for i, c := range []struct{ statements, owner string }{
		{"", ""},
		{"", "own_writer"},
		{`DROP ROLE "{{name}}"`, "own_writer"},
		{`REASSIGN OWNED BY "{{name}}" TO own_other; DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"; SELECT 1`, "own_other"},
	} {
		table := ""
		if c.owner != "" {
			table = fmt.Sprint("t", i)
		}
		l := issue(c.statements, table)

		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
		wantValue(t, other, "SELECT coalesce(max(tableowner), '') FROM pg_tables WHERE tablename = '"+table+"'", c.owner)
	}

	l := issue("", "")
	m.srv.Exec(t, `REVOKE CONNECT ON DATABASE "else where" FROM PUBLIC`)
	l.wantKept(`"else where"`, "let the account connect")
	m.srv.Exec(t, `GRANT CONNECT ON DATABASE "else where" TO own_keeper`)
	exec(t, other, `CREATE TABLE of_root (id int); GRANT SELECT ON of_root TO PUBLIC, "`+l.name+`"`)
	l.wantKept("rights to table public.of_root in database else where", "have the role that granted them revoke them")
	exec(t, other, `DROP TABLE of_root`)
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

// The query of the upgrade notes finds what an earlier release has given to the account, the dangerous things first.
func TestTheUpgradeNotesFindWhatWasHandedOver(t *testing.T) {
	page, err := os.ReadFile("../../../CHANGELOG.md")
	must(t, err)
	query := regexp.MustCompile("(?s)```sql\n(.*?)```").FindSubmatch(page)
	if query == nil {
		t.Fatal("CHANGELOG.md has no query")
	}
	m := newOwnersMount(t)
	m.role("app", map[string]any{"creation_statements": createLogin + "IN ROLE own_writer"})
	l := m.issue("app")
	l.run("CREATE TABLE own.t (id int)", "CREATE VIEW own.v AS SELECT 1",
		"CREATE FUNCTION own.f() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT 1'")
	m.srv.Exec(t, `REASSIGN OWNED BY "`+l.name+`" TO own_keeper`)
	text := strings.TrimSuffix(strings.TrimSpace(strings.ReplaceAll(string(query[1]), "'leasehold'", "'own_keeper'")), ";")
	got := m.srv.Column(t, "SELECT object || ' ' || runs_as_owner FROM ("+text+") found")
	if want := []string{"function own.f() true", "view own.v true", "table own.t false"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	must(t, l.destroy(t.Context()))
}
