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

// PostgreSQL checks early in a login whether the role may log in, but shows the session only later, when it is set up completely.
// A client that was checked just before the login was disabled is therefore admitted afterwards, and its session would stay,
// since DROP ROLE ends no sessions. Its first transaction reveals it: this begins before the server asks for the password, and
// holds a lock on the database from just after the check until the session is shown (InitPostgres in the server's postinit.c).
const (
	// transactionsQuery selects the processes in a transaction, and whether they hold such a lock.
	transactionsQuery = "SELECT pid, bool_or(locktype = 'object') FROM pg_catalog.pg_locks WHERE pid <> pg_backend_pid() AND" +
		" (locktype = 'virtualxid' OR locktype = 'object' AND classid = 'pg_catalog.pg_database'::regclass AND" +
		" mode = 'RowExclusiveLock') GROUP BY pid"
	// sessionsQuery selects the processes that are shown, and whether with their user.
	sessionsQuery = "SELECT pid, usesysid IS NOT NULL FROM pg_catalog.pg_stat_activity"
)

// entryTimeout is how long a drop waits for a process without a lock on its database. Almost always it waits for a client's
// password and will then find the login disabled.
const entryTimeout = 250 * time.Millisecond

// entering returns the processes in which a client is logging in, and whether each has already checked the role. The query for
// transactions ran first, so that a transaction that ended in between is not missed.
func entering(transactions, sessions *pgconn.Result) map[string]bool {
	users := map[string]bool{}
	for _, row := range sessions.Rows {
		users[string(row[0])] = string(row[1]) == "t"
	}
	out := map[string]bool{}
	for _, row := range transactions.Rows {
		pid, looked := string(row[0]), string(row[1]) == "t"
		if user, found := users[pid]; !found || (looked && !user) {
			out[pid] = looked
		}
	}
	return out
}

// terminate ends the sessions that a login has now, and selects their number.
func terminate(oid string) string {
	return "SELECT count(pg_catalog.pg_terminate_backend(pid)) FROM pg_catalog.pg_stat_activity WHERE usesysid = " +
		oid + " AND pid <> pg_backend_pid()"
}

// interrupt ends the sessions of a login that could not be disabled, also at the replicas. It does not wait until there are none, since a
// pool opens new ones at once. The drop is repeated, whatever happens here.
func (s *server) interrupt(ctx context.Context, name string) {
	_ = s.session(ctx, func(conn *pgconn.PgConn) error {
		reversal, err := reversalToSignal(ctx, conn, name)
		if err == nil {
			_, err = reversal.query(ctx, conn, terminate("("+oidOf(name)+")"))
		}
		return err
	})

	_ = s.replicas.EndSessions(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) (bool, error) {
		return true, (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
			_, err := query(ctx, conn, terminate("("+oidOf(name)+")"))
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
		reversal, err := reversalToSignal(ctx, conn, name)
		if err != nil {
			return err
		}
		return endSessionsWith(ctx, conn, login.oid, reversal)
	})
	if err != nil && classify(err).Code != absentRole { // a concurrent call may have dropped it
		return err
	}

	if login.inAccount {
		reversed, err := s.reverseUnlessOwner(ctx, name, login.oid)
		if err != nil {
			return err
		}
		login.inAccount = !reversed
	}
	return s.endReplicaSessions(ctx, name, login)
}

// endSessions waits until a disabled login has no sessions and can get no new ones.
func endSessions(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	return endSessionsWith(ctx, conn, oid, reversal{})
}

func endSessionsWith(ctx context.Context, conn *pgconn.PgConn, oid string, r reversal) error {
	var first map[string]bool // processes that start later find the login disabled
	begun := time.Now()
	pauses := backoff.New(time.Millisecond, 100*time.Millisecond)
	for {
		results, err := r.query(ctx, conn, transactionsQuery, sessionsQuery, terminate(oid))
		if err != nil {
			return err
		}
		now := entering(results[0], results[1])
		if first == nil {
			first = now
		}
		wait := value(results) != "0"
		for pid, looked := range now {
			_, early := first[pid]
			wait = wait || (early && (looked || time.Since(begun) < entryTimeout))
		}
		if !wait {
			return nil
		}
		if err := sleep.For(ctx, pauses.Next()); err != nil {
			return fmt.Errorf("the login's sessions could not be ended: %w", err)
		}
	}
}
