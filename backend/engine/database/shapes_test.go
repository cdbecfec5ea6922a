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
	everything = tablesOnly.and(viewOnly).and(functionOnly)
)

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
	)
	toOwner, toAccount := fmt.Sprintf(reassign, "shop_owner"), `GRANT "{{name}}" TO master; `+fmt.Sprintf(reassign, "master")

	srv := dbtest.StartPostgres(t)
	for _, c := range []struct {
		name, grants, revocation, owner string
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
			kept: "view shop.stock in database postgres, and that would lose SELECT on shop.items"},
		{name: "direct grants that a function needs and the new owner lacks", grants: direct,
			revocation: fmt.Sprintf(reassign, "shop_writer"),
			migration:  functionOnly, kept: "function shop.total() in database postgres, and that would lose SELECT on shop.items"},
		{name: "direct grants that no object needs", grants: "IN ROLE shop_writer" + direct, migration: tablesOnly},

		{name: "the account", grants: account, migration: everything, kept: "master has the rights of the connection's account"},
		{name: "the account, and only tables", grants: account, migration: tablesOnly, kept: "has the rights of the connection's account"},
		{name: "the account, which the login acts as", grants: account + `; ALTER ROLE "{{name}}" SET ROLE master`, migration: everything},
		{name: "the account, which gets tables", grants: account, revocation: toAccount, migration: tablesOnly},
		{name: "the account, which would get a view", grants: account,
			revocation: fmt.Sprintf(reassign, "CURRENT_USER"), migration: everything,
			kept: "would give it the account's rights"},
		{name: "the account and a named owner", grants: account, owner: "shop_owner", migration: everything},
		{name: "the account and an owner that lacks privileges", grants: account, owner: "shop_writer", migration: everything,
			kept: "would lose SELECT on shop.items"},
		{name: "the account and a group, and only tables", grants: "IN ROLE shop_writer" + account, migration: tablesOnly},
		{name: "the account and a group", grants: "IN ROLE shop_writer" + account, migration: everything, kept: "belongs to 2 groups"},
		{name: "the account and a login that is only disabled", grants: account, revocation: `REVOKE master FROM "{{name}}"; ` + disable,
			migration: everything, stays: true},
		{name: "a group in the account", grants: "IN ROLE shop_admin", migration: everything,
			kept: "shop_admin has the rights of the connection's account"},
		{name: "a group in the account, and statements that reassign", grants: "IN ROLE shop_admin", revocation: toOwner,
			migration: everything},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newShop(t, srv)
			defer s.clear(t)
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

// Only the role's own statements may delete what its login has created.
func TestStatementsThatDropWhatIsOwnedDeleteOnlyThat(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	for _, grants := range []string{"IN ROLE shop_owner", "IN ROLE master"} {
		l := s.issueFor(t, grants, fields{"revocation_statements": `DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`})
		if l == nil {
			continue
		}
		l.run(everything.creates...)

		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
		wantValue(t, s.srv.DB(t), "SELECT string_agg(relname, ' ') FROM pg_class WHERE relnamespace = 'shop'::regnamespace", "items")
	}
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

func TestANamedOwnerThatLacksAPrivilegeIsOnlyWarnedOf(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	l := s.issueFor(t, "IN ROLE shop_owner", fields{"reassign_owned_to": "shop_writer"})
	l.run(functionOnly.creates...)

	must(t, l.destroy(t.Context()))
	s.srv.Exec(t, grantIn(t, l.dropWarning.Text))
	s.wantWorking(t, "after the warning's GRANT", functionOnly)
}
