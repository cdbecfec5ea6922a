//go:build integration

package database_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

const ownerOfOrders = "SELECT coalesce(max(tableowner), 'nobody') FROM pg_tables WHERE tablename = 'orders'"

// newShopWithOffboarding returns a shop with a function and a procedure that hide a DROP OWNED.
func newShopWithOffboarding(t *testing.T) *shop {
	t.Parallel() // it has its own server
	s := newShop(t, dbtest.StartPostgres(t))

	const body = " LANGUAGE plpgsql AS $$ BEGIN EXECUTE format('DROP OWNED BY %I', $1); END $$"
	s.srv.Exec(t, "CREATE FUNCTION shop.offboard(text) RETURNS void"+body, "CREATE PROCEDURE shop.retire(text)"+body)
	return s
}

func TestDropOwnedDeletesNoTable(t *testing.T) {
	const dropRole = `; DROP ROLE "{{name}}"`
	s := newShopWithOffboarding(t)

	for name, statements := range map[string]string{
		"plain":               dropsOwned,
		"with CASCADE":        `drop /* all */ owned by {{username}} cascade`,
		"in a block":          "DO $$ BEGIN " + dropsOwned + "; END $$",
		"computed":            `DO $$ BEGIN EXECUTE 'DROP ' || 'OWNED BY "{{name}}"'; END $$` + dropRole,
		"in a function":       `SELECT shop.offboard('{{name}}')` + dropRole,
		"in a procedure":      `CALL shop.retire('{{name}}')` + dropRole,
		"as the user":         `SET LOCAL ROLE "{{name}}"; DROP OWNED BY CURRENT_USER; RESET ROLE` + dropRole,
		"after its group":     `REVOKE shop_owner FROM "{{name}}"; ` + dropsOwned,
		"after a revocation":  `REVOKE ALL ON shop.orders FROM "{{name}}"; ` + dropsOwned,
		"keeping the user":    `DROP OWNED BY "{{name}}"; ALTER ROLE "{{name}}" NOLOGIN`,
		"ahead of a REASSIGN": `DROP OWNED BY "{{name}}"; ` + reassignsTo("shop_owner"),
	} {
		t.Run(name, func(t *testing.T) {
			s.t = t
			defer s.srv.Exec(t, "DROP TABLE IF EXISTS shop.users, shop.orders", "DROP VIEW IF EXISTS shop.stock",
				"DROP FUNCTION IF EXISTS shop.total")
			l := s.issueFor(t, "IN ROLE shop_owner", fields{"revocation_statements": statements})
			l.run(everything.creates...)

			must(t, l.destroy(t.Context()))

			l.wantLiving(name == "keeping the user")
			wantValue(t, s.srv.DB(t), ownerOfOrders, "shop_owner")
			s.wantWorking(t, "after the lease", everything)
		})
	}
}

func TestDropOwnedKeepsAUserWhoseTablesHaveNoSafeOwner(t *testing.T) {
	s := newShopWithOffboarding(t)

	for name, statements := range map[string]string{
		"plain":            dropsOwned,
		"in a function":    `SELECT shop.offboard('{{name}}')`,
		"keeping the user": `DROP OWNED BY "{{name}}"; ALTER ROLE "{{name}}" NOLOGIN`,
	} {
		t.Run(name, func(t *testing.T) {
			s.t = t
			defer s.srv.Exec(t, "DROP TABLE IF EXISTS shop.orders")
			l := s.issueFor(t, `; GRANT ALL ON SCHEMA shop TO "{{name}}"`, fields{"revocation_statements": statements})
			l.run("CREATE TABLE shop.orders ()")

			l.wantKept("owns table shop.orders", "set reassign_owned_to")
			wantValue(t, s.srv.DB(t), ownerOfOrders, l.name)

			s.write("roles/app", fields{"reassign_owned_to": "shop_owner"})
			must(t, l.destroy(t.Context()))
			wantValue(t, s.srv.DB(t), ownerOfOrders, "shop_owner")
		})
	}
}

func TestDropOwnedIsNotSavedByAReassignThatDoesNotRun(t *testing.T) {
	s := newShopWithOffboarding(t)
	l := s.issueFor(t, "IN ROLE shop_owner", fields{"revocation_statements": `DO $$ BEGIN
		IF false THEN REASSIGN OWNED BY "{{name}}" TO shop_owner; END IF; ` + dropsOwned + "; END $$"})
	l.run("CREATE TABLE shop.orders ()")

	l.wantKept("do not reassign it")
	wantValue(t, s.srv.DB(t), ownerOfOrders, l.name)
}

// A sandbox needs no new owner if the statements drop it by name.
func TestStatementsDeleteWhatTheyName(t *testing.T) {
	s := newShopWithOffboarding(t)
	s.srv.Exec(t, "GRANT CREATE ON DATABASE postgres TO master")
	const sandbox = `; GRANT "{{name}}" TO CURRENT_USER; CREATE SCHEMA AUTHORIZATION "{{name}}"`

	for _, statements := range []string{
		`DROP SCHEMA "{{name}}" CASCADE; ` + dropsOwned,
		`DO $$ BEGIN DROP SCHEMA "{{name}}" CASCADE; END $$; ` + dropsOwned,
	} {
		l := s.issueFor(t, sandbox, fields{"revocation_statements": statements})
		l.run(`CREATE TABLE "` + l.name + `".orders ()`)

		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
		wantValue(t, s.srv.DB(t), ownerOfOrders, "nobody")
	}

	// The group could not have created the sandbox, but gets what the user has made elsewhere.
	l := s.issueFor(t, "IN ROLE shop_owner"+sandbox, fields{"revocation_statements": `DROP SCHEMA "{{name}}" CASCADE; ` + dropsOwned})
	l.run("CREATE TABLE shop.orders ()")

	must(t, l.destroy(t.Context()))
	wantValue(t, s.srv.DB(t), ownerOfOrders, "shop_owner")
}

func TestAHiddenDropOwnedBesideANamedDropDeletesNoTable(t *testing.T) {
	s := newShopWithOffboarding(t)
	l := s.issueFor(t, "IN ROLE shop_owner", fields{"revocation_statements": `DO $$ BEGIN
		-- we must not drop table data here
		PERFORM shop.offboard('{{name}}'); END $$; DROP ROLE "{{name}}"`})
	l.run("CREATE TABLE shop.orders ()")
	must(t, l.destroy(t.Context()))
	wantValue(t, s.srv.DB(t), ownerOfOrders, "shop_owner")
}

func TestDropOwnedAfterASandboxInOneBlockDeletesNoOtherTable(t *testing.T) {
	s := newShopWithOffboarding(t)
	l := s.issueFor(t, "IN ROLE shop_owner", fields{"revocation_statements": `DO $$ BEGIN
		DROP SCHEMA IF EXISTS "{{name}}" CASCADE; PERFORM shop.offboard('{{name}}'); END $$; DROP ROLE "{{name}}"`})
	l.run("CREATE TABLE shop.orders ()")
	must(t, l.destroy(t.Context()))
	wantValue(t, s.srv.DB(t), ownerOfOrders, "shop_owner")
}
