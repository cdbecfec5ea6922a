//go:build integration

package database_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// These are the cases of the promise that TestTheEndOfALoginChangesNobodyElsesRights does not generate, and the texts of the errors.

const (
	reassignAndDrop = `REASSIGN OWNED BY "{{name}}" TO %s; DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`
	grantCreate     = `; GRANT CREATE ON SCHEMA shop TO "{{name}}"`
)

// newShopWithReaders is newShop with the group shop_reader, which may create nothing.
func newShopWithReaders(t *testing.T) *shop {
	t.Parallel() // it has its own server
	s := newShop(t, dbtest.StartPostgres(t))
	s.srv.Exec(t, "CREATE ROLE shop_reader ADMIN master", "GRANT USAGE ON SCHEMA shop TO shop_reader")
	return s
}

func TestAGroupGetsOnlyWhatItCouldHaveCreated(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "GRANT CREATE ON DATABASE postgres TO master WITH GRANT OPTION")

	l := s.issueFor(t, "IN ROLE shop_reader"+grantCreate, nil)
	l.run("CREATE TABLE shop.salaries ()")
	l.wantKept("table shop.salaries", "its group shop_reader could not have created that", "set reassign_owned_to")

	s.srv.Exec(t, "GRANT CREATE ON SCHEMA shop TO PUBLIC")
	l.wantKept("could not have created that")

	s.role("app", fields{"reassign_owned_to": "shop_owner"})
	must(t, l.destroy(t.Context()))
	wantValue(t, s.srv.DB(t), "SELECT tableowner FROM pg_tables WHERE tablename = 'salaries'", "shop_owner")

	l = s.issueFor(t, `IN ROLE shop_writer; GRANT CREATE ON DATABASE postgres TO "{{name}}"`, nil)
	l.run("CREATE SCHEMA mine", "CREATE TABLE mine.notes ()")
	l.wantKept("schema mine", "could not have created that")

	s.srv.Exec(t, "GRANT CREATE ON DATABASE postgres TO shop_writer")
	must(t, l.destroy(t.Context()))
	wantValue(t, s.srv.DB(t), "SELECT tableowner FROM pg_tables WHERE tablename = 'notes'", "shop_writer")
}

// Before PostgreSQL 15, the schema public did not belong to the database's owner, and upgrades leave it that way.
func TestTheOwnerOfAnOlderDatabaseGetsWhatIsCreatedInPublic(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "ALTER DATABASE postgres OWNER TO shop_owner", "ALTER SCHEMA public OWNER TO root",
		"CREATE SCHEMA open", "GRANT ALL ON SCHEMA public, open TO PUBLIC")

	l := s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run("CREATE TABLE public.orders (id serial PRIMARY KEY)", "CREATE VIEW public.recent AS TABLE public.orders",
		"CREATE FUNCTION public.total() RETURNS bigint SECURITY DEFINER RETURN (SELECT count(*) FROM public.orders)")
	must(t, l.destroy(t.Context()))
	wantValue(t, s.srv.DB(t), "SELECT tableowner FROM pg_tables WHERE tablename = 'orders'", "shop_owner")

	// What everybody may do still counts for no other group, and in no other schema.
	l = s.issueFor(t, "IN ROLE shop_reader", nil)
	l.run("CREATE TABLE public.of_a_reader ()")
	l.wantKept("its group shop_reader could not have created that")

	l = s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run("CREATE TABLE open.elsewhere ()")
	l.wantKept("its group shop_owner could not have created that")

	// Nor does owning the database count once the schema is closed.
	l = s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run("CREATE TABLE public.late ()")
	s.srv.Exec(t, "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	l.wantKept("its group shop_owner could not have created that")
}

// The account inherits the rights of the group, and the server runs its DROP OWNED as that group, which has not granted anything.
func TestAPrivilegeOnAnObjectOfTheLoginsGroupIsRevoked(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "ALTER DATABASE postgres OWNER TO shop_owner", "GRANT CONNECT ON DATABASE postgres TO master WITH GRANT OPTION",
		"CREATE TABLE shop.prices (amount int)", "ALTER TABLE shop.prices OWNER TO shop_owner",
		"GRANT SELECT, UPDATE (amount) ON shop.prices TO master WITH GRANT OPTION")

	for _, grant := range []string{"CONNECT ON DATABASE postgres", "SELECT ON shop.prices", "UPDATE (amount) ON shop.prices"} {
		for _, revocation := range []string{"", fmt.Sprintf(reassignAndDrop, "shop_owner")} {
			l := s.issueFor(t, "IN ROLE shop_owner; GRANT "+grant+` TO "{{name}}"`, fields{"revocation_statements": revocation})
			if err := l.destroy(t.Context()); err != nil {
				t.Errorf("%s, with the statements %q: %v", grant, revocation, err)
			}
			l.wantLiving(false)
		}
	}
}

func TestAViewDoesNotLoseItsUserMapping(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "CREATE FOREIGN DATA WRAPPER remote", "CREATE SERVER warehouse FOREIGN DATA WRAPPER remote",
		"CREATE FOREIGN TABLE shop.stock (id int) SERVER warehouse",
		"GRANT USAGE ON FOREIGN SERVER warehouse TO shop_owner", "GRANT SELECT ON shop.stock TO shop_owner")

	l := s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run("CREATE USER MAPPING FOR CURRENT_USER SERVER warehouse", "CREATE VIEW shop.in_stock AS TABLE shop.stock")
	l.wantKept("view shop.in_stock", "would lose its user mapping for shop.stock", "CREATE USER MAPPING")

	s.srv.Exec(t, "CREATE USER MAPPING FOR shop_owner SERVER warehouse")
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

func TestAFunctionThatIsOlderThanItsSchemaChangesHands(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "GRANT CREATE ON DATABASE postgres TO shop_owner")

	for i, revocation := range []string{"", fmt.Sprintf(reassignAndDrop, "shop_owner")} {
		schema := fmt.Sprint("later", i)
		l := s.issueFor(t, "IN ROLE shop_owner", fields{"revocation_statements": revocation})
		l.run("CREATE FUNCTION shop.early() RETURNS int RETURN 1", "CREATE SCHEMA "+schema, "ALTER FUNCTION shop.early SET SCHEMA "+schema)
		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
	}
}

// A crash leaves the temporary objects of the sessions that it has ended.
func TestTemporaryObjectsDoNotKeepALogin(t *testing.T) {
	s := newShopWithReaders(t)
	const (
		readsItems = `; GRANT USAGE ON SCHEMA shop TO "{{name}}"; GRANT SELECT ON shop.items TO "{{name}}"`
		view       = "CREATE TEMP VIEW left_over AS TABLE shop.items; "
		function   = "CREATE FUNCTION pg_temp.left_over() RETURNS int SECURITY DEFINER RETURN 1; "
	)

	for _, c := range []struct{ grants, lasting, temporary string }{
		{readsItems, "SELECT 1", view + function},
		{"IN ROLE shop_reader" + readsItems, "SELECT 1", view + function},
		{"IN ROLE shop_writer" + readsItems, "CREATE TABLE shop.lasting ()", view},
	} {
		l := s.issueFor(t, c.grants, nil)
		l.run(c.lasting)

		// The session that stays open is another role's, so the drop does not end it.
		other, err := s.srv.Login(t.Context(), s.srv.User, s.srv.Password)
		must(t, err)
		_, err = other.ExecContext(t.Context(), `SET ROLE "`+l.name+`"; `+c.temporary+"RESET ROLE")
		must(t, err)

		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
		other.Close()
	}
}

func TestAPrivilegeThatALoginHasPassedOnOutlivesIt(t *testing.T) {
	s := newShopWithReaders(t)
	for _, revocation := range []string{"", `DROP ROLE "{{name}}"`} {
		l := s.issueFor(t, `; GRANT USAGE ON SCHEMA shop TO "{{name}}"; GRANT SELECT ON shop.items TO "{{name}}" WITH GRANT OPTION`,
			fields{"revocation_statements": revocation})
		l.run("GRANT SELECT ON shop.items TO web")
		reads := migration{uses: []string{"TABLE shop.items"}}

		l.wantKept("table shop.items in database postgres, such as SELECT to web: have the owner repeat its grants")
		s.wantWorking(t, "while the login is kept", reads)

		s.srv.Exec(t, "GRANT SELECT ON shop.items TO web")
		must(t, l.destroy(t.Context()))
		s.wantWorking(t, "after the drop", reads)
		s.srv.Exec(t, "REVOKE SELECT ON shop.items FROM web")
	}
}

func TestAHandOverThatCannotSucceedTakesNoLock(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "CREATE TABLE shop.of_root ()", "CREATE TABLE shop.prices ()", "GRANT SELECT ON shop.prices TO shop_owner",
		"CREATE DATABASE closed")
	const plainFunction = "CREATE FUNCTION shop.one() RETURNS int RETURN 1"

	for _, c := range []struct{ name, owner, creates, byRoot, elsewhere, why string }{
		{name: "a lost privilege", owner: "shop_writer", creates: "CREATE VIEW shop.v AS SELECT FROM shop.items, shop.prices",
			why: "would lose SELECT on shop.items, and privileges on 1 more"},
		{name: "a function for an owner without CREATE", owner: "shop_reader", creates: plainFunction, why: "needs CREATE on their schemas"},
		{name: "a privilege from a superuser", owner: "shop_owner", byRoot: "GRANT SELECT ON shop.of_root TO %q", why: "cannot revoke"},
		{name: "a database that is closed", owner: "shop_owner", elsewhere: "GRANT USAGE ON SCHEMA public TO %q", why: `database "closed"`},
	} {
		inBlock := fmt.Sprintf("DO $$ BEGIN "+reassignAndDrop+"; END $$", c.owner)
		for _, role := range []fields{
			{"reassign_owned_to": c.owner},
			{"revocation_statements": fmt.Sprintf(reassignAndDrop, c.owner)},
			{"revocation_statements": inBlock, "reassign_owned_to": c.owner},
		} {
			l := s.issueFor(t, "IN ROLE shop_owner", role)
			s.srv.Exec(t, "GRANT shop_reader TO "+`"`+l.name+`"`)
			l.run("CREATE TABLE shop.orders ()", c.creates)
			if c.byRoot != "" {
				s.srv.Exec(t, fmt.Sprintf(c.byRoot, l.name))
			}
			if c.elsewhere != "" {
				exec(t, s.database("closed"), fmt.Sprintf(c.elsewhere, l.name)+"; REVOKE CONNECT ON DATABASE closed FROM PUBLIC")
			}

			// A drop that asked for a lock would have to wait, and its error would not be permanent.
			report, err := s.srv.DB(t).Begin()
			must(t, err)
			_, err = report.Exec("TABLE shop.orders")
			must(t, err)
			if err := l.destroy(t.Context()); !backend.IsPermanent(err) {
				t.Errorf("%s, with %v: got %v, want a permanent error", c.name, role, err)
			} else if !strings.Contains(err.Error(), c.why) {
				t.Errorf("%s, with %v: got %v, want an error with %q", c.name, role, err, c.why)
			}
			must(t, report.Rollback())
			s.srv.Exec(t, `DROP OWNED BY "`+l.name+`"`)
		}
	}
}

func TestStatementsMayGiveTheNewOwnerWhatItNeedsAfterwards(t *testing.T) {
	s := newShopWithReaders(t)
	l := s.issueFor(t, "IN ROLE shop_owner", fields{"revocation_statements": `REASSIGN OWNED BY "{{name}}" TO shop_writer; ` +
		`GRANT SELECT, UPDATE ON shop.items TO shop_writer; DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`})
	l.run(viewOnly.creates...)

	must(t, l.destroy(t.Context()))
	s.wantWorking(t, "after the lease", viewOnly)
}

func TestAWordInANameIsNoStatementThatCouldRepair(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	const reassign, drop = `REASSIGN OWNED BY "{{name}}" TO shop_writer; `, `DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`
	for _, c := range []struct{ name, role, statements string }{
		{"a role named on-call", "on-call", reassign + drop},
		{"REVOKE CREATE", "app", reassign + `REVOKE CREATE ON SCHEMA shop FROM "{{name}}"; ` + drop},
	} {
		s.role(c.role, fields{"creation_statements": createLogin + "IN ROLE shop_owner", "revocation_statements": c.statements})
		l := s.issue(c.role)
		l.run("CREATE TABLE shop.orders ()", "CREATE VIEW shop.v AS TABLE shop.items")

		report, err := s.srv.DB(t).Begin()
		must(t, err)
		_, err = report.Exec("TABLE shop.orders")
		must(t, err)
		if err := l.destroy(t.Context()); !backend.IsPermanent(err) {
			t.Errorf("%s (%s): it has asked for a lock: %v", c.name, l.name, err)
		}
		must(t, report.Rollback())
		s.srv.Exec(t, `DROP OWNED BY "`+l.name+`"`)
	}
}

func TestTheOwnerRepeatsTheGrantAsTheErrorSays(t *testing.T) {
	for name, c := range map[string]struct{ group, grant string }{
		"a column":             {"", "GRANT SELECT (id) ON shop.items TO web"},
		"its group has it too": {"IN ROLE shop_writer", "GRANT SELECT ON shop.items TO web"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, dbtest.StartPostgres(t))
			s.srv.Exec(t, "GRANT SELECT ON shop.items TO shop_writer WITH GRANT OPTION")
			l := s.issueFor(t, c.group+`; GRANT USAGE ON SCHEMA shop TO "{{name}}"; `+
				`GRANT SELECT ON shop.items TO "{{name}}" WITH GRANT OPTION`, nil)
			l.run(c.grant)
			l.wantKept("have the owner repeat its grants")
			s.srv.Exec(t, c.grant)
			if err := l.destroy(t.Context()); err != nil {
				t.Errorf("after the owner has repeated the grant: %v", err)
			}
			s.wantWorking(t, "after the drop", migration{uses: []string{"SELECT id FROM shop.items"}})
		})
	}
}

func TestPrivilegesOnOtherKindsOfObjectsOutliveTheLogin(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	s.srv.Exec(t, "CREATE FOREIGN DATA WRAPPER w")
	for _, c := range []struct{ what, has string }{
		{"USAGE ON FOREIGN DATA WRAPPER w", "has_foreign_data_wrapper_privilege('web', 'w', 'USAGE')"},
		{"CREATE ON TABLESPACE pg_default", "has_tablespace_privilege('web', 'pg_default', 'CREATE')"},
	} {
		s.srv.Exec(t, "GRANT "+c.what+" TO master WITH GRANT OPTION")
		l := s.issueFor(t, "; GRANT "+c.what+` TO "{{name}}" WITH GRANT OPTION`, nil)
		l.run("GRANT " + c.what + " TO web")
		before := s.srv.Column(t, "SELECT "+c.has+"::text")[0]
		err := l.destroy(t.Context())
		if after := s.srv.Column(t, "SELECT "+c.has+"::text")[0]; after != before {
			t.Errorf("%s: web had %s, has %s; the drop returned %v", c.what, before, after, err)
		}

		s.srv.Exec(t, "GRANT "+c.what+" TO web")
		must(t, l.destroy(t.Context()))
	}
}

func TestStatementsMayReassignAsTheLogin(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	l := s.issueFor(t, `IN ROLE shop_owner; GRANT SELECT ON shop.items TO "{{name}}"`, fields{"revocation_statements": []string{
		`SET ROLE "{{name}}"; REASSIGN OWNED BY "{{name}}" TO shop_owner; RESET ROLE`, `DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`,
	}})
	l.run("CREATE TABLE shop.orders ()")
	must(t, l.destroy(t.Context()))
}

// The server gives a function only to an owner that may create in its schema, which nobody may in that of another session.
func TestATemporaryFunctionThatKeepsALoginIsNamed(t *testing.T) {
	s := newShopWithReaders(t)
	l := s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run("CREATE TABLE shop.lasting ()")

	other, err := s.srv.Login(t.Context(), s.srv.User, s.srv.Password)
	must(t, err)
	defer other.Close()
	_, err = other.ExecContext(t.Context(), `SET ROLE "`+l.name+`"; CREATE FUNCTION pg_temp.helper() RETURNS int RETURN 1; RESET ROLE`)
	must(t, err)
	l.wantKept(".helper()", "have a superuser drop it")

	s.srv.Exec(t, "DROP FUNCTION "+s.srv.Column(t, "SELECT oid::regprocedure::text FROM pg_proc WHERE proname = 'helper'")[0])
	must(t, l.destroy(t.Context()))
}
