package database_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
)

// These are parts of the roles below.
const (
	plainLogin   = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' `
	directGrants = `; GRANT ALL ON DATABASE app TO "{{name}}"; GRANT ALL ON SCHEMA public TO "{{name}}"`
	actsAsGroup  = `GRANT app_owner TO "{{name}}"; ALTER ROLE "{{name}}" SET ROLE app_owner`
	dropsOwned   = `DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`
)

func reassignsTo(owner string) string {
	return `REASSIGN OWNED BY "{{name}}" TO ` + owner + "; " + dropsOwned
}

// roleAdvice writes a role, and returns the advice of that write. The role's connection has the account keeper, and is never opened. With
// the kind "", it does not exist.
func roleAdvice(t *testing.T, kind string, role map[string]any) []string {
	t.Helper()
	m := mountBefore(t, kind, nil)
	urls := map[string]string{
		"postgres": "postgresql://{{username}}:{{password}}@db.invalid/app",
		"mariadb":  "{{username}}:{{password}}@tcp(db.invalid)/",
	}
	if kind != "" {
		m.write("config/main", map[string]any{"plugin_name": plugins[kind], "connection_url": urls[kind], "username": "keeper",
			"password": "of-the-keeper", "allowed_roles": "*", "verify_connection": false})
	}

	role["db_name"] = "main"
	resp, err := m.do(backend.Write, "roles/app", role)
	must(t, err)
	if resp == nil {
		return nil
	}

	// A warning that is no advice would change the status of the response.
	if len(resp.Warnings) > 0 {
		t.Errorf("got the warnings %q, want only advice", resp.Warnings)
	}
	return resp.Advice
}

// wantOneWarning checks that advice is one warning with all the texts, or none if there are no texts.
func wantOneWarning(t *testing.T, advice []string, texts ...string) {
	t.Helper()
	if len(advice) != min(len(texts), 1) {
		t.Fatalf("got %q, want %d warnings", advice, min(len(texts), 1))
	}
	for _, text := range texts {
		if !strings.Contains(advice[0], text) {
			t.Errorf("got %q, want %q in it", advice[0], text)
		}
	}
}

func TestARoleIsWarnedOfWhatBecomesOfItsObjects(t *testing.T) {
	const (
		mayStay = "let a user own objects"
		noGroup = "no group of the users"

		inOneDatabase = `; ALTER ROLE "{{name}}" IN DATABASE app SET role = app_owner`
	)

	for _, c := range []struct {
		name, grants, owner, revocation string
		cause                           string
	}{
		{name: "a member of a group", grants: "IN ROLE app_rw"},
		{name: "back to the group", grants: "IN ROLE app_rw", revocation: reassignsTo("App_RW")},
		{name: "back to one of its groups", grants: `; GRANT "a b", app_rw TO "{{name}}"`, revocation: reassignsTo(`"a b"`)},
		{name: "its group as the owner", grants: "IN ROLE app_rw", owner: "app_rw", revocation: `DROP ROLE "{{name}}"`},
		{name: "privileges on tables", grants: `; GRANT ALL ON ALL TABLES IN SCHEMA public TO "{{name}}"`},
		{name: "CREATE for the group", grants: `; GRANT CREATE ON SCHEMA public TO app_owner; GRANT app_owner TO "{{name}}"`},
		{name: "no attributes", grants: "NOCREATEDB NOSUPERUSER"},
		{name: "a grant in a comment", grants: "-- " + directGrants},
		{name: "SET ROLE for one database", grants: directGrants + inOneDatabase},

		{name: "direct", grants: directGrants, cause: mayStay},
		{name: "direct, in lower case", grants: "; grant usage, create\n on schema a, b to {{username}}", cause: mayStay},
		{name: "direct, with an owner", grants: directGrants, owner: "app_owner", cause: mayStay},
		{name: "direct, back to the group", grants: "IN ROLE app_rw" + directGrants, revocation: reassignsTo("app_rw"), cause: mayStay},
		{name: "direct, back to the account", grants: directGrants, revocation: reassignsTo("keeper"), cause: mayStay},
		{name: "direct, with SET ROLE in a comment", grants: directGrants + "\n-- " + actsAsGroup, cause: mayStay},
		{name: "direct, in a block", grants: "; DO $$ BEGIN EXECUTE format('GRANT ALL ON SCHEMA s TO %I', u); END $$", cause: mayStay},
		{name: "a schema of its own", grants: `; CREATE SCHEMA AUTHORIZATION "{{name}}"`, cause: mayStay},
		{name: "CREATEDB", grants: "CREATEDB", cause: mayStay},
		{name: "SUPERUSER", grants: "SUPERUSER IN ROLE app_rw", cause: mayStay},

		{name: "back to the account", grants: "IN ROLE keeper", revocation: reassignsTo(`"keeper"`), cause: noGroup},
		{name: "back to CURRENT_USER", revocation: reassignsTo("CURRENT_USER"), cause: noGroup},
		{name: "back to a superuser", grants: "IN ROLE app_rw", revocation: reassignsTo("postgres"), cause: noGroup},
		{name: "another owner than the group", grants: "IN ROLE app_rw", owner: "app_owner", cause: noGroup},
	} {
		t.Run(c.name, func(t *testing.T) {
			role := map[string]any{"creation_statements": plainLogin + c.grants, "reassign_owned_to": c.owner,
				"revocation_statements": c.revocation}

			// Following the warning leaves none.
			if c.cause != "" {
				wantOneWarning(t, roleAdvice(t, "postgres", role), "what a user creates", c.cause, actsAsGroup)
				role["creation_statements"] = plainLogin + c.grants + "\n; " + actsAsGroup
			}
			wantOneWarning(t, roleAdvice(t, "postgres", role))
		})
	}
}

// Logins that exist already end with the role's present revocation statements, so no change of its creation statements is a remedy.
func TestARoleIsWarnedOfADropOwnedThatDeletesTables(t *testing.T) {
	for name, c := range map[string]struct{ grants, owner, revocation string }{
		"in a group":      {grants: "IN ROLE app_rw", revocation: dropsOwned},
		"with an owner":   {grants: "IN ROLE app_rw", owner: "app_rw", revocation: dropsOwned},
		"with SET ROLE":   {grants: directGrants + "; " + actsAsGroup, revocation: dropsOwned},
		"in a block":      {revocation: "DO $$ BEGIN " + dropsOwned + "; END $$"},
		"too early":       {grants: "IN ROLE app_rw", revocation: dropsOwned + "; " + reassignsTo("app_rw")},
		"after a comment": {revocation: "-- " + reassignsTo("app_rw") + "\n" + dropsOwned},
	} {
		t.Run(name, func(t *testing.T) {
			role := map[string]any{"creation_statements": plainLogin + c.grants, "reassign_owned_to": c.owner,
				"revocation_statements": c.revocation}
			wantOneWarning(t, roleAdvice(t, "postgres", role), "deletes what a user creates", `set that field to ""`)

			role["revocation_statements"] = ""
			wantOneWarning(t, roleAdvice(t, "postgres", role))
		})
	}
}

func TestARoleThatWritesToATableIsWarnedOfTriggers(t *testing.T) {
	for statement, warned := range map[string]bool{
		"INSERT INTO issued VALUES ('{{name}}')":                         true,
		"update only audit.issued as i set ended = now()":                true,
		"DELETE FROM issued WHERE name = '{{name}}'":                     true,
		"MERGE INTO issued USING other ON true WHEN MATCHED THEN DELETE": true,
		"TRUNCATE issued": true,
		"DO $$ BEGIN INSERT INTO issued VALUES ('{{name}}'); END $$":        true,
		`GRANT INSERT, UPDATE, DELETE, TRUNCATE ON issued TO "{{name}}"`:    false,
		`REVOKE TRUNCATE, DELETE ON issued FROM "{{name}}"`:                 false,
		`GRANT UPDATE ON t TO {{name}}; ALTER ROLE {{name}} SET jit = off`:  false,
		`ALTER ROLE "{{name}}" SET jit = off -- no INSERT INTO issued here`: false,
	} {
		for _, field := range []string{"creation_statements", "renew_statements", "revocation_statements", "rollback_statements"} {
			t.Run(fmt.Sprint(field, " ", statement), func(t *testing.T) {
				role := map[string]any{"creation_statements": plainLogin, field: statement}
				if field == "creation_statements" {
					role[field] = plainLogin + "; " + statement
				}

				if warned {
					wantOneWarning(t, roleAdvice(t, "postgres", role), field+" write to a table", "triggers")
				} else {
					wantOneWarning(t, roleAdvice(t, "postgres", role))
				}
			})
		}
	}
}

func TestARoleWhoseCredentialsCannotWorkIsWarnedOf(t *testing.T) {
	for _, c := range []struct {
		kind, creation string
		want           []string
	}{
		{"postgres", `CREATE ROLE "{{name}}" PASSWORD '{{password}}'`, []string{"add LOGIN"}},
		{"postgres", `CREATE ROLE "{{name}}" NOLOGIN PASSWORD '{{password}}'`, []string{"add LOGIN"}},
		{"postgres", `CREATE USER "{{name}}" PASSWORD '{{password}}'`, nil},
		{"postgres", `CREATE ROLE "{{name}}"; ALTER ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`, nil},
		{"postgres", `SELECT admin.create_user('{{name}}', '{{password}}')`, nil},
		{"postgres", `CREATE ROLE "{{name}}" LOGIN`, []string{"no {{password}}"}},
		{"mariadb", `CREATE USER '{{name}}'@'%'`, []string{"no {{password}}"}},

		// The triggers of MySQL run as their definer.
		{"mariadb", `CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; INSERT INTO issued VALUES ('{{name}}')`, nil},

		// Without a connection, the statements may be those of any dialect.
		{"", `CREATE USER "{{name}}"`, []string{"no {{password}}"}},
		{"", `["~app:*", "+@read"]`, nil},
	} {
		t.Run(c.kind+" "+c.creation, func(t *testing.T) {
			wantOneWarning(t, roleAdvice(t, c.kind, map[string]any{"creation_statements": c.creation}), c.want...)
		})
	}
}
