package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/sleep"
)

// This file is the second step of a drop (see drop.go): it ends the sessions of a disabled login.
//
// Ending those in pg_stat_activity is not enough. PostgreSQL checks early in a login whether the role may log in, but shows the session's
// user only later, when it is set up completely. A client that was checked just before the login was disabled is therefore admitted
// afterwards, and its session would stay, since DROP ROLE ends no sessions.
//
// The first transaction of such a process reveals it in pg_locks. It begins before the server asks for the password, and holds a lock on
// the database from just after the check until the session is shown (InitPostgres in the server's postinit.c). The process does not show
// whose login it is, so a drop waits for all that were logging in when it began:
//
//   - One with that lock has passed the check. The drop waits until it is shown, and ends it if it belongs to the login.
//   - One without that lock has most likely not been checked yet. The drop waits for it only for entryTimeout.

const (
	// transactionsQuery selects the processes in a transaction, whether each holds that lock on its database, and isEarlyClient.
	transactionsQuery = "SELECT pid, bool_or(locktype = 'object'), bool_or(" + isEarlyClient + ")" +
		" FROM pg_catalog.pg_locks WHERE pid <> pg_backend_pid() AND" +
		" (locktype = 'virtualxid' OR locktype = 'object' AND classid = 'pg_catalog.pg_database'::regclass AND" +
		" mode = 'RowExclusiveLock') GROUP BY pid"
	// isEarlyClient is true for a client's process from PostgreSQL 18 on, which shows it, without a user, from before its login. The server's
	// own processes have no user either, and backend_type needs a privilege. But the clients' have the first max_connections process numbers.
	isEarlyClient = "current_setting('server_version_num')::int >= 180000 AND" +
		" split_part(virtualtransaction, '/', 1)::int < current_setting('max_connections')::int"
	// sessionsQuery selects the processes that are shown, and whether the user of each is shown too.
	sessionsQuery = "SELECT pid, usesysid IS NOT NULL FROM pg_catalog.pg_stat_activity"
)

// entryTimeout is how long a drop waits for a process without a lock on its database. Almost always such a process is waiting for a
// client's password, and will then find the login disabled.
const entryTimeout = 250 * time.Millisecond

// loggingIn returns the processes in which a client is logging in, by PID, and whether each has passed the check of its role. It takes the
// results of transactionsQuery and sessionsQuery. They must have run in that order, or a process that is shown and ends its transaction
// between the two would be in neither.
func loggingIn(transactions, sessions *pgconn.Result) map[string]bool {
	showsUser := map[string]bool{}
	for _, row := range sessions.Rows {
		showsUser[string(row[0])] = string(row[1]) == "t"
	}

	processes := map[string]bool{}
	for _, row := range transactions.Rows {
		pid := string(row[0])
		passedCheck := string(row[1]) == "t"
		earlyClient := string(row[2]) == "t"

		hasUser, shown := showsUser[pid]
		if !shown || (!hasUser && (passedCheck || earlyClient)) {
			processes[pid] = passedCheck
		}
	}
	return processes
}

// mustAwaitAny reports whether one of the current processes still has to be waited for. Both maps are as from loggingIn. Only those count
// that were among the first: a process that has started later finds the login disabled, and at a busy server new ones never stop coming.
// One that has not passed the check counts only until timeout after begun.
func mustAwaitAny(current, first map[string]bool, begun time.Time, timeout time.Duration) bool {
	for pid, passedCheck := range current {
		_, amongFirst := first[pid]
		if amongFirst && (passedCheck || time.Since(begun) < timeout) {
			return true
		}
	}
	return false
}

// awaitLoggingIn returns once no client that is logging in now has to be waited for. A later query shows the sessions of those that got in.
func awaitLoggingIn(ctx context.Context, conn *pgconn.PgConn) error {
	var first map[string]bool
	begun := time.Now()
	pauses := backoff.New(time.Millisecond, 20*time.Millisecond)

	for {
		results, err := query(ctx, conn, transactionsQuery, sessionsQuery)
		if err != nil {
			return err
		}

		current := loggingIn(results[0], results[1])
		if first == nil {
			first = current
		}
		if !mustAwaitAny(current, first, begun, entryTimeout) {
			return nil
		}

		if err := sleep.For(ctx, pauses.Next()); err != nil {
			return fmt.Errorf("a client is still logging in: %w", err)
		}
	}
}

// interrupt ends the sessions of a login that may not be disabled yet, also at the replicas. It does not wait until there are none, since a
// client's pool opens new ones at once. Errors are ignored, because the login is not dropped before endAllSessions has succeeded.
func (s *server) interrupt(ctx context.Context, name string) {
	_ = s.session(ctx, func(conn *pgconn.PgConn) error {
		reversal, err := reversalToSignal(ctx, conn, name)
		if err == nil {
			_, err = terminate(ctx, conn, reversal, oidOf(name))
		}
		return err
	})

	// Each replica is visited only once, since the function always reports true.
	_ = s.replicas.EndSessions(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) (bool, error) {
		return true, (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
			_, err := terminate(ctx, conn, reversal{}, oidOf(name))
			return err
		})
	})
}

// endAllSessions ends the sessions of a disabled login, at the primary and then at the replicas.
func (s *server) endAllSessions(ctx context.Context, name string, login disabledLogin) error {
	err := s.session(ctx, func(conn *pgconn.PgConn) error {
		if !login.inAccount {
			return endSessions(ctx, conn, login.oid)
		}

		// The account could not join this login, so it needs a reversal for the moment in which it ends the sessions.
		reversal, err := reversalToSignal(ctx, conn, name)
		if err != nil {
			return err
		}
		return endSessionsWith(ctx, conn, login.oid, reversal)
	})

	// The role is absent if a concurrent call has dropped the login.
	if err != nil && classify(err).Code != absentRole {
		return err
	}

	// A replica sees a reversal only if it is committed, which is safe only for a login that owns nothing.
	if login.inAccount {
		reversed, err := s.reverseUnlessOwner(ctx, name, login.oid)
		if err != nil {
			return err
		}
		login.inAccount = !reversed
	}

	return s.endReplicaSessions(ctx, name, login)
}

// endSessions ends the sessions at one server of a login that is disabled, or of an account whose password has been changed. It returns
// once there are none, and no client that was logging in has to be waited for.
func endSessions(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	return endSessionsWith(ctx, conn, oid, reversal{})
}

// endSessionsWith ends sessions like endSessions, with a reversal in effect whenever it signals them.
func endSessionsWith(ctx context.Context, conn *pgconn.PgConn, oid string, r reversal) error {
	var first map[string]bool
	begun := time.Now()
	pauses := backoff.New(time.Millisecond, 100*time.Millisecond)

	for {
		results, err := query(ctx, conn, transactionsQuery, sessionsQuery, "SELECT count(*)"+sessionsOf(oid))
		if err != nil {
			return err
		}

		current := loggingIn(results[0], results[1])
		if first == nil {
			first = current
		}

		// pg_terminate_backend only sends a signal, so the sessions are known to be gone only when a pass finds none.
		foundSessions := value(results) != "0"
		if !foundSessions && !mustAwaitAny(current, first, begun, entryTimeout) {
			return nil
		}

		if foundSessions {
			if _, err := terminate(ctx, conn, r, oid); err != nil {
				return err
			}
		}

		if err := sleep.For(ctx, pauses.Next()); err != nil {
			if !foundSessions {
				return fmt.Errorf("a client that may be this login's is still logging in, as to a database that is being copied: %w", err)
			}
			return fmt.Errorf("the login's sessions could not be ended: %w", err)
		}
	}
}
