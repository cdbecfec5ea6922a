package redisusers

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// This file is the engine's side of keeping the users at Redis nodes in line with the leases: it runs the rounds, and derives their goal
// from the leases. redis/listing.go has the overview.

// leasedUser is the decrypted data of an active lease.
type leasedUser struct {
	leaseID string
	// sealed is the encrypted data, by which a later change of the lease's password is noticed.
	sealed []byte
	// lineage is the Lineage of the lease's repairable.
	lineage string
	// user is what the nodes must have. It is nil if the lease belongs to another connection, or keeps nothing for a repair.
	user *dialect.User
	// harm is the error of dialect.Nodes.CheckUser, if the user's rules harm the nodes.
	harm error
}

// leasedUsers has the decrypted data of a mount's active leases by the name of their user, so that a round of compareNodes decrypts only
// new ones. It needs no lock, because a mount has only one such round at a time.
type leasedUsers struct{ byName map[string]*leasedUser }

// compareNodes is the task that keeps the users of all dialect.Nodes of a mount in line with the leases.
func (us *Users) compareNodes(ctx context.Context, r *backend.Round) (next lease.Time, err error) {
	// The cluster's users are recognized by a mark in their names, which is derived from its ID.
	if r.Cluster == "" {
		return 0, nil
	}

	names, readErr := us.dialects.DistributedConnections(r.Store)
	if len(names) > 0 {
		next = r.Now.Add(core.RoundEvery)
	}

	compareErr := us.pools.AtEach(ctx, r, names, func(name string, p *core.Pool) error {
		// The pool has no nodes if the connection has just been replaced by one to another kind of server.
		if p.Nodes == nil {
			return nil
		}

		c := &comparison{Round: r, dialects: us.dialects, pool: p, name: name, leased: us.leased.Of(p), rotations: us.rotations}
		runErr := c.run(ctx)
		storeErr := c.storeAnnounced(ctx)
		return errors.Join(runErr, storeErr)
	})
	return next, errors.Join(readErr, compareErr)
}

// ComparesNodes reports whether compareNodes has work at a mount.
func (us *Users) ComparesNodes(store backend.Store) bool {
	// compareNodes skips a connection that cannot be read, so the error does not matter here.
	names, _ := us.dialects.DistributedConnections(store)
	return len(names) > 0
}

// comparison is one round of compareNodes at one connection.
type comparison struct {
	*backend.Round
	dialects *core.Registry
	pool     *core.Pool
	name     string          // the name of the connection
	listing  dialect.Listing // the users that the nodes had at the start of the round
	leased   *leasedUsers    // what earlier rounds with this pool have decrypted

	rotations *backend.KeyedLock // the lock that rotate-root holds

	// Each call of goal sets these anew.
	withheld int   // the number of users that are missing, and are put back only if an operator asks for it
	leaseErr error // an error about a lease that cannot be read, or whose user harms the nodes
}

// run lists the users of the nodes, and repairs what differs from the leases.
func (c *comparison) run(ctx context.Context) error {
	// The listing comes before the leases are read. An intent is in the log before its user exists, so no new user looks like an orphan.
	mark := backend.Mark(c.Cluster)
	c.listing = c.pool.Nodes.List(ctx, mark, dialect.PlainName(mark))

	// If only some nodes have responded, other calls may or may not work, so the connection's status is left as it is.
	allOrNoneResponded := c.listing.Err() == nil || c.listing.Empty()
	if allOrNoneResponded {
		core.ReportCheck(ctx, c.Request, c.name, c.pool.Dialect, c.listing.Err())
	}

	// The account comes first, since whoever knows its former password can grant any right.
	accountErr := c.restoreAccount(ctx)

	var changeErr error
	if !c.listing.Meets(c.goal()) {
		// A deposed leader would delete the users of new leases, and bring back revoked ones. So the goal is made again from a state
		// that is known to be the latest.
		if err := c.Barrier(ctx); err != nil {
			return err
		}
		changeErr = c.repairNodes(ctx, c.goal())
	}

	// Nodes with unsaved changes are saved in a freeze too, since that takes nothing away.
	if c.Allowed() == nil {
		saveErr := c.listing.Save(ctx)
		changeErr = errors.Join(changeErr, saveErr)
	}

	if c.withheld > 0 {
		c.leaseErr = errors.Join(c.leaseErr, fmt.Errorf("the users of %s from before a restore or recovery are missing: "+
			`revoke those that were revoked since, then run "leasehold write -f %srepair/%s"`,
			core.FormatLeases(c.withheld), c.Mount.Path, c.name))
	}

	if err := errors.Join(c.listing.Err(), accountErr, changeErr, c.leaseErr, c.pool.Nodes.Unusable()); err != nil {
		return fmt.Errorf("connection %q: %w", c.name, err)
	}
	return nil
}

// repairNodes brings the nodes in line with a goal. A freeze stops the repair, unless the goal only adds.
func (c *comparison) repairNodes(ctx context.Context, goal *dialect.Goal) error {
	allowed := c.MayDestroy
	if goal.OnlyAdd {
		allowed = c.Allowed
	}
	return c.listing.Repair(ctx, goal, allowed, c.wanted)
}

// storeAnnounced stores the addresses of the discovered nodes with the connection, if they have changed.
func (c *comparison) storeAnnounced(ctx context.Context) error {
	found := c.pool.Nodes.Announced()
	if slices.Equal(found, c.pool.Conn.Announced()) || c.Allowed() != nil {
		return nil
	}

	return c.dialects.UpdateConnection(ctx, c.Store, c.name, func(inStore *core.Connection, exists bool) error {
		// The connection may have been deleted or given another address since these nodes were found.
		if !exists || inStore.Address() != c.pool.Conn.Address() {
			return stored.ErrKeep
		}

		inStore.SetAnnounced(found)
		return nil
	})
}

// goal returns what the current leases ask of the nodes. Users of intents, and of other mounts' leases, are left as they are.
func (c *comparison) goal() *dialect.Goal {
	goal := &dialect.Goal{Present: make(map[string]*dialect.User, len(c.leased.byName)), Absent: map[string]bool{}}
	leased := make(map[string]*leasedUser, len(c.leased.byName))
	c.withheld = 0
	c.leaseErr = nil

	// Each lease takes its user out of unclaimed, so the users that remain are orphans.
	unclaimed := c.listing.Names()

	// A lease from before a rewind may have been revoked since, so its user is put back only after an operator has asked for that.
	lineage := c.LeaseLineage()
	repairsOlderLeases := c.pool.Conn.RepairedLineage() == lineage

	for le := range c.Leases {
		name := le.ExternalName()
		own := le.MountID == c.Mount.ID

		// Round.Leases yields all leases of this mount first. Those of other mounts matter only while a user may be an orphan.
		if !own && len(unclaimed) == 0 {
			break
		}

		// The user of a lease that is being revoked is deleted from the nodes that still have it.
		if own && c.isDue(le) && unclaimed[name] {
			goal.Absent[name] = true
		}
		delete(unclaimed, name)

		if !own || le.Status != lease.Active {
			continue
		}

		u, err := c.decrypt(le)
		if err != nil {
			c.leaseErr = err
			continue
		}
		c.leaseErr = cmp.Or(c.leaseErr, u.harm)
		leased[name] = u

		switch {
		case u.user == nil:
			// The lease has no user to put back at this connection.

		case u.lineage == lineage || repairsOlderLeases:
			goal.Present[name] = u.user

		case c.listing.Lacks(name):
			c.withheld++
		}
	}

	c.leased.byName = leased
	maps.Copy(goal.Absent, unclaimed)

	// In a freeze, missing users are still put back, but nothing is taken away.
	if c.IsFrozen() {
		goal.Absent = nil
		goal.OnlyAdd = true
	}
	return goal
}

// isDue reports whether a round may delete the user of a lease. That is so if the lease is being revoked, and neither a job nor the mount's
// rate of revocations holds it back.
func (c *comparison) isDue(le *lease.Lease) bool {
	e := le.Ending
	attemptIsPlanned := e != nil && e.NextAttempt != 0
	if !attemptIsPlanned {
		return false
	}

	// A revocation that has been attempted has had its turn. A round may get ahead of the first attempt only if nothing paces that.
	wasAttempted := e.Attempts > 0
	mayBePaced := e.Job != 0 || c.Mount.Config.RevokeRate != 0
	timeHasCome := e.NextAttempt <= c.Now
	return wasAttempted || (!mayBePaced && timeHasCome)
}

// decrypt returns the user of an active lease. It reuses the result of the last round if the lease's data has not changed.
func (c *comparison) decrypt(le *lease.Lease) (*leasedUser, error) {
	cached := c.leased.byName[le.ExternalName()]
	if cached != nil && bytes.Equal(cached.sealed, le.Internal()) {
		return cached, nil
	}

	plaintext, err := c.Internal(le)
	if err != nil {
		return nil, err
	}
	data, err := dynamic.DecodeLeaseData(plaintext)
	if err != nil {
		return nil, err
	}

	// A lease without a user at this connection gets an entry too, so that it is not decrypted in every round.
	u := &leasedUser{leaseID: le.ID, sealed: le.Internal()}
	if data.Connection != c.name || data.Repair == nil {
		return u, nil
	}

	// The rules are those that the lease has kept, and not those that its role has now.
	creation, err := c.pool.Dialect.Parse(dialect.ForCreation, data.Creation)
	if err != nil {
		return nil, err
	}
	rules, err := creation.Render(nil)
	if err != nil {
		return nil, err
	}

	u.user = &dialect.User{Name: le.ExternalName(), Hash: data.Repair.Hash, Rules: rules, Replaced: data.Repair.Replaced}
	u.lineage = data.Repair.Lineage
	u.harm = c.pool.Nodes.CheckUser(u.user, le.ID)
	return u, nil
}

// wanted reports whether a user's lease is still active and has the same password. The dialect asks just before it writes the user.
func (c *comparison) wanted(user *dialect.User) bool {
	u := c.leased.byName[user.Name]
	le := c.Active(u.leaseID)
	return le != nil && bytes.Equal(le.Internal(), u.sealed)
}

// repair serves repair/<name>: from now on, rounds also put back the users of leases from before the last restore or recovery.
func (us *Users) repair(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	return nil, us.dialects.UpdateConnection(ctx, req.Store, name, func(c *core.Connection, exists bool) error {
		switch {
		case !exists:
			return core.MissingIsInvalid(&core.MissingConnection{Name: name})
		case !c.Distributed():
			return lease.Errorf(lease.Invalid, "connection %q is not a Redis or Valkey connection, "+
				"and only their users can be repaired", name)
		}

		// The consent is for this lineage only, so the next restore needs a new one.
		c.SetRepairedLineage(req.LeaseLineage())
		return nil
	})
}
