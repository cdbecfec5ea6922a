package mysql

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// lockWait is how long the server waits for the lock of a login's name, in seconds; the caller's context may end earlier.
const lockWait = 60

// session runs fn on a connection that holds the lock of a login's name, so that it waits for an abandoned creation. The
// connection is closed after an error, which releases the lock, and if the statements may have changed the session.
func (s *server) session(ctx context.Context, name string, list []*statement.Template, fn func(*sql.Conn) error) error {
	return s.sessionAfter(ctx, func(c *sql.Conn) (string, error) { return takeLock(ctx, c, name, lockWait) }, list, fn)
}

// sessionAfter is session with the lock that take returns.
func (s *server) sessionAfter(ctx context.Context, take func(*sql.Conn) (string, error), list []*statement.Template,
	fn func(*sql.Conn) error) error {
	c, err := s.db.Conn(ctx) // the driver checks whether an idle connection still works
	if err != nil {
		return &dialect.Unsent{Err: err}
	}
	var lock string
	if _, err = c.ExecContext(ctx, "SET SESSION TRANSACTION READ WRITE"); err == nil { // the server's default may be read-only
		lock, err = take(c)
	}
	if err != nil {
		discard(c)
		return &dialect.Unsent{Err: err}
	}
	if err = fn(c); err == nil {
		_, err = c.ExecContext(ctx, "DO RELEASE_LOCK("+syntax.QuoteText(lock)+")")
	}
	if err != nil || slices.ContainsFunc(list, (*statement.Template).Lasting) {
		discard(c)
		return err
	}
	return c.Close()
}

var errLockTaken = errors.New("another call is in progress for the same login")

// takeLock waits for the lock. On clusters without locks it does nothing.
func takeLock(ctx context.Context, c *sql.Conn, name string, seconds int) (string, error) {
	sum := sha256.Sum256([]byte(name))
	lock := "leasehold-" + hex.EncodeToString(sum[:16])
	var got sql.NullInt64
	err := c.QueryRowContext(ctx, "SELECT GET_LOCK("+syntax.QuoteText(lock)+", "+strconv.Itoa(seconds)+")").Scan(&got)
	switch {
	case err != nil && classify(err).Code == "":
		return "", err
	case err == nil && got.Int64 != 1:
		return "", errLockTaken
	}
	return lock, nil
}

// discard closes a connection instead of returning it to the pool.
func discard(c *sql.Conn) {
	c.Raw(func(any) error { return driver.ErrBadConn })
	c.Close()
}

// hosts returns the hosts of a user's accounts; none if the user does not exist.
func hosts(ctx context.Context, c *sql.Conn, name string) ([]string, error) {
	return column(ctx, c, "SELECT Host FROM mysql.user WHERE User = "+syntax.QuoteText(name))
}

// column returns the only column of a query.
func column(ctx context.Context, c *sql.Conn, query string) (out []string, err error) {
	rows, err := table(ctx, c, query, 1)
	for _, row := range rows {
		out = append(out, row[0])
	}
	return out, err
}

// table returns the rows of a query with a number of columns, with "" for NULL.
func table(ctx context.Context, c *sql.Conn, query string, columns int) ([][]string, error) {
	rows, err := c.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	values, targets := make([]sql.NullString, columns), make([]any, columns)
	for i := range values {
		targets[i] = &values[i]
	}
	var out [][]string
	for size := 0; rows.Next(); {
		if size > sqldb.MaxResponse {
			return nil, fmt.Errorf("the database returned more than %d bytes", sqldb.MaxResponse)
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		row := make([]string, columns)
		for i, v := range values {
			row[i] = v.String
			size += len(v.String) + 1
		}
		out = append(out, row)
	}
	return out, rows.Err()
}

// account returns a user's account for one host.
func account(name, host string) string {
	return syntax.QuoteText(name) + "@" + syntax.QuoteText(host)
}

// each runs statements in order. It ignores errors with one of the codes in ignored.
func each(ctx context.Context, c *sql.Conn, steps []string, ignored ...uint16) error {
	for i, step := range steps {
		if _, err := c.ExecContext(ctx, step); err != nil && !numbered(err, ignored...) {
			return fmt.Errorf("statement %d: %w", i+1, err)
		}
	}
	return nil
}
