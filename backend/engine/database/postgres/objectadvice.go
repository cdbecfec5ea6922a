package postgres

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// This file warns of a role whose logins could be kept by their objects (see owner.go). Only two kinds of login are sure to end: one that
// acts as a group, and so owns nothing, and one that has exactly the rights of the group that gets its objects. Any other that may create
// objects gets a warning: from the role's statements if they show that, and otherwise from the check of its connection.

var (
	// grantsCreate matches what lets the login itself create or own objects: a privilege, also for a name that a DO block puts in, an
	// attribute, or an object of its own.
	grantsCreate = lazy.Regexp(`(?i)\bGRANT\s[\w\s,]*?\b(CREATE|ALL)\b[\w\s,]*?\bON\s+(SCHEMA|DATABASE)\s[^;]*(\{\{|%I|\|\|)|` +
		`\s(CREATEDB|SUPERUSER)[\s;]|\b(AUTHORIZATION|OWNER\s+TO)\s+"?\{\{`)

	// grantsPrivileges matches a GRANT to the login of privileges on an object. Its group has the privileges.
	grantsPrivileges = lazy.Regexp(`(?i)\bGRANT\s+([^;]+?)\s+ON\s[^;]*\{\{`)

	// setsRole matches a statement that makes the login's sessions act as another role.
	setsRole = lazy.Regexp(`(?i)\bALTER\s+(ROLE|USER)\s[^;]*\bSET\s+"?ROLE\b`)

	// listsGroups matches the list of names in an IN ROLE, or in a GRANT of roles to the login.
	listsGroups = lazy.Regexp(`(?i)\bIN\s+(?:ROLE|GROUP)\s+(` + roleNames + `)|\bGRANT\s+(` + roleNames + `)\s+TO\s+"?\{\{`)
	oneName     = lazy.Regexp(roleName)
)

const roleNames = roleName + `(?:\s*,\s*` + roleName + `)*`

// mayStay is the part of the warnings that has their remedy. Naming a new owner is none: that would have to have no more rights than
// the login for some objects (rights.go), and no fewer for others (needs.go).
const mayStay = ", so what a user creates can keep it from being dropped. Give a permanent group, such as app_owner, all the rights " +
	`that users need, and add: GRANT app_owner TO "{{name}}"; ALTER ROLE "{{name}}" SET ROLE app_owner. ` +
	"Users that exist already keep what they own"

// RoleAdvice implements dialect.Statements.
func (Dialect) RoleAdvice(role dialect.Role) (advice []string) {
	if text := adviceOnObjects(role); text != "" {
		advice = append(advice, text)
	}
	return append(advice, sqldb.PasswordAdvice(role)...)
}

// adviceOnObjects returns the warning that a role's statements call for, or "".
func adviceOnObjects(role dialect.Role) string {
	creation := sqldb.Code(role, dialect.ForCreation)
	if setsRole().MatchString(creation) {
		return ""
	}

	// A new owner that the login is no member of is likely to have other rights. So has the account, in any case.
	groups := groupsIn(creation)
	isUnfit := func(owner string) bool { return owner == role.Account || !slices.Contains(groups, owner) }
	const unfitOwner = " a new owner that is no group of the users" + mayStay +
		`. If users only read or write rows, set that field to "" instead`

	switch {
	case grantsCreate().MatchString(creation):
		return "creation_statements let a user own objects" + mayStay
	case slices.ContainsFunc(ownersIn(sqldb.Code(role, dialect.ForRevocation)), isUnfit):
		return "revocation_statements name" + unfitOwner
	case role.Owner != "" && isUnfit(role.Owner):
		return "reassign_owned_to names" + unfitOwner
	}
	return ""
}

// ownersIn returns the new owners that statements name in a REASSIGN OWNED.
func ownersIn(revocation string) (owners []string) {
	for _, match := range reassignsTo().FindAllStringSubmatch(revocation, -1) {
		owners = append(owners, nameAtServer(match[1]))
	}
	return owners
}

// groupsIn returns the groups that creation statements make a login a member of, sorted.
func groupsIn(creation string) (groups []string) {
	for _, match := range listsGroups().FindAllStringSubmatch(creation, -1) {
		for _, written := range oneName().FindAllString(match[1]+match[2], -1) {
			groups = append(groups, nameAtServer(written))
		}
	}

	slices.Sort(groups)
	return slices.Compact(groups)
}

// grantsOwnPrivileges reports whether creation statements give a login privileges of its own that its objects could depend on.
func grantsOwnPrivileges(creation string) bool {
	return slices.ContainsFunc(grantsPrivileges().FindAllStringSubmatch(creation, -1), func(match []string) bool {
		return !strings.EqualFold(match[1], "CONNECT")
	})
}

// openPublicSchemaQuery selects whether everybody may create objects in the schema public, as in each database from before PostgreSQL 15.
const openPublicSchemaQuery = "SELECT has_schema_privilege('public', oid, 'CREATE') FROM pg_namespace WHERE nspname = 'public'"

// groupRights is what decides whether a group can get the objects of its members.
type groupRights struct {
	mayCreate         bool // it may create objects by its own rights: in a schema of this database, or schemas in any database
	mayCreateInPublic bool
	tooPowerful       bool // it has the rights of the account, or an attribute, which its members do not inherit
}

// rightsOfGroups returns the rights of those of some groups that exist, by name.
func rightsOfGroups(ctx context.Context, conn *pgconn.PgConn, names []string) (map[string]groupRights, error) {
	results, err := query(ctx, conn, `SELECT rolname,
			EXISTS (SELECT FROM pg_database other WHERE `+groupMay("CREATE", "other.datdba", "other.datacl")+`)
				OR EXISTS (SELECT FROM pg_namespace n WHERE nspname !~ '^pg_' AND `+groupMayCreateInSchema+`),
			EXISTS (SELECT FROM pg_namespace n WHERE nspname = 'public' AND `+groupMayCreateInSchema+`),
			pg_has_role(o.oid, session_user, 'MEMBER') OR EXISTS (`+attributesOf("o")+`)
		FROM (SELECT *`+rolesNamed(names)+`) o, pg_database d WHERE datname = current_database()`)
	if err != nil {
		return nil, err
	}

	rights := map[string]groupRights{}
	for _, row := range results[0].Rows {
		if len(row) != 4 {
			return nil, errors.New("the database did not return every column")
		}
		rights[string(row[0])] = groupRights{
			mayCreate: string(row[1]) == "t", mayCreateInPublic: string(row[2]) == "t", tooPowerful: string(row[3]) == "t",
		}
	}
	return rights, nil
}

// checkGroups warns of roles whose logins can create objects that their group may not get. The statements do not show that.
func (a *adviser) checkGroups(ctx context.Context) error {
	// Only the roles whose logins rely on their group as the new owner are looked at.
	creationOf := map[string]string{}
	var groups []string
	for _, role := range a.roles {
		creation := sqldb.Code(role, dialect.ForCreation)
		if !setsRole().MatchString(creation) && adviceOnObjects(role) == "" {
			creationOf[role.Name] = creation
			groups = append(groups, groupsIn(creation)...)
		}
	}

	rights, err := rightsOfGroups(ctx, a.conn, groups)
	if err != nil {
		return err
	}
	results, err := query(ctx, a.conn, openPublicSchemaQuery)
	if err != nil {
		return err
	}
	publicIsOpen := value(results) == "t"

	warningOf := map[string]string{}
	for name, creation := range creationOf {
		warningOf[name] = adviceOnGroups(creation, rights, publicIsOpen)
	}
	for _, text := range []string{otherRights, openPublicSchema} {
		a.warnOfRoles(text, func(role dialect.Role) bool { return warningOf[role.Name] == text })
	}
	return nil
}

// These are the warnings of adviceOnGroups.
const (
	otherRights = "users may create objects, and do not have exactly the rights of one group, as with a second group, privileges of " +
		"their own, or a group with CREATEDB" + mayStay
	openPublicSchema = "everybody may create objects in the schema public, and what a user creates there can keep it from being " +
		"dropped: grant CREATE on it to every group that needs it, even the database's owner, " +
		"and run REVOKE CREATE ON SCHEMA public FROM PUBLIC"
)

// adviceOnGroups returns the warning for logins that these statements create, or "".
func adviceOnGroups(creation string, rights map[string]groupRights, publicIsOpen bool) string {
	groups := groupsIn(creation)
	mayCreate := slices.ContainsFunc(groups, func(name string) bool { return rights[name].mayCreate })
	mayCreateInPublic := slices.ContainsFunc(groups, func(name string) bool { return rights[name].mayCreateInPublic })
	sameAsGroup := len(groups) == 1 && !rights[groups[0]].tooPowerful && !grantsOwnPrivileges(creation)

	switch {
	case mayCreate && !sameAsGroup:
		return otherRights
	case publicIsOpen && !mayCreateInPublic:
		return openPublicSchema
	}
	return ""
}
