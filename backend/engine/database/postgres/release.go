package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// This file drops a disabled login that has objects or rights (see drop.go). To release a login in a database is to hand its objects
// there to another owner and to revoke its rights there, so that nothing in that database prevents DROP ROLE.

// noConnectionsAllowed is the Code of the error for connecting to a database that allows no connections.
const noConnectionsAllowed = "SQLSTATE 55000"

// releaseAndDrop releases a login in all databases, and drops it.
func (s *server) releaseAndDrop(ctx context.Context, l *dialect.Login, oid string) error {
	if _, err := s.releaseElsewhere(ctx, l, oid); err != nil {
		return err
	}
	return s.release(ctx, l, oid, "DROP ROLE "+syntax.QuoteName(l.Name))
}

// releaseElsewhere releases a login in the other databases in which it has anything, and reports whether there are any.
func (s *server) releaseElsewhere(ctx context.Context, l *dialect.Login, oid string) (found bool, err error) {
	var results []*pgconn.Result
	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err = query(ctx, conn, "SELECT datname FROM pg_catalog.pg_database WHERE datname <> current_database() AND oid IN "+
			"(SELECT dbid FROM pg_catalog.pg_shdepend WHERE "+dependsOn(oid)+") ORDER BY 1")
		return err
	})
	if err != nil {
		return false, err
	}

	databases := results[0].Rows
	for _, row := range databases {
		if err := s.releaseIn(ctx, string(row[0]), l, oid); err != nil {
			return true, err
		}
	}
	return len(databases) > 0, nil
}

// releaseIn releases a login in another database of the server.
func (s *server) releaseIn(ctx context.Context, database string, l *dialect.Login, oid string) error {
	// A transaction is limited to the database of its connection. That connection is not kept, because it would prevent a DROP DATABASE.
	other := s.inDatabase(database)
	err := other.release(ctx, l, oid)
	other.Close()

	code := classify(err).Code
	connectionRefused := code != "" && errors.As(err, new(*pgconn.ConnectError))
	if !connectionRefused {
		return err
	}

	err = fmt.Errorf("it is disabled, but has objects or rights in database %q, which refuses the connection's account (%s): "+
		"let the account connect, or run REASSIGN OWNED and DROP OWNED there: %w", sqldb.Brief(database, 32), code, err)
	if needsOperator(err) || code == noConnectionsAllowed {
		return &dialect.OperatorError{Err: err}
	}
	return err
}

// release hands over a login's objects and revokes its rights in the database of s, and then runs lastSteps. It does all of that or
// nothing.
func (s *server) release(ctx context.Context, l *dialect.Login, oid string, lastSteps ...string) error {
	return s.transact(ctx, l.Name, oidOf(l.Name), func(conn *pgconn.PgConn, found string) error {
		// A concurrent call may have dropped the login.
		if found != oid {
			_, err := run(ctx, conn, "COMMIT")
			return err
		}
		if _, err := run(ctx, conn, lockBriefly); err != nil {
			return err
		}

		// The new owner is chosen before the reversal, which changes the login's groups and rights.
		before, err := prepareRelease(ctx, conn, l, oid)
		if err != nil {
			return err
		}
		reassignment, err := before.owned.reassignment(ctx, conn, l)
		if err != nil {
			return err
		}

		// The objects go before the rights, since revokeRights runs DROP OWNED, which destroys whatever the login still owns.
		if err := before.reversal.apply(ctx, conn); err != nil {
			return err
		}
		if err := before.owned.handOver(ctx, conn, reassignment); err != nil {
			return err
		}
		if err := revokeRights(ctx, conn, l, oid); err != nil {
			return err
		}
		if err := before.reversal.undoForOwner(ctx, conn, oid); err != nil {
			return err
		}

		// Nothing is committed if another role has lost a membership, or an object a privilege that it needs.
		if err := before.granted.stillHold(ctx, conn); err != nil {
			return err
		}
		if err := before.owned.stillWork(ctx, conn); err != nil {
			return err
		}

		_, err = run(ctx, conn, append(slices.Clone(lastSteps), "COMMIT")...)
		return err
	})
}

// priorState describes a login before a transaction takes its objects and rights. The transaction compares its result with that before it
// commits. The zero value is for a login that leaves nothing behind; all methods of its fields then do nothing.
type priorState struct {
	granted  memberships // that it has granted to other roles
	reversal reversal    // that lets the account join it; not applied yet
	owned    *holdings   // in this database; nil if there are none
}

// prepareRelease gives the memberships that a login has granted another grantor where that is possible, and returns the login's prior
// state. The caller must check with stillHold that none is lost.
func prepareRelease(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login, oid string) (priorState, error) {
	granted, err := takeOverMemberships(ctx, conn, l, oid)
	if err != nil {
		return priorState{}, err
	}

	reversal, err := reversalOf(ctx, conn, l.Name)
	if err != nil {
		return priorState{}, err
	}

	owned, err := holdingsBefore(ctx, conn, oid, reversal)
	if err != nil {
		return priorState{}, err
	}
	return priorState{granted: granted, reversal: reversal, owned: owned}, nil
}

// revokeRights revokes the rights of a login that owns nothing in this database.
func revokeRights(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login, oid string) error {
	// DROP OWNED also takes away the rights that the login has granted to others. If the role has statements, that is allowed only if they
	// have a DROP OWNED themselves.
	mustKeepPassedOn := sqldb.Custom(l) && !slices.ContainsFunc(sqldb.Statements(l), (*statement.Template).DropsOwned)
	if mustKeepPassedOn {
		if err := checkNothingPassedOn(ctx, conn, oid); err != nil {
			return err
		}
	}

	if _, err := run(ctx, conn, "DROP OWNED BY "+syntax.QuoteName(l.Name)); err != nil {
		return err
	}
	if err := revokeAsGrantors(ctx, conn, l.Name, oid); err != nil {
		return err
	}

	// DROP OWNED does not fail for a right that it cannot revoke because somebody else has granted it. The server only warns.
	return checkNoRightsLeft(ctx, conn, oid)
}

// checkNothingPassedOn returns an error if a login has granted others rights to an object.
func checkNothingPassedOn(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	results, err := inspect(ctx, conn, passedOnQuery(oid))
	if err != nil {
		return err
	}

	if object := value(results); object != "" {
		return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but has granted others rights to %s: "+
			"in revocation_statements, use REASSIGN OWNED BY {{name}} TO a permanent role, "+
			"and DROP OWNED BY {{name}}", sqldb.Brief(object, 60))}
	}
	return nil
}

// passedOnQuery selects an object to which a login has granted others rights.
func passedOnQuery(oid string) string {
	return `SELECT pg_describe_object(o.classid, o.objid, 0) FROM (` + aclsQuery + `) o, aclexplode(o.acl) g
		WHERE g.grantor = ` + oid + ` AND g.grantee <> g.grantor ORDER BY 1 LIMIT 1`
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

// grantorsQuery selects the roles that have granted rights to some logins, and whether the account can act as each.
func grantorsQuery(oids string) string {
	return `SELECT DISTINCT quote_ident(pg_get_userbyid(g.grantor)), pg_has_role(g.grantor,
		CASE WHEN current_setting('server_version_num')::int >= 160000 THEN 'SET' ELSE 'MEMBER' END) FROM (` + aclsQuery + `) o,
		aclexplode(o.acl) g WHERE g.grantee IN (` + oids + `) AND g.grantee <> g.grantor ORDER BY 1 LIMIT 16`
}

// checkNoRightsLeft returns an error if anything in this database still refers to a login.
func checkNoRightsLeft(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	results, err := inspect(ctx, conn, "SELECT pg_describe_object(classid, objid, objsubid), current_database() FROM pg_shdepend WHERE "+
		dependsOn(oid)+" AND "+inThisDatabase+" ORDER BY 1 LIMIT 1")
	if err != nil {
		return err
	}

	row := firstRow(results, 2)
	object := row[0]
	database := row[1]
	if object != "" {
		return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but has rights to %s in database %s that the connection's "+
			"account cannot revoke: have the role that granted them revoke them", sqldb.Brief(object, 60), sqldb.Brief(database, 32))}
	}
	return nil
}
