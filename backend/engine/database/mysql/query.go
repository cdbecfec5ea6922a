package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// withConn runs fn on a connection, which is closed after an error: the next one has the privileges that were granted meanwhile.
func (in *instance) withConn(ctx context.Context, fn func(*sql.Conn) error) error {
	c, err := sqldb.Take(ctx, in.db, Dialect{})
	if err != nil {
		return err
	}

	if err := fn(c); err != nil {
		discard(c)
		return err
	}
	return c.Close()
}

// discard closes a connection instead of returning it to the pool.
func discard(c *sql.Conn) {
	c.Raw(func(any) error { return driver.ErrBadConn })
	c.Close()
}

// hostsQuery selects the hosts of the user whose name follows it. RTRIM undoes the padding of the mode PAD_CHAR_TO_FULL_LENGTH.
const hostsQuery = "SELECT RTRIM(Host) FROM mysql.user WHERE User = "

// readHosts returns the hosts of a user's accounts; none if the user does not exist.
func readHosts(ctx context.Context, c *sql.Conn, name string) ([]string, error) {
	return queryColumn(ctx, c, hostsQuery+syntax.QuoteText(name))
}

// queryColumn is queryTable for a query with one column.
func queryColumn(ctx context.Context, c *sql.Conn, query string) (out []string, err error) {
	rows, err := queryTable(ctx, c, query, 1)
	for _, row := range rows {
		out = append(out, row[0])
	}
	return out, err
}

// queryTable returns the rows of a query with a number of columns, with "" for NULL. If the response breaks off, it returns the rows
// up to there along with the error.
func queryTable(ctx context.Context, c *sql.Conn, query string, columns int) ([][]string, error) {
	rows, err := c.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	values := make([]sql.NullString, columns)
	targets := make([]any, columns)
	for i := range values {
		targets[i] = &values[i]
	}

	var out [][]string
	size := 0
	for rows.Next() {
		if size > sqldb.MaxResponse {
			return nil, sqldb.ErrTooLarge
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

// textList returns names as a list of quoted texts.
func textList(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, syntax.QuoteText(name))
	}
	return strings.Join(quoted, ", ")
}

// execAll runs statements in order. It ignores errors with one of the codes in ignored.
func execAll(ctx context.Context, c *sql.Conn, steps []string, ignored ...uint16) error {
	for i, step := range steps {
		_, err := c.ExecContext(ctx, step)
		if err != nil && !hasCode(err, ignored...) {
			return &dialect.StatementError{Number: i + 1, Err: err}
		}
	}
	return nil
}
