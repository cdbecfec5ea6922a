package postgres

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

const (
	// lockAtOnce limits the wait for a lock to far below deadlock_timeout, so that in a deadlock it is the lock-out that gives way.
	lockAtOnce = "SET LOCAL lock_timeout = '5ms'"
	// maxLockWaits is the number of such timeouts after which a bulkChange is given up: the whole catalog is probably locked.
	maxLockWaits = 200
)

// LockOut implements dialect.SQLServer. Like Drop, it also ends the sessions of logins that it could not disable.
func (s *server) LockOut(ctx context.Context, names []string) (int, error) {
	open, disabled, err := s.findLogins(ctx, names)
	if err != nil || len(open)+len(disabled) == 0 {
		return 0, err
	}

	first, err := s.disableAndSweep(ctx, open, names)
	disabled = append(disabled, first.done...)

	// A login can lock its own row. The session that did so has ended now, so a second attempt may succeed.
	if len(first.locked) > 0 {
		second, again := s.disableAndSweep(ctx, first.locked, first.locked)
		disabled = append(disabled, second.done...)
		err = cmp.Or(err, again, second.lockErr)
	}

	return len(disabled), errors.Join(err, s.sweepReplicas(ctx, names, disabled))
}

// findLogins looks up logins by name, and returns those that can log in and those that cannot. Names that do not exist are in neither.
func (s *server) findLogins(ctx context.Context, names []string) (open, disabled []string, err error) {
	canLogIn := map[string]bool{}
	err = s.transactIn(ctx, outOfTurn, []string{idleBriefly}, func(conn *pgconn.PgConn, _ string) error {
		results, err := run(ctx, conn, ownSettings, lockBriefly, "SELECT rolname, rolcanlogin"+rolesNamed(names), "COMMIT")
		if err != nil {
			return err
		}

		// The query is the third statement of the batch.
		for _, row := range results[2].Rows {
			canLogIn[string(row[0])] = string(row[1]) == "t"
		}
		return nil
	})

	for _, name := range names {
		if can, found := canLogIn[name]; can {
			open = append(open, name)
		} else if found {
			disabled = append(disabled, name)
		}
	}
	return open, disabled, err
}

// disableAndSweep disables the logins in open, and then ends the sessions of those in all, even after an error.
func (s *server) disableAndSweep(ctx context.Context, open, all []string) (*bulkChange, error) {
	change := s.newBulkChange(open, func(name string) []string { return []string{"ALTER ROLE " + syntax.QuoteName(name) + " NOLOGIN"} })

	// The connection goes back to the pool after each turn, so that other calls are not starved.
	var err error
	for len(change.todo) > 0 && err == nil {
		err = s.session(ctx, func(conn *pgconn.PgConn) error { return change.advance(ctx, conn) })
		if err == nil && len(change.todo) > 0 {
			err = sqldb.CheckTimeForTurn(ctx)
		}
	}

	swept := s.session(ctx, func(conn *pgconn.PgConn) error { return (&sweep{conn: conn, names: all, primary: s}).run(ctx) })
	return change, cmp.Or(err, swept, change.refusal)
}

// bulkChange changes many logins, in small transactions of one round trip each. One that fails is repeated without the login at fault.
// Savepoints would avoid that, but many subtransactions slow down every session of the server and its standbys.
type bulkChange struct {
	at    *server
	steps func(name string) []string // returns the statements for one login
	todo  [][]string                 // the names for each transaction that is still to run
	// trial, if set, is called with the logins of each transaction at its end. The transaction is then rolled back instead of committed.
	trial func(names []string) error

	done    []string // the logins whose transaction has succeeded
	locked  []string // the logins that were skipped because of another session
	lockErr error    // the error for the last of those
	refusal error    // the error for a login that was skipped for a reason other than a lock or its absence
}

func (s *server) newBulkChange(names []string, steps func(name string) []string) *bulkChange {
	return &bulkChange{at: s, steps: steps, todo: slices.Collect(slices.Chunk(names, sqldb.LockOutSize))}
}

// advance runs transactions until none is left, or one turn with the connection (sqldb.LockOutTurn) is over.
func (b *bulkChange) advance(ctx context.Context, conn *pgconn.PgConn) error {
	for begun := time.Now(); len(b.todo) > 0 && time.Since(begun) < sqldb.LockOutTurn; {
		if err := b.next(ctx, conn); err != nil {
			return err
		}
	}
	return nil
}

// finish runs all remaining transactions.
func (b *bulkChange) finish(ctx context.Context, conn *pgconn.PgConn) error {
	for len(b.todo) > 0 {
		if err := b.next(ctx, conn); err != nil {
			return err
		}
	}
	return nil
}

// next runs one transaction. If that fails because of one login, it queues the others again. It returns an error only if there is no point
// in going on.
func (b *bulkChange) next(ctx context.Context, conn *pgconn.PgConn) error {
	names := b.todo[0]
	b.todo = b.todo[1:]
	if len(names) == 0 {
		return nil
	}

	steps := []string{beginWrite, pinSettings, idleBriefly, b.at.commitQuickly(), lockAtOnce}
	loginOf := map[int]int{} // maps the index of a step to that of its name
	for i, name := range names {
		for _, step := range b.steps(name) {
			loginOf[len(steps)] = i
			steps = append(steps, step)
		}
	}

	if b.trial == nil {
		steps = append(steps, "COMMIT")
	}

	results, err := run(ctx, conn, steps...)
	if err == nil {
		b.done = append(b.done, names...)
		return b.endTrial(ctx, conn, names)
	}

	// Find the login whose statement has failed. A failure of any other step is not about one login.
	i, ofLogin := loginOf[succeeded(results)]
	if !ofLogin || !b.skip(names[i], err) {
		return err
	}

	// The transaction is repeated without the login at fault, in two parts: the names before it, and those after it.
	b.todo = slices.Insert(b.todo, 0, names[:i], names[i+1:])
	_, err = run(ctx, conn, "ROLLBACK")
	return err
}

// endTrial calls trial, if there is one, and rolls its transaction back.
func (b *bulkChange) endTrial(ctx context.Context, conn *pgconn.PgConn, names []string) error {
	if b.trial == nil {
		return nil
	}
	if err := b.trial(names); err != nil {
		return err
	}
	_, err := run(ctx, conn, "ROLLBACK")
	return err
}

// skip records why a login could not be changed, and reports whether to go on with the others.
func (b *bulkChange) skip(name string, err error) bool {
	switch class := classify(err); {
	// The login was dropped meanwhile.
	case class.Code == absentRole:

	// A lock timeout that fires just too late is reported as a cancellation (57014).
	case class.Locked, class.Busy, class.Code == "SQLSTATE 57014":
		b.locked = append(b.locked, name)
		b.lockErr = err
		return len(b.locked) < maxLockWaits

	case needsOperator(err):
		b.refusal = err

	default:
		return false
	}
	return true
}
