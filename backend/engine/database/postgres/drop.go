package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/field"
)

// This file drops a login at the end of its lease. The login is the PostgreSQL role that was issued, and the account is the one with which
// Leasehold connects. "The role's statements" are the revocation_statements of the Leasehold role that has issued the login.
//
// # The problem
//
// DROP ROLE is not enough. It ends no sessions, and it fails while the login owns an object or has a right in any database. DROP OWNED
// clears the way, but destroys what the login owns, such as the tables of a migration. So the objects need a new owner. Views and some
// functions run with their owner's rights, so an owner with more rights than the login would give those to code that the login wrote, and
// one with fewer would break the application. Meanwhile the login may be connected, and may hold locks to put off its own end.
//
// The end of a login deletes none of its tables, unless the role's statements drop them by name. If those have a DROP OWNED, the objects
// are handed over just before it (dropowned.go).
//
// # The promise
//
// When a login ends, no other role loses a privilege, and none gains one, except through a new owner that the role names, or a group
// that could have created the objects by its own rights. The login's own members do not count, since its rights are to end. The role's
// statements do what they say, but whatever they say, code that the login has written gains no rights, and its objects go on working.
// Where that cannot be kept, the login stays disabled (guards.go).
//
// # The steps
//
//  1. Disable the login with NOLOGIN, and make the account a member of it, which the later steps need (disable.go, join.go).
//  2. End its sessions, at the primary and then at the replicas. Wait for clients that are just logging in (sessions.go, replicas.go).
//     With Login.KeepOwner, as in a comparison, the drop stops here if the login owns anything or the role's statements may delete data.
//  3. Drop it, in one of three ways:
//     - The role has statements: run them, and check what they have done (revocation.go). If they disable the login, it is kept.
//       Otherwise, if they do not drop it, or fail in a way that no retry cures, go on with the third way.
//     - The role has none, and the login owns nothing, as is usual: DROP OWNED and DROP ROLE (dropPlain). If rights elsewhere prevent
//       that, go on with the third way.
//     - In all other cases, "release" the login in each database: hand its objects to a safe owner (owner.go) and revoke its rights
//       (grants.go). The connection's own database comes last, and its transaction ends with DROP ROLE (release.go).
//
// When many logins end at once, most may be gone before these steps begin (bulkdrop.go).
//
// # Why in this order
//
//   - Access ends first, and each of these steps is committed by itself. Step 3 may wait for locks or need an operator, and the credential
//     must be useless by then.
//   - The login is disabled before its sessions are ended, or a client's pool would open new ones at once.
//   - The sessions end before the objects are examined, or the login could create one after the check, which DROP OWNED would destroy.
//   - The sessions end before the drop, which takes away the account's membership and with it the right to end them.
//   - Other databases come before DROP ROLE, which fails while they have anything of the login. A transaction reaches only one database.
//   - In each database, the changes and their checks are one transaction. If an object would gain rights (rights.go) or stop working
//     (needs.go), or another role would lose a privilege (grants.go) or a membership (memberships.go), it is rolled back. The role's
//     statements, however, may take privileges from others.
//
// # When it fails
//
// A drop can be repeated from the start wherever it has stopped, and a login that does not exist counts as dropped (absence.go). Waits for
// the locks of tables are short, since the application's queries queue up behind them; the drop then fails, and is retried later. What no
// retry cures is usually a dialect.OperatorError that names the remedy. If step 1 has succeeded, the login then stays disabled, unless the
// error is sqldb.ErrOnlyStatementsFailed. It keeps its objects, except those that an earlier transaction has handed over or dropped.

// Drop implements dialect.Logins. Before the role's statements, it prevents new logins and ends the sessions. An absent login is success.
func (s *server) Drop(ctx context.Context, l *dialect.Login) error {
	if s.goneInBulk(ctx, l.Name) {
		return nil
	}
	err := s.drop(ctx, l)

	// Retry once after "permission denied", which may come from a stale cache. A session that lists the account's memberships while
	// another one joins the login may cache the list without the login, until any role changes (roles_is_member_of in the server's
	// acl.c). Disabling the login again is such a change. If the login is gone, a second attempt would only hide that the role's
	// statements have failed.
	if denied(err) && !errors.Is(err, sqldb.ErrOnlyStatementsFailed) {
		return s.drop(ctx, l)
	}
	return err
}

// drop takes the three steps once.
func (s *server) drop(ctx context.Context, l *dialect.Login) error {
	login, err := s.disableForDrop(ctx, l.Name)
	if err != nil || !login.exists() {
		return err
	}

	if err := s.endAllSessions(ctx, l.Name, login); err != nil {
		return err
	}

	if l.KeepOwner {
		l.Kept, err = s.reasonToKeep(ctx, l, login.oid)
		if l.Kept != "" || err != nil {
			return err
		}
	}

	if sqldb.Custom(l) {
		return s.dropWithStatements(ctx, l, login.oid)
	}

	gone, err := s.dropPlain(ctx, l.Name, login.oid)
	if gone || err != nil {
		return err
	}
	return s.releaseAndDrop(ctx, l, login.oid)
}

// reasonToKeep returns the text for dialect.Login.Kept if the drop of a login might delete data or give it to others, and otherwise "".
func (s *server) reasonToKeep(ctx context.Context, l *dialect.Login, oid string) (string, error) {
	var results []*pgconn.Result
	err := s.session(ctx, func(conn *pgconn.PgConn) (err error) {
		results, err = query(ctx, conn, anyObjectQuery(oid))
		return err
	})

	// If the login owns nothing, only the role's statements can delete data.
	row := firstRow(results, 3)
	object := field.CleanText(row[0])
	database := field.CleanText(row[1])
	account := syntax.QuoteName(field.CleanText(row[2]))
	if object == "" {
		return sqldb.DeletesData(l), err
	}

	// Without the transaction, psql would go on after a failed REASSIGN OWNED, and delete the tables. DROP OWNED revokes only what one
	// role has granted, so it runs as the account too.
	const text = "it owns %s in database %s. To remove it, review its views and functions, which will run with the rights of their " +
		"NEW_OWNER, and the privileges that it has passed on, which will end. Then run in each database in which it has anything: " +
		"BEGIN; REASSIGN OWNED BY %[3]s TO NEW_OWNER; DROP OWNED BY %[3]s; SET LOCAL ROLE %[4]s; DROP OWNED BY %[3]s; COMMIT; DROP ROLE %[3]s;"
	return fmt.Sprintf(text, object, database, syntax.QuoteName(l.Name), account), nil
}

// dropPlain drops the usual login in two or three round trips: one that owns nothing, and has no rights in other databases. For a login
// that has to be released first, it changes nothing, and returns false without an error.
func (s *server) dropPlain(ctx context.Context, name, oid string) (gone bool, err error) {
	err = s.transact(ctx, name, leavesQuery(oid), func(conn *pgconn.PgConn, leaves string) error {
		// A login with objects must be released first. If there is no row, a concurrent call has dropped the login.
		gone = leaves != leavesObjects
		switch leaves {
		case "":
			return commitAbsence(ctx, conn, name)
		case leavesObjects:
			_, err := run(ctx, conn, "COMMIT")
			return err
		}

		// DROP OWNED would take from others what the login has passed on to them. A right that the account cannot revoke needs no guard
		// here, since it makes DROP ROLE fail.
		if leaves == leavesPrivileges {
			if err := checkNothingPassedOn(ctx, conn, oid); err != nil {
				return err
			}
		}

		quoted := syntax.QuoteName(name)
		_, err := run(ctx, conn, lockBriefly, "DROP OWNED BY "+quoted, "DROP ROLE "+quoted, "COMMIT")
		return err
	})

	// The login still has rights, which the caller has to revoke first.
	if stillNeeded(err) {
		return false, nil
	}
	return gone, err
}

// lockBriefly limits the wait for each lock in the rest of a transaction. A change of owner needs an exclusive lock on its table, and
// while it waits for a report or a dump, every other query of that table waits behind it.
const lockBriefly = "SET LOCAL lock_timeout = '1s'"

// These are the results of leavesQuery.
const (
	leavesObjects    = "objects"    // it owns objects in any database, has CREATEROLE, or has granted memberships
	leavesPrivileges = "privileges" // something else refers to it, such as privileges that it has or has granted
	leavesNothing    = "nothing"    // nothing refers to it
)

// leavesQuery selects what a login may leave behind, as one of the constants above. It has no row if the login does not exist.
func leavesQuery(oid string) string {
	return "SELECT CASE rolcreaterole OR (SELECT bool_or(deptype = 'o' OR classid = 'pg_catalog.pg_auth_members'::regclass) " +
		"FROM pg_catalog.pg_shdepend WHERE " + dependsOn(oid) + ") WHEN true THEN '" + leavesObjects + "' WHEN false THEN '" +
		leavesPrivileges + "' ELSE '" + leavesNothing + "' END FROM pg_catalog.pg_roles WHERE oid = '" + oid + "'"
}

// dependentObjectsStillExist is the SQLSTATE with which DROP ROLE refuses a role that has objects or rights.
const dependentObjectsStillExist = "2BP01"

// errInOtherDatabases is the error of statements that were not run to their end, because their DROP ROLE would fail.
var errInOtherDatabases = &dialect.OperatorError{Err: errors.New("it has objects or rights in other databases")}

// stillNeeded reports whether err is that of a DROP ROLE for a role that has objects or rights.
func stillNeeded(err error) bool {
	var e *pgconn.PgError
	return errors.Is(err, errInOtherDatabases) || (errors.As(err, &e) && e.Code == dependentObjectsStillExist)
}
