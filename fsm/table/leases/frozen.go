package leases

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// frozenLeases are all leases as they were at one point in time. They share their records with the table, which saves the old value of a
// record before it changes it.
type frozenLeases struct {
	mu      *sync.RWMutex        // the state's lock; guards the fields below and the records
	records ordered.Tree[sorted] // a copy-on-write copy of the table's tree
	old     *oldValues
}

// oldValues are the values of the leases that have changed since they were frozen.
type oldValues struct {
	leases   map[*Record]*lease.Lease // for each changed record, its value at the time of the freeze
	released atomic.Bool              // the freeze has ended, so no more values need to be saved
}

func (o *oldValues) release() { o.released.Store(true) }

// freeze returns the current leases. The caller holds mu for writing. Changes cost memory until the result is released or
// garbage-collected.
func (t *leaseTree) freeze(mu *sync.RWMutex) *frozenLeases {
	f := &frozenLeases{mu: mu, records: ordered.CopyTree(t.records), old: &oldValues{leases: make(map[*Record]*lease.Lease)}}

	// A cleanup ends the freeze if nobody releases it. A weak pointer would not do: each use of one during a collection keeps its target
	// alive.
	runtime.AddCleanup(f, (*oldValues).release, f.old)

	t.dropReleased()
	t.frozen = append(t.frozen, f.old)
	return f
}

// dropReleased forgets the freezes that have ended.
func (t *leaseTree) dropReleased() {
	t.frozen = slices.DeleteFunc(t.frozen, func(o *oldValues) bool { return o.released.Load() })
}

// changing saves the value of a record for each freeze that has not saved one yet. It must be called before the record gets a new value.
func (t *leaseTree) changing(r *Record) {
	t.dropReleased()
	for _, old := range t.frozen {
		if _, known := old.leases[r]; !known {
			old.leases[r] = r.Lease
		}
	}
}

// release frees the old values. The leases cannot be scanned afterwards.
func (f *frozenLeases) release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.old.release()
	f.records, f.old.leases = nil, nil
}

// FrozenStep is the number of leases that a scan of frozen leases reads each time it locks the state.
var FrozenStep = 512

// scan calls fn with the leases from (namespace, id) on, while it returns true. The state is not locked during the calls.
func (f *frozenLeases) scan(namespace, id string, fn func(*lease.Lease) bool) {
	// Only Seek compares records, and so needs the lock. The iterator's later steps read none of them.
	f.mu.RLock()
	next := ordered.Iter(f.records)
	more := next.Seek(recordAt(namespace, id))
	f.mu.RUnlock()

	// If f were collected during the scan, its cleanup would stop the saving of old values.
	defer runtime.KeepAlive(f)
	defer next.Release()

	step := make([]*Record, 0, FrozenStep)
	leases := make([]*lease.Lease, FrozenStep)
	for more {
		for step = step[:0]; more && len(step) < FrozenStep; more = next.Next() {
			step = append(step, next.Item().Record)
		}

		// A record has its current value. If that has changed since the freeze, the old one was saved.
		f.mu.RLock()
		for i, r := range step {
			l, changed := f.old.leases[r]
			if !changed {
				l = r.Lease
			}
			leases[i] = l
		}
		f.mu.RUnlock()

		for _, l := range leases[:len(step)] {
			if !fn(l) {
				return
			}
		}
	}
}

// Freeze freezes the leases. mu is the lock that guards the table. The caller holds it for writing; whoever reads or releases the result
// must not hold it.
func (t *Table) Freeze(mu *sync.RWMutex) table.Frozen {
	f := t.tree.freeze(mu)
	return table.Frozen{Release: f.release, Records: func(yield func(proto.Message) bool) {
		// One record is reused for all leases, since there may be millions.
		var rec command.Lease
		f.scan("", "", func(l *lease.Lease) bool { return yield(leaseRecord(&rec, l)) })
	}}
}

// CountByLabel freezes the leases like Freeze, and returns a function that counts those of a namespace by the value of a label. The
// function may be called only once, because it ends the freeze.
func (t *Table) CountByLabel(mu *sync.RWMutex, namespace, key string) func(rest func()) map[string]*lease.Tally {
	f := t.tree.freeze(mu)
	return func(rest func()) map[string]*lease.Tally {
		defer f.release()

		counts, seen := make(map[string]*lease.Tally), 0
		f.scan(namespace, "", func(l *lease.Lease) bool {
			if seen++; seen%FrozenStep == 0 {
				rest()
			}

			if value, there := l.Labels()[key]; there && l.Namespace == namespace {
				bump(counts, value, l.Status, 1)
			}
			return l.Namespace == namespace
		})
		return counts
	}
}

// Summary converts a lease to a record without sealed values and labels, for another node that only needs to describe it.
func Summary(l *lease.Lease) *command.Lease {
	rec := leaseRecord(new(command.Lease), l)
	rec.Data, rec.Internal, rec.Labels = nil, nil, nil
	return rec
}

// FromSummary undoes Summary, except for the client's address, which it leaves out.
func FromSummary(rec *command.Lease) *lease.Lease { return leaseFromRecord(rec, new(leaseParts)) }

// leaseRecord overwrites rec with l, and returns it.
func leaseRecord(rec *command.Lease, l *lease.Lease) *command.Lease {
	// The buffers for the address and the data are reused.
	address, data := rec.Address[:0], append(rec.Data[:0], l.Data...)
	*rec = command.Lease{
		Id: l.ID, Namespace: l.Namespace, Path: l.Path(), MountId: l.MountID, Role: l.Role, Owner: l.Owner,
		Kind: uint32(l.Kind), Status: uint32(l.Status), Renewable: l.Renewable, Connection: l.Connection,
		IssueTime: int64(l.IssueTime), ExpireTime: int64(l.ExpireTime), LastRenewal: int64(l.LastRenewal),
		Ttl: int64(l.TTL), MaxTtl: int64(l.MaxTTL), Period: int64(l.Period),
		Generation: uint64(l.Generation), Seq: l.Seq, Fence: uint64(l.Fence),
		ExternalName: l.ExternalName(), Internal: l.Internal(), Data: data, Labels: table.Pairs(l.Labels()),
	}

	if l.Address != nil {
		// Appending an address never fails.
		rec.Address, _ = l.Address.AppendBinary(address)
	}
	if e := l.Ending; e != nil {
		rec.Ending = &command.Ending{Cause: string(e.Cause), Since: int64(e.Since), Force: e.Force, Job: e.Job,
			Attempts: int32(e.Attempts), NextAttempt: int64(e.NextAttempt), Claim: e.Claim, Error: e.Error,
			OtherJobs: e.OtherJobs, Paced: e.Paced, Waits: e.Waits, StillValid: e.StillValid}
		if who := e.Requester; who != nil {
			rec.Ending.Requester = &command.Requester{Accessor: who.Accessor, DisplayName: who.DisplayName,
				Auth: who.Auth, AuthRole: who.Role, AuthNamespace: who.LoginNamespace,
				ExactName: who.ExactName, Inherited: table.HolderRecord(who.Inherited), Orphan: who.Orphan}
		}
	}
	return rec
}

// leaseFromRecord undoes leaseRecord, except for the address, which it leaves out. Source and Request are taken from shared.
func leaseFromRecord(rec *command.Lease, shared *leaseParts) *lease.Lease {
	l := &lease.Lease{
		ID: rec.Id, Status: lease.Status(rec.Status), Renewable: rec.Renewable,
		Request: shared.requests.of(lease.Request{Owner: rec.Owner, TTL: time.Duration(rec.Ttl)}),
		Source: shared.sources.of(lease.Source{Namespace: rec.Namespace, MountID: rec.MountId, Role: rec.Role, Connection: rec.Connection,
			Kind: lease.Kind(rec.Kind), MaxTTL: time.Duration(rec.MaxTtl), Period: time.Duration(rec.Period)}),
		IssueTime: lease.Time(rec.IssueTime), ExpireTime: lease.Time(rec.ExpireTime), LastRenewal: lease.Time(rec.LastRenewal),
		Generation: uint32(rec.Generation), Seq: rec.Seq, Fence: lease.Fence(rec.Fence),
	}

	l.SetData(rec.Data)
	l.With(lease.Details{Path: rec.Path, ExternalName: rec.ExternalName, Internal: rec.Internal, Labels: table.FromPairs(rec.Labels)})

	if e := rec.Ending; e != nil {
		l.Ending = &lease.Ending{Cause: lease.Cause(e.Cause), Since: lease.Time(e.Since), Force: e.Force, Job: e.Job,
			Attempts: int(e.Attempts), NextAttempt: lease.Time(e.NextAttempt), Claim: e.Claim, Error: e.Error,
			OtherJobs: e.OtherJobs, Paced: e.Paced, Waits: e.Waits, StillValid: e.StillValid}
		if who := e.Requester; who != nil {
			l.Ending.Requester = &lease.Requester{Accessor: who.Accessor, DisplayName: who.DisplayName,
				Login: lease.Login{Auth: who.Auth, Role: who.AuthRole}, LoginNamespace: who.AuthNamespace,
				ExactName: who.ExactName, Inherited: table.HolderFromRecord(who.Inherited), Orphan: who.Orphan}
		}
	}
	return l
}
