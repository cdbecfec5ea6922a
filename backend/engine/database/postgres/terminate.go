package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file sends the signal that ends sessions.
//
// Pgpool-II takes a session that ends in this way for a sign that the server is shutting down, and detaches the server. It makes an
// exception if it has seen the call itself, with the process ID as a literal. So behind it each session takes a round trip, while elsewhere
// one query ends them all.

// pgpoolKey is the key of a connection's CustomData that has the result of behindPgpool.
const pgpoolKey = "leasehold pgpool"

// behindPgpool reports whether a connection leads through Pgpool-II. It must be called outside a transaction.
func behindPgpool(ctx context.Context, conn *pgconn.PgConn) (bool, error) {
	if behind, known := conn.CustomData()[pgpoolKey].(bool); known {
		return behind, nil
	}

	// Pgpool-II answers this command itself. PostgreSQL refuses it and logs that, so each connection asks only once.
	err := conn.Exec(ctx, "SHOW pool_version").Close()
	if err != nil && !errors.As(err, new(*pgconn.PgError)) {
		return false, err
	}

	conn.CustomData()[pgpoolKey] = err == nil
	return err == nil, nil
}

// terminator ends sessions through one connection.
type terminator struct {
	conn     *pgconn.PgConn
	oneByOne bool // the connection leads through Pgpool-II
}

// newTerminator returns the terminator for a connection that is in no transaction.
func newTerminator(ctx context.Context, conn *pgconn.PgConn) (terminator, error) {
	behind, err := behindPgpool(ctx, conn)
	return terminator{conn: conn, oneByOne: behind}, err
}

// terminate ends the sessions that some roles have now, in a transaction of its own, and returns their process IDs. oids is a query or a
// list. The reversal is in effect meanwhile. It is then rolled back, which does not bring back the sessions.
func terminate(ctx context.Context, conn *pgconn.PgConn, r reversal, oids string) (pids []string, err error) {
	t, err := newTerminator(ctx, conn)
	if err != nil {
		return nil, err
	}

	// Only a reversal writes, and there is none at a standby.
	first := []string{beginRead, pinSettings, idleBriefly}
	if len(r.steps) > 0 {
		first = slices.Concat([]string{beginWrite, pinSettings, idleBriefly, lockBriefly}, r.steps)
	}
	if _, err := run(ctx, conn, first...); err != nil {
		return nil, err
	}

	if pids, err = t.signal(ctx, oids); err != nil {
		return nil, err
	}
	_, err = run(ctx, conn, "ROLLBACK")
	return pids, err
}

// sessionsOf returns the FROM and WHERE clauses of a query for the sessions of some roles, except its own. oids is a query or a list.
func sessionsOf(oids string) string {
	return " FROM pg_catalog.pg_stat_activity WHERE pid <> pg_backend_pid() AND usesysid IN (" + oids + ")"
}

// signal is like terminate, but runs within a transaction that has the dialect's settings.
func (t terminator) signal(ctx context.Context, oids string) (pids []string, err error) {
	columns := "pid, pg_terminate_backend(pid)"
	if t.oneByOne {
		columns = "pid"
	}

	results, err := run(ctx, t.conn, "SELECT "+columns+sessionsOf(oids))
	if err != nil {
		return nil, err
	}

	pids = firstColumn(results[0])
	if t.oneByOne {
		err = t.signalEach(ctx, pids)
	}
	return pids, err
}

// signalEach ends sessions in the form that Pgpool-II understands: each in a query of the simple protocol.
func (t terminator) signalEach(ctx context.Context, pids []string) error {
	for _, text := range pids {
		pid, err := strconv.Atoi(text)
		if err != nil {
			return errors.New("the database has returned a process ID that is no number")
		}

		// If the session is not one of its own, Pgpool-II may pass a query to a standby, where the number means another process.
		command := fmt.Sprintf("/*NO LOAD BALANCE*/ SELECT pg_terminate_backend(%d)", pid)
		if err := t.conn.Exec(ctx, command).Close(); err != nil {
			return err
		}
	}
	return nil
}
