package sql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/dial"
)

// modelDialect reaches the models of one flavour. Its connection_url is host:port.
type modelDialect struct{ flavour Flavour }

// Traits implements dialect.Dialect.
func (d modelDialect) Traits() dialect.Traits {
	if d.flavour == Postgres {
		return dialect.Traits{MaxLoginName: 63, MaxAccountName: 63, Passwords: dialect.OnePassword}
	}
	return dialect.Traits{MaxLoginName: 32, Passwords: dialect.TwoPasswords, LocksAccounts: true, HidesHostRules: true}
}

// Address implements dialect.Connections.
func (modelDialect) Address(c *dialect.Connection) string {
	if _, _, ok := dialect.SplitAddress(c.URL); !ok {
		return ""
	}
	return strings.ToLower(c.URL)
}

// Classify implements dialect.Dialect.
func (d modelDialect) Classify(err error) dialect.ErrorClass {
	if f, ok := errors.AsType[failure](err); ok {
		return f.class(d.flavour)
	}
	return dialect.ErrorClass{}
}

// Open implements dialect.SQL.
func (d modelDialect) Open(dialer dial.Dialer, c *dialect.Connection) (dialect.SQLServer, error) {
	// Each address gets a pool, with a connector for each password that may be in force.
	life, end := context.WithCancel(context.Background())
	open := func(addr string) *sql.DB {
		var connectors []driver.Connector
		for _, password := range c.Passwords {
			n := d.connector(dialer, c, password)
			n.addr, n.life = addr, life
			connectors = append(connectors, n)
		}
		return sqldb.Open(c, d, connectors)
	}

	p := &pool{settings: c, db: open(c.URL), slots: make(chan struct{}, c.MaxOpen), connector: d.connector(dialer, c, ""), end: end}
	for _, addr := range c.Replicas {
		p.replicas = append(p.replicas, &sqldb.Replica{Addr: addr, DB: open(addr)})
	}

	if d.flavour == Postgres {
		return &postgresServer{pool: p, tries: c.MaxIdle + 1}, nil
	}
	return &mysqlServer{p}, nil
}

// LogIn implements dialect.Dialect.
func (d modelDialect) LogIn(ctx context.Context, dialer dial.Dialer, c *dialect.Connection, password string) (dialect.Session, error) {
	n := d.connector(dialer, c, password)
	opened, err := n.logIn(ctx)
	if err != nil {
		return nil, err
	}
	if d.flavour == Postgres {
		return &postgresSession{session: session{opened, n.login}}, nil
	}
	return &mysqlSession{session{opened, n.login}}, nil
}

// connector returns a connector that logs in to the connection's primary server with a password, outside of any pool.
func (d modelDialect) connector(dialer dial.Dialer, c *dialect.Connection, password string) connector {
	return connector{flavour: d.flavour, dialer: dialer, addr: c.URL, login: dialect.Credential{Username: c.Username, Password: password}}
}

// pool has the methods of dialect.Server that are the same for both flavours.
type pool struct {
	settings *dialect.Connection
	db       *sql.DB
	replicas sqldb.Replicas
	// slots makes callers wait in order: database/sql would pick one of them at random, and a seed would not replay.
	slots     chan struct{}
	connector connector          // for logins outside the pool; it has no password
	end       context.CancelFunc // ends the cancellations of abandoned requests that are still running
}

// use runs fn on a connection of the pool. If fn closes the connection, it is not used again.
func (p *pool) use(ctx context.Context, fn func(*conn) error) error {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}

	c, err := p.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Raw(func(raw any) error { return fn(sqldb.DriverConn(raw).(*conn)) })
}

func (p *pool) Ping(ctx context.Context) error {
	return p.use(ctx, func(c *conn) error { return c.Ping(ctx) })
}

// Check only tries the connection, because every account of the model may manage the others.
func (p *pool) Check(ctx context.Context) (problems []string, err error) { return nil, p.Ping(ctx) }

func (p *pool) Names(ctx context.Context, mark, after string, limit int) ([]string, error) {
	resp, err := p.call(ctx, request{Op: opList, Name: mark, After: after, Limit: limit})
	return resp.Names, err
}

func (p *pool) LoginStates(ctx context.Context, mark, after string, limit int) ([]dialect.LoginState, error) {
	resp, err := p.call(ctx, request{Op: opList, Name: mark, After: after, Limit: limit})
	return resp.Logins, err
}

func (p *pool) RunID(ctx context.Context) (string, error) {
	resp, err := p.call(ctx, request{Op: opRun})
	return resp.Server, err
}

func (p *pool) CloseIdle() { sqldb.CloseIdle(p.settings, p.db, p.replicas) }

// call sends one request on a connection of the pool.
func (p *pool) call(ctx context.Context, r request) (resp response, err error) {
	err = p.use(ctx, func(c *conn) error {
		resp, err = c.call(ctx, r)
		return err
	})
	return resp, err
}

func (p *pool) Inspect(ctx context.Context, username string) (twoPasswords bool, err error) {
	err = p.use(ctx, func(c *conn) error {
		_, err := c.find(ctx, username)
		return err
	})
	return err == nil && p.connector.flavour == MySQL, err
}

func (p *pool) Accepts(ctx context.Context, login dialect.Credential) error {
	n := p.connector
	n.login = login
	c, err := n.logIn(ctx)
	if err == nil {
		c.Close()
	}
	return err
}

func (p *pool) Close() {
	p.end()
	p.db.Close()
	p.replicas.Close()
}

// session has the methods of dialect.Session that are the same for both flavours.
type session struct {
	conn  *conn
	login dialect.Credential
}

func (s *session) Identify(ctx context.Context) (dialect.Identity, error) {
	resp, err := s.conn.call(ctx, request{Op: opIdentify})
	if err != nil {
		return dialect.Identity{}, err
	}
	return dialect.Identity{Name: s.login.Username, Servers: []string{resp.Server}}, nil
}

func (s *session) Close() { s.conn.Close() }

// lockName returns the name of the lock that keeps rotations of the session's account in order.
func (s *session) lockName() string { return "rotate-root of " + s.login.Username }

// restoringStep returns the step that gives the account the password with which the session has logged in.
func (s *session) restoringStep() step { return setPassword(s.login.Username, s.login.Password) }
