package database

import (
	"bytes"
	"context"
	"crypto/sha256"
	"database/sql"
	"database/sql/driver"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasehold/leasehold/internal/dial"
)

type postgresDialect struct{}

func (postgresDialect) parse(p purpose, texts []string) (script, error) {
	return parseSQL(postgresSyntax, p, texts)
}

func (postgresDialect) level() uint32 { return 0 }
func (postgresDialect) maxName() int  { return 63 }

// classify uses the classes of SQLSTATE: 42 is syntax and permissions, 0A an unsupported feature, 2B objects that depend on the
// login, 28 a refused account.
func (postgresDialect) classify(err error) errorClass {
	var e *pgconn.PgError
	if !errors.As(err, &e) {
		return errorClass{}
	}
	v := errorClass{code: "SQLSTATE " + e.Code, temporary: slices.Contains(temporaryClasses, e.Code[:min(2, len(e.Code))])}
	switch {
	case strings.HasPrefix(e.Code, "28"):
		v.login = true
	case e.Code == "08P01" && strings.Contains(e.Message, "authentication failed"): // PgBouncer has one code for all its errors
		v.login = true
	case strings.HasPrefix(e.Code, "42"), strings.HasPrefix(e.Code, "0A"), strings.HasPrefix(e.Code, "2B"):
		v.permanent = true
	case e.Code == "40001", e.Code == "40P01", e.Code == "XX000" && strings.HasPrefix(e.Message, "tuple concurrently"):
		v.busy = true
	case e.Code == "55P03":
		v.locked = true
	case e.Code == "53300":
		v.atLimit = true
	}
	return v
}

// temporaryClasses are the classes for connections, transactions, resources, locks, actions of operators, and internal errors of
// the server.
var temporaryClasses = []string{"08", "25", "40", "53", "55", "57", "58", "XX"}

func (d postgresDialect) user(c *connection) string {
	config, err := d.config(c)
	if err != nil {
		return ""
	}
	return config.User
}

func (d postgresDialect) place(c *connection) string {
	config, err := d.config(c)
	if err != nil {
		return ""
	}
	places := []string{hostPort(config.Host, config.Port)}
	for _, f := range config.Fallbacks {
		if p := hostPort(f.Host, f.Port); !slices.Contains(places, p) {
			places = append(places, p)
		}
	}
	return strings.Join(places, ", ")
}

func hostPort(host string, port uint16) string {
	return strings.ToLower(net.JoinHostPort(host, strconv.Itoa(int(port))))
}

// config reads the URL. The password is added afterwards, so that it needs no escaping.
func (d postgresDialect) config(c *connection) (*pgx.ConnConfig, error) {
	text, err := withTokens(d.resolve(c))
	if err != nil {
		return nil, err
	}
	config, err := pgx.ParseConfig(text)
	if err != nil {
		return nil, postgresURLError(err)
	}
	if config.Password != "" && config.Password != passwordToken && strings.Contains(text, config.Password) {
		return nil, errors.New("contains a password: write {{password}} in its place, and the password into that field")
	}
	if config.Host == "" || config.User == "" {
		return nil, errors.New("names no host or no user")
	}
	if config.User == userToken {
		config.User = c.Username
	}
	if config.Database == userToken {
		config.Database = c.Username
	}
	for name, value := range config.RuntimeParams {
		if value == userToken {
			config.RuntimeParams[name] = c.Username
		}
	}
	if config.ConnectTimeout == 0 || config.ConnectTimeout > connectTimeout {
		config.ConnectTimeout = connectTimeout
	}
	if config.RuntimeParams["application_name"] == "" {
		config.RuntimeParams["application_name"] = "leasehold"
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	config.OnNotice = onNotice
	return config, d.secure(c, config)
}

// secure gives the connection's TLS settings priority over those of the URL: with a CA or a certificate, all traffic is encrypted
// and the server's name is checked.
func (postgresDialect) secure(c *connection, config *pgx.ConnConfig) error {
	settings, err := c.tlsConfig(config.Host)
	if err != nil || settings == nil {
		return err
	}
	config.TLSConfig = settings
	var fallbacks []*pgconn.FallbackConfig
	for _, f := range config.Fallbacks {
		if f.Host != config.Host || f.Port != config.Port {
			if f.TLSConfig, err = c.tlsConfig(f.Host); err != nil {
				return err
			}
			fallbacks = append(fallbacks, f)
		}
	}
	config.Fallbacks = fallbacks
	return nil
}

// dialConfig is config for connecting. The driver sends its cancel requests through the same dialer.
func (d postgresDialect) dialConfig(dialer dial.Dialer, c *connection) (*pgx.ConnConfig, error) {
	config, err := d.config(c)
	if err != nil {
		return nil, err
	}
	config.DialFunc, config.LookupFunc = dial.Func(dialer, dial.Options{Timeout: config.ConnectTimeout}), dialer.LookupHost
	return config, nil
}

func (d postgresDialect) open(dialer dial.Dialer, c *connection) (server, error) {
	config, err := d.dialConfig(dialer, c)
	if err != nil {
		return nil, fmt.Errorf("connection_url: %w", err)
	}
	p := d.connect(c, config)
	p.dialer, p.replicas = dialer, d.openReplicas(c, config)
	p.inDatabase = func(name string) *postgres {
		other := config.Copy()
		other.Database = name
		return d.connect(c, other)
	}
	return p, nil
}

// connect returns the pool for one database of one server.
func (d postgresDialect) connect(c *connection, config *pgx.ConnConfig) *postgres {
	var connectors []driver.Connector
	for _, password := range c.passwords() {
		one := config.Copy()
		one.Password = password
		connectors = append(connectors, stdlib.GetConnector(*one, noPing))
	}
	return &postgres{db: openDB(c, d, connectors), turn: make(chan struct{}, 1), tries: c.maxIdle() + 1}
}

// noPing turns the driver's own probe off, which has no time limit (see probedConn).
var noPing = stdlib.OptionShouldPing(func(context.Context, stdlib.ShouldPingParams) bool { return false })

// postgres is a PostgreSQL server.
type postgres struct {
	dialer   dial.Dialer // for logins outside the pool
	db       *sql.DB
	replicas replicas
	// inDatabase returns a pool for another database of the server, which the caller closes.
	inDatabase func(name string) *postgres
	// tries is the number of attempts at the first step of a transaction: each idle connection may have failed.
	tries int
	// contended is set after two transactions changed the same row of the catalog, for which PostgreSQL returns an error. From
	// then on they run one at a time.
	contended atomic.Bool
	turn      chan struct{}
}

func (p *postgres) ping(ctx context.Context) error { return p.db.PingContext(ctx) }

func (p *postgres) close() {
	p.db.Close()
	p.replicas.close()
}

// session runs fn on a connection. If the connection is then closed or still in a transaction, it is not used again.
func (p *postgres) session(ctx context.Context, fn func(*pgconn.PgConn) error) error {
	c, err := p.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	err = c.Raw(func(dc any) error {
		conn := dc.(*probedConn).driverConn.(*stdlib.Conn).Conn().PgConn()
		err := fn(conn)
		if err != nil && !conn.IsClosed() && conn.TxStatus() != 'I' && ctx.Err() == nil {
			run(ctx, conn, "ROLLBACK")
		}
		if unusable := conn.IsClosed() || conn.TxStatus() != 'I'; err != nil && unusable || err == errDiscard {
			return badConn{err}
		} else if unusable {
			return badConn{errors.New("the transaction was left open")}
		}
		return err
	})
	if errors.Is(err, errDiscard) {
		return nil
	}
	return err
}

// errDiscard means that the work succeeded, but the connection must not be used again.
var errDiscard = errors.New("the connection is no longer usable")

// run sends statements as one batch. Each is sent separately in the extended protocol, in which the server accepts only one
// statement (T18, SQL injection). The first error ends the batch.
func run(ctx context.Context, conn *pgconn.PgConn, statements ...string) ([]*pgconn.Result, error) {
	batch := new(pgconn.Batch)
	for _, s := range statements {
		batch.ExecParams(s, nil, nil, nil, nil)
	}
	reader := conn.ExecBatch(ctx, batch)
	var results []*pgconn.Result
	at := conn.CustomData() // read by onNotice
	at[statementKey] = 1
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
			if size > maxAnswer {
				conn.Conn().Close() // discards the rest of the answer
				return nil, fmt.Errorf("the database returned more than %d bytes", maxAnswer)
			}
		}
		result.CommandTag, result.Err = rows.Close()
		results = append(results, result)
		at[statementKey] = len(results) + 1
	}
	return results, reader.Close()
}

// maxAnswer limits the answers to one batch, in bytes (T24, malicious targets).
const maxAnswer = 1 << 20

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

// lockName takes the lock of a login's name for the rest of a transaction. The server holds the lock, so a destruction waits for an
// abandoned creation, which ends by itself after serverTimeout without a command.
func lockName(name string) string {
	sum := sha256.Sum256([]byte("leasehold login " + name))
	return "SELECT pg_advisory_xact_lock(" + strconv.FormatInt(int64(binary.BigEndian.Uint64(sum[:8])), 10) + ")"
}

// begin begins a transaction with the steps in first, and returns the first column of the last of them.
func begin(ctx context.Context, conn *pgconn.PgConn, first ...string) (string, error) {
	patience := strconv.FormatInt(serverTimeout.Milliseconds(), 10)
	limit := "SELECT set_config('idle_in_transaction_session_timeout', '" + patience + "', true), " +
		"set_config('statement_timeout', '" + patience + "', true)"
	results, err := run(ctx, conn, append([]string{beginWrite, limit}, first...)...)
	var e *pgconn.PgError
	if len(results) == 0 && errors.As(err, &e) && strings.HasPrefix(e.Code, "0A") {
		err = badConn{errStandby} // another connection may lead to the new primary
	}
	return value(results), err
}

// beginWrite sets all properties that a transaction needs, because the server's defaults may differ.
const beginWrite = "BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE"

// errStandby is the error if the server is a standby.
var errStandby = errors.New("the database is a read-only standby: point connection_url at the primary")

// serverTimeout limits both how long the server waits for the next command of a transaction and how long a statement runs.
const serverTimeout = 2 * time.Minute

// transact runs fn in a transaction that holds the lock of a login's name, with the first column of the query look.
func (p *postgres) transact(ctx context.Context, name, look string, fn func(conn *pgconn.PgConn, found string) error) error {
	return p.transactAfter(ctx, []string{lockName(name), look}, fn)
}

// transactAfter runs fn in a transaction, after begin. It repeats the first steps if an idle connection has failed, and the whole
// transaction after a concurrent change of the same rows of the catalog.
func (p *postgres) transactAfter(ctx context.Context, first []string, fn func(conn *pgconn.PgConn, found string) error) error {
	for try := 1; ; try++ {
		begun := false
		err := p.inTurn(ctx, func() error {
			return p.session(ctx, func(conn *pgconn.PgConn) error {
				found, err := begin(ctx, conn, first...)
				if err != nil {
					return err
				}
				begun = true
				return fn(conn, found)
			})
		})
		if err != nil && !begun {
			err = unsent{err}
		}
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case begun && postgresDialect{}.classify(err).busy && try < busyTries:
			p.contended.Store(true)
		case !begun && errors.As(err, new(badConn)) && try < p.tries:
		default:
			return err
		}
	}
}

// busyTries is the number of attempts at a transaction after concurrent changes. After the first conflict, transactions run one
// at a time, so only those that were already running can disturb the second attempt.
const busyTries = 10

// inTurn runs fn. After the first conflict of two transactions, it runs one at a time.
func (p *postgres) inTurn(ctx context.Context, fn func() error) error {
	if !p.contended.Load() {
		return fn()
	}
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
		return fn()
	case <-ctx.Done():
		return ctx.Err()
	}
}
