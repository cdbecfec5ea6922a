package postgres

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// RunID implements dialect.SQLServer. The ID is the time at which the server started. It stays the same when the server recovers from the
// crash of one process, which loses nothing that was written to the WAL.
func (s *server) RunID(ctx context.Context) (id string, err error) {
	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := query(ctx, conn, "SELECT "+serverIdentity+" WHERE NOT pg_catalog.pg_is_in_recovery()")
		id = value(results)
		return err
	})
	return id, err
}

// LoginStates implements dialect.SQLServer.
func (s *server) LoginStates(ctx context.Context, mark, after string, limit int) (logins []dialect.LoginState, err error) {
	const columns = "rolname, CASE WHEN isfinite(rolvaliduntil) THEN extract(epoch FROM rolvaliduntil)::bigint END, " +
		"rolvaliduntil <= pg_catalog.now(), rolcanlogin, " +
		"oid IN (SELECT usesysid FROM pg_catalog.pg_stat_activity WHERE usesysid IS NOT NULL)"

	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := query(ctx, conn, pageQuery(columns, mark, after, limit))
		if err != nil {
			return err
		}

		for _, row := range results[0].Rows {
			if len(row) != 5 {
				return errors.New("the database did not return every column")
			}

			login := dialect.LoginState{
				Name: string(row[0]), Expired: string(row[2]) == "t", Disabled: string(row[3]) == "f", Connected: string(row[4]) == "t",
			}

			// The column is NULL if the login does not expire.
			if seconds, err := strconv.ParseInt(string(row[1]), 10, 64); err == nil {
				login.Until = time.Unix(seconds, 0)
			}
			logins = append(logins, login)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	return logins, s.replicas.MarkConnected(ctx, Dialect{}, logins, connectedAtReplica)
}

// connectedAtReplica returns those of the named logins that have a session at a replica.
func connectedAtReplica(ctx context.Context, r *sqldb.Replica, names []string) (connected []string, err error) {
	err = (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
		results, err := query(ctx, conn, connectedQuery(names))
		if err == nil {
			connected = firstColumn(results[0])
		}
		return err
	})
	return connected, err
}

// connectedQuery selects those of some logins that have a session.
func connectedQuery(names []string) string {
	return "SELECT rolname" + rolesNamed(names) + " AND " + hasSession
}

// CloseIdle implements dialect.SQLServer.
func (s *server) CloseIdle() { sqldb.CloseIdle(s.conn, s.db, s.replicas) }
