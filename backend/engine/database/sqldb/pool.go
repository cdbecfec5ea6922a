package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/backoff"
)

// Open opens a limited pool. It connects with the first connector whose account is accepted, and remembers which one that was.
func Open(c *dialect.Connection, d dialect.Dialect, connectors []driver.Connector) *sql.DB {
	db := sql.OpenDB(&fallback{d: d, connectors: connectors, loggedIn: c.LoggedIn})
	db.SetMaxOpenConns(c.MaxOpen)
	db.SetMaxIdleConns(c.MaxIdle)
	db.SetConnMaxLifetime(c.MaxLifetime)
	db.SetConnMaxIdleTime(c.IdleTime)
	return db
}

// fullServerWait limits how long Take waits at a server that accepts no more connections.
const fullServerWait = 2 * time.Second

// Take returns a connection of a pool. If the server is full, it waits for one that the pool has already: the caller may be about to
// end the sessions that fill it.
func Take(ctx context.Context, db *sql.DB, d dialect.Dialect) (*sql.Conn, error) {
	pauses := backoff.New(5*time.Millisecond, 50*time.Millisecond)
	for begun := time.Now(); ; {
		c, err := db.Conn(ctx)
		if err == nil || !d.Classify(err).AtLimit || db.Stats().OpenConnections == 0 || time.Since(begun) > fullServerWait {
			return c, err
		}
		select {
		case <-time.After(pauses.Next()):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// fallback is a driver.Connector that tries several connectors, one per password.
type fallback struct {
	d           dialect.Dialect
	connectors  []driver.Connector
	loggedIn    func()       // may be nil
	worked      atomic.Int32 // index of the last one that succeeded
	probeFailed atomic.Pointer[time.Time]
}

// fewPasswords is the key of a context in which Connect tries only the first two connectors: a replica that lags behind a rotation
// needs the second.
type fewPasswords struct{}

// Connect starts with the connector that succeeded last. It tries all of them twice, since the password may change between two
// attempts. It takes at most dialect.ConnectTimeout.
func (f *fallback) Connect(ctx context.Context) (driver.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()
	n := len(f.connectors)
	first, tries := int(f.worked.Load()), 2*n
	if n == 1 || ctx.Value(fewPasswords{}) != nil {
		first, tries = 0, min(n, 2)
	}
	var refused error
	for i := range tries {
		at := (first + i) % n
		conn, err := f.connectors[at].Connect(ctx)
		if err == nil {
			f.worked.Store(int32(at))
			if f.loggedIn != nil {
				f.loggedIn()
			}
			return &probedConn{Conn: conn.(Conn), failed: &f.probeFailed}, nil
		}
		if refused == nil {
			refused = err
		}
		if !f.d.Classify(err).Login {
			return nil, &dialect.ConnectError{Err: err}
		}
	}
	return nil, &dialect.ConnectError{Err: refused}
}

// Driver returns the driver of the connectors.
func (f *fallback) Driver() driver.Driver { return f.connectors[0].Driver() }

// BadConn marks an error after which database/sql must not use the connection again.
type BadConn struct{ Err error }

func (e BadConn) Error() string   { return e.Err.Error() }
func (e BadConn) Unwrap() []error { return []error{e.Err, driver.ErrBadConn} }

// ErrDiscard means that the work succeeded, but the connection must not be used again.
var ErrDiscard = errors.New("the connection is no longer usable")
