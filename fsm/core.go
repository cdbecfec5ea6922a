package fsm

import (
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/fsm/table/audits"
	"github.com/leasehold/leasehold/fsm/table/entries"
	"github.com/leasehold/leasehold/fsm/table/idempotency"
	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/locks"
	"github.com/leasehold/leasehold/fsm/table/mounts"
	"github.com/leasehold/leasehold/fsm/table/nodes"
	"github.com/leasehold/leasehold/fsm/table/policies"
	"github.com/leasehold/leasehold/fsm/table/quotas"
	"github.com/leasehold/leasehold/fsm/table/tokens"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// Cluster holds the cluster's own settings.
type Cluster struct {
	ID, Name     string
	Created      lease.Time  // the log time of Init
	Keyring      []byte      // the data keys, encrypted with the nodes' static key
	TokenMountID string      // the UUID of the root namespace's token mount
	Initialized  bool        // Init has been applied
	SealChange   *SealChange // the last change of the static key; nil if there was none
}

// core holds everything that Restore replaces in one step. All that is replicated has a row in listRecordTypes.
type core struct {
	host        *State             // what belongs to this node, and outlasts a restore
	recordTypes []recordType       // the rows of listRecordTypes
	sealed      table.SealedCounts // the numbers of sealed values, derived from the tables
	usage       *table.Usage       // the bytes of each tenant, derived from the tables

	// The header of a snapshot.
	index       uint64       // raft index of the last entry
	seq         uint64       // sequence number of the last command; while one is executed, its own
	epoch       uint64       // raft term of the last leader that began its work
	now         lease.Time   // log time of the last entry
	level       uint32       // the cluster's feature level
	malformed   uint64       // number of entries and commands that could not be decoded
	restoreHold *RestoreHold // the hold after a restore or a recovery; nil if there is none. Immutable
	lineage     string       // ID of the last restore in the history of this state, "" if there was none

	provenance  provenance   // what earlier restores and recoveries still prevent
	identity    Identity     // identifies the members' data
	leaderships []Leadership // the latest leaderships, oldest first. Immutable
	leap        fenceLeap    // the last leap of the fencing indexes
	cluster     Cluster

	// The tables.
	leases   leases.Table
	jobs     jobs.Table
	tokens   tokens.Table
	mounts   mounts.Table
	keys     idempotency.Table // Idempotency-Keys, and the creators of credentials
	entries  entries.Table     // what engines store in their mounts
	nodes    nodes.Table
	policies policies.Table
	audits   audits.Table
	quotas   quotas.Table
	locks    locks.Table
	journals journals // events, renewals and the history
	staged   staged   // parts of a snapshot that is being restored

	passwordPolicies policies.Texts
}

// newCore returns the empty replicated state of a node.
func newCore(host *State) *core {
	usage := table.NewUsage()
	c := &core{
		host:             host,
		usage:            usage,
		jobs:             jobs.New(host.watch.jobChanged),
		tokens:           tokens.New(usage),
		mounts:           mounts.New(usage),
		keys:             idempotency.New(),
		nodes:            nodes.New(),
		policies:         policies.New(usage),
		passwordPolicies: policies.NewTexts(usage),
		quotas:           quotas.New(),
		journals:         newJournals(),
	}

	// These tables hold sealed values, and count them in c.sealed.
	c.entries = entries.New(&c.sealed, usage)
	c.audits = audits.New(&c.sealed)
	c.locks = locks.New(&c.sealed, usage)

	// A table imports no other, so the table of leases gets functions for what its indexes need to know.
	lookups := leases.Lookups{
		Token:          c.tokens.Get,
		Mount:          c.mounts.Get,
		Requester:      c.requester,
		LoginNamespace: c.mounts.LoginNamespace,
		RemembersPaths: func() bool { return c.level < feature.ExactIndexes },
	}
	c.leases = leases.New(lookups, &c.sealed, usage)

	c.recordTypes = c.listRecordTypes()
	return c
}

// replace stores a new value of r's lease, and wakes those who wait for it. Rules change stored leases only through replace and remove.
func (c *core) replace(r *leases.Record, l *lease.Lease) {
	old := r.Lease
	c.leases.Replace(r, l)

	if e := l.Ending; e != nil {
		c.jobs.ReplaceLease(old, l)

		// The leader's loop need not wait for its next tick if an attempt can be claimed now.
		due := e.Claim == 0 && e.NextAttempt != 0 && e.NextAttempt <= c.now
		if due && !c.mounts.IsFrozen(l.MountID, c.now) {
			c.host.wakeUp()
		}
	}

	c.host.watch.leaseChanged(l.ID)
}

// remove deletes a lease, and wakes those who wait for it.
func (c *core) remove(r *leases.Record) {
	l := r.Lease
	c.jobs.RemoveLease(l)
	c.leases.Remove(r)

	// If the lease is a lock that its holder has not released, its slot becomes blocked. If its role has max_holders, others may be
	// queueing for its place.
	if l.IsLock() {
		c.blockSlot(l.ID)
	} else if l.Kind == lease.Target {
		c.credentialGone(l)
	}
	c.host.watch.leaseChanged(l.ID)

	// A tainted mount or a closing namespace is removed or moved with its last lease.
	if m, ok := c.mounts.Get(l.MountID); ok && m.Tainted != 0 {
		c.dropEmptyMount(m)
	}
	if ns := c.mounts.Closing(l.Namespace); ns != nil {
		c.dropEmptyNamespace(ns)
	}
}
