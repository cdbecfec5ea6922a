// Package postgres is the dialect of PostgreSQL for the database engine.
//
// All statements of a creation are one transaction, which holds an advisory lock for the login's name. Every login has a VALID UNTIL at
// about the end of its lease, so its password expires even if the whole cluster is down (T19, accounts with too many rights). A drop gives
// no code of the login more rights than the login had, and waits only briefly for the locks of tables; drop.go has the overview.
package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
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

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/dial"
)

const syntax = statement.PostgreSQL

// maxName is the length in bytes to which the server cuts names.
const maxName = 63

// maxMessage limits one message of the server, such as a row, an error or a notice, in bytes (T24, malicious targets). The driver
// allocates a whole message before run can count it. The limit is well above sqldb.MaxResponse, so it refuses no row that run accepts.
const maxMessage = 4 * sqldb.MaxResponse

// Dialect is the dialect of PostgreSQL.
type Dialect struct{}

var _ dialect.SQL = Dialect{}

// Traits implements dialect.Dialect.
func (Dialect) Traits() dialect.Traits {
	return dialect.Traits{
		MaxLoginName:   maxName,
		MaxAccountName: maxName,
		Passwords:      dialect.OnePassword,
		TakesVerifiers: true,
		Reassigns:      true,
	}
}

// Parse implements dialect.Statements.
func (Dialect) Parse(p dialect.Purpose, texts []string) (dialect.Script, error) {
	return sqldb.Parse(syntax, p, texts)
}

// Classify implements dialect.Dialect.
func (Dialect) Classify(err error) dialect.ErrorClass {
	class := classify(err)
	if errors.Is(err, errStandby) {
		class.Reason = errStandby.Error()
	}

	// The driver's error for another kind of server is recognized by its text.
	if err != nil && strings.Contains(err.Error(), "received unexpected message") {
		class.Hint = "this is not a PostgreSQL server: check the port in connection_url, and plugin_name"
	}
	return class
}

func needsOperator(err error) bool { return dialect.NeedsOperator(Dialect{}, err) }

// classify returns the meaning of a server's error. It goes mostly by the class of the SQLSTATE, its first two characters: 42 is syntax and
// permissions, 0A an unsupported feature, 2B objects that depend on the login, 28 a refused account.
func classify(err error) dialect.ErrorClass {
	var e *pgconn.PgError
	if !errors.As(err, &e) {
		return dialect.ErrorClass{}
	}

	v := dialect.ErrorClass{Code: "SQLSTATE " + e.Code, Temporary: slices.Contains(temporaryClasses, e.Code[:min(2, len(e.Code))])}
	v.Fault = faults[e.Code]

	switch {
	// With LDAP and similar methods, a wrong password has no code of its own, so the server's function that has refused it tells.
	case strings.HasPrefix(e.Code, "28"):
		v.Login = true
		v.WrongPassword = e.Code == "28P01" || e.Routine == "auth_failed"

	// PgBouncer has one code for all its errors, so only the message tells them apart.
	case e.Code == "08P01" && strings.Contains(e.Message, "authentication failed"):
		v.Login = true
		v.WrongPassword = true

	// PgBouncer also says this about an account that is disabled, because its auth_query does not find that.
	case e.Code == "08P01" && strings.Contains(e.Message, "no such user"):
		v.Login = true
		v.Temporary = false

	case strings.HasPrefix(e.Code, "42"), strings.HasPrefix(e.Code, "0A"), strings.HasPrefix(e.Code, "2B"):
		v.Permanent = true
		v.Remedy = remedy(e)

	// These are a serialization failure, a deadlock, and a concurrent change of the same row of the catalog.
	case e.Code == "40001", e.Code == "40P01", e.Code == "XX000" && strings.HasPrefix(e.Message, "tuple concurrently"):
		v.Busy = true

	case e.Code == "55P03": // lock_not_available
		v.Locked = true

	case e.Code == "53300": // too_many_connections
		v.AtLimit = true
	}
	return v
}

// faults describes the usual mistakes in a role's statements, by SQLSTATE.
var faults = map[string]string{
	"42601": "has a syntax error",
	"42501": "needs a privilege that the connection's account lacks",
	"42704": "names a role or another object that does not exist",
	"42P01": "names a table that does not exist in the connection's database",
	"42703": "names a column that does not exist",
	"42883": "names a function that does not exist",
	"3F000": "names a schema that does not exist in the connection's database",
	"3D000": dialect.NoSuchDatabase,
	"42710": "creates something that already exists",
	"22007": "has an invalid time",
	"54000": "exceeds a limit of the server, as a GRANT does once some 2,400 users have privileges on one table: grant to a group instead",
}

// temporaryClasses are the classes of SQLSTATE whose errors may go away by themselves: those for connections, transactions, resources,
// locks, actions of operators, and internal errors of the server.
var temporaryClasses = []string{"08", "25", "40", "53", "55", "57", "58", "XX"}

// User implements dialect.Connections.
func (d Dialect) User(c *dialect.Connection) string {
	config, err := d.config(c)
	if err != nil {
		return ""
	}
	return config.User
}

// Address implements dialect.Connections.
func (d Dialect) Address(c *dialect.Connection) string {
	config, err := d.config(c)
	if err != nil {
		return ""
	}

	// The driver lists a host twice if it is to be tried both with and without TLS.
	addrs := []string{hostPort(config.Host, config.Port)}
	for _, f := range config.Fallbacks {
		if addr := hostPort(f.Host, f.Port); !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return strings.Join(addrs, ", ")
}

func hostPort(host string, port uint16) string {
	return strings.ToLower(net.JoinHostPort(host, strconv.Itoa(int(port))))
}

// config returns the driver's configuration for a connection. Whoever connects with it must set its password, which is never put into the
// URL and so needs no escaping.
func (d Dialect) config(c *dialect.Connection) (*pgx.ConnConfig, error) {
	text, err := sqldb.WithTokens(resolveURL(c))
	if err != nil {
		return nil, err
	}
	if err := checkFiles(text); err != nil {
		return nil, err
	}

	config, err := pgx.ParseConfig(text)
	if err != nil {
		return nil, urlError(err)
	}

	if hasOwnPassword(text, config.Password) {
		return nil, errors.New("contains a password: write {{password}} in its place, and the password into that field")
	}
	if config.Host == "" || config.User == "" {
		return nil, errors.New("names no host or no user")
	}

	// The URL was parsed with a token in the place of {{username}}.
	if config.User == dialect.UserToken {
		config.User = c.Username
	}
	if config.Database == dialect.UserToken {
		config.Database = c.Username
	}
	for name, value := range config.RuntimeParams {
		if value == dialect.UserToken {
			config.RuntimeParams[name] = c.Username
		}
	}

	// The URL may shorten the timeout, but not lengthen it.
	if config.ConnectTimeout == 0 || config.ConnectTimeout > dialect.ConnectTimeout {
		config.ConnectTimeout = dialect.ConnectTimeout
	}
	if config.RuntimeParams["application_name"] == "" {
		config.RuntimeParams["application_name"] = "leasehold"
	}
	if c.NoDefaultCertificate {
		dropDefaultCertificate(config)
	}

	// Prepare no statements, since a pooler may give each transaction another connection to the server.
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	config.OnNotice = onNotice
	config.MaxProtocolMessageBodyLen = maxMessage
	return config, d.secure(c, config)
}

// dialConfig is like config, but the result connects through dialer. The driver sends its cancel requests the same way.
func (d Dialect) dialConfig(dialer dial.Dialer, c *dialect.Connection) (*pgx.ConnConfig, error) {
	config, err := d.config(c)
	if err != nil {
		return nil, err
	}
	config.DialFunc = dial.Func(dialer, dial.Options{Timeout: config.ConnectTimeout})
	config.LookupFunc = dialer.LookupHost
	return config, nil
}

// Open implements dialect.SQL.
func (d Dialect) Open(dialer dial.Dialer, c *dialect.Connection) (dialect.SQLServer, error) {
	config, err := d.dialConfig(dialer, c)
	if err != nil {
		return nil, fmt.Errorf("connection_url: %w", err)
	}

	s := d.connect(c, config)
	s.dialer = dialer
	s.replicas = d.openReplicas(c, config)
	s.inDatabase = func(name string) *server {
		other := config.Copy()
		other.Database = name
		return d.connect(c, other)
	}
	return s, nil
}

// connect returns the pool for one database of one server. It does not connect yet. The pool tries each of the connection's passwords.
func (d Dialect) connect(c *dialect.Connection, config *pgx.ConnConfig) *server {
	var connectors []driver.Connector
	for _, password := range c.Passwords {
		one := config.Copy()
		one.Password = password
		connectors = append(connectors, stdlib.GetConnector(*one, noPing))
	}
	return &server{conn: c, db: sqldb.Open(c, d, connectors), turn: make(chan struct{}, 1), tries: c.MaxIdle + 1}
}

// noPing turns the driver's own probe off, which has no time limit (package sqldb has one).
var noPing = stdlib.OptionShouldPing(func(context.Context, stdlib.ShouldPingParams) bool { return false })

// server is the dialect.Server of PostgreSQL: a pool of connections to one database, and to its replicas.
type server struct {
	conn     *dialect.Connection
	dialer   dial.Dialer // for logins outside the pool
	db       *sql.DB
	replicas sqldb.Replicas

	// inDatabase returns a pool for another database of the server, which the caller closes.
	inDatabase func(name string) *server
	// tries is the number of attempts at the first step of a transaction. It is one more than the number of idle connections, each of which
	// may have failed.
	tries int

	// contended is set after two transactions changed the same row of the catalog, for which PostgreSQL returns an error. From then on,
	// those that use inTurn run one at a time.
	contended atomic.Bool
	turn      chan struct{} // has an element while one of those runs

	// lastAbsent is when a bulk drop last succeeded, or when goneInBulk last found a login absent.
	lastAbsent atomic.Pointer[time.Time]
}

// Ping implements dialect.Server.
func (s *server) Ping(ctx context.Context) error { return s.db.PingContext(ctx) }

// DropsInBulk implements dialect.SQLServer.
func (*server) DropsInBulk() bool { return true }

// Close implements dialect.Server.
func (s *server) Close() {
	s.db.Close()
	s.replicas.Close()
}
