//go:build integration

package database_test

import (
	"database/sql"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

var (
	promiseSeed   = flag.Uint64("promise-seed", 1, "the seed of the generated roles and migrations")
	promiseRounds = flag.Int("promise-rounds", 60, "how many of them to try")
)

// The test compares what every other role may do before and after the end of a login, for generated roles and migrations. It asks the
// server and tries things out, and shares no query with the dialect. The promise is in postgres/drop.go.
func TestTheEndOfALoginChangesNobodyElsesRights(t *testing.T) {
	t.Parallel() // it has its own server
	srv := dbtest.StartPostgres(t)

	outcomes := map[string]int{}
	for round := range *promiseRounds {
		generate := generatePromiseCase
		if round%3 == 2 {
			generate = generateJointEnd
		}

		c := generate(rand.New(rand.NewPCG(*promiseSeed, uint64(round))))
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			outcomes[tryPromise(t, srv, c)]++
			if t.Failed() {
				t.Logf("seed %d:\n%s", *promiseSeed, c)
			}
		})
	}

	t.Log(outcomes)
	if len(outcomes) < 3 && !t.Failed() && !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		t.Errorf("got only the outcomes %v, so the cases prove little", outcomes)
	}
}

// tryPromise plays one case, and returns what has become of its logins.
func tryPromise(t *testing.T, srv *dbtest.Server, c promiseCase) (outcome string) {
	srv.Exec(t, slices.Concat(promiseSetUp, c.setUp)...)
	defer clearPromise(t, srv)

	m := mountBefore(t, "postgres", srv)
	m.connect(srv.Addr, fields{"username": "keeper", "password": "of-the-keeper"})
	m.role("app", fields{"creation_statements": createLogin + c.grants, "reassign_owned_to": c.owner,
		"revocation_statements": c.revocation.statements})

	var logins []*login
	ownedBy := map[*login][]string{}
	for range 1 + c.others {
		l := m.issue("app")
		session := l.session()
		for _, step := range c.migration {
			_, _ = session.ExecContext(t.Context(), step) // the login may lack the privilege, or another may have been first
		}
		logins = append(logins, l)
		ownedBy[l] = srv.Column(t, "SELECT object FROM ("+ownersQuery+") o WHERE owner = $1", l.name)
	}

	mayOwn := map[string][]string{}
	for _, owned := range ownedBy {
		owners := append(groupsThatCouldCreate(t, srv, owned), c.owner, c.revocation.owner)
		for _, object := range owned {
			mayOwn[object] = owners
		}
	}

	before := abilities(t, srv)
	errs := destroyTogether(t, logins)
	after := abilities(t, srv)

	// The objects of a login that stays must not change hands.
	staying := 0
	for i, l := range logins {
		l.wantRefused()
		if errs[i] == nil || len(living(t, "postgres", srv, l.name)) == 0 {
			checkEnded(t, l, c, errs[i])
			continue
		}

		checkStaying(t, l, c, errs[i])
		staying++
		for _, object := range ownedBy[l] {
			delete(mayOwn, object)
		}
	}

	checkGains(t, srv, mayOwn, missingIn(before, after))
	if staying == len(logins) {
		wantNoDifference(t, "lost", missingIn(after, before))
		return "stays"
	}

	checkLosses(t, c, missingIn(after, before))
	switch {
	case staying > 0:
		return "some stay"
	case len(mayOwn) > 0:
		return "ends with objects"
	}
	return "ends without objects"
}

// destroyTogether drops logins at the same time, and returns the error of each.
func destroyTogether(t *testing.T, logins []*login) []error {
	errs := make([]error, len(logins))
	var wg sync.WaitGroup
	for i, l := range logins {
		wg.Go(func() { errs[i] = l.destroyPatiently(t) })
	}
	wg.Wait()
	return errs
}

// checkEnded checks the drop of a login whose lease has ended, or that is gone.
func checkEnded(t *testing.T, l *login, c promiseCase, err error) {
	// Statements that do more than end the login have their failure reported, although the login is gone.
	if err != nil && !c.revocation.opaque {
		t.Errorf("the login is gone, but the drop has failed: %v", err)
	}
	l.wantLiving(c.revocation.keeps)
}

// checkStaying checks the drop of a login that has stayed.
func checkStaying(t *testing.T, l *login, c promiseCase, err error) {
	if c.mustEnd {
		t.Errorf("got %v, want the lease to end", err)
	}
	if !backend.IsPermanent(err) {
		t.Errorf("got %v, want a permanent error", err)
	}
	if c.revocation.opaque {
		return
	}

	// While a report reads every table, a retry that asked for a lock would have to wait, and its error would not be permanent.
	report, beginErr := l.srv.DB(t).Begin()
	must(t, beginErr)
	defer report.Rollback()
	tables := l.srv.Column(t, "SELECT oid::regclass::text FROM pg_class WHERE relkind = 'r' AND "+inPromiseSchemas("relnamespace"))
	for _, table := range tables {
		_, err := report.Exec("TABLE " + table)
		must(t, err)
	}
	if again := l.destroy(t.Context()); !backend.IsPermanent(again) {
		t.Errorf("after %v\nthe retry has got %v", err, again)
	}
}

// checkLosses allows only what a DROP OWNED in the role's statements takes: a privilege that the login has passed on.
func checkLosses(t *testing.T, c promiseCase, lost []ability) {
	wantNoDifference(t, "lost", slices.DeleteFunc(lost, func(a ability) bool {
		isPassedOn := a.object == "app.items" && a.role == "web"
		return c.revocation.takesAway && isPassedOn
	}))
}

// checkGains allows only what the members of a permitted owner get on the login's former objects. Code must never begin to work.
// mayOwn has the permitted owners of each of those objects.
func checkGains(t *testing.T, srv *dbtest.Server, mayOwn map[string][]string, gained []ability) {
	wantNoDifference(t, "gained", slices.DeleteFunc(gained, func(a ability) bool {
		if a.role == everybody || mayOwn[a.object] == nil {
			return false
		}
		owner := srv.Column(t, "SELECT owner FROM ("+ownersQuery+") o WHERE object = $1 AND pg_has_role($2, owner, 'USAGE')", a.object, a.role)
		return len(owner) == 1 && slices.Contains(mayOwn[a.object], owner[0])
	}))
}

func wantNoDifference(t *testing.T, how string, differences []ability) {
	t.Helper()
	if len(differences) > 0 {
		t.Errorf("these were %s: %v", how, differences)
	}
}

// missingIn returns the abilities in all that are not in list.
func missingIn(list, all []ability) []ability {
	return slices.DeleteFunc(slices.Clone(all), func(a ability) bool { return slices.Contains(list, a) })
}

// ability is something that a role may do with an object.
type ability struct{ role, object, what string }

// everybody stands for a superuser, who may use every object. What fails for it fails because of the rights of the object's owner.
const everybody = "root"

func inPromiseSchemas(column string) string {
	return column + " IN (SELECT oid FROM pg_namespace WHERE nspname IN ('app', 'extra'))"
}

// ownersQuery selects the objects of a case, each with its owner, its kind and its privileges.
var ownersQuery = `SELECT oid::regclass::text AS object, pg_get_userbyid(relowner)::text AS owner, 'table' AS kind,
		'{SELECT, INSERT, UPDATE, DELETE, TRUNCATE, TRIGGER}'::text[] AS privileges
		FROM pg_class WHERE relkind IN ('r', 'v', 'S') AND ` + inPromiseSchemas("relnamespace") + `
	UNION ALL SELECT oid::regprocedure::text, pg_get_userbyid(proowner), 'function', '{EXECUTE}'
		FROM pg_proc WHERE ` + inPromiseSchemas("pronamespace") + `
	UNION ALL SELECT nspname, pg_get_userbyid(nspowner), 'schema', '{USAGE, CREATE}' FROM pg_namespace WHERE ` + inPromiseSchemas("oid")

// abilities returns the privileges of the permanent roles, the rows that they see, and the functions that work for them. The connection's
// account is left out, since it joins the login in order to end it.
func abilities(t *testing.T, srv *dbtest.Server) (all []ability) {
	roles := "{" + strings.Join(promiseRoles[:len(promiseRoles)-1], ",") + "," + everybody + "}"
	srv.Exec(t, `CREATE OR REPLACE FUNCTION public.try(who text, query text) RETURNS SETOF text LANGUAGE plpgsql AS $$ BEGIN
		EXECUTE format('SET LOCAL ROLE %I', who); RETURN QUERY EXECUTE query; RESET ROLE;
		EXCEPTION WHEN insufficient_privilege THEN RETURN; END $$`)

	rows := srv.Column(t, `SELECT concat_ws('|', who, object, what) FROM unnest($1::text[]) who, (`+ownersQuery+`) o, LATERAL (
			SELECT 'owns' WHERE pg_has_role(who, owner, 'USAGE')
			UNION ALL SELECT p FROM unnest(privileges) plain, unnest(ARRAY[plain, plain || ' WITH GRANT OPTION']) p WHERE CASE kind
				WHEN 'table' THEN has_table_privilege(who, object, p)
				WHEN 'function' THEN has_function_privilege(who, object, p) ELSE has_schema_privilege(who, object, p) END
			UNION ALL SELECT 'sees ' || r FROM public.try(who, CASE kind WHEN 'table' THEN 'SELECT ROW(t.*)::text FROM ' || object || ' t'
				WHEN 'function' THEN 'SELECT ' || object || '::text' ELSE 'SELECT NULL::text WHERE false' END) r) abilities (what)`, roles)

	for _, row := range rows {
		parts := strings.SplitN(row, "|", 3)
		all = append(all, ability{parts[0], parts[1], parts[2]})
	}
	return all
}

// groupsThatCouldCreate tries for each group whether it can create where the objects are, without the privileges of PUBLIC.
func groupsThatCouldCreate(t *testing.T, srv *dbtest.Server, objects []string) (groups []string) {
	var attempts []string
	if slices.ContainsFunc(objects, func(object string) bool { return strings.HasPrefix(object, "app.") }) {
		attempts = append(attempts, "CREATE TABLE app.attempt ()")
	}
	if slices.Contains(objects, "extra") {
		attempts = append(attempts, "CREATE SCHEMA attempt")
	}

	for _, group := range []string{"readers", "builders", "payroll"} {
		tx, err := srv.DB(t).BeginTx(t.Context(), &sql.TxOptions{})
		must(t, err)
		_, err = tx.Exec("REVOKE CREATE ON SCHEMA app FROM PUBLIC; SET LOCAL ROLE " + group + "; " + strings.Join(attempts, "; "))
		must(t, tx.Rollback())
		if err == nil {
			groups = append(groups, group)
		}
	}
	return groups
}

// clearPromise leaves the server as it was before a case.
func clearPromise(t *testing.T, srv *dbtest.Server) {
	srv.Exec(t, "DROP SCHEMA IF EXISTS app, extra CASCADE", "REVOKE CREATE ON DATABASE postgres FROM keeper CASCADE")
	for _, name := range append(living(t, "postgres", srv, mark), promiseRoles...) {
		srv.Exec(t, `DROP OWNED BY "`+name+`"`, `DROP ROLE "`+name+`"`)
	}
}
