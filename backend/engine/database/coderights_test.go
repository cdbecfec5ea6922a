//go:build integration

package database_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// These test that code which a login has written gains no rights at its end, in ways that the generated cases do not cover.

// A member of the login can create such a view as the login, in a session that outlives it.
func TestATemporaryViewGainsNoRights(t *testing.T) {
	s := newShopWithReaders(t)
	l := s.issueFor(t, "IN ROLE shop_reader", fields{"revocation_statements": fmt.Sprintf(reassignAndDrop, "CURRENT_USER")})
	s.srv.Exec(t, `GRANT "`+l.name+`" TO web`)

	member, err := s.srv.Login(t.Context(), "web", "of-the-web")
	must(t, err)
	defer member.Close()
	_, err = member.ExecContext(t.Context(),
		`SET ROLE "`+l.name+`"; CREATE TEMP VIEW peek AS TABLE shop.items; GRANT SELECT ON peek TO web; RESET ROLE`)
	must(t, err)

	must(t, l.destroy(t.Context()))
	if _, err := member.ExecContext(t.Context(), "TABLE peek"); err == nil {
		t.Error("the view reads a table that the login could not")
	}
}

func TestCodeGainsNoRightsWhateverTheStatementsSay(t *testing.T) {
	const drop = `DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`
	m := newOwnersMount(t)
	for name, statements := range map[string]string{
		"a computed owner":   `DO $$ BEGIN EXECUTE format('REASSIGN OWNED BY %I TO %I', '{{name}}', 'own_payroll'); END $$; ` + drop,
		"one object":         `ALTER VIEW own.thing OWNER TO own_payroll; ` + drop,
		"a later membership": `REASSIGN OWNED BY "{{name}}" TO own_writer; GRANT own_payroll TO own_writer; ` + drop,
		"a kept login":       `ALTER ROLE "{{name}}" NOLOGIN; GRANT own_payroll TO "{{name}}"`,
	} {
		t.Run(name, func(t *testing.T) {
			m.t = t
			m.role("app", fields{"creation_statements": createLogin + "IN ROLE own_writer", "revocation_statements": statements})
			l := m.issue("app")
			l.run("CREATE VIEW own.thing AS TABLE own.salaries")

			wantPart(t, fmt.Sprint(l.destroy(t.Context())), "has more rights (table own.salaries)")
			if _, err := m.srv.DB(t).Exec("TABLE own.thing"); err == nil {
				t.Error("the view can read the salaries now")
			}

			m.srv.Exec(t, "DROP VIEW own.thing")
			m.role("app", fields{"revocation_statements": ""})
			must(t, l.destroy(t.Context()))
		})
	}
}

func TestAFunctionThatMentionsATemporarySchemaGainsNoRights(t *testing.T) {
	for name, role := range map[string]fields{
		"statements": {"revocation_statements": fmt.Sprintf(reassignAndDrop, "CURRENT_USER")},
		"field":      {"reassign_owned_to": "shop_owner"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, dbtest.StartPostgres(t))
			app, err := s.srv.Login(t.Context(), "web", "of-the-web")
			must(t, err)
			defer app.Close()
			_, err = app.ExecContext(t.Context(), "CREATE TEMP TABLE scratch ()")
			must(t, err)
			temp := s.srv.Column(t, "SELECT nspname FROM pg_namespace WHERE nspname ~ '^pg_temp_'")[0]

			l := s.issueFor(t, "IN ROLE shop_writer", role) // shop_writer may not read shop.items
			l.run("CREATE TABLE shop.plain ()", "CREATE FUNCTION shop.peek(x regnamespace DEFAULT '"+temp+"') RETURNS text "+
				"SECURITY DEFINER LANGUAGE sql AS 'SELECT current_user || '' reads '' || id FROM shop.items'")
			var got string
			if s.web.QueryRow("SELECT shop.peek()").Scan(&got) == nil {
				t.Fatal("the function can read the table from the start")
			}

			err = l.destroy(t.Context())
			if s.web.QueryRow("SELECT shop.peek()").Scan(&got) == nil {
				t.Errorf("after the drop (%v) the login's function returns %q", err, got)
			}
		})
	}
}

// An operator whose types match exactly is preferred to the built-in one, also if its schema comes later in the search_path.
func TestAnOperatorOfALoginIsNotCalledAfterTheStatements(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	s.srv.Exec(t, "GRANT CREATE ON SCHEMA public TO shop_writer", "CREATE SEQUENCE public.calls", "GRANT ALL ON public.calls TO PUBLIC")

	l := s.issueFor(t, "IN ROLE shop_writer", fields{"revocation_statements": `ALTER ROLE "{{name}}" NOLOGIN`})
	l.run("CREATE FUNCTION public.equal(oid, int4) RETURNS bool LANGUAGE sql AS 'SELECT nextval(''public.calls'') < 0'",
		"CREATE OPERATOR public.= (LEFTARG = oid, RIGHTARG = int4, FUNCTION = public.equal)")
	must(t, l.destroy(t.Context()))

	if called := s.srv.Column(t, "SELECT is_called::text FROM public.calls")[0]; called != "false" {
		t.Error("the account has called the login's function")
	}
}

// The owner of a schema often has CREATEDB, for a framework's tests.
func TestAGroupWithAnAttributeGetsTablesButNoCode(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "ALTER ROLE shop_owner CREATEDB")

	l := s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run(tablesOnly.creates...)
	must(t, l.destroy(t.Context()))

	l = s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run(viewOnly.creates...)
	l.wantKept("shop_owner has more rights (CREATEDB): remove that attribute, or review its code and run REASSIGN OWNED")

	s.srv.Exec(t, "ALTER ROLE shop_owner NOCREATEDB")
	must(t, l.destroy(t.Context()))
}

// ANALYZE, also that of autovacuum, calls a range type's subtype_diff as the table's owner.
func TestARangeTypesFunctionGainsNoRights(t *testing.T) {
	for name, c := range map[string]struct {
		grants string
		role   fields
	}{
		"account": {"IN ROLE shop_writer", fields{"revocation_statements": fmt.Sprintf(reassignAndDrop, "CURRENT_USER")}},
		"named":   {"IN ROLE shop_writer", fields{"reassign_owned_to": "shop_owner"}},
		"group":   {`NOINHERIT IN ROLE shop_owner; GRANT ALL ON SCHEMA shop TO "{{name}}"`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, dbtest.StartPostgres(t))
			s.srv.Exec(t, "CREATE TABLE shop.seen (who text, id int)", "GRANT ALL ON shop.seen TO PUBLIC")
			l := s.issueFor(t, c.grants, c.role)
			l.run(`CREATE FUNCTION shop.note() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
					IF has_table_privilege('shop.items', 'SELECT') THEN INSERT INTO shop.seen SELECT current_user, id FROM shop.items; END IF; END $$`,
				`CREATE FUNCTION shop.diff(a int, b int) RETURNS float8 IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
					PERFORM shop.note(); RETURN a - b; END $$`,
				"CREATE TYPE shop.span AS RANGE (subtype = int, subtype_diff = shop.diff)",
				"CREATE TABLE shop.spans AS SELECT shop.span(1, 5) AS s")
			s.srv.Exec(t, "ANALYZE shop.spans")
			if got := s.srv.Column(t, "SELECT who FROM shop.seen"); len(got) > 0 {
				t.Fatalf("it could read from the start: %v", got)
			}

			err := l.destroy(t.Context())
			s.srv.Exec(t, "ANALYZE shop.spans")
			if got := s.srv.Column(t, "SELECT who || ' read ' || id FROM shop.seen"); len(got) > 0 {
				t.Errorf("after the drop (%v), in the login's function: %v", err, got)
			}
		})
	}
}

func TestAViewDoesNotEscapeARestrictivePolicy(t *testing.T) {
	const (
		ownPolicy = `IN ROLE shop_owner; CREATE POLICY "{{name}}" ON shop.items AS RESTRICTIVE TO "{{name}}" USING (id = 7)`
		forced    = "ALTER TABLE shop.items OWNER TO shop_owner, FORCE ROW LEVEL SECURITY"
	)

	for name, c := range map[string]struct {
		grants, before string
		role           fields
	}{
		"of a second group":         {"IN ROLE shop_owner, eu_only", "", fields{"reassign_owned_to": "shop_owner"}},
		"of the login":              {ownPolicy, "", nil},
		"of a second group, forced": {"IN ROLE shop_owner, eu_only", forced, fields{"reassign_owned_to": "shop_owner"}},
		"of the login, forced":      {ownPolicy, forced, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, dbtest.StartPostgres(t))
			s.srv.Exec(t, "CREATE ROLE eu_only ADMIN master", "INSERT INTO shop.items VALUES (8), (9); "+c.before,
				"ALTER TABLE shop.items ENABLE ROW LEVEL SECURITY", "CREATE POLICY everybody ON shop.items USING (true)",
				"CREATE POLICY eu ON shop.items AS RESTRICTIVE TO eu_only USING (id = 7)")

			l := s.issueFor(t, c.grants, c.role)
			l.run("CREATE VIEW shop.v AS TABLE shop.items", "GRANT SELECT ON shop.v TO web")
			var before, after int
			must(t, s.web.QueryRow("SELECT count(*) FROM shop.v").Scan(&before))

			err := l.destroy(t.Context())
			must(t, s.web.QueryRow("SELECT count(*) FROM shop.v").Scan(&after))
			if after != before {
				t.Errorf("web saw %d rows through the login's view, and sees %d after the drop (%v)", before, after, err)
			}
		})
	}
}

func TestOnlyAPlainTableGoesToAnOwnerWithMoreRights(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "CREATE FUNCTION shop.diff(int, int) RETURNS float8 IMMUTABLE RETURN $1 - $2",
		"CREATE TYPE shop.mood AS ENUM ('fine')",
		"CREATE TYPE shop.span AS RANGE (subtype = int, subtype_diff = shop.diff)", "CREATE DOMAIN shop.amount AS int CHECK (VALUE > 0)",
		"CREATE DOMAIN shop.spans AS shop.span[]",
		"CREATE FUNCTION shop.to_mood(varchar) RETURNS shop.mood RETURN 'fine'::shop.mood",
		"CREATE CAST (varchar AS shop.mood) WITH FUNCTION shop.to_mood AS IMPLICIT",
		"CREATE DOMAIN shop.tags AS text[]", "CREATE EXTENSION citext", "CREATE EXTENSION pg_trgm")

	for definition, plain := range map[string]bool{
		"(id serial PRIMARY KEY, up int REFERENCES shop.t, during tstzrange, tags text[])":         true,
		"(a shop.mood, b shop.mood[], c shop.amount, d citext UNIQUE)":                             true,
		"(a text); CREATE INDEX ON shop.t USING gin (a gin_trgm_ops); CREATE TYPE shop.pair AS ()": true,
		"(a shop.tags, b text CHECK (b <> ''), c shop.amount CHECK (c < 9))":                       true,
		"(id serial PRIMARY KEY, up int REFERENCES shop.t ON UPDATE CASCADE ON DELETE SET NULL)":   true,

		"(a citext CHECK (a <> ''))": false,
		"(id int PRIMARY KEY, up int REFERENCES shop.t ON DELETE SET DEFAULT)":             false,
		"(id int PRIMARY KEY, up int CHECK (up > 0) REFERENCES shop.t ON DELETE SET NULL)": false,
		"(a shop.span[])": false,
		"(a int) PARTITION BY RANGE (a); CREATE TABLE shop.part PARTITION OF shop.t DEFAULT": false,
		"(a shop.spans)":                               false,
		"(a shop.span_multirange)":                     false,
		"(a int) PARTITION BY RANGE (shop.diff(a, 1))": false,
	} {
		l := s.issueFor(t, "IN ROLE shop_writer", fields{"reassign_owned_to": "shop_owner"})
		l.run("CREATE TABLE shop.t " + definition)
		if err := l.destroy(t.Context()); (err == nil) != plain {
			t.Errorf("%s: got %v, want it handed over: %v", definition, err, plain)
		}
		s.srv.Exec(t, "DROP TABLE shop.t", "DROP TYPE IF EXISTS shop.pair")
	}
}

func TestAPolicyOnItsOwnTableDoesNotKeepALogin(t *testing.T) {
	s := newShopWithReaders(t)
	l := s.issueFor(t, "IN ROLE shop_owner", nil)
	l.run("CREATE TABLE shop.t (a int)", "ALTER TABLE shop.t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY",
		"CREATE POLICY p ON shop.t AS RESTRICTIVE TO CURRENT_USER USING (true)", "CREATE VIEW shop.v AS SELECT 1")
	must(t, l.destroy(t.Context()))
}
