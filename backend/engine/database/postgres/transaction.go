package postgres

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// session runs fn on a connection of the pool. If fn fails, its transaction is rolled back. The connection is not used again if it is then
// closed or still in a transaction, or if fn returns sqldb.ErrDiscard, which counts as success.
func (s *server) session(ctx context.Context, fn func(*pgconn.PgConn) error) error {
	c, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return err
	}
	defer c.Close()

	err = c.Raw(func(dc any) error {
		conn := sqldb.DriverConn(dc).(*stdlib.Conn).Conn().PgConn()

		// The error of the rollback is ignored: if it fails, the connection is found unusable below.
		err := fn(conn)
		if err != nil && !conn.IsClosed() && conn.TxStatus() != 'I' && ctx.Err() == nil {
			run(ctx, conn, "ROLLBACK")
		}

		unusable := conn.IsClosed() || conn.TxStatus() != 'I'
		switch {
		case err != nil && unusable, err == sqldb.ErrDiscard:
			return sqldb.BadConn{Err: err}
		case unusable:
			return sqldb.BadConn{Err: errors.New("the transaction was left open")}
		}
		return err
	})
	if errors.Is(err, sqldb.ErrDiscard) {
		return nil
	}
	return err
}

// run sends statements as one batch. Each is sent separately in the extended protocol, in which the server accepts only one
// statement (T18, SQL injection). The first error ends the batch.
func run(ctx context.Context, conn *pgconn.PgConn, statements ...string) ([]*pgconn.Result, error) {
	batch := new(pgconn.Batch)
	for _, s := range statements {
		batch.ExecParams(s, nil, nil, nil, nil)
	}

	reader := conn.ExecBatch(ctx, batch)
	var results []*pgconn.Result

	// onNotice reads from here which statement is running.
	at := conn.CustomData()
	at[statementKey] = 1
	delete(at, unconfirmedKey)

	for size := 0; reader.NextResult(); {
		rows := reader.ResultReader()
		result := new(pgconn.Result)
		for rows.NextRow() {
			row := make([][]byte, 0, len(rows.Values()))
			for _, column := range rows.Values() {
				row = append(row, bytes.Clone(column))
				size += len(column) + 1
			}
			result.Rows = append(result.Rows, row)
			if size > sqldb.MaxResponse {
				// Closing the socket discards the rest of the response.
				conn.Conn().Close()
				return nil, sqldb.ErrTooLarge
			}
		}

		result.CommandTag, result.Err = rows.Close()
		results = append(results, result)
		at[statementKey] = len(results) + 1
	}

	// A message beyond maxMessage has made the driver close the connection, and is reported like too many rows. Outside a result, as
	// for a warning, the driver drops the cause and says only that the connection is closed.
	err := reader.Close()
	if errors.As(err, new(*pgproto3.ExceededMaxBodyLenErr)) {
		return nil, sqldb.ErrTooLarge
	}
	if err == nil && len(results) < len(statements) {
		err = errors.New("the database did not respond to every statement")
	}
	if err == nil && at[unconfirmedKey] != nil {
		err = errUnconfirmed
	}
	return results, err
}

// errUnconfirmed is the error for a commit whose wait for a synchronous standby was cancelled at the server. PostgreSQL calls that a
// success, but a failover would lose the commit. So it counts like a commit whose response was lost.
var errUnconfirmed = errors.New("the database has stopped waiting for its synchronous standby, which may lack the change")

// succeeded returns how many statements of a batch came before the one that failed.
func succeeded(results []*pgconn.Result) int {
	// A statement that has failed after its first row has a result too, with the error in it.
	if n := len(results); n > 0 && results[n-1].Err != nil {
		return n - 1
	}
	return len(results)
}

// value returns the first column of the first row of the last result, "" if there is none.
func value(results []*pgconn.Result) string { return firstRow(results, 1)[0] }

// firstRow returns n columns of the first row of the last result, "" for each that is missing or NULL.
func firstRow(results []*pgconn.Result, n int) []string {
	row := make([]string, n)
	if len(results) > 0 && len(results[len(results)-1].Rows) > 0 {
		for i, column := range results[len(results)-1].Rows[0] {
			if i < n {
				row[i] = string(column)
			}
		}
	}
	return row
}

// firstColumn returns the first column of each row of a result.
func firstColumn(result *pgconn.Result) (values []string) {
	for _, row := range result.Rows {
		values = append(values, string(row[0]))
	}
	return values
}

// lockName returns the statement that takes the advisory lock of each name, such as a login's, for the rest of a transaction. The server
// holds the lock, so a drop waits for an abandoned creation, which ends by itself after serverTimeout without a command.
func lockName(names ...string) string {
	var calls []string
	for _, name := range names {
		calls = append(calls, "pg_advisory_xact_lock("+lockKey(name)+")")
	}
	return "SELECT " + strings.Join(calls, ", ")
}

// lockKey returns the number of a name's advisory lock.
func lockKey(name string) string {
	sum := sha256.Sum256([]byte("leasehold login " + name))
	return strconv.FormatInt(int64(binary.BigEndian.Uint64(sum[:8])), 10)
}

// begin begins a transaction that may write, runs the steps in first, and returns the first column of the last of them. These steps run
// with the dialect's own settings, and what follows them with the operator's (see ownSettings).
func begin(ctx context.Context, conn *pgconn.PgConn, first ...string) (string, error) {
	// A standby refuses BEGIN READ WRITE as an unsupported feature. The connection is given up, since another may lead to the new primary.
	results, err := run(ctx, conn, slices.Concat([]string{beginWrite, pinSettings}, first, []string{operatorsSettings})...)
	var e *pgconn.PgError
	if len(results) == 0 && errors.As(err, &e) && strings.HasPrefix(e.Code, "0A") {
		err = sqldb.BadConn{Err: errStandby}
	}
	if err != nil {
		return "", err
	}

	return value(results[:len(results)-1]), nil
}

// query runs queries of the dialect in a read-only transaction of their own, which also works at a standby. It returns one result for each.
func query(ctx context.Context, conn *pgconn.PgConn, queries ...string) ([]*pgconn.Result, error) {
	results, err := run(ctx, conn, slices.Concat([]string{beginRead, pinSettings}, queries, []string{"COMMIT"})...)
	if err != nil {
		return nil, err
	}
	return results[2 : 2+len(queries)], nil
}

// errStandby is the error if the server is a standby.
var errStandby = errors.New("the database is a read-only standby: point connection_url at the primary")

// transact runs fn in a transaction that holds the lock of a login's name. Once it has the lock, it runs the query look, and passes the
// first column of the result to fn. fn must commit; if it returns an error, the transaction is rolled back.
func (s *server) transact(ctx context.Context, name, look string, fn func(conn *pgconn.PgConn, found string) error) error {
	return s.transactAfter(ctx, []string{lockName(name), look}, fn)
}

// transactAfter is like transact, but the transaction begins with any steps. fn gets the first column of the last of them.
func (s *server) transactAfter(ctx context.Context, first []string, fn func(conn *pgconn.PgConn, found string) error) error {
	return s.transactIn(ctx, s.inTurn, first, fn)
}

// outOfTurn runs fn at once, in the place of inTurn. It is for a transaction that changes only one login's rows, and so need not wait
// behind a GRANT that a migration holds up.
func outOfTurn(_ context.Context, fn func() error) error { return fn() }

// transactIn runs fn in a transaction that begins with the steps in first. turn is inTurn or outOfTurn. It tries again if an idle
// connection has failed in those steps, and after a concurrent change of the same rows of the catalog. So fn may run more than once.
func (s *server) transactIn(ctx context.Context, turn func(context.Context, func() error) error, first []string,
	fn func(conn *pgconn.PgConn, found string) error) error {
	for try := 1; ; try++ {
		begun := false
		err := turn(ctx, func() error {
			return s.session(ctx, func(conn *pgconn.PgConn) error {
				found, err := begin(ctx, conn, first...)
				if err != nil {
					return err
				}

				begun = true
				return fn(conn, found)
			})
		})

		// The first steps change nothing, so an error before fn has left the server as it was.
		if err != nil && !begun {
			err = &dialect.Unsent{Err: err}
		}
		if err == nil || ctx.Err() != nil {
			return err
		}

		switch {
		case begun && classify(err).Busy && try < busyTries:
			// Another transaction has changed the same row of the catalog. From now on they take turns.
			s.contended.Store(true)
		case !begun && errors.As(err, new(sqldb.BadConn)) && try < s.tries:
			// An idle connection had failed, and the next one may work.
		default:
			return err
		}
	}
}

// busyTries is the number of attempts at a transaction after concurrent changes. After the first conflict, the pool's transactions take
// turns, so a further one can come only from those that were already running, that run out of turn, or that are not the pool's.
const busyTries = 10

// inTurn runs fn. Once a transaction of the pool has had a conflict, further calls run one at a time.
func (s *server) inTurn(ctx context.Context, fn func() error) error {
	if !s.contended.Load() {
		return fn()
	}

	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return fn()
	case <-ctx.Done():
		return ctx.Err()
	}
}
