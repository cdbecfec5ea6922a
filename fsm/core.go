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
	Created      lease.Time
	Keyring      []byte // encrypted with the nodes' static key
	TokenMountID string
	Initialized  bool
	SealChange   *SealChange // nil: the static key was never changed
}

// core holds everything that Restore replaces in one step. All that is replicated has a row in listRecordTypes.
type core struct {
	host        *State
	recordTypes []recordType
	sealed      table.SealedCounts // derived from the tables

	// The header of a snapshot.
	index, seq, epoch uint64
	now               lease.Time
	level             uint32
	malformed         uint64
	restoreHold       *RestoreHold // nil: no hold. Immutable
	lineage           string       // ID of the last restore in the history of this state, "" if there was none
	provenance        provenance
	identity          Identity
	leaderships       []Leadership // oldest first. Immutable
	leap              fenceLeap
	cluster           Cluster

	leases   leases.Table
	jobs     jobs.Table
	tokens   tokens.Table
	mounts   mounts.Table
	keys     idempotency.Table
	entries  entries.Table
	nodes    nodes.Table
	policies policies.Table
	audits   audits.Table
	quotas   quotas.Table
	locks    locks.Table
	journals journals
	staged   staged // parts of a snapshot that is being restored

	passwordPolicies policies.Texts
}

func newCore(host *State) *core {
	c := &core{host: host, jobs: jobs.New(host.watch.jobChanged), tokens: tokens.New(), mounts: mounts.New(), keys: idempotency.New(),
		nodes: nodes.New(), policies: policies.New(), passwordPolicies: policies.NewTexts(), quotas: quotas.New(), journals: newJournals()}
	c.entries, c.audits, c.locks = entries.New(&c.sealed), audits.New(&c.sealed), locks.New(&c.sealed)
	c.leases = leases.New(leases.Lookups{
		Token: c.tokens.Get, Mount: c.mounts.Get, Requester: c.requester, LoginNamespace: c.mounts.LoginNamespace,
		RemembersPaths: func() bool { return c.level < feature.ExactIndexes },
	}, &c.sealed)
	c.recordTypes = c.listRecordTypes()
	return c
}

// replace stores a new value of r's lease, and wakes those who wait for it. Rules change leases only through replace and remove.
func (c *core) replace(r *leases.Record, l *lease.Lease) {
	old := r.Lease
	c.leases.Replace(r, l)
	if e := l.Ending; e != nil {
		c.jobs.ReplaceLease(old, l)
		if e.Claim == 0 && e.NextAttempt != 0 && e.NextAttempt <= c.now && !c.mounts.IsFrozen(l.MountID, c.now) {
			c.host.wakeUp()
		}
	}
	c.host.watch.leaseChanged(l.ID)
}

// remove deletes a lease. If it was the last one of a tainted mount or namespace, that is removed or moved too.
func (c *core) remove(r *leases.Record) {
	l := r.Lease
	c.jobs.RemoveLease(l)
	c.leases.Remove(r)
	if l.IsLock() {
		c.blockSlot(l.ID)
	} else if l.Kind == lease.Target {
		c.credentialGone(l)
	}
	c.host.watch.leaseChanged(l.ID)
	if m, ok := c.mounts.Get(l.MountID); ok && m.Tainted != 0 {
		c.dropEmptyMount(m)
	}
	if ns := c.mounts.Closing(l.Namespace); ns != nil {
		c.dropEmptyNamespace(ns)
	}
}
