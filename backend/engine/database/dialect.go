package database

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/dial"
)

const (
	postgresSyntax = statement.PostgreSQL
	mysqlSyntax    = statement.MySQL
)

var (
	postgreSQL dialect = postgresDialect{}
	mySQL      dialect = mysqlDialect{}
	redisKind  dialect = redisDialect{}
	// everyDialect begins with the one whose errors are shown for a role without a connection.
	everyDialect = []dialect{postgreSQL, mySQL, redisKind}
)

// dialects has the dialect for each of Vault's plugin names.
var dialects = map[string]dialect{
	"postgresql-database-plugin":   postgreSQL,
	"mysql-database-plugin":        mySQL,
	"mysql-aurora-database-plugin": mySQL,
	"mysql-rds-database-plugin":    mySQL,
	"mysql-legacy-database-plugin": mySQL,
	"redis-database-plugin":        redisKind,
	"valkey-database-plugin":       redisKind,
}

const pluginNames = "postgresql-database-plugin or mysql-database-plugin, or redis-database-plugin or valkey-database-plugin"

// dialect has the differences between the kinds of servers. Its values are comparable.
type dialect interface {
	// level returns the feature level that the cluster needs before a connection may have this dialect; 0: any.
	level() uint32
	// parse reads and checks statements. It decides which are required, and which placeholders they may have.
	parse(p purpose, texts []string) (script, error)
	// maxName returns the maximum length of a login's name, in bytes.
	maxName() int
	// adopt checks the URL of c, and moves an account in it to the fields of c. The error never contains the URL.
	adopt(c *connection) error
	// resolve returns the URL of c without options of other drivers, and with the username filled in where {{username}} is only a
	// part of a value. Nodes of feature level 6 understand only this form.
	resolve(c *connection) string
	// user returns the account that connections use; "" if the URL is invalid.
	user(c *connection) string
	// place returns the host and port of the server to which c leads; "" if the URL is invalid.
	place(c *connection) string
	// open returns a server for c. It does not connect yet.
	open(dialer dial.Dialer, c *connection) (server, error)
	// logIn opens a session of the account of c with this password, and sends no statement.
	logIn(ctx context.Context, dialer dial.Dialer, c *connection, password string) (accountSession, error)
	// classify returns the meaning of a server's error.
	classify(err error) errorClass
}

// server is a limited pool of connections to one server. Its methods are safe for concurrent use and end with their context. They
// return the errors of the driver, which may contain secrets.
type server interface {
	staticServer
	ping(ctx context.Context) error
	// create creates a login, or gives an existing one a new password and expiry. The warnings are for the caller of the API.
	create(ctx context.Context, l *login) (warnings []string, err error)
	// renew moves the expiry of a login; errAbsent if it does not exist.
	renew(ctx context.Context, l *login) error
	// drop locks a login, ends its sessions and drops it, with the statements of l if there are any. An absent login is success.
	// The error may be *unattributed.
	drop(ctx context.Context, l *login) error
	// names returns the names of logins that contain mark, sorted: at most limit of them, beginning after the name after. A
	// server without pages returns all of them at once.
	names(ctx context.Context, mark, after string, limit int) ([]string, error)
	// check returns what keeps the account of c from creating, closing and dropping logins and from ending their sessions, each with
	// its remedy. It changes nothing.
	check(ctx context.Context, c *connection) (problems []string, err error)
	close()
}

// login describes the login on which a server's method works.
type login struct {
	name   string
	secret string // replaces {{password}}: the password or its verifier
	until  time.Time
	script script // the role's statements for this call; may be nil
	undo   script // its rollback statements, for a creation
	owner  string // gets what the login owns; "": its group
	orphan bool   // it belongs to no lease
	living bool   // its lease is active, so it only needs a new password
	faulty error  // why the role's statements cannot be used; nil: they are valid

	mark   string        // the cluster's, for a drop; may be ""
	older  olderSessions // a creation may set it, for the drop
	atDrop olderSessions // set for a login that was dropped earlier
}

// custom reports whether the role has its own revocation statements.
func (l *login) custom() bool { return len(l.statements()) > 0 || l.faulty != nil }

// dropError returns the result of a drop with the role's own statements: err is their error, rest that of dropping what they
// left. If the statements only drop the login or take something from it, their error does not matter once the login is gone.
func (l *login) dropError(err, rest error) error {
	switch {
	case err == nil:
		return rest
	case rest != nil:
		return fmt.Errorf("%w; revocation_statements: %w", rest, err)
	case l.faulty == nil && !slices.ContainsFunc(l.statements(), func(t *statement.Template) bool { return !t.Ends() }):
		return nil
	}
	return &operatorError{fmt.Errorf("%w: %w", errOnlyStatementsFailed, err)}
}

var errOnlyStatementsFailed = errors.New("the login is gone, but revocation_statements failed: fix them")

// needsOperator reports whether the role's statements failed with an error that only an operator can fix.
func needsOperator(d dialect, err error) bool {
	v := d.classify(err)
	return errors.As(err, new(*operatorError)) || v.code != "" && !v.temporary
}

// values returns the values of the placeholders.
func (l *login) values() map[string]string {
	return map[string]string{
		"name": l.name, "username": l.name, "password": l.secret, "expiration": l.expiration(),
	}
}

// expiration returns the expiry of the login in Vault's format. It is rounded up to whole seconds, so that the login does not
// expire before its lease.
func (l *login) expiration() string {
	return l.until.Add(time.Second - 1).UTC().Truncate(time.Second).Format("2006-01-02 15:04:05-0700")
}

// operatorError is an error in the role's statements or in the permissions, which an operator has to fix.
type operatorError struct{ err error }

func (e *operatorError) Error() string { return e.err.Error() }
func (e *operatorError) Unwrap() error { return e.err }

// waitError is the error of a drop that has to wait for something other than a lock, while the server itself works.
type waitError struct{ err error }

func (e *waitError) Error() string { return e.err.Error() }
func (e *waitError) Unwrap() error { return e.err }

// brief shortens a name from the server, so that the remedy after it still fits into a lease's error.
func brief(text string, most int) string {
	if r := []rune(text); len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return text
}

// errAbsent is the error for a login that does not exist.
var errAbsent = errors.New("the login does not exist")

// errorClass is the meaning of a server's error.
type errorClass struct {
	code      string // the server's error code, such as "SQLSTATE 42501"; "" if the server did not answer
	reason    string // describes the error without the server's words; "" if only the code does
	permanent bool   // a quick retry does not help: permissions, syntax and other things that an operator must fix
	login     bool   // the account was refused
	temporary bool   // may resolve itself: locks, lack of resources, a server that stops or is a standby
	locked    bool   // it waited too long for another session's lock
	busy      bool   // a concurrent change of the same rows of the catalog: a retry may succeed
	atLimit   bool   // too many connections, which may be the limit of one account
}

// openDB opens a limited pool. It connects with the first connector whose account is accepted, and remembers which one that was.
func openDB(c *connection, d dialect, connectors []driver.Connector) *sql.DB {
	db := sql.OpenDB(&fallback{d: d, connectors: connectors})
	db.SetMaxOpenConns(c.maxOpen())
	db.SetMaxIdleConns(c.maxIdle())
	db.SetConnMaxLifetime(c.MaxLifetime)
	db.SetConnMaxIdleTime(c.idleTime())
	return db
}

// fallback is a driver.Connector that tries several connectors, one per password.
type fallback struct {
	d           dialect
	connectors  []driver.Connector
	worked      atomic.Int32 // index of the last one that succeeded
	probeFailed atomic.Pointer[time.Time]
}

// Connect starts with the connector that succeeded last. It tries all of them twice, since the password may change between two
// attempts. It takes at most connectTimeout.
func (f *fallback) Connect(ctx context.Context) (driver.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	n := len(f.connectors)
	tries := n
	if n > 1 {
		tries = 2 * n
	}
	first := int(f.worked.Load())
	var refused error
	for i := range tries {
		at := (first + i) % n
		conn, err := f.connectors[at].Connect(ctx)
		if err == nil {
			f.worked.Store(int32(at))
			return &probedConn{driverConn: conn.(driverConn), failed: &f.probeFailed}, nil
		}
		if refused == nil {
			refused = err
		}
		if !f.d.classify(err).login {
			return nil, connectError{err}
		}
	}
	return nil, connectError{refused}
}

// connectError marks an error from opening a connection: whatever its code, no statement can reach the server.
type connectError struct{ error }

func (e connectError) Unwrap() error { return e.error }

// Driver returns the driver of the connectors.
func (f *fallback) Driver() driver.Driver { return f.connectors[0].Driver() }

// badConn marks an error after which database/sql must not use the connection again.
type badConn struct{ error }

func (e badConn) Unwrap() []error { return []error{e.error, driver.ErrBadConn} }
