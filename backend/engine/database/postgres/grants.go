package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// This file revokes the privileges that a login has on the objects of others (see drop.go).

// grantsQuery selects the objects in this database on which some logins have or have granted privileges, with a row for each entry of an
// object's ACL. A login's own objects are left out, since pg_shdepend has no such rows for an object's owner.
func grantsQuery(oids string) string {
	return `SELECT classid, objid, objsubid, acl, entry.* FROM (SELECT classid, objid, objsubid, ` + aclOfObject + ` AS acl
		FROM (SELECT DISTINCT classid, objid, objsubid FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass AND refobjid IN (` + oids + `)
			AND deptype = 'a' AND ` + inThisDatabase + `) objects OFFSET 0) lists, aclexplode(acl) entry`
}

// canActAs is the condition that a member may SET ROLE to a role. Before PostgreSQL 16, every member may.
func canActAs(member, role string) string {
	const privilege = "CASE WHEN current_setting('server_version_num')::int >= 160000 THEN 'SET' ELSE 'MEMBER' END"
	return "pg_has_role(" + member + ", " + role + ", " + privilege + ")"
}

// lockGrantors takes the lock under which logins that have granted something to others end one at a time. Otherwise each could count on
// the same grant by another that is being dropped, and all those grants would go. Any session can take this lock, so the wait is limited.
func lockGrantors(ctx context.Context, conn *pgconn.PgConn) error {
	_, err := run(ctx, conn, ownSettings, "SET LOCAL lock_timeout = '5s'", lockName("all grantors"), operatorsSettings)
	return err
}

// checkNothingPassedOn returns an error if another role has a privilege only because a login has passed it on. DROP OWNED would take
// it away. What the login has granted on its own objects goes with them to their new owner.
func checkNothingPassedOn(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	// Most logins have passed nothing on, and need not wait for each other.
	results, err := inspect(ctx, conn, "SELECT true FROM "+passedOnBy(oid)+" LIMIT 1")
	if value(results) == "" {
		return err
	}
	if err := lockGrantors(ctx, conn); err != nil {
		return err
	}

	results, err = inspect(ctx, conn, `SELECT pg_describe_object(classid, objid, objsubid), current_database(), privilege_type,
			CASE grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(grantee) END
		FROM `+passedOnBy(oid)+` WHERE NOT EXISTS (
			SELECT FROM aclexplode(acl) other WHERE `+oid+` NOT IN (other.grantor, other.grantee)
			AND other.privilege_type = g.privilege_type AND other.is_grantable >= g.is_grantable
			AND CASE WHEN other.grantee = 0 THEN true WHEN g.grantee <> 0 THEN pg_has_role(g.grantee, other.grantee, 'USAGE') END)
		ORDER BY 1, 3, 4 LIMIT 1`)

	row := firstRow(results, 4)
	object := row[0]
	database := row[1]
	example := row[2] + " to " + sqldb.Brief(row[3], 20)
	if object == "" {
		return err
	}
	return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but has granted others rights to %s in database %s, such as %s: "+
		"have the owner repeat its grants, or run REASSIGN OWNED and DROP OWNED as the account",
		sqldb.Brief(object, 36), sqldb.Brief(database, 16), example)}
}

// passedOnBy returns a table g for a FROM clause. It has the rows of grantsQuery in which a login has granted something to another role.
func passedOnBy(oid string) string {
	return "(SELECT * FROM (" + grantsQuery(oid) + ") grants WHERE grantor = " + oid + " AND grantee <> grantor) g"
}

// checkRevocable returns an error if a login has a privilege from a role for which the account cannot act. checkNoRightsLeft would find
// that too, but only after the login's tables have been locked.
func checkRevocable(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	// The role's statements may have taken another role for the moment, so this asks about the session's.
	isRevocable := "pg_has_role(session_user, grantor, 'USAGE') OR " + canActAs("session_user", "grantor")
	results, err := inspect(ctx, conn, "SELECT pg_describe_object(classid, objid, objsubid), current_database() FROM ("+grantsQuery(oid)+
		") g WHERE grantee = "+oid+" AND NOT ("+isRevocable+") ORDER BY 1 LIMIT 1")
	if err != nil {
		return err
	}
	return rightsLeftError(results)
}

// revokeRights revokes the rights of a login that owns nothing in this database.
func revokeRights(ctx context.Context, conn *pgconn.PgConn, name, oid string) error {
	if err := revokePassedOn(ctx, conn, name, oid); err != nil {
		return err
	}
	if _, err := run(ctx, conn, "DROP OWNED BY "+syntax.QuoteName(name)); err != nil {
		return err
	}
	if err := revokeOwnGrants(ctx, conn, oid); err != nil {
		return err
	}
	if err := revokeAsGrantors(ctx, conn, name, oid); err != nil {
		return err
	}

	// DROP OWNED does not fail for a right that it cannot revoke because somebody else has granted it. The server only warns, so the
	// catalog has to tell.
	return checkNoRightsLeft(ctx, conn, oid)
}

// revocationsQuery selects a REVOKE statement for each row of grants, a table with the columns of grantsQuery.
func revocationsQuery(grants string) string {
	return `SELECT format('REVOKE %s %s ON %s %s FROM %s CASCADE', privilege_type,
			(SELECT '(' || quote_ident(attname) || ')' FROM pg_attribute WHERE attrelid = objid AND attnum = objsubid),
			CASE classid WHEN 'pg_class'::regclass THEN 'TABLE' WHEN 'pg_proc'::regclass THEN 'ROUTINE'
				WHEN 'pg_foreign_server'::regclass THEN 'FOREIGN SERVER' ELSE translate(object.type, '-', ' ') END,
			object.identity, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
		FROM ` + grants + `, pg_identify_object(classid, objid, 0) object`
}

// revokePassedOn revokes what a login has passed on, which checkNothingPassedOn has found to be granted by others too. DROP OWNED would
// leave a grant on a column, and one for which the login's group has the grant option as well.
func revokePassedOn(ctx context.Context, conn *pgconn.PgConn, name, oid string) error {
	results, err := inspect(ctx, conn, revocationsQuery(passedOnBy(oid)))
	if value(results) == "" {
		return err
	}

	// Only the grantor can revoke a grant. If the server refuses, checkNoRightsLeft finds what stays.
	steps := append([]string{"SET LOCAL ROLE " + syntax.QuoteName(name)}, firstColumn(results[0])...)
	return attempt(ctx, conn, append(steps, "SET LOCAL role TO DEFAULT")...)
}

// revokeOwnGrants revokes what the account has granted to a login, and DROP OWNED has left. That revokes all privileges on an object at
// once, as the first of the account's roles that may grant them all. If the account may grant only some, that is the object's owner.
func revokeOwnGrants(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	results, err := inspect(ctx, conn, revocationsQuery("(SELECT * FROM ("+grantsQuery(oid)+") grants WHERE grantee = "+oid+
		" AND pg_get_userbyid(grantor) = current_user) g"))
	if err != nil {
		return err
	}

	// If the server refuses, checkNoRightsLeft finds what stays.
	return attempt(ctx, conn, firstColumn(results[0])...)
}

// revokeAsGrantors revokes the rights that a login without objects has from roles that the account can act as, such as a former account.
// DROP OWNED revokes only what one grantor has granted.
func revokeAsGrantors(ctx context.Context, conn *pgconn.PgConn, name, oid string) error {
	results, err := inspect(ctx, conn, grantorsQuery(oid))
	if err != nil {
		return err
	}

	login := syntax.QuoteName(name)
	for _, row := range results[0].Rows {
		// To run DROP OWNED, the grantor has to be a member of the login for a moment. If any of this is refused, the rights stay, and
		// checkNoRightsLeft finds them.
		grantor := string(row[0])
		err := attempt(ctx, conn, "GRANT "+login+" TO "+grantor, "SET LOCAL ROLE "+grantor, "DROP OWNED BY "+login,
			"SET LOCAL role TO DEFAULT", "REVOKE "+login+" FROM "+grantor)
		if err != nil {
			return err
		}
	}
	return nil
}

// grantorsQuery selects up to 16 of the roles that have granted rights to some logins, and whether the account can act as each.
func grantorsQuery(oids string) string {
	return "SELECT DISTINCT quote_ident(pg_get_userbyid(grantor)), " + canActAs("current_user", "grantor") +
		" FROM (" + grantsQuery(oids) + ") g WHERE grantee IN (" + oids + ") AND grantee <> grantor ORDER BY 1 LIMIT 16"
}

// checkNoRightsLeft returns an error if anything in this database still refers to a login.
func checkNoRightsLeft(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	results, err := inspect(ctx, conn, "SELECT pg_describe_object(classid, objid, objsubid), current_database() FROM pg_shdepend WHERE "+
		dependsOn(oid)+" AND "+inThisDatabase+" ORDER BY 1 LIMIT 1")
	if err != nil {
		return err
	}
	return rightsLeftError(results)
}

// rightsLeftError returns the error for a row with an object and its database, or nil if there is no row.
func rightsLeftError(results []*pgconn.Result) error {
	row := firstRow(results, 2)
	object := row[0]
	database := row[1]
	if object == "" {
		return nil
	}
	return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but has rights to %s in database %s that the connection's "+
		"account cannot revoke: have the role that granted them revoke them", sqldb.Brief(object, 60), sqldb.Brief(database, 32))}
}
