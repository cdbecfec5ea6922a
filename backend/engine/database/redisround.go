package database

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/redis"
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
	user    *redis.User // nil if it belongs to another connection
	harm    string      // see redis.Rules.RewriteHarm
}

// compareNodes is the task that keeps the users of all Redis nodes of a mount in line with the leases.
func (b *Backend) compareNodes(ctx context.Context, r *backend.Round) (next lease.Time, err error) {
	names, err := connections.Names(r.Store)
	if err != nil || r.Cluster == "" { // without an ID there is no mark
		return 0, err
	}
	errs := make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		if c, _, err := loadConnection(r.Store, name); err != nil || dialects[c.Plugin] != redisKind {
			errs[i] = err
			continue
		}
		next = r.Now.Add(roundEvery)
		wg.Go(func() {
			errs[i] = b.pools.use(ctx, r.Store, poolKey{r.Mount.ID, name}, func(p *pool) error {
				if s, ok := p.server.(*redisServer); ok {
					c := &comparison{Round: r, server: s, name: name, conn: p.conn}
					return errors.Join(c.run(ctx), c.storeAnnounced(ctx))
				}
				return nil
			})
		})
	}
	wg.Wait()
	return next, errors.Join(errs...)
}

// comparison is one round at one connection.
type comparison struct {
	*backend.Round
	server   *redisServer
	name     string      // of the connection
	conn     *connection // with which server was opened
	listing  *redis.Listing
	withheld int // users that are missing, and wait for an operator
	err      error
}

// run reads the leases after the listing: an intent is in the log before its user exists. Before it changes anything, it makes sure
// that its state is the latest. A deposed leader would delete the users of new leases, and bring back revoked ones.
func (c *comparison) run(ctx context.Context) error {
	mark := backend.Mark(c.Cluster)
	c.listing = c.server.nodes.List(ctx, mark, plainName(mark))
	if c.listing.Err == nil || c.listing.Empty() { // with only some nodes, other calls may or may not work
		reportCheck(ctx, c.Request, c.name, redisKind, c.listing.Err)
	}
	var failed error
	if !c.listing.Meets(c.goal()) {
		if err := c.Barrier(ctx); err != nil {
			return err
		}
		failed = c.listing.Repair(ctx, c.goal(), c.Allowed, c.wanted)
	}
	if c.Allowed() == nil {
		failed = errors.Join(failed, c.listing.Save(ctx))
	}
	if c.withheld > 0 {
		c.err = errors.Join(c.err, fmt.Errorf("the users of %s from before a restore or recovery are missing: revoke those that "+
			"were revoked since, then write %srepair/%s", leases(c.withheld), c.Mount.Path, c.name))
	}
	if err := errors.Join(c.listing.Err, failed, c.err, c.server.nodes.Unusable()); err != nil {
		return fmt.Errorf("connection %q: %w", c.name, err)
	}
	return nil
}

// storeAnnounced stores the announced nodes if they differ from those of the connection.
func (c *comparison) storeAnnounced(ctx context.Context) error {
	found := c.server.nodes.Announced()
	if slices.Equal(found, c.conn.Redis.Announced) || c.Allowed() != nil {
		return nil
	}
	return updateConnection(ctx, c.Store, c.name, func(now *connection, exists bool) error {
		if !exists || now.place() != c.conn.place() {
			return stored.ErrKeep
		}
		now.Redis.Announced = found
		return nil
	})
}

// goal returns what the current leases ask of the nodes. Users of intents, and of other mounts' leases, are left as they are.
func (c *comparison) goal() *redis.Goal {
	goal := &redis.Goal{Present: make(map[string]*redis.User, len(c.server.leased)), Absent: map[string]bool{}}
	unclaimed := c.listing.Names()
	leased, lineage := make(map[string]*leasedUser, len(c.server.leased)), c.Lineage()
	c.withheld, c.err = 0, nil
	for le := range c.Leases {
		name, own := le.ExternalName(), le.MountID == c.Mount.ID
		if !own && len(unclaimed) == 0 {
			break
		}
		if own && c.isDue(le) && unclaimed[name] {
			goal.Absent[name] = true
		}
		if delete(unclaimed, name); !own || le.Status != lease.Active {
			continue
		}
		u, err := c.decrypt(le)
		if err != nil {
			c.err = err
			continue
		}
		if u.harm != "" && c.err == nil && c.conn.rewritesFile() {
			c.err = fmt.Errorf("a rule %s: revoke %s, then let the nodes rewrite their files", u.harm, le.ID)
		}
		switch leased[name] = u; {
		case u.user == nil:
		case u.lineage == lineage || c.conn.Redis.Repaired == lineage:
			goal.Present[name] = u.user
		case c.listing.Lacks(name):
			c.withheld++
		}
	}
	c.server.leased = leased
	maps.Copy(goal.Absent, unclaimed)
	return goal
}

// isDue reports whether a lease's user may be deleted: its revocation only waits for some node, and neither a job nor the
// mount's rate holds it back.
func (c *comparison) isDue(le *lease.Lease) bool {
	e := le.Ending
	return e != nil && e.NextAttempt != 0 && (e.Attempts > 0 || e.Job == 0 && c.Mount.Config.RevokeRate == 0 && e.NextAttempt <= c.Now)
}

func (c *comparison) decrypt(le *lease.Lease) (*leasedUser, error) {
	if u := c.server.leased[le.ExternalName()]; u != nil && bytes.Equal(u.sealed, le.Internal()) {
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
	rules, err := rulesOf(k.Creation)
	u.lineage, u.harm = k.Repair.Lineage, rules.RewriteHarm()
	u.user = &redis.User{Name: le.ExternalName(), Hash: k.Repair.Hash, Rules: rules, Replaced: k.Repair.Replaced}
	return u, err
}

// wanted reports whether a user's lease is still active and has the same password.
func (c *comparison) wanted(user *redis.User) bool {
	u := c.server.leased[user.Name]
	le := c.Active(u.leaseID)
	return le != nil && bytes.Equal(le.Internal(), u.sealed)
}

// repair serves repair/<name>: from now on, rounds also put back the users of leases from before the last restore or recovery.
func repair(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	return nil, updateConnection(ctx, req.Store, name, func(c *connection, exists bool) error {
		switch {
		case !exists:
			return missingIsInvalid(&missingConnection{name})
		case dialects[c.Plugin] != redisKind:
			return lease.Errorf(lease.Invalid, "connection %q is not a Redis or Valkey connection, "+
				"and only their users can be repaired", name)
		}
		c.Redis.Repaired = req.Lineage()
		return nil
	})
}
