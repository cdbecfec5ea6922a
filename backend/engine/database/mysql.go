package database

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/dial"
)

type mysqlDialect struct{}

func (mysqlDialect) parse(p purpose, texts []string) (script, error) {
	return parseSQL(mysqlSyntax, p, texts)
}

func (mysqlDialect) level() uint32 { return 0 }

// maxName returns the limit of MySQL; MariaDB allows longer names.
func (mysqlDialect) maxName() int { return 32 }

// Error codes of the server.
const (
	errAccessDenied   = 1045
	errNonexistGrant  = 1141 // the grant does not exist
	errNoSuchUser     = 1133
	errRevokeGrants   = 1269
	errCannotUser     = 1396 // CREATE USER of an existing user, DROP USER of a missing one
	errNoSuchThread   = 1094
	errKillDenied     = 1095
	errNoPrivilege    = 1227
	errLockWait       = 1205
	errTimeLimit      = 1969
	errNoVariable     = 1193
	errSyntax         = 1064
	errDefiner        = 4006 // DROP USER of the definer of an object, since MySQL 8.0.22
	errBadAccountName = 1470
	errNoEvents       = 1577 // event_scheduler=DISABLED
)

// permanentNumbers are error codes for permissions, syntax and other things that an operator must fix.
var permanentNumbers = []uint16{1044, 1046, 1049, errSyntax, errKillDenied, 1142, 1143, 1146, errNoPrivilege, 1370, 1410, 1419, 1698,
	errBadAccountName, errDefiner}

// temporaryNumbers are error codes for too many connections, a full disk, a server that stops, is read-only or has no quorum,
// locks, and interrupted statements.
var temporaryNumbers = []uint16{1021, 1040, 1047, 1053, 1114, errLockWait, 1213, 1290, 1317, 1792, 1836, 1927, errTimeLimit, 3024}

func (mysqlDialect) classify(err error) errorClass {
	var e *mysql.MySQLError
	if !errors.As(err, &e) {
		return errorClass{}
	}
	fromProxy := e.Number/1000 == 2 || e.Number/1000 == 9 // the ranges of the client library and ProxySQL: the server was not reached
	return errorClass{
		code: "error " + strconv.Itoa(int(e.Number)), permanent: slices.Contains(permanentNumbers, e.Number),
		login: e.Number == errAccessDenied || e.Number == 1698, temporary: fromProxy || slices.Contains(temporaryNumbers, e.Number),
		locked: e.Number == errLockWait || e.Number == errTimeLimit,
	}
}

func (d mysqlDialect) user(c *connection) string {
	config, err := d.config(c)
	if err != nil {
		return ""
	}
	return config.User
}

func (d mysqlDialect) place(c *connection) string {
	config, err := d.config(c)
	if err != nil {
		return ""
	}
	return strings.ToLower(config.Addr)
}

// config reads the URL, which is a DSN of the driver. Options that let a server read local files, or that allow several
// statements at once, are disabled whatever the URL contains.
func (d mysqlDialect) config(c *connection) (*mysql.Config, error) {
	text, err := withTokens(d.resolve(c))
	if err != nil {
		return nil, err
	}
	config, err := parseDSN(text)
	if err != nil {
		return nil, err
	}
	config.DBName = strings.ReplaceAll(config.DBName, userToken, c.Username)
	if config.User == "" || config.User == userToken {
		config.User = c.Username
	}
	config.AllowAllFiles, config.MultiStatements, config.InterpolateParams = false, false, false
	config.CheckConnLiveness = true
	config.Logger = &mysql.NopLogger{}
	if config.Timeout == 0 || config.Timeout > connectTimeout {
		config.Timeout = connectTimeout
	}
	host, _, err := net.SplitHostPort(config.Addr)
	if err != nil {
		host = config.Addr
	}
	settings, err := c.tlsConfig(host)
	if settings != nil {
		config.TLS, config.AllowFallbackToPlaintext = settings, false
	}
	return config, err
}

// dialConfig is config for connecting.
func (d mysqlDialect) dialConfig(dialer dial.Dialer, c *connection) (*mysql.Config, error) {
	config, err := d.config(c)
	if err != nil {
		return nil, err
	}
	config.DialFunc = dial.Func(dialer, dial.Options{})
	return config, nil
}

func (d mysqlDialect) open(dialer dial.Dialer, c *connection) (server, error) {
	config, err := d.dialConfig(dialer, c)
	if err != nil {
		return nil, fmt.Errorf("connection_url: %w", err)
	}
	m := &mysqlServer{dialer: dialer}
	if m.db, err = d.connect(c, config); err != nil {
		return nil, err
	}
	if m.replicas, err = d.openReplicas(c, config); err != nil {
		m.close()
		return nil, err
	}
	for _, r := range m.replicas {
		m.replicaHosts = append(m.replicaHosts, &mysqlHost{db: r.db})
	}
	return m, nil
}

// connect returns the pool for one server.
func (d mysqlDialect) connect(c *connection, config *mysql.Config) (*sql.DB, error) {
	var connectors []driver.Connector
	for _, password := range c.passwords() {
		one := config.Clone()
		one.Passwd = password
		connector, err := mysql.NewConnector(one)
		if err != nil {
			return nil, errMySQLURL
		}
		connectors = append(connectors, connector)
	}
	return openDB(c, d, connectors), nil
}

// mysqlServer is a MySQL or MariaDB server. It has no transactions for users and grants, so the next attempt completes unfinished
// changes.
type mysqlServer struct {
	mysqlHost                // the primary
	dialer       dial.Dialer // for logins outside the pool
	replicas     replicas
	replicaHosts []*mysqlHost // one for each of replicas
}

func (m *mysqlServer) ping(ctx context.Context) error { return m.db.PingContext(ctx) }

func (m *mysqlServer) close() {
	m.db.Close()
	m.replicas.close()
}

// lockWait is how long the server waits for the lock of a login's name, in seconds; the caller's context may end earlier.
const lockWait = 60

// session runs fn on a connection that holds the lock of a login's name, so that it waits for an abandoned creation. The
// connection is closed after an error, which releases the lock, and if the statements may have changed the session.
func (m *mysqlServer) session(ctx context.Context, name string, list []*statement.Template, fn func(*sql.Conn) error) error {
	return m.sessionAfter(ctx, func(c *sql.Conn) (string, error) { return takeLock(ctx, c, name, lockWait) }, list, fn)
}

// sessionAfter is session with the lock that take returns.
func (m *mysqlServer) sessionAfter(ctx context.Context, take func(*sql.Conn) (string, error), list []*statement.Template,
	fn func(*sql.Conn) error) error {
	c, err := m.db.Conn(ctx) // the driver checks whether an idle connection still works
	if err != nil {
		return unsent{err}
	}
	var lock string
	if _, err = c.ExecContext(ctx, "SET SESSION TRANSACTION READ WRITE"); err == nil { // the server's default may be read-only
		lock, err = take(c)
	}
	if err != nil {
		discard(c)
		return unsent{err}
	}
	if err = fn(c); err == nil {
		_, err = c.ExecContext(ctx, "DO RELEASE_LOCK("+mysqlSyntax.QuoteText(lock)+")")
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
	err := c.QueryRowContext(ctx, "SELECT GET_LOCK("+mysqlSyntax.QuoteText(lock)+", "+strconv.Itoa(seconds)+")").Scan(&got)
	switch {
	case err != nil && (mysqlDialect{}).classify(err).code == "":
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
	return column(ctx, c, "SELECT Host FROM mysql.user WHERE User = "+mysqlSyntax.QuoteText(name))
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
		if size > maxAnswer {
			return nil, fmt.Errorf("the database returned more than %d bytes", maxAnswer)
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
