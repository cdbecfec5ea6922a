package database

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

// poolKey identifies a pool by the mount's ID and the connection's name. A mount that is disabled and enabled again has a new ID.
type poolKey struct{ mount, name string }

// pools has at most one open pool for each connection. A pool belongs to one version of the connection: after a change, calls in progress
// continue with the old pool, which is closed after the last of them.
type pools struct {
	dialer    dial.Dialer
	dialects  *registry
	idleAfter time.Duration // how long an unused pool is kept, at least
	onWrite   func(poolKey) // is called when the server of a connection may have been written to

	mu     sync.Mutex // guards all fields below, and users, retired and idle of each pool
	open   map[poolKey]*pool
	closed bool
}

// pool is the dialect's Server for one version of a connection, with what the engine remembers about it.
type pool struct {
	dialect.Opened
	dialect dialect.Dialect
	conn    *connection     // the settings with which the pool was opened
	version backend.Version // their version in the store

	users   int         // the number of calls between get and put
	retired bool        // it is no longer in pools.open, and is closed when users is 0
	idle    *time.Timer // retires the pool; runs while users is 0

	changes chan struct{}           // has an element for each change in progress (see change)
	refusal atomic.Pointer[refusal] // the present series of wrong passwords; nil if there is none (see logInUnasked)

	noteWrite func() // calls pools.onWrite

	lockOutHungAt atomic.Pointer[time.Time] // when a batch last hung here (see lockOutPause)

	// leased has the decrypted data of the mount's active leases by the name of their user, so that a round of compareNodes decrypts only
	// new ones. It needs no lock, because a mount has only one such round at a time.
	leased map[string]*leasedUser
}

func newPools(dialer dial.Dialer, dialects *registry, idleAfter time.Duration, onWrite func(poolKey)) *pools {
	return &pools{dialer: dialer, dialects: dialects, idleAfter: idleAfter, onWrite: onWrite, open: map[poolKey]*pool{}}
}

var errClosed = errors.New("the database engine is shutting down")

// get returns the pool for the stored version of the connection. The caller returns it with put. get does not connect.
func (ps *pools) get(store backend.Store, key poolKey) (*pool, error) {
	c, version, err := ps.dialects.loadConnection(store, key.name)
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
	if p != nil && p.version != version {
		ps.retire(key, p)
		p = nil
	}
	if p == nil {
		d := c.dialect()
		if d == nil {
			return nil, errors.New("the connection's plugin is not known to this version")
		}

		// Changes may take all connections but one, unless there is only one (see change).
		p = &pool{dialect: d, conn: c, version: version, changes: make(chan struct{}, max(c.maxOpen()-1, 1))}
		p.noteWrite = func() { ps.onWrite(key) }

		// A new connection that the server accepts ends the pause that follows a wrong password.
		settings := c.settings()
		settings.LoggedIn = func() { p.refusal.Store(nil) }
		if p.Opened, err = c.kind.Open(ps.dialer, settings); err != nil {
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

// changeTries is the number of attempts of a call that fails because of a concurrent change, of its connection or of its static role. A
// slow call can meet several rotations in a row.
const changeTries = 10

// use runs fn with the pool of the connection. If the server refuses the account and the connection was changed meanwhile, for
// example by a rotation of its password, fn runs again with the new pool.
func (ps *pools) use(ctx context.Context, store backend.Store, key poolKey, fn func(*pool) error) error {
	for try := 1; ; try++ {
		p, err := ps.get(store, key)
		if err != nil {
			return err
		}

		err = fn(p)
		refused := err != nil && p.dialect.Classify(err).Login
		ps.put(key, p)

		if !refused || ctx.Err() != nil || try == changeTries {
			return err
		}

		// Another attempt makes sense only with other settings.
		if _, version, lookErr := ps.dialects.loadConnection(store, key.name); lookErr != nil || version == p.version {
			return err
		}
	}
}

// put ends a use that get has begun. After the last one, a retired pool is closed, and any other begins to wait for its expiry.
func (ps *pools) put(key poolKey, p *pool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	p.users--
	switch {
	case p.users > 0:
	case p.retired:
		p.Close()
	default:
		p.idle = time.AfterFunc(max(ps.idleAfter, p.conn.IdleTime), func() { ps.expire(key, p) })
	}
}

// expire retires a pool whose idle timer has fired, unless a call is using it by now.
func (ps *pools) expire(key poolKey, p *pool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p.users == 0 && !p.retired {
		ps.retire(key, p)
	}
}

// retire removes a pool from the open ones, and closes it unless it is in use. ps.mu must be held.
func (ps *pools) retire(key poolKey, p *pool) {
	if ps.open[key] == p {
		delete(ps.open, key)
	}

	p.retired = true
	if p.idle != nil {
		p.idle.Stop()
		p.idle = nil
	}
	if p.users == 0 {
		p.Close()
	}
}

// drop retires the pool of a connection, if there is one, so that the next call opens a new one.
func (ps *pools) drop(key poolKey) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.open[key]; p != nil {
		ps.retire(key, p)
	}
}

// closeIdle closes the sessions of a connection's pool that no call is using, if it leads to an SQL server.
func (ps *pools) closeIdle(key poolKey) {
	if p := ps.find(key); p != nil && p.SQL != nil {
		p.SQL.CloseIdle()
	}
}

// forgetRefusal ends the pause of logInUnasked at a connection.
func (ps *pools) forgetRefusal(key poolKey) {
	if p := ps.find(key); p != nil {
		p.refusal.Store(nil)
	}
}

// find returns the pool of a connection, or nil. It does not count as a use, so the pool may be closed at any time.
func (ps *pools) find(key poolKey) *pool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.open[key]
}

// close retires all pools, and lets get open no new ones.
func (ps *pools) close() {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	ps.closed = true
	for key, p := range ps.open {
		ps.retire(key, p)
	}
}
