package fsm

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/fsm/dueindex"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/lease"
)

// leaseTree has the leases in order of (namespace, ID). It contains their records, so a renewal, which is the most frequent change
// and changes neither, need not touch it.
type leaseTree struct {
	records     ordered.Tree[sortedRecord]
	directories directories
	frozen      []*oldValues // one for each frozenLeases that may be in use
}

func newLeaseTree() *leaseTree {
	return &leaseTree{records: ordered.NewTree(lessRecord)}
}

func (t *leaseTree) insert(r *record) { t.records.Set(t.directories.abbreviate(r)) }
func (t *leaseTree) remove(r *record) { t.records.Delete(t.directories.abbreviate(r)) }

// load is insert for records that come in order.
func (t *leaseTree) load(r *record) { t.records.Load(t.directories.abbreviate(r)) }

// recordAt returns a record for comparisons.
func recordAt(namespace, id string) sortedRecord {
	return sortedRecord{record: &record{Entry: dueindex.Entry{Lease: &lease.Lease{Source: &lease.Source{Namespace: namespace}, ID: id}}}}
}

// ascend calls fn with the leases from (namespace, id) on, while it returns true.
func (t *leaseTree) ascend(namespace, id string, fn func(*lease.Lease) bool) {
	t.records.Ascend(recordAt(namespace, id), func(r sortedRecord) bool { return fn(r.Lease) })
}

// nth returns the lease with n leases before it.
func (t *leaseTree) nth(n int) *lease.Lease {
	r, _ := t.records.GetAt(n)
	return r.Lease
}

// frozenLeases are all leases at one point in time.
type frozenLeases struct {
	mu      *sync.RWMutex // the state's; guards the fields below and the records
	records ordered.Tree[sortedRecord]
	old     *oldValues
}

// oldValues are the values of the leases that have changed since they were frozen.
type oldValues struct {
	leases   map[*record]*lease.Lease
	released atomic.Bool
}

func (o *oldValues) release() { o.released.Store(true) }

// freeze returns the current leases. The caller holds mu for writing. Changes cost memory until the result is released or collected.
// A weak pointer could not tell the latter: each use of it during a collection keeps its target alive.
func (t *leaseTree) freeze(mu *sync.RWMutex) *frozenLeases {
	f := &frozenLeases{mu: mu, records: ordered.CopyTree(t.records), old: &oldValues{leases: make(map[*record]*lease.Lease)}}
	runtime.AddCleanup(f, (*oldValues).release, f.old)
	t.dropReleased()
	t.frozen = append(t.frozen, f.old)
	return f
}

func (t *leaseTree) dropReleased() {
	t.frozen = slices.DeleteFunc(t.frozen, func(o *oldValues) bool { return o.released.Load() })
}

// changing must be called before a record gets a new value.
func (t *leaseTree) changing(r *record) {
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

// frozenStep is the number of leases that are read while the state is locked.
var frozenStep = 512

// scan calls fn with the leases from (namespace, id) on, while it returns true. The state is not locked during the calls.
func (f *frozenLeases) scan(namespace, id string, fn func(*lease.Lease) bool) {
	f.mu.RLock()
	next := ordered.Iter(f.records) // its steps compare no records
	more := next.Seek(recordAt(namespace, id))
	f.mu.RUnlock()
	defer runtime.KeepAlive(f)
	defer next.Release()
	step := make([]*record, 0, frozenStep)
	leases := make([]*lease.Lease, frozenStep)
	for more {
		for step = step[:0]; more && len(step) < frozenStep; more = next.Next() {
			step = append(step, next.Item().record)
		}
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
