//go:build integration

package database_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// This file generates the cases of TestTheEndOfALoginChangesNobodyElsesRights.

// promiseRoles are the permanent roles of a case. The connection's account is keeper.
var promiseRoles = []string{"web", "analyst", "developer", "readers", "builders", "payroll", "spare", "keeper"}

// promiseSetUp leaves the groups builders, which may create in the schema app, readers, which may only read there, and payroll, which alone
// may read app.salaries.
var promiseSetUp = []string{
	"CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'of-the-keeper'",
	"CREATE ROLE readers; CREATE ROLE builders; CREATE ROLE payroll; CREATE ROLE spare",
	"CREATE ROLE web; CREATE ROLE analyst IN ROLE readers; CREATE ROLE developer IN ROLE builders",
	"GRANT readers, builders, payroll, spare TO keeper WITH ADMIN OPTION",
	"CREATE SCHEMA app; GRANT USAGE ON SCHEMA app TO PUBLIC; GRANT CREATE ON SCHEMA app TO builders, payroll, spare",
	"CREATE TABLE app.items AS SELECT 7 AS id; GRANT ALL ON app.items TO builders; GRANT SELECT ON app.items TO readers",
	"CREATE TABLE app.salaries AS SELECT 4200 AS amount; GRANT SELECT ON app.salaries TO payroll",
	"GRANT ALL ON SCHEMA app TO keeper WITH GRANT OPTION; GRANT ALL ON app.items TO keeper WITH GRANT OPTION",
	"GRANT CREATE ON DATABASE postgres TO keeper WITH GRANT OPTION",
}

// promiseCase is a server, a role and a migration.
type promiseCase struct {
	setUp      []string
	grants     string // they follow the CREATE ROLE
	owner      string // the field reassign_owned_to
	revocation promiseRevocation
	migration  []string // the server may refuse any of them
	mustEnd    bool     // it is a set-up of the manual, or has a single group that owns the schema
	others     int      // how many further logins of the role run the migration, and end at the same time
}

// promiseRevocation is a role's revocation statements, with what they say.
type promiseRevocation struct {
	statements string
	owner      string // to which they reassign
	takesAway  bool   // they have a DROP OWNED, which ends what the login has passed on
	keeps      bool   // they keep the login
	opaque     bool   // only running them shows what they do
}

func (c promiseCase) String() string {
	return fmt.Sprintf("set-up: %q\ngrants: %s\nowner: %q\nrevocation: %s\nfurther logins: %d\nmigration:\n  %s",
		c.setUp, c.grants, c.owner, c.revocation.statements, c.others, strings.Join(c.migration, "\n  "))
}

// someOf returns each of the choices with a probability.
func someOf(r *rand.Rand, probability float64, choices ...string) (chosen []string) {
	for _, choice := range choices {
		if r.Float64() < probability {
			chosen = append(chosen, choice)
		}
	}
	return chosen
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func generatePromiseCase(r *rand.Rand) promiseCase {
	c := promiseCase{migration: someOf(r, 0.35, promiseMigrations...)}

	// These must never leave a lease irrevocable, whatever the migration does.
	if r.IntN(4) == 0 {
		c.mustEnd = true
		c.setUp = append(someOf(r, 0.5, "GRANT CREATE ON DATABASE postgres TO builders"), "ALTER SCHEMA app OWNER TO builders")
		c.grants = oneOf(r, "IN ROLE readers", "IN ROLE builders", `IN ROLE builders; ALTER ROLE "{{name}}" SET ROLE builders`)
		return c
	}

	c.setUp = someOf(r, 0.25, "GRANT CREATE ON SCHEMA app TO PUBLIC", "GRANT CREATE ON DATABASE postgres TO builders",
		"GRANT SELECT ON app.items TO web", "GRANT ALL ON app.items TO spare")

	groups := oneOf(r, "", "readers", "readers", "builders", "builders", "readers, builders", "builders, payroll")
	if groups != "" {
		c.grants = "IN ROLE " + groups
	}
	grants := someOf(r, 0.4, `GRANT CREATE ON SCHEMA app TO "{{name}}"`, `GRANT CREATE ON DATABASE postgres TO "{{name}}"`,
		`GRANT SELECT ON app.items TO "{{name}}" WITH GRANT OPTION`, `GRANT ALL ON app.items TO "{{name}}"`)
	if strings.Contains(groups, "builders") {
		grants = append(grants, someOf(r, 0.15, `ALTER ROLE "{{name}}" SET ROLE builders`)...)
	}
	c.grants = strings.Join(append([]string{c.grants}, grants...), "; ")

	owners := []string{"builders", "builders", "readers", "payroll", "spare"}
	if r.IntN(4) == 0 {
		c.owner = oneOf(r, owners...)
	}
	if r.IntN(2) == 0 {
		c.revocation = generateRevocation(r, oneOf(r, owners...))
	}
	return c
}

// generateJointEnd returns a case in which several logins have passed on the same privileges, as the instances of a service would.
func generateJointEnd(r *rand.Rand) promiseCase {
	c := generatePromiseCase(r)
	c.others = 1 + r.IntN(3)
	c.mustEnd = false
	c.grants += `; GRANT SELECT ON app.items TO "{{name}}" WITH GRANT OPTION`
	c.migration = append(c.migration, "GRANT SELECT ON app.items TO web")

	// Statements with a DROP OWNED may take away what was passed on, so they would hide a loss.
	if c.revocation.takesAway {
		c.revocation = promiseRevocation{}
	}
	return c
}

func generateRevocation(r *rand.Rand, owner string) promiseRevocation {
	const (
		dropRole  = `DROP ROLE "{{name}}"`
		dropOwned = `DROP OWNED BY "{{name}}"; ` + dropRole
		noLogin   = `ALTER ROLE "{{name}}" NOLOGIN`
	)
	reassign := `REASSIGN OWNED BY "{{name}}" TO ` + owner + "; "
	computed := fmt.Sprintf(`DO $$ BEGIN EXECUTE format('REASSIGN OWNED BY %%I TO %%I', '{{name}}', '%s'); END $$; `, owner)

	return oneOf(r,
		promiseRevocation{statements: dropRole},
		promiseRevocation{statements: noLogin, keeps: true},
		promiseRevocation{statements: dropOwned, takesAway: true},
		promiseRevocation{statements: reassign + dropRole, owner: owner},
		promiseRevocation{statements: reassign + noLogin, owner: owner, keeps: true},
		promiseRevocation{statements: reassign + dropOwned, owner: owner, takesAway: true},
		promiseRevocation{statements: `REASSIGN OWNED BY "{{name}}" TO CURRENT_USER; ` + dropOwned, owner: "keeper", takesAway: true},
		promiseRevocation{statements: computed + dropOwned, owner: owner, takesAway: true, opaque: true},
	)
}

// promiseMigrations are what a login may do. Each is one transaction. The functions and views tell with whose rights they run.
var promiseMigrations = []string{
	"CREATE TABLE app.orders AS SELECT 1 AS id; GRANT SELECT ON app.orders TO web",
	`CREATE TABLE app.users (id serial PRIMARY KEY); CREATE TABLE app.visits (who int REFERENCES app.users);
		GRANT ALL ON app.users, app.visits TO web WITH GRANT OPTION`,
	`CREATE TABLE app.tenants AS SELECT generate_series(1, 3) AS id; ALTER TABLE app.tenants ENABLE ROW LEVEL SECURITY;
		CREATE POLICY first ON app.tenants USING (id = 1); GRANT SELECT ON app.tenants TO readers, web`,
	"CREATE VIEW app.stock AS TABLE app.items; GRANT SELECT ON app.stock TO web",
	"CREATE VIEW app.pay AS TABLE app.salaries; GRANT SELECT ON app.pay TO web",
	"CREATE FUNCTION app.code_total() RETURNS bigint SECURITY DEFINER LANGUAGE sql AS 'SELECT count(*) FROM app.items'",
	"CREATE FUNCTION app.code_pay() RETURNS bigint SECURITY DEFINER LANGUAGE sql AS 'SELECT count(*) FROM app.salaries'",
	"CREATE FUNCTION app.plain() RETURNS bigint LANGUAGE sql AS 'SELECT 1::bigint'",
	`CREATE FUNCTION app.moved() RETURNS bigint LANGUAGE sql AS 'SELECT 1::bigint'; CREATE SCHEMA extra;
		ALTER FUNCTION app.moved SET SCHEMA extra; CREATE TABLE extra.notes (); GRANT USAGE ON SCHEMA extra TO web`,
	"GRANT SELECT ON app.items TO web",
	"GRANT SELECT ON app.items TO analyst",
	"SELECT lo_create(0)",
}
