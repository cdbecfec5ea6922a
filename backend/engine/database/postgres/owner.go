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

// This file chooses who gets the objects of a login that is dropped, and hands them over (see drop.go).
//
// Some objects run code with the rights of their owner, whoever uses them. They are called active here; activeQuery lists the kinds. The
// login has written that code. If such an object went to the connection's account, or to any role with more rights than the login, the
// code would gain those rights, and keep them after the lease. So the new owner is the first of these that applies:
//
//  1. The role in the field reassign_owned_to.
//  2. The role that the revocation statements name in a REASSIGN OWNED. Only those statements are run then.
//  3. The login's group, if it has exactly one.
//
// This order holds only where Leasehold hands the objects over itself. In the connection's database, the role's revocation statements run
// before that (revocation.go). What they reassign or drop, as with DROP OWNED, never reaches the role in reassign_owned_to.
//
// Which rights the new owner may have depends on who has chosen it, and on whether any object of the login in that database is active:
//
//	the new owner is                no object is active (plain tables)     some object is active
//	named in reassign_owned_to      any rights but the account's           no more than the login, and not the account's
//	named in a REASSIGN OWNED       any rights, even the account's         no more than the login, and not the account's
//	the login's only group          no more than the login, and not the account's, in both cases
//
// If the statements do not spell the owner's name out, as with CURRENT_USER, it is checked only for the account's rights.
//
// If there is no safe owner, the login stays, disabled, and the error tells the operator what to do. needs.go checks the opposite: that
// the new owner does not have too few rights.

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
	// lastingObject is the condition that leaves out default privileges and user mappings, which end with their owner.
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

// holdings describes what a login owns in one database. A nil *holdings stands for a login that owns nothing there.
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

// hasActive reports whether one of the objects runs code with its owner's rights. h may be nil.
func (h *holdings) hasActive() bool { return h != nil && h.active != "" }

// holdingsBefore is holdingsOf for a transaction that is about to hand the objects over. It also records the privileges that they rely on,
// so it must be called before the login's reversal is applied.
func holdingsBefore(ctx context.Context, conn *pgconn.PgConn, oid string, r reversal) (*holdings, error) {
	h, err := holdingsOf(ctx, conn, oid)
	if h == nil {
		return nil, err
	}

	h.accountGroups = r.groups
	h.ownPrivileges, err = ownPrivilegesOf(ctx, conn, oid)
	if err != nil {
		return nil, err
	}

	h.needs, err = needsOf(ctx, conn, oid)
	return h, err
}

// holdingsOf returns what a login owns in the connection's database, or nil if it owns nothing there.
func holdingsOf(ctx context.Context, conn *pgconn.PgConn, oid string) (*holdings, error) {
	results, err := inspect(ctx, conn, `WITH active AS (SELECT classid, objid FROM (`+activeQuery+`) a WHERE owner = `+oid+`)
		SELECT pg_describe_object(classid, objid, objsubid), current_database(), (SELECT array_agg(objid) FROM active)
		FROM pg_shdepend WHERE `+dependsOn(oid)+` AND deptype = 'o' AND `+inThisDatabase+` AND `+lastingObject+`
		ORDER BY objid IN (SELECT objid FROM active) DESC, objid LIMIT 1`)

	row := firstRow(results, 3)
	if row[0] == "" {
		return nil, err
	}
	return &holdings{owner: oid, example: row[0], database: row[1], active: row[2]}, nil
}

// mustStayError returns the error for a login that has to stay because of its objects.
func (h *holdings) mustStayError(why, remedy string) error {
	return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but owns %s in database %s, and %s: %s",
		sqldb.Brief(h.example, 40), sqldb.Brief(h.database, 16), why, remedy)}
}

// These are the usual remedies for a login that has to stay.
const (
	nameAnOwner      = "set reassign_owned_to in its role, or run REASSIGN OWNED"
	nameAnotherOwner = "name another owner in its role, or run REASSIGN OWNED"
)

// checkNotGivenToAccount returns an error if the transaction has given one of the active objects to an owner with the rights of the
// connection's account. It looks at the result, so it also finds what checkOwnersIn cannot read from the statements. h may be nil.
func (h *holdings) checkNotGivenToAccount(ctx context.Context, conn *pgconn.PgConn) error {
	if !h.hasActive() {
		return nil
	}

	results, err := inspect(ctx, conn, "SELECT 1 FROM ("+activeQuery+") a WHERE objid = ANY ("+syntax.QuoteText(h.active)+"::oid[]) AND "+
		"owner <> "+h.owner+" AND "+likeAccount("owner")+" LIMIT 1")
	if value(results) != "" {
		return h.mustStayError("revocation_statements would give it the account's rights", nameAnotherOwner)
	}
	return err
}

// handOver runs the steps of a reassignment, and checks their result. h may be nil.
func (h *holdings) handOver(ctx context.Context, conn *pgconn.PgConn, steps []string) error {
	if h == nil {
		return nil
	}

	err := h.reassign(ctx, conn, steps)
	if needsOperator(err) {
		return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but keeps its objects in database %s "+
			"(the account must be a member of their new owner, which needs CREATE on their schemas): %w", sqldb.Brief(h.database, 16), err)}
	}
	if err != nil {
		return err
	}

	if err := h.checkNotGivenToAccount(ctx, conn); err != nil {
		return err
	}

	// DROP OWNED comes next, and would destroy whatever the login still owns.
	left, err := holdingsOf(ctx, conn, h.owner)
	if left != nil {
		return left.mustStayError("revocation_statements do not reassign it", nameAnOwner)
	}
	return err
}

// queryCanceled is the SQLSTATE of a statement that has exceeded statement_timeout.
const queryCanceled = "57014"

// reassign runs the steps that hand the holdings over, within a time limit.
func (h *holdings) reassign(ctx context.Context, conn *pgconn.PgConn, steps []string) error {
	// REASSIGN OWNED keeps each table locked while it waits for the next, so lockBriefly alone could block the first table for long. The
	// whole statement gets 3 s, and 20 ms more for each object, since many objects take their time.
	setLimit := "SELECT pg_catalog.set_config('statement_timeout', (3000 + 20 * pg_catalog.count(*))::text, true) " +
		"FROM pg_catalog.pg_shdepend WHERE " + dependsOn(h.owner) + " AND deptype = 'o'"
	if _, err := inspect(ctx, conn, setLimit); err != nil {
		return err
	}

	resetLimit := fmt.Sprintf("SET LOCAL statement_timeout = %d", serverTimeout.Milliseconds())
	_, err := run(ctx, conn, append(slices.Clone(steps), resetLimit)...)

	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == queryCanceled {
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

	if l.Owner == "" && statementsMayNameOwner(l) {
		return h.reassignmentInStatements(ctx, conn, l)
	}

	owner, err := h.safeOwner(ctx, conn, l.Owner)
	return []string{"REASSIGN OWNED BY " + syntax.QuoteName(l.Name) + " TO " + syntax.QuoteName(owner)}, err
}

// statementsMayNameOwner reports whether the role's statements mention REASSIGN anywhere, or cannot be read. The operator may then have
// chosen an owner, and the login's group must not be taken instead.
func statementsMayNameOwner(l *dialect.Login) bool {
	mentionsReassign := func(t *statement.Template) bool { return strings.Contains(strings.ToUpper(t.String()), "REASSIGN") }
	return l.Faulty != nil || slices.ContainsFunc(sqldb.Statements(l), mentionsReassign)
}

// reassignmentInStatements returns those of the role's statements that begin with REASSIGN, if the owners that they name are safe.
func (h *holdings) reassignmentInStatements(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login) ([]string, error) {
	// A REASSIGN within another statement, such as a DO block, is not run, because that statement may do anything else too.
	reassigns := slices.DeleteFunc(slices.Clone(sqldb.Statements(l)), func(t *statement.Template) bool { return t.Verb() != "REASSIGN" })
	if len(reassigns) == 0 {
		return nil, h.mustStayError("revocation_statements do not reassign it", nameAnOwner)
	}

	steps, err := reassigns.Render(l.Values())
	if err != nil {
		return nil, err
	}
	return steps, h.checkOwnersIn(ctx, conn, steps)
}

// checkOwnersIn returns an error if a role's statements name an owner at which an active object would gain rights. h may be nil.
func (h *holdings) checkOwnersIn(ctx context.Context, conn *pgconn.PgConn, statements []string) error {
	if !h.hasActive() {
		return nil
	}

	for _, match := range reassignsTo.FindAllStringSubmatch(strings.Join(statements, "\n"), -1) {
		written := match[1]
		owner := strings.Trim(written, `"`)

		// The server folds a name without quotes to lower case. Whom a word such as CURRENT_USER means shows only once the statements
		// have run, so that is left to checkNotGivenToAccount.
		if owner == written {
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

// groupCondition is the condition that the role o is a group of the login l, and so may get its objects if no owner is named.
func (h *holdings) groupCondition(conn *pgconn.PgConn) string {
	// Predefined roles such as pg_monitor do not count.
	condition := "o.rolname !~ '^pg_' AND o.oid IN (SELECT roleid FROM pg_auth_members WHERE member = l.oid)"

	// Neither do the roles that the login has created. From PostgreSQL 16 on it is a member of each, with nothing but ADMIN.
	if hasGrantOptions(conn) {
		condition += " AND o.oid NOT IN (SELECT roleid FROM pg_auth_members WHERE member = l.oid AND NOT (inherit_option OR set_option))"
	}

	// Neither do the groups that lead to the account. Another group will do, if stillWork finds its privileges sufficient.
	for _, group := range h.accountGroups {
		condition += " AND o.rolname <> " + syntax.QuoteText(group)
	}
	return condition
}

// safeOwner returns the named role, or without a name the login's only group, if the objects gain no rights there. A named role may
// have more rights than the login as long as no object is active.
func (h *holdings) safeOwner(ctx context.Context, conn *pgconn.PgConn, named string) (string, error) {
	isCandidate := h.groupCondition(conn)
	remedy := nameAnOwner
	if named != "" {
		isCandidate = "o.rolname = " + syntax.QuoteText(named)
		remedy = nameAnotherOwner
	}

	results, err := inspect(ctx, conn, `SELECT o.rolname, count(*) OVER (), `+likeAccount("o.oid")+`, CASE WHEN l.rolsuper THEN NULL
			WHEN o.rolcreaterole > l.rolcreaterole THEN 'CREATEROLE' WHEN o.rolcreatedb > l.rolcreatedb THEN 'CREATEDB'
			WHEN o.rolbypassrls > l.rolbypassrls THEN 'BYPASSRLS' WHEN o.rolreplication > l.rolreplication THEN 'REPLICATION'
			ELSE (`+extraRightQuery+`) END
		FROM pg_roles o, pg_roles l WHERE l.oid = `+h.owner+` AND `+isCandidate+` LIMIT 1`)
	if err != nil {
		return "", err
	}

	// The row describes one candidate. extraRight is an attribute or a right that it has and the login lacks.
	row := firstRow(results, 4)
	owner := row[0]
	candidates := row[1]
	hasAccountsRights := row[2] == "t"
	extraRight := row[3]

	mayHaveMoreRights := named != "" && !h.hasActive()
	switch {
	case owner == "" && named != "":
		return "", h.mustStayError("its new owner "+sqldb.Brief(named, 32)+" does not exist", remedy)
	case owner == "" && len(h.accountGroups) > 0:
		return "", h.mustStayError(sqldb.Brief(h.accountGroups[0], 20)+" has the rights of the connection's account", remedy)
	case owner == "":
		return "", h.mustStayError("belongs to no group", remedy)
	case candidates != "1":
		return "", h.mustStayError("belongs to "+candidates+" groups", remedy)
	case hasAccountsRights:
		return "", h.mustStayError(sqldb.Brief(owner, 20)+" has the rights of the connection's account", remedy)
	case extraRight != "" && !mayHaveMoreRights:
		return "", h.mustStayError(sqldb.Brief(owner, 20)+" has more rights ("+sqldb.Brief(extraRight, 25)+")", remedy)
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

// ownedStatement matches a DROP OWNED or a REASSIGN OWNED, also within another statement, such as a DO block.
var ownedStatement = regexp.MustCompile(`(?i)\b(DROP|REASSIGN)\s+OWNED\s+BY\b`)

// CheckOwner implements dialect.Reassigner. It refuses the connection's account as the owner in the role's field.
func (Dialect) CheckOwner(owner, account string, revocation []string) (advice []string, err error) {
	if len(owner) > maxName || field.CleanText(owner) != owner {
		return nil, fmt.Errorf("reassign_owned_to: send the name of a PostgreSQL role, of at most %d bytes", maxName)
	}

	const remedy = "would get that account's rights: name a role that has no more rights than the logins"
	if owner != "" && owner == account {
		return nil, errors.New("reassign_owned_to: this is the connection's account, and views and functions " + remedy)
	}

	// Whoever names an owner wants to keep the tables, and may not know that the statements run first.
	statements := strings.Join(revocation, "\n")
	first := ownedStatement.FindStringSubmatch(statements)
	if owner != "" && first != nil && strings.EqualFold(first[1], "DROP") {
		advice = append(advice, "revocation_statements run before reassign_owned_to applies, so their DROP OWNED deletes a user's "+
			"tables: leave the statements out, or begin them with REASSIGN OWNED")
	}

	// Statements that name the account get only a warning. They do no harm until a login leaves an active object, and then they are
	// rolled back.
	namesOfAccount := []string{"current_user", "current_role", "session_user", account}
	for _, match := range reassignsTo.FindAllStringSubmatch(statements, -1) {
		written := match[1]
		if written == `"`+account+`"` || slices.Contains(namesOfAccount, strings.ToLower(written)) {
			return append(advice, "revocation_statements reassign to the connection's account. "+
				"A login that leaves views or functions will be kept, since they "+remedy), nil
		}
	}
	return advice, nil
}
