package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// dropBy drops a disabled login with the role's own statements. If they keep the login but prevent its use, the lease ends as
// well. What they leave is dropped like a login without statements.
func (s *server) dropBy(ctx context.Context, l *dialect.Login, oid string) error {
	settled, err := s.revokeBy(ctx, l, oid)
	if stillNeeded(err) { // they reach only one database
		if found, elsewhere := s.releaseElsewhere(ctx, l, oid); elsewhere != nil {
			return elsewhere
		} else if found {
			settled, err = s.revokeBy(ctx, l, oid)
		}
	}
	if settled || (err != nil && !needsOperator(err)) {
		return err
	}

	rest := s.remove(ctx, l, oid)
	if err != nil && rest != nil && err.Error() == rest.Error() { // both have met the same obstacle
		return rest
	}
	return sqldb.DropError(l, err, rest)
}

// revokeBy runs the role's statements in one transaction, and reports whether they settle what becomes of the login: they have dropped
// it, or they mean to keep it disabled, even if they had to be undone. The login is enabled again within the transaction, to distinguish
// statements that disable it from those that do not.
func (s *server) revokeBy(ctx context.Context, l *dialect.Login, oid string) (settled bool, err error) {
	steps, err := sqldb.Statements(l).Render(l.Values())
	if err = errors.Join(l.Faulty, err); err != nil {
		return false, err
	}

	var gone, kept bool
	alter := "ALTER ROLE " + syntax.QuoteName(l.Name)
	err = s.transact(ctx, l.Name, ownsQuery(oid), func(conn *pgconn.PgConn, owns string) error {
		gone, kept = owns == "", false
		if gone { // a concurrent call has dropped it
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
		canLogIn := "SELECT rolcanlogin FROM pg_catalog.pg_roles WHERE rolname = " + syntax.QuoteText(l.Name)
		results, err := run(ctx, conn, append(slices.Clone(steps), "RESET ROLE", canLogIn)...)
		if err != nil {
			return stepError(err, results, len(steps))
		}
		gone, kept = value(results) == "", value(results) == "f"

		if err := had.restoreOwnPrivileges(ctx, conn); err != nil {
			return err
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

		if kept && len(reversal.groups) > 0 {
			if err := leavesNoCodeInAccount(ctx, conn, oid); err != nil {
				return err
			}
		}

		last := []string{"COMMIT"}
		if !gone && !kept {
			last = []string{alter + " NOLOGIN", "COMMIT"}
		}
		_, err = run(ctx, conn, last...)
		return discardChanged(sqldb.Statements(l), err)
	})
	return kept || (gone && err == nil), err
}

// leavesNoCodeInAccount returns an error if a login that stays a member of the account owns an active object, which would have the
// account's rights with no lease to show it. Objects in other databases cannot be seen from here, so all of them count.
func leavesNoCodeInAccount(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	left, err := holdingsOf(ctx, conn, oid)
	if err != nil {
		return err
	}

	if left == nil || left.active == "" {
		results, err := inspect(ctx, conn, "SELECT datname FROM pg_database WHERE datname <> current_database() AND oid IN "+
			"(SELECT dbid FROM pg_shdepend WHERE "+dependsOn(oid)+" AND deptype = 'o' AND "+lastingObject+") ORDER BY 1 LIMIT 1")
		if value(results) == "" {
			return err
		}
		left = &holdings{example: "an object", database: value(results)}
	}
	return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but owns %s in database %s, which would keep "+
		"the rights of the connection's account: run REASSIGN OWNED there",
		sqldb.Brief(left.example, 40), sqldb.Brief(left.database, 16))}
}
