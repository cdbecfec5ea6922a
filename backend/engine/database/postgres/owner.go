package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/backend/field"
)

// This file chooses who gets the objects of a login that is dropped (see drop.go). It is the first of these that applies:
//
//  1. The role in the field reassign_owned_to. It must not have the rights of the connection's account.
//  2. The role that the revocation statements name in a REASSIGN OWNED. Only the REASSIGN statements are run then.
//  3. The login's group, if it has exactly one. Nobody has chosen it, and all its members become owners. So it must have been able to
//     create the objects itself.
//
// In the connection's database, the role's revocation statements run first (revocation.go). What they reassign or drop by name never
// reaches the role in reassign_owned_to.
//
// Whoever it is must then pass the guards (guards.go).

// CheckOwner implements dialect.Statements. It refuses an invalid name, and the connection's account.
func (Dialect) CheckOwner(owner, account string) error {
	switch {
	case len(owner) > maxName || field.CleanText(owner) != owner:
		return fmt.Errorf("reassign_owned_to: send the name of a PostgreSQL role, of at most %d bytes", maxName)
	case owner == account:
		return errors.New("reassign_owned_to: this is the connection's account, and views and functions would get that account's rights: " +
			"name a role that has no more rights than the logins")
	}
	return nil
}

// reassignment returns the statements that hand the holdings over to their new owner, or none if they need no owner. h may be nil.
func (h *holdings) reassignment(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login) ([]string, error) {
	if h == nil || h.allTemporary {
		return nil, nil
	}

	owner := l.Owner
	var err error
	switch {
	case owner != "":
		err = h.checkNamedOwner(ctx, conn, owner)
	case statementsMayNameOwner(l):
		return h.reassignmentInStatements(l)
	default:
		owner, err = h.onlyGroup(ctx, conn)
	}
	return []string{"REASSIGN OWNED BY " + syntax.QuoteName(l.Name) + " TO " + syntax.QuoteName(owner)}, err
}

// checkNamedOwner returns an error if the role in reassign_owned_to must get no object at all.
func (h *holdings) checkNamedOwner(ctx context.Context, conn *pgconn.PgConn, name string) error {
	owner, err := h.findCandidate(ctx, conn, "o.rolname = "+syntax.QuoteText(name))
	switch {
	case err != nil:
		return err
	case owner.name == "":
		return h.mustStayError("its new owner "+sqldb.Brief(name, 32)+" does not exist", h.nameAnotherOwner())
	case owner.hasAccountsRights:
		return h.mustStayError(owner.accountsRights(), h.nameAnotherOwner())
	}
	return nil
}

// statementsMayNameOwner reports whether the role's statements mention REASSIGN anywhere, or cannot be read. The operator may then have
// chosen an owner, and the login's group must not be taken instead.
func statementsMayNameOwner(l *dialect.Login) bool {
	mentionsReassign := func(t *statement.Template) bool { return strings.Contains(strings.ToUpper(t.String()), "REASSIGN") }
	return l.Faulty != nil || slices.ContainsFunc(sqldb.Statements(l), mentionsReassign)
}

// reassignmentInStatements returns those of the role's statements that begin with REASSIGN.
func (h *holdings) reassignmentInStatements(l *dialect.Login) ([]string, error) {
	// A REASSIGN within another statement, such as a DO block, is not run, because that statement may do anything else too.
	reassigns := slices.DeleteFunc(slices.Clone(sqldb.Statements(l)), func(t *statement.Template) bool { return t.Verb() != "REASSIGN" })
	if len(reassigns) == 0 {
		return nil, h.mustStayError("revocation_statements do not reassign it", h.nameAnOwner())
	}
	return reassigns.Render(l.Values())
}

// onlyGroup returns the name of the login's group. It returns an error unless there is exactly one, and that may get the objects.
func (h *holdings) onlyGroup(ctx context.Context, conn *pgconn.PgConn) (string, error) {
	group, err := h.findCandidate(ctx, conn, h.groupCondition(conn))
	switch {
	case err != nil:
		return "", err

	// The login has only groups that lead to the account, which groupCondition leaves out.
	case group.name == "" && len(h.accountGroups) > 0:
		return "", h.mustStayError(candidate{name: h.accountGroups[0]}.accountsRights(), h.nameAnOwner())

	case group.name == "":
		return "", h.mustStayError("belongs to no group", h.nameAnOwner())
	case group.count != "1":
		return "", h.mustStayError("belongs to "+group.count+" groups", h.nameAnOwner())
	case group.hasAccountsRights:
		return "", h.mustStayError(group.accountsRights(), h.nameAnOwner())
	}
	return group.name, h.checkCouldCreate(ctx, conn, group.name)
}

// groupCondition is the condition that the role o is a group of the login, and so may get its objects if no owner is named.
func (h *holdings) groupCondition(conn *pgconn.PgConn) string {
	// Predefined roles such as pg_monitor do not count.
	condition := "o.rolname !~ '^pg_' AND o.oid IN (SELECT roleid FROM pg_auth_members WHERE member = " + h.owner + ")"

	// Neither do the roles that the login has created. From PostgreSQL 16 on it is a member of each, with nothing but ADMIN.
	if hasGrantOptions(conn) {
		condition += " AND o.oid NOT IN (SELECT roleid FROM pg_auth_members WHERE member = " + h.owner +
			" AND NOT (inherit_option OR set_option))"
	}

	// Neither do the groups that lead to the account. Another group will do, if checkNeeds finds its privileges sufficient.
	for _, group := range h.accountGroups {
		condition += " AND o.rolname <> " + syntax.QuoteText(group)
	}
	return condition
}

// checkCouldCreate returns an error if a group could not have created one of the objects by its own rights. The server does not check that
// for tables, so a group that may only read would become their owner.
//
// Some objects always pass: what is in a schema or a database of the login, which is checked itself, temporary objects, and large objects,
// which take no privilege. If those were refused, the lease of a role whose logins may only read could become irrevocable.
func (h *holdings) checkCouldCreate(ctx context.Context, conn *pgconn.PgConn, group string) error {
	results, err := inspect(ctx, conn, `SELECT pg_describe_object(classid, objid, 0)
		FROM `+h.objectsTable()+`, pg_database d, pg_roles o
		WHERE d.datname = current_database() AND o.rolname = `+syntax.QuoteText(group)+` AND CASE
			WHEN classid = 'pg_database'::regclass THEN o.rolcreatedb
			WHEN temporary OR classid = 'pg_largeobject'::regclass OR d.datdba = `+h.owner+` THEN true
			WHEN classid = 'pg_foreign_server'::regclass THEN (SELECT `+groupMay("USAGE", "fdwowner", "fdwacl")+`
				FROM pg_foreign_server s JOIN pg_foreign_data_wrapper w ON w.oid = srvfdw WHERE s.oid = objid)
			WHEN classid = ANY ('{pg_namespace, pg_extension, pg_publication, pg_subscription}'::regclass[])
				THEN `+groupMay("CREATE", "d.datdba", "d.datacl")+`
			ELSE n.nspowner = `+h.owner+` OR `+groupMayCreateInSchema+` END IS NOT TRUE
		ORDER BY objid LIMIT 1`)

	if object := value(results); object != "" {
		return h.about(object).mustStayError("its group "+sqldb.Brief(group, 20)+" could not have created that", h.nameAnOwner())
	}
	return err
}

// groupMayCreateInSchema is the condition that the role o may create objects in the schema n of the database d by its own rights.
//
// From PostgreSQL 15 on, the schema public belongs to the database's owner. In a database from before that, also after an upgrade, it
// belongs to the first superuser, and the database's owner creates there as everybody does. That counts as its own right.
var groupMayCreateInSchema = "(" + groupMay("CREATE", "n.nspowner", "n.nspacl") + " OR " +
	"(n.nspname = 'public' AND pg_has_role(o.oid, d.datdba, 'USAGE') AND has_schema_privilege(o.oid, n.oid, 'CREATE')))"

// groupMay is the condition that the role o has a privilege on an object, and not only as everybody has it through PUBLIC. owner and acl
// are the object's columns.
func groupMay(privilege, owner, acl string) string {
	return `(pg_has_role(o.oid, ` + owner + `, 'USAGE') OR EXISTS (SELECT FROM aclexplode(` + acl + `)
		WHERE privilege_type = '` + privilege + `' AND CASE WHEN grantee <> 0 THEN pg_has_role(o.oid, grantee, 'USAGE') END))`
}
