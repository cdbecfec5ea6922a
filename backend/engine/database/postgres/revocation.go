package postgres

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// dropBy drops a disabled login with the role's own statements. If they keep the login but prevent its use, the lease ends as
// well. What they leave is dropped like a login without statements.
func (s *server) dropBy(ctx context.Context, l *dialect.Login, oid string) error {
	ended, err := s.revokeBy(ctx, l, oid)
	if stillNeeded(err) { // they reach only one database
		if found, elsewhere := s.releaseElsewhere(ctx, l, oid); elsewhere != nil {
			return elsewhere
		} else if found {
			ended, err = s.revokeBy(ctx, l, oid)
		}
	}
	if ended || err != nil && !needsOperator(err) {
		return err
	}
	return sqldb.DropError(l, err, s.remove(ctx, l, oid))
}

// revokeBy runs the role's statements in one transaction, and reports whether they have dropped or disabled the login. The login
// is enabled again within the transaction, to distinguish statements that disable it from those that do not.
func (s *server) revokeBy(ctx context.Context, l *dialect.Login, oid string) (ended bool, err error) {
	steps, err := sqldb.Statements(l).Render(l.Values())
	if err = errors.Join(l.Faulty, err); err != nil {
		return false, err
	}
	alter := "ALTER ROLE " + syntax.QuoteName(l.Name)
	err = s.transact(ctx, l.Name, ownsQuery(oid), func(conn *pgconn.PgConn, owns string) error {
		ended = owns == ""
		if ended { // a concurrent call has dropped it
			_, err := run(ctx, conn, "COMMIT")
			return err
		}
		if _, err := run(ctx, conn, alter+" LOGIN", lockBriefly); err != nil {
			return err
		}

		var had *holdings
		var granted memberships
		var reversal reversal
		if owns == "t" {
			if granted, err = takeOverMemberships(ctx, conn, l, oid); err != nil {
				return err
			}
			if reversal, err = reversalOf(ctx, conn, l.Name); err != nil {
				return err
			}
			if had, err = holdingsBefore(ctx, conn, oid, reversal); err != nil {
				return err
			}
		}
		if err := had.checkOwnersIn(ctx, conn, steps); err != nil {
			return err
		}

		if err := reversal.apply(ctx, conn); err != nil {
			return err
		}
		results, err := run(ctx, conn, append(slices.Clone(steps), "RESET ROLE", oidOf(l.Name)+" AND rolcanlogin")...)
		if err != nil {
			return stepError(err, results, len(steps))
		}
		if err := reversal.undoForOwner(ctx, conn, oid); err != nil {
			return err
		}

		if err := had.keptFromAccount(ctx, conn); err != nil {
			return err
		}
		if err := had.stillWork(ctx, conn); err != nil {
			return err
		}
		if err := granted.stillHold(ctx, conn); err != nil {
			return err
		}

		last := []string{"COMMIT"}
		ended = value(results) == ""
		if !ended {
			last = []string{alter + " NOLOGIN", "COMMIT"}
		}
		_, err = run(ctx, conn, last...)
		return discardChanged(sqldb.Statements(l), err)
	})
	return ended && err == nil, err
}
