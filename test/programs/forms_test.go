//go:build servers

package programs

import (
	"fmt"
	"slices"
)

// form is one of the usual ways to write a role for migrations, with the set-up of the database that goes with it.
type form struct {
	name      string
	superuser bool     // Leasehold's account is a superuser; otherwise it has CREATEROLE
	setUp     []string // what the administrator runs in the database

	creation string   // the role's creation_statements, apart from the direct grants
	direct   bool     // the statements also grant the privileges of grantAll to the user itself
	fields   []string // further fields of the role

	// group is a group of the users that should get their objects; "" if there is none.
	group string
}

// The first six forms always end cleanly. With the direct grants of the others, that depends on what a program creates.
var forms = []form{
	{
		name: "the manual's, with SET ROLE",
		setUp: []string{
			"CREATE ROLE app_reader NOLOGIN",
			createOwner,
			"GRANT USAGE, CREATE ON SCHEMA public TO app_owner",
			"GRANT app_owner TO leasehold WITH ADMIN OPTION",
			"ALTER DEFAULT PRIVILEGES FOR ROLE app_owner IN SCHEMA public GRANT SELECT ON TABLES TO app_reader",
			"ALTER DEFAULT PRIVILEGES FOR ROLE app_owner IN SCHEMA public GRANT SELECT ON SEQUENCES TO app_reader",
			"GRANT CREATE ON DATABASE app TO app_owner",
			"ALTER DEFAULT PRIVILEGES FOR ROLE app_owner GRANT USAGE ON SCHEMAS TO app_reader",
			"ALTER DEFAULT PRIVILEGES FOR ROLE app_owner GRANT SELECT ON TABLES TO app_reader",
			"ALTER DEFAULT PRIVILEGES FOR ROLE app_owner GRANT SELECT ON SEQUENCES TO app_reader",
		},
		creation: createUser + ` CONNECTION LIMIT 10 IN ROLE app_owner; ALTER ROLE "{{name}}" SET ROLE app_owner`,
		group:    "app_owner",
	},
	{
		name:     "GRANT app_owner, which owns the database",
		setUp:    groupOwnsDatabase,
		creation: createUser + `; GRANT app_owner TO "{{name}}"`,
		group:    "app_owner",
	},
	{
		name:     "GRANT app_owner, back to app_owner",
		setUp:    groupOwnsDatabase,
		creation: createUser + `; GRANT app_owner TO "{{name}}"`,
		fields:   backTo("app_owner"),
		group:    "app_owner",
	},
	{
		name:     "GRANT app_owner, DROP OWNED alone",
		setUp:    groupOwnsDatabase,
		creation: createUser + `; GRANT app_owner TO "{{name}}"`,
		fields:   []string{`revocation_statements=DROP OWNED BY "{{name}}"; DROP ROLE IF EXISTS "{{name}}"`},
		group:    "app_owner",
	},
	{
		name:     "GRANT app_owner, public from before 15",
		setUp:    slices.Concat(groupOwnsDatabase, oldPublicSchema),
		creation: createUser + `; GRANT app_owner TO "{{name}}"`,
		group:    "app_owner",
	},
	{
		name:      "IN ROLE app_rw with ALL",
		superuser: true,
		setUp:     []string{"CREATE ROLE app_rw NOLOGIN", "GRANT ALL ON DATABASE app TO app_rw", "GRANT ALL ON SCHEMA public TO app_rw"},
		creation:  createUser + " IN ROLE app_rw",
		group:     "app_rw",
	},
	{
		name:      "IN ROLE app_rw with USAGE, direct",
		superuser: true,
		setUp:     groupHasUsage,
		creation:  createUser + " IN ROLE app_rw",
		direct:    true,
	},
	{
		name:      "IN ROLE app_rw with USAGE, direct, back to app_rw",
		superuser: true,
		setUp:     groupHasUsage,
		creation:  createUser + " IN ROLE app_rw",
		direct:    true,
		fields:    backTo("app_rw"),
		group:     "app_rw",
	},
	{
		name:      "direct, reassign_owned_to=app_owner",
		superuser: true,
		setUp:     groupOwnsDatabase,
		creation:  createUser,
		direct:    true,
		fields:    []string{"reassign_owned_to=app_owner"},
	},
	{
		name:      "direct, back to the account",
		superuser: true,
		creation:  createUser,
		direct:    true,
		fields:    backTo("leasehold"),
	},
	{
		name:      "direct",
		superuser: true,
		creation:  createUser,
		direct:    true,
	},
}

const createOwner = "CREATE ROLE app_owner NOLOGIN"

// These are the set-ups of several forms, or parts of one.
var (
	groupOwnsDatabase = []string{createOwner, "ALTER DATABASE app OWNER TO app_owner", "GRANT app_owner TO leasehold WITH ADMIN OPTION"}
	groupHasUsage     = []string{"CREATE ROLE app_rw NOLOGIN", "GRANT USAGE ON SCHEMA public TO app_rw"}

	// A database from before PostgreSQL 15 keeps this schema through every upgrade.
	oldPublicSchema = []string{"ALTER SCHEMA public OWNER TO CURRENT_USER", "GRANT ALL ON SCHEMA public TO PUBLIC"}
)

// backTo returns the field with revocation statements that give a user's objects to an owner.
func backTo(owner string) []string {
	return []string{`revocation_statements=REASSIGN OWNED BY "{{name}}" TO ` + owner +
		`; DROP OWNED BY "{{name}}"; DROP ROLE IF EXISTS "{{name}}"`}
}

// grantAll returns the statements that give a role all privileges on the database, on public, and on what is in there.
func grantAll(role string) string {
	return fmt.Sprintf("GRANT ALL ON DATABASE app TO %[1]s; GRANT ALL ON SCHEMA public TO %[1]s; "+
		"GRANT ALL ON ALL TABLES IN SCHEMA public TO %[1]s; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO %[1]s", role)
}

// role returns the fields of the role, as arguments of "leasehold write".
func (f form) role() []string {
	creation := f.creation
	if f.direct {
		creation += "; " + grantAll(`"{{name}}"`)
	}
	return append([]string{"db_name=main", "creation_statements=" + creation}, f.fields...)
}

// remedy is what the warning about direct grants tells the operator to add to the creation statements.
const remedy = `GRANT app_owner TO "{{name}}"; ALTER ROLE "{{name}}" SET ROLE app_owner`

// remedied returns the form as it is after an operator has followed that warning, and has changed nothing else.
func (f form) remedied() form {
	if !slices.Contains(f.setUp, createOwner) {
		f.setUp = slices.Concat(f.setUp, []string{createOwner})
	}
	f.setUp = slices.Concat(f.setUp, []string{grantAll("app_owner")})
	f.direct = false

	f.creation += "; " + remedy
	f.group = "app_owner"
	return f
}
