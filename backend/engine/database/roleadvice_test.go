package database_test

import (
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

// unopenedMount returns a mount whose connection main has the account keeper, and is never opened. With the kind "", it does not exist.
func unopenedMount(t *testing.T, kind string) *mount {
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
	return m
}

// roleAdvice writes a role to an unopenedMount, and returns the advice of that write.
func roleAdvice(t *testing.T, kind string, role map[string]any) []string {
	t.Helper()
	m := unopenedMount(t, kind)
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
		{name: "with DROP OWNED", grants: "IN ROLE app_rw", revocation: dropsOwned},
		{name: "back to the group", grants: "IN ROLE app_rw", revocation: reassignsTo("App_RW")},
		{name: "back to one of its groups", grants: `; GRANT "a b", app_rw TO "{{name}}"`, revocation: reassignsTo(`"a b"`)},
		{name: "its group as the owner", grants: "IN ROLE app_rw", owner: "app_rw", revocation: `DROP ROLE "{{name}}"`},
		{name: "privileges on tables", grants: `; GRANT ALL ON ALL TABLES IN SCHEMA public TO "{{name}}"`},
		{name: "CREATE for the group", grants: `; GRANT CREATE ON SCHEMA public TO app_owner; GRANT app_owner TO "{{name}}"`},
		{name: "no attributes", grants: "NOCREATEDB NOSUPERUSER"},
		{name: "a grant in a comment", grants: "/* " + directGrants + " */"},
		{name: "SET ROLE for one database", grants: directGrants + inOneDatabase},

		{name: "direct", grants: directGrants, cause: mayStay},
		{name: "direct, in lower case", grants: "; grant usage, create\n on schema a, b to {{username}}", cause: mayStay},
		{name: "direct, with an owner", grants: directGrants, owner: "app_owner", cause: mayStay},
		{name: "direct, back to the group", grants: "IN ROLE app_rw" + directGrants, revocation: reassignsTo("app_rw"), cause: mayStay},
		{name: "direct, back to the account", grants: directGrants, revocation: reassignsTo("keeper"), cause: mayStay},
		{name: "direct, with SET ROLE in a comment", grants: directGrants + "\n/* " + actsAsGroup + " */", cause: mayStay},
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

func TestARoleWhoseCredentialsCannotWorkIsWarnedOf(t *testing.T) {
	for _, c := range []struct {
		kind, creation string
		want           []string
	}{
		{"postgres", `CREATE USER "{{name}}" PASSWORD '{{password}}'`, nil},
		{"postgres", `CREATE ROLE "{{name}}"; ALTER ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`, nil},
		{"postgres", `SELECT admin.create_user('{{name}}', '{{password}}')`, nil},
		{"postgres", `CREATE ROLE "{{name}}" LOGIN`, []string{"no {{password}}"}},
		{"mariadb", `CREATE USER '{{name}}'@'%'`, []string{"no {{password}}"}},

		// Without a connection, the statements may be those of any dialect.
		{"", `CREATE USER "{{name}}"`, []string{"no {{password}}"}},
		{"", `["~app:*", "+@read"]`, nil},
	} {
		t.Run(c.kind+" "+c.creation, func(t *testing.T) {
			wantOneWarning(t, roleAdvice(t, c.kind, map[string]any{"creation_statements": c.creation}), c.want...)
		})
	}
}
