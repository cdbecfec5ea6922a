package postgres

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/backend/field"
)

// inspect runs a query of the catalog within a transaction. No function or operator that a login has created is used for it.
func inspect(ctx context.Context, conn *pgconn.PgConn, query string) ([]*pgconn.Result, error) {
	results, err := run(ctx, conn, ownSettings, query, operatorsSettings)
	if err != nil {
		return nil, err
	}
	return results[1:2], nil
}

const (
	// inThisDatabase is the condition for rows of pg_shdepend that one transaction can reach.
	inThisDatabase = "dbid IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))"
	// lastingObject leaves out what ends with its owner.
	lastingObject = "classid NOT IN ('pg_default_acl'::regclass, 'pg_user_mapping'::regclass)"

	// activeQuery selects the objects through which code runs with the rights of their owner: SECURITY DEFINER functions, views and
	// rules, triggers, checks and defaults (in cascades of foreign keys), and expressions of indexes and statistics (in VACUUM and
	// ANALYZE), and subscriptions and the tables that they write to.
	activeQuery = `SELECT 'pg_proc'::regclass AS classid, oid AS objid, proowner AS owner FROM pg_proc WHERE prosecdef
		UNION ALL SELECT classid::regclass, objid, refobjid FROM pg_shdepend WHERE classid = 'pg_subscription'::regclass AND deptype = 'o'
		UNION ALL SELECT 'pg_class'::regclass, oid, relowner FROM pg_class WHERE relhasrules
			OR oid IN (SELECT srrelid FROM pg_subscription_rel)
			OR oid IN (SELECT tgrelid FROM pg_trigger WHERE NOT tgisinternal)
			OR oid IN (SELECT indrelid FROM pg_index JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = indexrelid
				WHERE refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass)
					OR refclassid = 'pg_type'::regclass AND refobjid IN (SELECT oid FROM pg_type WHERE typtype = 'd'))
			OR oid IN (SELECT stxrelid FROM pg_statistic_ext)
			OR oid IN (SELECT conrelid FROM pg_constraint WHERE confupdtype IN ('c', 'n', 'd') OR confdeltype IN ('n', 'd'))`

	// aclsQuery selects the rights to objects.
	aclsQuery = `SELECT 'pg_class'::regclass AS classid, oid AS objid, 0 AS objsubid, relacl AS acl FROM pg_class
		UNION ALL SELECT 'pg_class'::regclass, attrelid, attnum, attacl FROM pg_attribute WHERE attacl IS NOT NULL
		UNION ALL SELECT 'pg_namespace'::regclass, oid, 0, nspacl FROM pg_namespace
		UNION ALL SELECT 'pg_proc'::regclass, oid, 0, proacl FROM pg_proc
		UNION ALL SELECT 'pg_type'::regclass, oid, 0, typacl FROM pg_type
		UNION ALL SELECT 'pg_database'::regclass, oid, 0, datacl FROM pg_database`
)

// likeAccount is the condition that a role is the connection's account, a member of it or a superuser.
func likeAccount(role string) string {
	return "(pg_has_role(" + role + ", session_user, 'MEMBER') OR pg_has_role(" + role + ", current_user, 'MEMBER'))"
}

// holdings describes what a login owns in one database.
type holdings struct {
	owner    string // the OID of the login
	example  string // such as "view public.report"; an active object if there is one
	database string
	active   string // the OIDs of the active objects (see activeQuery) as an array; "": none

	// These describe the login before a transaction changes it. holdingsOf leaves them empty.
	needs         string   // see needsOf
	ownPrivileges string   // see ownPrivilegesOf
	accountGroups []string // the groups through which the login is a member of the account
}

// holdingsBefore is holdingsOf for a transaction that is about to hand them over, and has not yet applied the login's reversal.
func holdingsBefore(ctx context.Context, conn *pgconn.PgConn, oid string, r reversal) (*holdings, error) {
	h, err := holdingsOf(ctx, conn, oid)
	if h == nil {
		return nil, err
	}

	h.accountGroups = r.groups
	if h.ownPrivileges, err = ownPrivilegesOf(ctx, conn, oid); err != nil {
		return nil, err
	}
	h.needs, err = needsOf(ctx, conn, oid)
	return h, err
}

// holdingsOf returns nil if the login owns nothing there.
func holdingsOf(ctx context.Context, conn *pgconn.PgConn, oid string) (*holdings, error) {
	results, err := inspect(ctx, conn, `WITH active AS (SELECT classid, objid FROM (`+activeQuery+`) a WHERE owner = `+oid+`)
		SELECT pg_describe_object(classid, objid, objsubid), current_database(), (SELECT array_agg(objid) FROM active)
		FROM pg_shdepend WHERE `+dependsOn(oid)+` AND deptype = 'o' AND `+inThisDatabase+` AND `+lastingObject+`
		ORDER BY objid IN (SELECT objid FROM active) DESC, objid LIMIT 1`)
	if row := firstRow(results, 3); row[0] != "" {
		return &holdings{owner: oid, example: row[0], database: row[1], active: row[2]}, nil
	}
	return nil, err
}

// keeps returns the error for a login that has to stay.
func (h *holdings) keeps(why, remedy string) error {
	return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but owns %s in database %s, and %s: %s",
		sqldb.Brief(h.example, 40), sqldb.Brief(h.database, 16), why, remedy)}
}

const (
	nameAnOwner      = "set reassign_owned_to in its role, or run REASSIGN OWNED"
	nameAnotherOwner = "name another owner in its role, or run REASSIGN OWNED"
)

// keptFromAccount returns an error if a role's statements have given one of the active objects the rights of the connection's account.
// h may be nil.
func (h *holdings) keptFromAccount(ctx context.Context, conn *pgconn.PgConn) error {
	if h == nil || h.active == "" {
		return nil
	}
	results, err := inspect(ctx, conn, "SELECT 1 FROM ("+activeQuery+") a WHERE objid = ANY ("+syntax.QuoteText(h.active)+"::oid[]) AND "+
		"owner <> "+h.owner+" AND "+likeAccount("owner")+" LIMIT 1")
	if value(results) != "" {
		return h.keeps("revocation_statements would give it the account's rights", nameAnotherOwner)
	}
	return err
}

// handOver runs the steps of a reassignment. It returns an error if the login still owns something, since DROP OWNED would destroy that.
// h may be nil.
func (h *holdings) handOver(ctx context.Context, conn *pgconn.PgConn, steps []string) error {
	if h == nil {
		return nil
	}

	if err := h.reassign(ctx, conn, steps); needsOperator(err) {
		return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but keeps its objects in database %s "+
			"(the account must be a member of their new owner, which needs CREATE on their schemas): %w", sqldb.Brief(h.database, 16), err)}
	} else if err != nil {
		return err
	}
	if err := h.keptFromAccount(ctx, conn); err != nil {
		return err
	}
	left, err := holdingsOf(ctx, conn, h.owner)
	if left != nil {
		return left.keeps("revocation_statements do not reassign it", nameAnOwner)
	}
	return err
}

// reassign runs the steps that hand the holdings over. They keep each table locked while they wait for the next, so the limit for one
// lock is not enough.
func (h *holdings) reassign(ctx context.Context, conn *pgconn.PgConn, steps []string) error {
	limit := "SELECT pg_catalog.set_config('statement_timeout', (3000 + 20 * pg_catalog.count(*))::text, true) " +
		"FROM pg_catalog.pg_shdepend WHERE " + dependsOn(h.owner) + " AND deptype = 'o'" // in ms; many objects take their time
	usual := fmt.Sprintf("SET LOCAL statement_timeout = %d", serverTimeout.Milliseconds())
	if _, err := inspect(ctx, conn, limit); err != nil {
		return err
	}
	_, err := run(ctx, conn, append(slices.Clone(steps), usual)...)
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) && e.Code == "57014" {
		return &dialect.WaitError{Err: fmt.Errorf("it is waiting for a lock on one table after another, "+
			"as other sessions use them: %w", err)}
	}
	return err
}

// reassignment returns the statements that hand the holdings over: to the owner that the role names, in its field or else in its
// statements, and otherwise to the login's group. h may be nil.
func (h *holdings) reassignment(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login) ([]string, error) {
	if h == nil {
		return nil, nil
	}

	mentions := func(t *statement.Template) bool { return strings.Contains(strings.ToUpper(t.String()), "REASSIGN") }
	if l.Owner == "" && (l.Faulty != nil || slices.ContainsFunc(sqldb.Statements(l), mentions)) {
		own := slices.DeleteFunc(slices.Clone(sqldb.Statements(l)), func(t *statement.Template) bool { return t.Verb() != "REASSIGN" })
		if len(own) == 0 { // for example in a DO block, which may do anything else too
			return nil, h.keeps("revocation_statements do not reassign it", nameAnOwner)
		}
		steps, err := own.Render(l.Values())
		if err != nil {
			return nil, err
		}
		return steps, h.checkOwnersIn(ctx, conn, steps)
	}
	owner, err := h.safeOwner(ctx, conn, l.Owner)
	return []string{"REASSIGN OWNED BY " + syntax.QuoteName(l.Name) + " TO " + syntax.QuoteName(owner)}, err
}

// checkOwnersIn returns an error if a role's statements name an owner at which an active object would gain rights. The words for the
// session's own role are left to keptFromAccount. h may be nil.
func (h *holdings) checkOwnersIn(ctx context.Context, conn *pgconn.PgConn, statements []string) error {
	if h == nil || h.active == "" {
		return nil
	}
	for _, to := range reassignsTo.FindAllStringSubmatch(strings.Join(statements, "\n"), -1) {
		owner := strings.Trim(to[1], `"`)
		if owner == to[1] {
			owner = strings.ToLower(owner)
			if slices.Contains([]string{"current_user", "current_role", "session_user"}, owner) {
				continue
			}
		}
		if _, err := h.safeOwner(ctx, conn, owner); err != nil {
			return err
		}
	}
	return nil
}

// safeOwner returns the named role, or without a name the login's only group, if the objects gain no rights there. A named role may
// have more rights than the login as long as no object is active. Predefined roles such as pg_monitor do not count as groups.
func (h *holdings) safeOwner(ctx context.Context, conn *pgconn.PgConn, named string) (string, error) {
	which, remedy := "o.rolname !~ '^pg_' AND o.oid IN (SELECT roleid FROM pg_auth_members WHERE member = l.oid)", nameAnOwner
	if hasGrantOptions(conn) { // the login is a member of each role that it has created, with nothing but ADMIN
		which += " AND o.oid NOT IN (SELECT roleid FROM pg_auth_members WHERE member = l.oid AND NOT (inherit_option OR set_option))"
	}
	for _, group := range h.accountGroups { // another group will do, if stillWork finds its privileges sufficient
		which += " AND o.rolname <> " + syntax.QuoteText(group)
	}
	if named != "" {
		which, remedy = "o.rolname = "+syntax.QuoteText(named), nameAnotherOwner
	}
	results, err := inspect(ctx, conn, `SELECT o.rolname, count(*) OVER (), `+likeAccount("o.oid")+`, CASE WHEN l.rolsuper THEN NULL
			WHEN o.rolcreaterole > l.rolcreaterole THEN 'CREATEROLE' WHEN o.rolcreatedb > l.rolcreatedb THEN 'CREATEDB'
			WHEN o.rolbypassrls > l.rolbypassrls THEN 'BYPASSRLS' WHEN o.rolreplication > l.rolreplication THEN 'REPLICATION'
			ELSE (`+extraRightQuery+`) END
		FROM pg_roles o, pg_roles l WHERE l.oid = `+h.owner+` AND `+which+` LIMIT 1`)
	row := firstRow(results, 4)
	owner, extra := row[0], row[3]
	switch {
	case err != nil:
		return "", err
	case owner == "" && named != "":
		return "", h.keeps("its new owner "+sqldb.Brief(named, 32)+" does not exist", remedy)
	case owner == "" && len(h.accountGroups) > 0:
		return "", h.keeps(sqldb.Brief(h.accountGroups[0], 20)+" has the rights of the connection's account", remedy)
	case owner == "":
		return "", h.keeps("belongs to no group", remedy)
	case row[1] != "1":
		return "", h.keeps("belongs to "+row[1]+" groups", remedy)
	case row[2] == "t":
		return "", h.keeps(sqldb.Brief(owner, 20)+" has the rights of the connection's account", remedy)
	case extra != "" && (named == "" || h.active != ""):
		return "", h.keeps(sqldb.Brief(owner, 20)+" has more rights ("+sqldb.Brief(extra, 25)+")", remedy)
	}
	return owner, nil
}

// extraRightQuery selects a right that the role o has and the login l lacks: a predefined role, an object that it owns, a policy, or a
// privilege that the login does not have in another way. Whoever administers a role can take its rights.
const extraRightQuery = `WITH extra AS (SELECT oid, rolname FROM pg_roles r
		WHERE pg_has_role(o.oid, r.oid, 'USAGE, USAGE WITH ADMIN OPTION')
			AND NOT pg_has_role(l.oid, r.oid, 'USAGE, USAGE WITH ADMIN OPTION'))
	SELECT rolname::text FROM extra WHERE rolname ~ '^pg_'
	UNION ALL SELECT pg_describe_object(classid, objid, objsubid) FROM pg_shdepend
		LEFT JOIN (` + aclsQuery + `) acls USING (classid, objid, objsubid)
		WHERE refclassid = 'pg_authid'::regclass AND refobjid IN (SELECT oid FROM extra)
		AND ` + inThisDatabase + ` AND ` + lastingObject + `
		AND (deptype <> 'a' OR acl IS NULL OR EXISTS (SELECT FROM aclexplode(acl) has WHERE has.grantee = refobjid AND NOT EXISTS (
			SELECT FROM aclexplode(acl) had WHERE had.privilege_type = has.privilege_type AND had.is_grantable >= has.is_grantable
				AND CASE WHEN had.grantee = 0 THEN true ELSE pg_has_role(l.oid, had.grantee, 'USAGE') END)))
	LIMIT 1`

// reassignsTo matches the new owner in a REASSIGN OWNED statement.
var reassignsTo = regexp.MustCompile(`(?i)\bREASSIGN\s+OWNED\s+BY\s.+?\sTO\s+("[^"]+"|\w+)`)

// CheckOwner only warns of statements that name the connection's account: they do no harm until a login leaves something that runs
// with its owner's rights, and then they are undone.
func (Dialect) CheckOwner(owner, account string, revocation []string) (advice []string, err error) {
	if len(owner) > maxName || field.CleanText(owner) != owner {
		return nil, fmt.Errorf("reassign_owned_to: send the name of a PostgreSQL role, of at most %d bytes", maxName)
	}
	const remedy = "would get that account's rights: name a role that has no more rights than the logins"
	if owner != "" && owner == account {
		return nil, errors.New("reassign_owned_to: this is the connection's account, and views and functions " + remedy)
	}
	own := []string{"current_user", "current_role", "session_user", account}
	for _, to := range reassignsTo.FindAllStringSubmatch(strings.Join(revocation, "\n"), -1) {
		if to[1] == `"`+account+`"` || slices.Contains(own, strings.ToLower(to[1])) {
			return []string{"revocation_statements reassign to the connection's account. " +
				"A login that leaves views or functions will be kept, since they " + remedy}, nil
		}
	}
	return nil, nil
}
