package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// This file drops a disabled login that has objects or rights (see drop.go). To release a login in a database is to hand its objects
// there to another owner and to revoke its rights there, so that nothing in that database prevents DROP ROLE.

// noConnectionsAllowed is the ErrorClass.Code of the error for connecting to a database that allows no connections.
const noConnectionsAllowed = "SQLSTATE 55000"

// releaseAndDrop releases a login in all databases, and drops it.
func (s *server) releaseAndDrop(ctx context.Context, l *dialect.Login, oid string) error {
	if _, err := s.releaseElsewhere(ctx, l, oid); err != nil {
		return err
	}
	return s.release(ctx, l, oid, "DROP ROLE "+syntax.QuoteName(l.Name))
}

// otherDatabasesQuery selects the other databases in which a login has anything.
func otherDatabasesQuery(oid string) string {
	return "SELECT datname FROM pg_catalog.pg_database WHERE datname <> current_database() AND oid IN " +
		"(SELECT dbid FROM pg_catalog.pg_shdepend WHERE " + dependsOn(oid) + ") ORDER BY 1"
}

// releaseElsewhere releases a login in the other databases in which it has anything, and reports whether there are any.
func (s *server) releaseElsewhere(ctx context.Context, l *dialect.Login, oid string) (found bool, err error) {
	var results []*pgconn.Result
	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err = query(ctx, conn, otherDatabasesQuery(oid))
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

	// A database that refuses the connection gets an error of its own, which names the remedy.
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
			return commitAbsence(ctx, conn, l.Name)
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

		// The guards run before the hand-over, which locks the application's tables.
		if err := before.reversal.apply(ctx, conn); err != nil {
			return err
		}
		if err := before.checkRelease(ctx, conn, l.Name, reassignment); err != nil {
			return err
		}

		// The objects go before the rights, since revokeRights runs DROP OWNED, which destroys whatever the login still owns.
		if err := before.owned.handOver(ctx, conn, l.Name, reassignment); err != nil {
			return err
		}
		if err := revokeRights(ctx, conn, l.Name, oid); err != nil {
			return err
		}

		if err := before.reversal.undoForOwner(ctx, conn, oid); err != nil {
			return err
		}
		if len(lastSteps) > 0 {
			if _, err := run(ctx, conn, lastSteps...); err != nil {
				return err
			}
		}

		if err := before.checkResult(ctx, conn); err != nil {
			return err
		}
		_, err = run(ctx, conn, "COMMIT")
		return err
	})
}
