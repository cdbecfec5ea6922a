package database

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	roundEvery   = time.Second
	roundTimeout = 2 * time.Minute
)

// repairable is what a lease keeps, beside its rules, to put its user back on a node.
type repairable struct {
	Hash    string `json:"hash"`    // of the password
	Lineage string `json:"lineage"` // of the state in which it was issued
	// Replaced means that a repeated issuance has changed the password.
	Replaced bool `json:"replaced,omitempty"`
}

// leasedUser is the decrypted data of an active lease.
type leasedUser struct {
	leaseID string
	sealed  []byte
	lineage string
	user    *dialect.User // nil if it belongs to another connection
	harm    error         // see dialect.Nodes.CheckUser
}

// compareNodes is the task that keeps the users of all dialect.Nodes of a mount in line with the leases.
func (b *Backend) compareNodes(ctx context.Context, r *backend.Round) (next lease.Time, err error) {
	if r.Cluster == "" { // without an ID there is no mark
		return 0, nil
	}
	names, err := b.distributedConnections(r.Store)
	if len(names) > 0 {
		next = r.Now.Add(roundEvery)
	}
	return next, errors.Join(err, b.atEach(ctx, r, names, func(name string, p *pool) error {
		if p.nodes == nil {
			return nil
		}
		c := &comparison{Round: r, pool: p, name: name}
		return errors.Join(c.run(ctx), c.storeAnnounced(ctx))
	}))
}

// comparesNodes reports whether compareNodes has work at a mount.
func (b *Backend) comparesNodes(store backend.Store) bool {
	names, _ := b.distributedConnections(store) // it skips a connection that cannot be read
	return len(names) > 0
}

// distributedConnections returns the connections to dialect.Nodes, also if others cannot be read.
func (b *Backend) distributedConnections(store backend.Store) ([]string, error) {
	names, failed := connections.Names(store)
	names = slices.DeleteFunc(names, func(name string) bool {
		c, _, err := b.dialects.loadConnection(store, name)
		failed = errors.Join(failed, err)
		return err != nil || !c.distributed()
	})
	return names, failed
}

// atEach calls fn with the pool of each connection, concurrently.
func (b *Backend) atEach(ctx context.Context, r *backend.Round, names []string, fn func(name string, p *pool) error) error {
	errs := make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() {
			errs[i] = b.pools.use(ctx, r.Store, poolKey{r.Mount.ID, name}, func(p *pool) error { return fn(name, p) })
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// comparison is one round at one connection.
type comparison struct {
	*backend.Round
	pool     *pool
	name     string // of the connection
	listing  dialect.Listing
	withheld int // users that are missing, and wait for an operator
	err      error
}

// run reads the leases after the listing: an intent is in the log before its user exists. Before it changes anything, it makes sure
// that its state is the latest. A deposed leader would delete the users of new leases, and bring back revoked ones.
func (c *comparison) run(ctx context.Context) error {
	mark := backend.Mark(c.Cluster)
	c.listing = c.pool.nodes.List(ctx, mark, dialect.PlainName(mark))
	if c.listing.Err() == nil || c.listing.Empty() { // with only some nodes, other calls may or may not work
		reportCheck(ctx, c.Request, c.name, c.pool.dialect, c.listing.Err())
	}
	var failed error
	if !c.listing.Meets(c.goal()) {
		if err := c.Barrier(ctx); err != nil {
			return err
		}
		goal, allowed := c.goal(), c.MayDestroy
		if goal.OnlyAdd {
			allowed = c.Allowed
		}
		failed = c.listing.Repair(ctx, goal, allowed, c.wanted)
	}
	if c.Allowed() == nil {
		failed = errors.Join(failed, c.listing.Save(ctx))
	}
	if c.withheld > 0 {
		c.err = errors.Join(c.err, fmt.Errorf("the users of %s from before a restore or recovery are missing: revoke those that "+
			"were revoked since, then write %srepair/%s", leases(c.withheld), c.Mount.Path, c.name))
	}
	if err := errors.Join(c.listing.Err(), failed, c.err, c.pool.nodes.Unusable()); err != nil {
		return fmt.Errorf("connection %q: %w", c.name, err)
	}
	return nil
}

// storeAnnounced stores the announced nodes if they differ from those of the connection.
func (c *comparison) storeAnnounced(ctx context.Context) error {
	found := c.pool.nodes.Announced()
	if slices.Equal(found, c.pool.conn.announced()) || c.Allowed() != nil {
		return nil
	}
	return c.pool.conn.dialects.updateConnection(ctx, c.Store, c.name, func(now *connection, exists bool) error {
		if !exists || now.address() != c.pool.conn.address() {
			return stored.ErrKeep
		}
		setOption(now, announcedKey, found)
		return nil
	})
}

// goal returns what the current leases ask of the nodes. Users of intents, and of other mounts' leases, are left as they are.
func (c *comparison) goal() *dialect.Goal {
	goal := &dialect.Goal{Present: make(map[string]*dialect.User, len(c.pool.leased)), Absent: map[string]bool{}}
	unclaimed := c.listing.Names()
	leased, lineage := make(map[string]*leasedUser, len(c.pool.leased)), c.Lineage()
	repairsAll := option[string](c.pool.conn, repairedKey) == lineage
	c.withheld, c.err = 0, nil
	for le := range c.Leases {
		name, own := le.ExternalName(), le.MountID == c.Mount.ID
		if !own && len(unclaimed) == 0 {
			break
		}
		if own && c.isDue(le) && unclaimed[name] {
			goal.Absent[name] = true
		}
		delete(unclaimed, name)
		if !own || le.Status != lease.Active {
			continue
		}
		u, err := c.decrypt(le)
		if err != nil {
			c.err = err
			continue
		}
		c.err = cmp.Or(c.err, u.harm)
		leased[name] = u
		switch {
		case u.user == nil:
		case u.lineage == lineage || repairsAll:
			goal.Present[name] = u.user
		case c.listing.Lacks(name):
			c.withheld++
		}
	}
	c.pool.leased = leased
	maps.Copy(goal.Absent, unclaimed)
	if c.MayDestroy() != nil && c.Allowed() == nil { // a freeze; anything else stops the repair
		goal.Absent, goal.OnlyAdd = nil, true
	}
	return goal
}

// isDue reports whether a lease's user may be deleted: its revocation only waits for some node, and neither a job nor the
// mount's rate holds it back.
func (c *comparison) isDue(le *lease.Lease) bool {
	e := le.Ending
	return e != nil && e.NextAttempt != 0 && (e.Attempts > 0 || (e.Job == 0 && c.Mount.Config.RevokeRate == 0 && e.NextAttempt <= c.Now))
}

func (c *comparison) decrypt(le *lease.Lease) (*leasedUser, error) {
	if u := c.pool.leased[le.ExternalName()]; u != nil && bytes.Equal(u.sealed, le.Internal()) {
		return u, nil
	}
	data, err := c.Internal(le)
	if err != nil {
		return nil, err
	}
	k, err := decodeLeaseData(data)
	if err != nil {
		return nil, err
	}
	u := &leasedUser{leaseID: le.ID, sealed: le.Internal()}
	if k.Connection != c.name || k.Repair == nil {
		return u, nil
	}
	creation, err := c.pool.dialect.Parse(dialect.ForCreation, k.Creation)
	if err != nil {
		return nil, err
	}
	rules, err := creation.Render(nil)
	if err != nil {
		return nil, err
	}
	u.user = &dialect.User{Name: le.ExternalName(), Hash: k.Repair.Hash, Rules: rules, Replaced: k.Repair.Replaced}
	u.lineage, u.harm = k.Repair.Lineage, c.pool.nodes.CheckUser(u.user, le.ID)
	return u, nil
}

// wanted reports whether a user's lease is still active and has the same password.
func (c *comparison) wanted(user *dialect.User) bool {
	u := c.pool.leased[user.Name]
	le := c.Active(u.leaseID)
	return le != nil && bytes.Equal(le.Internal(), u.sealed)
}

// repair serves repair/<name>: from now on, rounds also put back the users of leases from before the last restore or recovery.
func (b *Backend) repair(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	return nil, b.dialects.updateConnection(ctx, req.Store, name, func(c *connection, exists bool) error {
		switch {
		case !exists:
			return missingIsInvalid(&missingConnection{name})
		case !c.distributed():
			return lease.Errorf(lease.Invalid, "connection %q is not a Redis or Valkey connection, "+
				"and only their users can be repaired", name)
		}
		setOption(c, repairedKey, req.Lineage())
		return nil
	})
}
