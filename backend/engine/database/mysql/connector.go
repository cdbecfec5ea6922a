package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// pinSettings sets variables that the dialect's statements rely on, whatever the server, init_connect or the URL have chosen. sql_mode and
// the character set stay, because they give operators' statements their meaning.
//
// Only MariaDB reads /*M!, and it skips comments for MySQL 5.7 and later.
const pinSettings = "SET SESSION autocommit = 1, sql_select_limit = 18446744073709551615, sql_big_selects = 1" +
	" /*!50708 , max_execution_time = 120000, lock_wait_timeout = CAST(LEAST(@@lock_wait_timeout, 25) AS UNSIGNED) */" +
	" /*M!100102 , max_statement_time = 120 */"

// connector opens sessions that have pinned settings, and that are killed if a statement is abandoned.
type connector struct {
	driver.Connector
	settings  *dialect.Connection
	abandoned *abandonedSessions // shared by the connectors of a pool
}

// Connect implements driver.Connector.
func (n connector) Connect(ctx context.Context) (driver.Conn, error) {
	c, err := n.open(ctx)
	if err != nil {
		return nil, err
	}

	// The pool does not count abandoned sessions, so without this wait it could fill a server at which every statement hangs.
	err = n.abandoned.killUntilFewerThan(ctx, c, n.abandoned.limit, abandonedTimeout)
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// open opens and sets up a connection, however many sessions are abandoned.
func (n connector) open(ctx context.Context) (*conn, error) {
	opened, err := n.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}

	c := &conn{driverConn: opened.(driverConn), connector: n}
	if err := c.setUp(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// driverConn is what this package uses of a connection of the driver.
type driverConn interface {
	sqldb.Conn
	driver.Validator
}

// conn is a connection of the driver that knows its session.
type conn struct {
	driverConn
	connector connector
	session   sessionID
	state     connState
	busy      bool // its last statement got no response, or rows that had yet to be read
}

// connState is what is known about a connection. Only the caller that holds the connection uses it.
type connState struct {
	mariadb bool        // the server is MariaDB 10.4.2 or later
	hosts   preparation // whether the statement of loginHosts is prepared
}

// stateOf returns the state of a connection. That of a closed one is empty, and its next statement reports the error.
func stateOf(c *sql.Conn) *connState {
	state := new(connState)
	_ = c.Raw(func(raw any) error {
		state = &sqldb.DriverConn(raw).(*conn).state
		return nil
	})
	return state
}

// sessionID identifies a session across restarts and failovers.
type sessionID struct {
	run string // the value of serverRun; "" if the server refuses that query
	id  uint64
}

// setUp pins the settings of a new session, and identifies it.
func (c *conn) setUp(ctx context.Context) error {
	statements := []string{pinSettings, "SET SESSION TRANSACTION READ WRITE"}
	for _, statement := range statements {
		if _, err := c.driverConn.ExecContext(ctx, statement, nil); err != nil {
			return err
		}
	}
	return c.identify(ctx)
}

// identify asks for the session's ID, the server's run and the kind of server, all in one text.
func (c *conn) identify(ctx context.Context) error {
	// Only MariaDB 10.4.2 and later read this comment, and so put an M before the ID.
	const markedID = "/*M!100402 'M', */ CONNECTION_ID()"

	// A server that refuses to tell its run is asked for the ID alone.
	rows, err := c.driverConn.QueryContext(ctx, "SELECT CONCAT("+markedID+", ' ', "+serverRun+")", nil)
	if fromServer(err) {
		rows, err = c.driverConn.QueryContext(ctx, "SELECT CONCAT("+markedID+")", nil)
	}
	if err != nil {
		return err
	}
	defer rows.Close()

	row := make([]driver.Value, 1)
	if err := rows.Next(row); err != nil {
		return err
	}

	text := fmt.Sprintf("%s", row[0])
	marked, run, _ := strings.Cut(text, " ")
	id, isMariaDB := strings.CutPrefix(marked, "M")

	c.state.mariadb = isMariaDB
	c.session.run = run
	c.session.id, err = strconv.ParseUint(id, 10, 64)
	return err
}

// ExecContext implements driver.ExecerContext.
func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	result, err := c.execConcealed(ctx, query, args)
	c.busy = !c.IsValid()
	return result, err
}

// QueryContext implements driver.QueryerContext.
func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	rows, err := c.driverConn.QueryContext(ctx, query, args)
	c.busy = !c.IsValid()
	return rows, err
}

// Close implements driver.Conn. database/sql opens no other connection in its place until it returns.
func (c *conn) Close() error {
	// A connection can also be invalid while it has unread rows, so it is asked again: they may have been read since.
	abandoned := c.busy && !c.IsValid()

	// Without the server's run, a later KILL could hit another session that has got the same ID.
	identifiable := c.session.run != ""

	if abandoned && identifiable {
		c.connector.abandoned.add(c.session, c.connector)
	}
	return c.driverConn.Close()
}
