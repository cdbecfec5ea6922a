//go:build integration

package database_test

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// shop is a PostgreSQL server as a hosting service provides it. The connection's account, master, is no superuser, and owns the schema
// shop. Migrations run with leased logins, and the application connects as web.
type shop struct {
	*mount
	web *sql.DB
}

// setUpShop leaves the groups shop_owner, which may do everything in the schema, shop_writer, which may create there but not read
// shop.items, and shop_admin, which is a member of the account.
var setUpShop = []string{
	"CREATE ROLE master LOGIN CREATEROLE PASSWORD 'of-the-master'",
	"CREATE ROLE web LOGIN PASSWORD 'of-the-web'",
	"CREATE ROLE shop_owner",
	"CREATE ROLE shop_writer",
	"CREATE ROLE shop_admin IN ROLE master",
	"GRANT shop_owner, shop_writer TO master WITH ADMIN OPTION",
	"CREATE SCHEMA shop AUTHORIZATION master",
	"GRANT ALL ON SCHEMA shop TO shop_owner, shop_writer",
	"GRANT USAGE ON SCHEMA shop TO web",
	"CREATE TABLE shop.items AS SELECT 7 AS id",
	"ALTER TABLE shop.items OWNER TO master",
	"GRANT ALL ON shop.items TO shop_owner",
}

func newShop(t *testing.T, srv *dbtest.Server) *shop {
	srv.Exec(t, setUpShop...)
	s := &shop{mount: mountBefore(t, "postgres", srv)}
	s.connect(srv.Addr, fields{"username": "master", "password": "of-the-master"})

	connector, err := srv.Connector("web", "of-the-web", srv.Database)
	must(t, err)
	s.web = sql.OpenDB(connector)
	s.web.SetMaxIdleConns(0) // a session would keep plans whose privileges were checked earlier
	t.Cleanup(func() { s.web.Close() })
	return s
}

// clear leaves the server as it was before newShop, whatever logins are left.
func (s *shop) clear(t *testing.T) {
	s.srv.Exec(t, "DROP SCHEMA shop CASCADE")
	for _, name := range append(living(t, s.kind, s.srv, mark), "shop_admin", "shop_writer", "shop_owner", "web", "master") {
		s.srv.Exec(t, `DROP OWNED BY "`+name+`"`, `DROP ROLE "`+name+`"`)
	}
}

// issueFor writes the role app, and leases a login. grants follow the CREATE ROLE.
//
// From PostgreSQL 16 on, an account is a member of the logins that it creates, and so they cannot be its members. issueFor checks that the
// server refuses such a role there, and returns nil.
func (s *shop) issueFor(t *testing.T, grants string, role fields) *login {
	t.Helper()
	all := fields{"creation_statements": createLogin + grants, "revocation_statements": "", "reassign_owned_to": ""}
	for name, value := range role {
		all[name] = value
	}
	s.role("app", all)

	inAccount := strings.Contains(grants, "master") || strings.Contains(grants, "shop_admin")
	if !inAccount || !hasGrantOptions(t, s.srv) {
		return s.issue("app")
	}

	l, err := s.prepare("app")
	must(t, err)
	if err := l.create(t.Context()); err == nil {
		t.Error("the server has made a login a member of its creator")
	}
	l.wantLiving(false)
	return nil
}

// migration is what a login creates, and how the application uses it.
type migration struct{ creates, uses []string }

var (
	// The application gets its privileges by default, and the foreign key is checked in both directions.
	tablesOnly = migration{
		creates: []string{
			"ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT ALL ON TABLES TO web",
			"ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT USAGE ON SEQUENCES TO web",
			"CREATE TABLE shop.users (id serial PRIMARY KEY)",
			"CREATE TABLE shop.orders (id int GENERATED ALWAYS AS IDENTITY, buyer int REFERENCES shop.users ON DELETE CASCADE)",
		},
		uses: []string{
			"INSERT INTO shop.users DEFAULT VALUES",
			"INSERT INTO shop.orders (buyer) SELECT id FROM shop.users",
			"DELETE FROM shop.users",
		},
	}
	viewOnly = migration{
		creates: []string{"CREATE VIEW shop.stock AS TABLE shop.items", "GRANT SELECT, UPDATE ON shop.stock TO web"},
		uses:    []string{"TABLE shop.stock", "UPDATE shop.stock SET id = id"},
	}
	functionOnly = migration{
		creates: []string{"CREATE FUNCTION shop.total() RETURNS bigint SECURITY DEFINER LANGUAGE sql AS 'SELECT count(*) FROM shop.items'"},
		uses:    []string{"SELECT shop.total()"},
	}
	privateView = migration{creates: []string{"CREATE VIEW shop.scratch AS TABLE shop.items"}}
	everything  = tablesOnly.and(viewOnly).and(functionOnly)
)

// definer is a migration that creates a SECURITY DEFINER function.
func definer(body string) migration {
	return migration{
		creates: []string{"CREATE FUNCTION shop.work() RETURNS void SECURITY DEFINER LANGUAGE sql AS $$" + body + "$$"},
		uses:    []string{"SELECT shop.work()"},
	}
}

func (m migration) and(other migration) migration {
	return migration{
		creates: slices.Concat(m.creates, other.creates),
		uses:    slices.Concat(m.uses, other.uses),
	}
}

func (s *shop) wantWorking(t *testing.T, when string, m migration) {
	t.Helper()
	for _, query := range m.uses {
		if _, err := s.web.ExecContext(t.Context(), query); err != nil {
			t.Errorf("%s, the application gets for %s: %v", when, query, err)
		}
	}
}

// People write roles in many ways. With each of them, the end of a migration's lease closes its login, and the application goes on working.
func TestTheApplicationOutlivesTheLeaseOfItsMigration(t *testing.T) {
	const (
		direct   = `; GRANT ALL ON SCHEMA shop TO "{{name}}"; GRANT ALL ON ALL TABLES IN SCHEMA shop TO "{{name}}"`
		account  = `; GRANT master TO "{{name}}"`
		reassign = `REASSIGN OWNED BY "{{name}}" TO %s; DROP OWNED BY "{{name}}"; DROP ROLE IF EXISTS "{{name}}"`
		revoke   = `REVOKE ALL ON ALL TABLES IN SCHEMA shop FROM "{{name}}"; REVOKE ALL ON SCHEMA shop FROM "{{name}}"`
		disable  = `ALTER ROLE "{{name}}" NOLOGIN`

		revokeTables = `REVOKE ALL ON ALL TABLES IN SCHEMA shop FROM "{{name}}"; `
		writer       = "IN ROLE shop_writer" + direct + `; GRANT ALL ON ALL SEQUENCES IN SCHEMA shop TO "{{name}}"`
		allItems     = "GRANT ALL ON shop.items TO shop_writer"
		rowSecurity  = "ALTER TABLE shop.items ENABLE ROW LEVEL SECURITY"
	)
	serialTable := []string{"CREATE TABLE shop.log (id serial)", "ALTER TABLE shop.log OWNER TO master",
		"GRANT ALL ON shop.log TO shop_writer", allItems}
	report := []string{"CREATE MATERIALIZED VIEW shop.report AS TABLE shop.items", "ALTER TABLE shop.report OWNER TO master",
		"GRANT ALL ON shop.report TO shop_owner"}
	viewWithRows := migration{creates: viewOnly.creates, uses: []string{"SELECT 1/count(*) FROM shop.stock"}}
	toOwner, toAccount := fmt.Sprintf(reassign, "shop_owner"), `GRANT "{{name}}" TO master; `+fmt.Sprintf(reassign, "master")

	srv := dbtest.StartPostgres(t)
	for _, c := range []struct {
		name, grants, revocation, owner string
		setUp                           []string
		migration                       migration
		kept                            string // why the lease is irrevocable
		stays                           bool   // the lease ends, and the login stays on purpose
	}{
		{name: "a group", grants: "IN ROLE shop_owner", migration: everything},
		{name: "a group that the login acts as", grants: `IN ROLE shop_owner; ALTER ROLE "{{name}}" SET ROLE shop_owner`,
			migration: everything},
		{name: "a group that the statements reassign to", grants: "IN ROLE shop_owner", revocation: toOwner, migration: everything},
		{name: "a group and a login that is only disabled", grants: "IN ROLE shop_owner", revocation: disable,
			migration: everything, stays: true},
		{name: "a group that the statements revoke", grants: "IN ROLE shop_owner", revocation: `REVOKE shop_owner FROM "{{name}}"`,
			migration: everything},

		{name: "direct grants", grants: direct, migration: everything, kept: "belongs to no group"},
		{name: "direct grants and a named owner", grants: direct, owner: "shop_owner", migration: everything},
		{name: "direct grants that are revoked before a drop", grants: direct, revocation: revoke + `; DROP ROLE "{{name}}"`,
			migration: everything, kept: "belongs to no group"},
		{name: "direct grants that are only revoked", grants: direct, revocation: revoke,
			migration: everything, kept: "belongs to no group"},
		{name: "direct grants, and tables for the account", grants: direct, revocation: toAccount, migration: tablesOnly},
		{name: "direct grants, and a view for the account", grants: direct, revocation: toAccount, migration: everything,
			kept: "master has the rights of the connection's account"},
		{name: "direct grants that a view needs and the group lacks", grants: "IN ROLE shop_writer" + direct, migration: viewOnly,
			kept: "view shop.stock in database postgres, and that would lose SELECT, UPDATE on shop.items"},
		{name: "direct grants that a function needs and the new owner lacks", grants: direct,
			revocation: fmt.Sprintf(reassign, "shop_writer"),
			migration:  functionOnly, kept: "function shop.total() in database postgres, and that would lose DELETE, INSERT, "},
		{name: "direct grants that no object needs", grants: "IN ROLE shop_writer" + direct, migration: tablesOnly},
		{name: "a named owner that lacks privileges", grants: "IN ROLE shop_owner", owner: "shop_writer", migration: viewOnly,
			kept: "would lose SELECT, UPDATE on shop.items"},

		{name: "its own tables are revoked and reassigned", grants: "IN ROLE shop_owner", revocation: revokeTables + toOwner,
			migration: everything},
		{name: "its own tables are revoked, and it is disabled", grants: "IN ROLE shop_owner", revocation: revokeTables + disable,
			migration: everything, stays: true},
		{name: "its own tables are only revoked", grants: "IN ROLE shop_owner", revocation: revokeTables, migration: everything},
		{name: "its own tables are revoked in the account", grants: account, revocation: revokeTables + toOwner, migration: everything},

		{name: "a function whose new owner lacks a table that it does not name", grants: writer, migration: definer("SELECT 1"),
			kept: "TRUNCATE, UPDATE on shop.items"},
		{name: "a function whose new owner has all that the login had", grants: writer, setUp: []string{allItems}, migration: functionOnly},
		{name: "a function whose named owner owns the tables", grants: writer, owner: "shop_writer", migration: everything,
			setUp: []string{"ALTER TABLE shop.items OWNER TO shop_writer"}},
		{name: "a function that truncates", grants: writer, setUp: []string{allItems, "REVOKE TRUNCATE ON shop.items FROM shop_writer"},
			migration: definer("TRUNCATE shop.items"), kept: "would lose TRUNCATE on shop.items"},
		{name: "a function that refreshes", grants: "IN ROLE shop_owner" + account, setUp: report,
			migration: definer("REFRESH MATERIALIZED VIEW shop.report"), kept: "could no longer refresh shop.report"},
		{name: "a materialized view that calls a function",
			grants: `IN ROLE shop_owner; GRANT EXECUTE ON FUNCTION shop.rate TO "{{name}}"`,
			setUp: []string{"CREATE FUNCTION shop.rate() RETURNS int RETURN 7", "ALTER FUNCTION shop.rate OWNER TO master",
				"REVOKE EXECUTE ON FUNCTION shop.rate FROM PUBLIC"},
			migration: migration{[]string{"CREATE MATERIALIZED VIEW shop.rates AS SELECT shop.rate()", "GRANT SELECT ON shop.rates TO web"},
				[]string{"TABLE shop.rates"}},
			kept: "would lose EXECUTE on function shop.rate"},
		{name: "a function under row security", grants: account, owner: "shop_owner", setUp: []string{rowSecurity},
			migration: functionOnly, kept: "row security would hide rows of shop.items"},
		{name: "a serial column", grants: writer, setUp: serialTable, migration: definer("INSERT INTO shop.log DEFAULT VALUES"),
			kept: "USAGE on sequence shop.log_id_seq"},
		{name: "a sequence", grants: writer, setUp: serialTable, migration: definer("SELECT nextval('shop.log_id_seq')"),
			kept: "USAGE on sequence shop.log_id_seq"},

		{name: "a view whose new owner has only some columns", grants: writer, migration: viewOnly,
			setUp: []string{"ALTER TABLE shop.items ADD price int", "GRANT SELECT (id), UPDATE (id) ON shop.items TO shop_writer"},
			kept:  "would lose SELECT, UPDATE on shop.items"},
		{name: "a view whose login had only some columns", migration: viewOnly, kept: "would lose SELECT, UPDATE on shop.items",
			grants: `IN ROLE shop_writer; GRANT SELECT (id), UPDATE (id) ON shop.items TO "{{name}}"`},

		{name: "a disabled login whose view needs the revoked group", grants: "IN ROLE shop_owner", migration: viewOnly,
			revocation: `REVOKE shop_owner FROM "{{name}}"; ` + disable, kept: "would lose SELECT, UPDATE on shop.items"},
		{name: "a disabled login whose view needs the revoked grants", grants: direct, owner: "shop_owner", migration: viewOnly,
			revocation: revokeTables + disable, kept: "would lose SELECT, UPDATE on shop.items"},

		{name: "a private view", grants: direct, revocation: fmt.Sprintf(reassign, "shop_writer"), migration: privateView,
			kept: "view shop.scratch"}, // somebody may be granted it later
		{name: "a view that only the new owner may use", grants: writer, setUp: []string{"GRANT shop_writer TO web"},
			migration: privateView.and(migration{[]string{"GRANT SELECT ON shop.scratch TO shop_writer"}, []string{"TABLE shop.scratch"}}),
			kept:      "view shop.scratch"},
		{name: "a private view behind a function", grants: writer, migration: privateView.and(definer("TABLE shop.scratch")),
			kept: "view shop.scratch"},
		{name: "its own functions are revoked", grants: "IN ROLE shop_owner",
			revocation: `REVOKE ALL ON ALL FUNCTIONS IN SCHEMA shop FROM "{{name}}"; ` + toOwner,
			migration: migration{[]string{
				"CREATE FUNCTION shop.helper() RETURNS int LANGUAGE sql AS 'SELECT 1'", "REVOKE EXECUTE ON FUNCTION shop.helper FROM PUBLIC",
				"CREATE FUNCTION shop.api() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'SELECT shop.helper()'",
			}, []string{"SELECT shop.api()"}}},
		{name: "a private view behind a view", grants: writer, kept: "view shop.scratch", migration: privateView.and(migration{
			[]string{"CREATE VIEW shop.shown AS TABLE shop.scratch", "GRANT SELECT ON shop.shown TO web"}, []string{"TABLE shop.shown"}})},

		{name: "row security that the account passes", grants: account, owner: "shop_owner", setUp: []string{rowSecurity},
			migration: viewWithRows, kept: "row security would hide rows of shop.items"},
		{name: "row security that admits the new owner to all rows", grants: account, owner: "shop_owner", migration: viewWithRows,
			setUp: []string{rowSecurity, "CREATE POLICY every ON shop.items TO shop_owner USING (true)"}},
		{name: "a policy for its group", grants: "IN ROLE shop_owner", migration: viewWithRows,
			setUp: []string{rowSecurity, "CREATE POLICY few ON shop.items TO shop_owner USING (id = 7)"}},
		{name: "a policy that the new owner lacks", grants: "IN ROLE shop_owner", owner: "shop_writer", migration: viewWithRows,
			setUp: []string{rowSecurity, "CREATE POLICY few ON shop.items TO shop_owner USING (id = 7)",
				"GRANT ALL ON shop.items TO shop_writer"},
			kept: "row security would hide rows of shop.items"},

		{name: "the account", grants: account, migration: everything, kept: "master has the rights of the connection's account"},
		{name: "the account, and only tables", grants: account, migration: tablesOnly, kept: "has the rights of the connection's account"},
		{name: "the account, which the login acts as", grants: account + `; ALTER ROLE "{{name}}" SET ROLE master`, migration: everything},
		{name: "the account, which gets tables", grants: account, revocation: toAccount, migration: tablesOnly},
		{name: "the account, which would get a view", grants: account,
			revocation: fmt.Sprintf(reassign, "CURRENT_USER"), migration: everything,
			kept: "would give it the account's rights"},
		{name: "the account and a named owner", grants: account, owner: "shop_owner", migration: everything},
		{name: "the account and an owner that lacks privileges", grants: account, owner: "shop_writer", migration: everything,
			kept: "would lose DELETE, INSERT, SELECT, UPDATE on shop.items"},
		{name: "the account and a group, and only tables", grants: "IN ROLE shop_writer" + account, migration: tablesOnly},
		{name: "the account and a group", grants: "IN ROLE shop_writer" + account, migration: everything,
			kept: "would lose DELETE, INSERT, SELECT, UPDATE on shop.items"},
		{name: "the account and a sufficient group", grants: "IN ROLE shop_owner" + account, migration: everything},
		{name: "the account and a login that is only disabled", grants: account, revocation: `REVOKE master FROM "{{name}}"; ` + disable,
			migration: everything, kept: "which would keep the rights of the connection's account"},
		{name: "the account, a group, and a login that is only disabled", grants: "IN ROLE shop_owner" + account, revocation: disable,
			migration: functionOnly, kept: "function shop.total() in database postgres, which would keep the rights"},
		{name: "the account, only tables, and a login that is only disabled", grants: account, revocation: disable,
			migration: tablesOnly, stays: true},
		{name: "a group in the account", grants: "IN ROLE shop_admin", migration: everything,
			kept: "shop_admin has the rights of the connection's account"},
		{name: "a group in the account, and statements that reassign", grants: "IN ROLE shop_admin", revocation: toOwner,
			migration: everything},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newShop(t, srv)
			defer s.clear(t)
			srv.Exec(t, c.setUp...)
			l := s.issueFor(t, c.grants, fields{"revocation_statements": c.revocation, "reassign_owned_to": c.owner})
			if l == nil {
				return
			}
			l.run(c.migration.creates...)
			s.wantWorking(t, "during the lease", c.migration)

			session := l.session()
			for _, when := range []string{"after the lease", "after a retry"} {
				if c.kept != "" {
					l.wantKept(c.kept)
				} else {
					must(t, l.destroy(t.Context()))
					l.wantRefused()
					l.wantLiving(c.stays)
				}
				wantEnded(t, session, true)
				s.wantWorking(t, when, c.migration)
			}
		})
	}
}

// What a login had is recorded before its objects change hands, and must fit into one response.
func TestFunctionsChangeHandsInASchemaOfManyTables(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	l := s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run(everything.creates...)

	const loop = "DO $$BEGIN FOR i IN %d..%d LOOP EXECUTE format('%s', i); END LOOP; END$$"
	l.run(fmt.Sprintf(loop, 1, 100, "CREATE FUNCTION shop.f%s() RETURNS int SECURITY DEFINER RETURN 1"))
	for first := 0; first < 5000; first += 1000 { // a transaction can lock only so many tables
		s.srv.Exec(t, fmt.Sprintf(loop, first, first+999, "CREATE TABLE shop.t%1$s (); GRANT ALL ON shop.t%1$s TO shop_owner"))
	}

	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
	s.wantWorking(t, "after the lease", everything)
}

// The server checks a foreign key as the owner of a table, which needs the schema for that.
func TestAForeignKeyKeepsAnOwnerThatMayUseItsSchema(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	s.srv.Exec(t, "REVOKE USAGE ON SCHEMA shop FROM shop_writer")
	l := s.issueFor(t, `IN ROLE shop_writer; GRANT USAGE ON SCHEMA shop TO "{{name}}"`, nil)
	l.run(tablesOnly.creates...)

	l.wantKept("would lose USAGE on schema shop")
	s.wantWorking(t, "while the login is kept", tablesOnly)

	s.srv.Exec(t, "GRANT USAGE ON SCHEMA shop TO shop_writer")
	must(t, l.destroy(t.Context()))
	s.wantWorking(t, "after the drop", tablesOnly)
}

func TestANamedOwnerGetsTheObjectsOnceItHasThePrivilegesInTheError(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	l := s.issueFor(t, "IN ROLE shop_owner", fields{"reassign_owned_to": "shop_writer",
		"revocation_statements": `REASSIGN OWNED BY "{{name}}" TO shop_writer; DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`})
	l.run(viewOnly.creates...)

	const cause = "would lose SELECT, UPDATE on shop.items"
	l.wantKept(cause)
	if err := l.destroy(t.Context()); strings.Count(fmt.Sprint(err), cause) != 1 {
		t.Errorf("got %v, want the cause once", err)
	}

	s.srv.Exec(t, "GRANT SELECT, UPDATE ON shop.items TO shop_writer")
	must(t, l.destroy(t.Context()))
	wantValue(t, s.srv.DB(t), "SELECT viewowner FROM pg_views WHERE viewname = 'stock'", "shop_writer")
	s.wantWorking(t, "after the GRANT", viewOnly)
}

// The account acts for the login here, but not for the new owner, so it cannot give that one the privileges on its tables. The statements
// are undone, and only their REASSIGN OWNED is repeated.
func TestAForeignKeyKeepsAnOwnerThatMayUseItsTables(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	s.srv.Exec(t, "CREATE ROLE shop_other", "GRANT ALL ON SCHEMA shop TO shop_other")
	l := s.issueFor(t, "IN ROLE shop_owner", fields{"revocation_statements": `REVOKE ALL ON ALL TABLES IN SCHEMA shop FROM "{{name}}"; ` +
		`REASSIGN OWNED BY "{{name}}" TO shop_other; DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`})
	s.srv.Exec(t, `GRANT shop_other TO "`+l.name+`"`)
	l.run(tablesOnly.creates...)

	must(t, l.destroy(t.Context()))
	wantValue(t, s.srv.DB(t), "SELECT tableowner FROM pg_tables WHERE tablename = 'orders'", "shop_other")
	s.wantWorking(t, "after the lease", tablesOnly)
}
