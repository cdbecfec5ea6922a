package postgres

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/sleep"
)

// mayEnd is the condition that the account may end the sessions of the role u. It is checked first, because a single refusal would fail the
// statement for all logins.
const mayEnd = "((pg_has_role(u.oid, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE')) AND" +
	" (NOT u.rolsuper OR current_setting('is_superuser') = 'on'))"

// sweepEntryTimeout is how long a lock-out waits for a client that is logging in and has not passed the check (see entryTimeout).
const sweepEntryTimeout = 20 * time.Millisecond

// sweep ends the sessions of many logins at one server, for a lock-out. Unlike endSessions, it waits only briefly, and skips the sessions
// that it may not end.
type sweep struct {
	conn    *pgconn.PgConn
	names   []string // the logins whose sessions are ended
	primary *server  // the server of conn if that is the primary; nil at a replica, where the account cannot join a login
	joined  []string // the logins that the account has joined, or has tried to

	reversals map[string]reversal // the reversals of the logins that the account can join only for a moment, by name
}

// run ends the sessions again and again, until the processes that the first pass has found need no more waiting for, or sqldb.SweepWait is
// over. Running out of time is no error, since a drop follows for each login.
func (w *sweep) run(ctx context.Context) error {
	var first map[string]bool
	var begun time.Time
	pauses := backoff.New(time.Millisecond, 20*time.Millisecond)

	for {
		awaited, err := w.look(ctx)
		if err != nil {
			return err
		}
		if first == nil {
			first = awaited
			begun = time.Now()
		}

		if !mustAwaitAny(awaited, first, begun, sweepEntryTimeout) || time.Since(begun) > sqldb.SweepWait {
			return nil
		}
		if err := sleep.For(ctx, pauses.Next()); err != nil {
			return err
		}
	}
}

// look ends the sessions that the logins have now. It returns the processes to wait for, in the form of loggingIn: those of these sessions,
// and those in which a client is logging in.
func (w *sweep) look(ctx context.Context) (map[string]bool, error) {
	results, err := query(ctx, w.conn, transactionsQuery, sessionsQuery, "SELECT DISTINCT usename FROM pg_stat_activity")
	if err != nil {
		return nil, err
	}
	awaited := loggingIn(results[0], results[1])

	// Only the logins that have sessions need further work.
	var users []string
	for _, row := range results[2].Rows {
		if user := string(row[0]); slices.Contains(w.names, user) {
			users = append(users, user)
		}
	}
	if len(users) == 0 {
		return awaited, nil
	}

	if err := w.join(ctx, users); err != nil {
		return nil, err
	}
	pids, err := terminate(ctx, w.conn, reversal{}, endable(users))
	if err != nil {
		return nil, err
	}
	reversed, err := w.terminateReversed(ctx, users)
	if err != nil {
		return nil, err
	}

	// A session has only got a signal, so it is waited for like a process that has passed the check.
	for _, pid := range append(pids, reversed...) {
		awaited[pid] = true
	}
	return awaited, nil
}

// endable selects the OIDs of those of some logins whose sessions the account may end.
func endable(users []string) string {
	return "SELECT oid" + rolesNamed(users) + " AND " + mayEnd
}

// terminateReversed ends the sessions of the logins that need a reversal, and returns their process IDs. The reversals are rolled back: one
// may be committed only for a login without objects, and that cannot be known while the login has sessions.
func (w *sweep) terminateReversed(ctx context.Context, users []string) (pids []string, err error) {
	users = slices.DeleteFunc(slices.Clone(users), func(user string) bool { return len(w.reversals[user].steps) == 0 })
	if len(users) == 0 {
		return nil, nil
	}

	t, err := newTerminator(ctx, w.conn)
	if err != nil {
		return nil, err
	}

	change := w.primary.newBulkChange(users, func(name string) []string { return w.reversals[name].steps })
	change.trial = func(names []string) error {
		more, err := t.signal(ctx, endable(names))
		pids = append(pids, more...)
		return err
	}
	err = change.finish(ctx, w.conn)
	return pids, err
}

// join makes the account a member of those of the logins whose sessions it may not end yet, as Drop does. Thousands of memberships would
// slow down each of its statements, so it is called only for logins that have sessions.
func (w *sweep) join(ctx context.Context, users []string) error {
	users = slices.DeleteFunc(slices.Clone(users), func(user string) bool { return slices.Contains(w.joined, user) })
	if w.primary == nil || len(users) == 0 {
		return nil
	}

	w.joined = append(w.joined, users...)
	results, err := query(ctx, w.conn, "SELECT rolname, "+inAccount+rolesNamed(users)+" AND NOT "+mayEnd)
	if err != nil {
		return err
	}

	var outside, inside []string
	for _, row := range results[0].Rows {
		if string(row[1]) == "t" {
			inside = append(inside, string(row[0]))
		} else {
			outside = append(outside, string(row[0]))
		}
	}

	// A login that is a member of the account cannot be joined, and gets a reversal instead.
	if len(inside) > 0 {
		results, err := query(ctx, w.conn, reversalsQuery(inside...))
		if err != nil {
			return err
		}
		if w.reversals == nil {
			w.reversals = map[string]reversal{}
		}
		maps.Copy(w.reversals, readReversals(w.conn, results[0]))
	}

	change := w.primary.newBulkChange(outside, func(name string) []string { return []string{join(w.conn, name)} })
	return change.finish(ctx, w.conn)
}

// sweepReplicas ends the sessions of the named logins at each replica. It repeats that until the replica has learned that those in disabled
// cannot log in, or its time is over.
func (s *server) sweepReplicas(ctx context.Context, names, disabled []string) error {
	return s.replicas.Sweep(ctx, func(ctx context.Context, r *sqldb.Replica) (closed bool, err error) {
		err = (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
			results, err := query(ctx, conn, "SELECT count(*), pg_is_in_recovery()"+rolesNamed(disabled)+" AND rolcanlogin")
			if err != nil {
				return err
			}

			row := firstRow(results, 2)
			closed = row[0] == "0"

			err = (&sweep{conn: conn, names: names}).run(ctx)
			// A server that is not in recovery may be the primary, which has a pool of its own. So this connection is not kept.
			if err == nil && row[1] != "t" {
				return sqldb.ErrDiscard
			}
			return err
		})
		return closed, err
	})
}
