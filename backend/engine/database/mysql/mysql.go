// Package mysql is the dialect of MySQL and MariaDB for the database engine.
//
// These servers have no transactions for users and grants, and logins do not expire. A change of one login holds a named lock if the server
// has such locks, and the next attempt completes an unfinished change. A login that is the DEFINER of something stays, locked (see
// keep.go). A busy session that cannot be attributed to a user is not killed, and a drop waits for it (see killer.go).
package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/dial"
)

const syntax = statement.MySQL

// Dialect is the dialect of MySQL and MariaDB.
type Dialect struct{}

var _ dialect.SQL = Dialect{}

// Traits implements dialect.Dialect. It has MySQL's limit for names; MariaDB allows longer ones.
func (Dialect) Traits() dialect.Traits {
	return dialect.Traits{
		MaxLoginName:   32,
		Passwords:      dialect.TwoPasswords,
		LocksAccounts:  true,
		HidesHostRules: true,
	}
}

// Parse implements dialect.Statements.
func (Dialect) Parse(p dialect.Purpose, texts []string) (dialect.Script, error) {
	return sqldb.Parse(syntax, p, texts)
}

// CheckAlphabet implements dialect.Statements.
func (Dialect) CheckAlphabet(_ *dialect.Connection, alphabet string, scripts []dialect.Script) error {
	if strings.Contains(alphabet, `\`) {
		return fmt.Errorf("%w: remove that character", statement.ErrBackslash)
	}
	return sqldb.CheckAlphabet(alphabet, scripts)
}

// CheckPassword implements dialect.Statements.
func (Dialect) CheckPassword(password string, scripts []dialect.Script) error {
	return sqldb.CheckPassword(password, scripts)
}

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
	return strings.ToLower(config.Addr)
}

// config reads the URL, which is a DSN of the driver, and completes it from the other fields of the connection.
func (d Dialect) config(c *dialect.Connection) (*gomysql.Config, error) {
	text, err := sqldb.WithTokens(resolveURL(c))
	if err != nil {
		return nil, err
	}
	config, err := parseDSN(text)
	if err != nil {
		return nil, err
	}

	config.DBName = strings.ReplaceAll(config.DBName, dialect.UserToken, c.Username)
	if config.User == "" || config.User == dialect.UserToken {
		config.User = c.Username
	}

	// Whatever the URL says, a server must not read local files, and a text must not hold several statements.
	config.AllowAllFiles = false
	config.MultiStatements = false
	config.InterpolateParams = false

	config.CheckConnLiveness = true
	config.Logger = &gomysql.NopLogger{}
	if config.Timeout == 0 || config.Timeout > dialect.ConnectTimeout {
		config.Timeout = dialect.ConnectTimeout
	}
	return config, secure(c, config)
}

// dialConfig is config for connecting.
func (d Dialect) dialConfig(dialer dial.Dialer, c *dialect.Connection) (*gomysql.Config, error) {
	config, err := d.config(c)
	if err != nil {
		return nil, err
	}
	config.DialFunc = dial.Func(dialer, dial.Options{})
	return config, nil
}

// Open implements dialect.SQL.
func (d Dialect) Open(dialer dial.Dialer, c *dialect.Connection) (dialect.SQLServer, error) {
	config, err := d.dialConfig(dialer, c)
	if err != nil {
		return nil, fmt.Errorf("connection_url: %w", err)
	}

	s := &server{conn: c, dialer: dialer}
	s.db, err = d.openPool(c, config)
	if err != nil {
		return nil, err
	}

	s.replicas, err = d.openReplicas(c, config)
	if err != nil {
		s.Close()
		return nil, err
	}
	for _, r := range s.replicas {
		s.atReplicas = append(s.atReplicas, &instance{db: r.DB})
	}
	return s, nil
}

// openPool returns the pool for one server. It has a connector for each password that the connection's account may have.
func (d Dialect) openPool(c *dialect.Connection, config *gomysql.Config) (*sql.DB, error) {
	abandoned := &abandonedSessions{limit: max(c.MaxOpen, 1)}

	var connectors []driver.Connector
	for _, password := range c.Passwords {
		withPassword := config.Clone()
		withPassword.Passwd = password
		plain, err := gomysql.NewConnector(withPassword)
		if err != nil {
			return nil, errURL
		}
		connectors = append(connectors, connector{Connector: plain, settings: c, abandoned: abandoned})
	}
	return sqldb.Open(c, d, connectors), nil
}

// server is a MySQL or MariaDB server. It has no transactions for users and grants, so the next attempt completes unfinished
// changes.
type server struct {
	instance   // the primary
	conn       *dialect.Connection
	dialer     dial.Dialer // opens the connections outside the pool
	replicas   sqldb.Replicas
	atReplicas []*instance // one for each of replicas

	// blocked is the last blockage that the call for a single login has met.
	blocked atomic.Pointer[blockage]
	// lockOutBlocked is the last one that a batch has met. It is separate, so that no drop fails because a batch took too long.
	lockOutBlocked atomic.Pointer[blockage]
}

// instanceOf returns the instance for one of s.replicas.
func (s *server) instanceOf(r *sqldb.Replica) *instance {
	i := slices.Index(s.replicas, r)
	return s.atReplicas[i]
}

// Ping implements dialect.Server.
func (s *server) Ping(ctx context.Context) error { return s.db.PingContext(ctx) }

// StayAtReplicas implements dialect.SQLServer.
func (s *server) StayAtReplicas(ctx context.Context) {
	ping := func(ctx context.Context, r *sqldb.Replica) error { return r.DB.PingContext(ctx) }
	s.replicas.Stay(ctx, Dialect{}, ping)
}

// Close implements dialect.Server.
func (s *server) Close() {
	s.db.Close()
	s.replicas.Close()
}
