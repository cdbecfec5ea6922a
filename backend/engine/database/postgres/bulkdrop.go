package postgres

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// This file drops many logins with one statement. It takes only those for which a drop (see drop.go) would have nothing else to do:
//
//  1. The login is disabled already, by a lock-out.
//  2. It has no session, at the primary or at a replica, and no client is logging in that may have passed the check before (sessions.go).
//     Sessions are only looked for here, and never ended, so the account need not join the login.
//  3. It is what leavesQuery calls leavesNothing. Then DROP OWNED would do nothing, in any database, and only DROP ROLE is left.
//
// All others are skipped, and so is the rest of a transaction that fails. Drop follows for each login, and only Drop reports it as gone.

const (
	// bulkDropSize is the maximum number of logins in one transaction. Each takes two entries of the server's table of locks.
	bulkDropSize = 100
	// expectAbsentFor is how long Drop expects to find its login absent, after a bulk drop or after the last such login.
	expectAbsentFor = 10 * time.Second
)

// hasSession is the condition that the role u has a session at this server.
const hasSession = "u.oid IN (SELECT usesysid FROM pg_stat_activity WHERE usesysid IS NOT NULL)"

// unusedQuery selects those of some logins that are disabled, have no session at this server, and leave nothing behind.
func unusedQuery(names []string) string {
	return "SELECT rolname" + rolesNamed(names) + " AND NOT rolcanlogin AND NOT " + hasSession + " AND NOT rolcreaterole" +
		" AND NOT EXISTS (SELECT FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass AND refobjid = u.oid)"
}

// DropUnused implements dialect.SQLServer.
func (s *server) DropUnused(ctx context.Context, names []string) (dropped int, err error) {
	names, err = s.findUnused(ctx, names)
	if err != nil || len(names) == 0 {
		return 0, err
	}

	// The replicas come before the drop, after which nothing would tell whose sessions they have.
	names, err = s.withoutReplicaSessions(ctx, names)
	if err != nil {
		return 0, err
	}

	for part := range slices.Chunk(names, bulkDropSize) {
		n, failure := s.dropTogether(ctx, part)
		dropped += n
		err = cmp.Or(err, failure)

		// A refusal by the server may concern only one login, so the next transaction may succeed.
		if failure != nil && classify(failure).Code == "" {
			break
		}
	}
	return dropped, err
}

// findUnused returns the logins of unusedQuery. When it returns, any session that they will ever have at the primary is visible there.
func (s *server) findUnused(ctx context.Context, names []string) (unused []string, err error) {
	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := query(ctx, conn, unusedQuery(names))
		if err != nil {
			return err
		}

		unused = firstColumn(results[0])
		if len(unused) == 0 {
			return nil
		}
		return awaitLoggingIn(ctx, conn)
	})
	return unused, err
}

// withoutReplicaSessions returns those of some disabled logins that have no session at any replica, and cannot get one. It fails unless
// every replica confirms that soon.
func (s *server) withoutReplicaSessions(ctx context.Context, names []string) ([]string, error) {
	// The replicas are visited concurrently, so each has its own element.
	connected := make([][]string, len(s.replicas))

	err := s.replicas.Confirm(ctx, func(ctx context.Context, r *sqldb.Replica) (closed bool, err error) {
		err = (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
			results, err := query(ctx, conn, "SELECT pg_is_in_recovery(), count(*), bool_or(rolcanlogin)"+rolesNamed(names))
			if err != nil {
				return err
			}

			// A standby that lacks a login has yet to replay its creation, and will then admit it for a while.
			row := firstRow(results, 3)
			standby := row[0] == "t"
			lacksSome := row[1] != strconv.Itoa(len(names))
			admitsSome := row[2] == "t"
			if admitsSome || (standby && lacksSome) {
				return nil
			}

			if err := awaitLoggingIn(ctx, conn); err != nil {
				return err
			}
			results, err = query(ctx, conn, connectedQuery(names))
			if err != nil {
				return err
			}
			connected[slices.Index(s.replicas, r)] = firstColumn(results[0])
			closed = true

			// A server that is not in recovery may be the primary, which has a pool of its own. So this connection is not kept.
			if !standby {
				return sqldb.ErrDiscard
			}
			return nil
		})
		return closed, err
	})
	if err != nil {
		return nil, err
	}

	inUse := slices.Concat(connected...)
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(inUse, name) }), nil
}

// dropTogether drops those of some logins that are still unused, in one transaction, and returns how many. It holds the locks of their
// names, so to a concurrent Drop it looks like another Drop. Its commit is as durable as that of Drop.
func (s *server) dropTogether(ctx context.Context, names []string) (dropped int, err error) {
	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		// This second look finds the sessions of clients that were logging in, and logins that a crash or a failover has enabled again.
		results, err := run(ctx, conn, beginWrite, pinSettings, idleBriefly, lockAtOnce, lockName(names...), unusedQuery(names))
		if err != nil {
			return err
		}

		var quoted []string
		for _, name := range firstColumn(results[len(results)-1]) {
			quoted = append(quoted, syntax.QuoteName(name))
		}
		if len(quoted) == 0 {
			_, err := run(ctx, conn, "COMMIT")
			return err
		}

		if _, err := run(ctx, conn, "DROP ROLE "+strings.Join(quoted, ", "), "COMMIT"); err != nil {
			return err
		}
		dropped = len(quoted)
		s.lastAbsent.Store(new(time.Now()))
		return nil
	})
	return dropped, err
}

// goneInBulk reports whether a login is absent, if a recent bulk drop makes that likely. Its proof is that of disableForDrop, in one round
// trip: a server that takes writes does not have the login, while nobody else holds the lock of its name. It reports false after an error,
// and at a server with synchronous standbys, where that proof is not enough (absence.go).
func (s *server) goneInBulk(ctx context.Context, name string) (gone bool) {
	if at := s.lastAbsent.Load(); at == nil || time.Since(*at) > expectAbsentFor {
		return false
	}

	// These statements wait for nothing and name their schemas, so they can do without pinSettings.
	tryLock := "SELECT pg_catalog.pg_try_advisory_xact_lock(" + lockKey(name) + ") AND NOT " + hasSynchronousStandbys
	lookUp := "SELECT 1 FROM pg_catalog.pg_roles WHERE rolname OPERATOR(pg_catalog.=) " + syntax.QuoteText(name)
	err := s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := run(ctx, conn, beginWrite, tryLock, lookUp, "COMMIT")
		if err != nil {
			return err
		}

		conclusive := value(results[1:2]) == "t"
		gone = conclusive && len(results[2].Rows) == 0
		return nil
	})
	if err != nil || !gone {
		return false
	}

	s.lastAbsent.Store(new(time.Now()))
	return true
}
