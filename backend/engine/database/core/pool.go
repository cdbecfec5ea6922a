package core

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
)

// DefaultIdleAfter is how long an unused pool, or an unused connection in a pool, is kept.
const DefaultIdleAfter = 5 * time.Minute

// PoolKey identifies a pool by the mount's ID and the connection's name. A mount that is disabled and enabled again has a new ID.
type PoolKey struct{ Mount, Name string }

// Pools has at most one open pool for each connection. A pool belongs to one version of the connection: after a change, calls in progress
// continue with the old pool, which is closed after the last of them.
type Pools struct {
	Dialer    dial.Dialer
	Dialects  *Registry
	idleAfter time.Duration // how long an unused pool is kept, at least
	OnWrite   func(PoolKey) // is called when the server of a connection may have been written to

	mu     sync.Mutex // guards all fields below, and users, retired and idle of each pool
	open   map[PoolKey]*Pool
	closed bool
}

// Pool is the dialect's Server for one version of a connection, with what the engine remembers about it.
type Pool struct {
	dialect.Opened
	Dialect dialect.Dialect
	Conn    *Connection     // the settings with which the pool was opened
	Version backend.Version // their version in the store

	users   int         // the number of calls between get and put
	retired bool        // it is no longer in Pools.open, and is closed when users is 0
	idle    *time.Timer // retires the pool; runs while users is 0

	changes chan struct{}           // has an element for each change in progress (see change)
	refusal atomic.Pointer[refusal] // the present series of wrong passwords; nil if there is none (see LogInUnasked)

	NoteWrite func() // calls Pools.OnWrite

	closeMu sync.Mutex // guards onClose
	onClose []func()   // make each PerPool forget the pool
}

// NewPools returns pools that connect through dialer. idleAfter and OnWrite are as in the fields of those names.
func NewPools(dialer dial.Dialer, dialects *Registry, idleAfter time.Duration, onWrite func(PoolKey)) *Pools {
	return &Pools{Dialer: dialer, Dialects: dialects, idleAfter: idleAfter, OnWrite: onWrite, open: map[PoolKey]*Pool{}}
}

var errClosed = errors.New("the database engine is shutting down")

// Get returns the pool for the stored version of the connection. The caller returns it with put. get does not connect.
func (ps *Pools) Get(store backend.Store, key PoolKey) (*Pool, error) {
	c, version, err := ps.Dialects.LoadConnection(store, key.Name)
	if err != nil {
		return nil, err
	}

	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.closed {
		return nil, errClosed
	}

	// A pool with outdated settings is replaced.
	p := ps.open[key]
	if p != nil && p.Version != version {
		ps.retire(key, p)
		p = nil
	}
	if p == nil {
		d := c.Dialect()
		if d == nil {
			return nil, errors.New("the connection's plugin is not known to this version")
		}

		// Changes may take all connections but one, unless there is only one (see change).
		p = &Pool{Dialect: d, Conn: c, Version: version, changes: make(chan struct{}, max(c.maxOpen()-1, 1))}
		p.NoteWrite = func() { ps.OnWrite(key) }

		// A new connection that the server accepts ends the pause that follows a wrong password.
		settings := c.Settings()
		settings.LoggedIn = func() { p.refusal.Store(nil) }
		if p.Opened, err = c.kind.Open(ps.Dialer, settings); err != nil {
			return nil, err
		}

		ps.open[key] = p
	}

	// A pool that is in use does not expire.
	p.users++
	if p.idle != nil {
		p.idle.Stop()
		p.idle = nil
	}
	return p, nil
}

// ChangeTries is the number of attempts of a call that fails because of a concurrent change, of its connection or of its static role. A
// slow call can meet several rotations in a row.
const ChangeTries = 10

// Use runs fn with the pool of the connection. If the server refuses the account and the connection was changed meanwhile, for
// example by a rotation of its password, fn runs again with the new pool.
func (ps *Pools) Use(ctx context.Context, store backend.Store, key PoolKey, fn func(*Pool) error) error {
	for try := 1; ; try++ {
		p, err := ps.Get(store, key)
		if err != nil {
			return err
		}

		err = fn(p)
		refused := err != nil && p.Dialect.Classify(err).Login
		ps.Put(key, p)

		if !refused || ctx.Err() != nil || try == ChangeTries {
			return err
		}

		// Another attempt makes sense only with other settings.
		if _, version, lookErr := ps.Dialects.LoadConnection(store, key.Name); lookErr != nil || version == p.Version {
			return err
		}
	}
}

// Put ends a use that get has begun. After the last one, a retired pool is closed, and any other begins to wait for its expiry.
func (ps *Pools) Put(key PoolKey, p *Pool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	p.users--
	switch {
	case p.users > 0:
	case p.retired:
		p.close()
	default:
		p.idle = time.AfterFunc(max(ps.idleAfter, p.Conn.IdleTime), func() { ps.expire(key, p) })
	}
}

// expire retires a pool whose idle timer has fired, unless a call is using it by now.
func (ps *Pools) expire(key PoolKey, p *Pool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p.users == 0 && !p.retired {
		ps.retire(key, p)
	}
}

// retire removes a pool from the open ones, and closes it unless it is in use. ps.mu must be held.
func (ps *Pools) retire(key PoolKey, p *Pool) {
	if ps.open[key] == p {
		delete(ps.open, key)
	}

	p.retired = true
	if p.idle != nil {
		p.idle.Stop()
		p.idle = nil
	}
	if p.users == 0 {
		p.close()
	}
}

// Drop retires the pool of a connection, if there is one, so that the next call opens a new one.
func (ps *Pools) Drop(key PoolKey) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.open[key]; p != nil {
		ps.retire(key, p)
	}
}

// CloseIdle closes the sessions of a connection's pool that no call is using, if it leads to an SQL server.
func (ps *Pools) CloseIdle(key PoolKey) {
	if p := ps.find(key); p != nil && p.SQL != nil {
		p.SQL.CloseIdle()
	}
}

// ForgetRefusal ends the pause of LogInUnasked at a connection.
func (ps *Pools) ForgetRefusal(key PoolKey) {
	if p := ps.find(key); p != nil {
		p.refusal.Store(nil)
	}
}

// find returns the pool of a connection, or nil. It does not count as a use, so the pool may be closed at any time.
func (ps *Pools) find(key PoolKey) *Pool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.open[key]
}

// Close retires all pools, and lets get open no new ones.
func (ps *Pools) Close() {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	ps.closed = true
	for key, p := range ps.open {
		ps.retire(key, p)
	}
}
