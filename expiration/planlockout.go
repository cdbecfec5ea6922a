package expiration

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of lock-outs.
const (
	MaxBatch   = 1024 // leases in one batch
	MaxBatches = 16   // batches at the same time, each of another mount

	backlogRounds = 4       // a mount gets batches while more leases than this wait for each of its slots
	maxCounted    = 1 << 16 // size of LockOut.Counted

	// maxPaceLag is how late a lease may be for the time that its job's rate gave it. Leases that have piled up, as in a freeze,
	// would be locked out faster than that rate.
	maxPaceLag = 250 * time.Millisecond
)

// LockOut is how far this leadership has got with disabling the credentials that wait at a mount.
type LockOut struct {
	Passed  map[lease.Endpoint]Cursor
	Running map[string]bool // IDs in the batch that is under way; they are not destroyed meanwhile
	Counted map[string]bool // IDs that are disabled and have counted towards the mount's rate, until their attempt begins
	NextAt  lease.Time      // no batch begins before this
	Yield   bool            // no attempt has begun since the last batch did

	// HurryUntil is until when the mount makes only one attempt at a time. More would compete with large batches for
	// the target's connections.
	HurryUntil lease.Time
}

// Cursor has the last lease that was considered for a batch, in each of an endpoint's two queues. A lease that becomes due joins its
// queue at the end, so each is considered once before its attempt.
type Cursor struct{ Forced, Others Position }

// Position is a place in a queue; see fsm.View.Attempts.
type Position struct {
	Due lease.Time
	ID  string
}

// Batch is a lock-out that the plan wants to make.
type Batch struct {
	Mount  string
	IDs    []string                  // may be empty: then only cursors move
	Passed map[lease.Endpoint]Cursor // the cursors that this batch moves
	Last   bool                      // no more leases are due
	Rated  bool                      // counts towards the mount's rate
}

// planLockOuts plans batches, and returns the mounts that get none. The attempts of the others are left to the next plan.
func planLockOuts(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress, mounts []string) []string {
	if busy.CanLockOut == nil || v.FeatureLevel() < feature.LockOuts {
		return mounts
	}
	return slices.DeleteFunc(mounts, func(id string) bool {
		m := v.Mount(id)
		if m == nil || !busy.CanLockOut(m.Type) || busy.Batches+len(todo.Batches) >= MaxBatches {
			return false
		}
		b, ok := planBatch(now, v, busy, m)
		if ok {
			todo.Batches = append(todo.Batches, b)
		}
		return ok && len(b.IDs) > 0
	})
}

// planBatch returns the next batch of a mount, and whether there is one.
func planBatch(now lease.Time, v *fsm.View, busy *InProgress, m *lease.Mount) (Batch, bool) {
	conf, lo := m.Config.WithDefaults(), busy.lockOut(m.ID)
	size := batchSize(now, busy, m.ID, conf)
	if size <= 0 {
		return Batch{}, false
	}
	working := slices.DeleteFunc(v.AttemptEndpoints(m.ID), busy.isOpen)
	if !moreWait(now, v, busy, working, min(backlogRounds*conf.RevokeConcurrency, MaxBatch/2)) {
		return Batch{}, false
	}
	f := filler{now: now, v: v, busy: busy, size: size}
	b := f.fill(m.ID, working)
	if b.Rated = conf.RevokeRate > 0; b.Rated {
		for _, next := range attempts(now, v, busy, m.ID, 1).leases {
			if !lo.Counted[next.ID] && !slices.Contains(b.IDs, next.ID) {
				return Batch{}, false // the next attempt needs the rate itself
			}
		}
	}
	return b, len(b.Passed) > 0
}

// moreWait reports whether more than few leases are due at the endpoints together.
func moreWait(now lease.Time, v *fsm.View, busy *InProgress, endpoints []lease.Endpoint, few int) bool {
	for _, e := range endpoints {
		waiting, _ := attemptsAt(now, v, busy, e, few+1)
		if few -= len(waiting); few < 0 {
			return true
		}
	}
	return false
}

// batchSize returns how many leases a batch that begins now may have.
func batchSize(now lease.Time, busy *InProgress, mount string, conf lease.MountConfig) int {
	lo, calls := busy.lockOut(mount), busy.Mounts[mount]
	switch {
	case len(lo.Running) > 0, now < lo.NextAt, calls >= share(conf.RevokeConcurrency, busy.Slow):
		return 0
	case lo.Yield && calls == 0: // batches take turns with attempts, even for a single slot
		return 0
	case conf.RevokeRate == 0:
		return MaxBatch
	}
	left, _ := busy.Rates[mount].credentialsLeft(conf.RevokeRate, now)
	if left <= conf.RevokeConcurrency { // attempts are just as fast
		return 0
	}
	return min(left, MaxBatch, maxCounted-len(lo.Counted))
}

// filler fills one batch.
type filler struct {
	now  lease.Time
	v    *fsm.View
	busy *InProgress
	size int

	batch          Batch
	bytes, scanned int
}

// fill gives the endpoints equal shares of the batch. What some do not need goes to the others.
func (f *filler) fill(mount string, endpoints []lease.Endpoint) Batch {
	f.batch.Mount = mount
	for len(endpoints) > 0 && !f.full() {
		share := max(1, (f.size-len(f.batch.IDs))/len(endpoints))
		endpoints = slices.DeleteFunc(endpoints, func(e lease.Endpoint) bool { return !f.take(e, share) })
	}
	f.batch.Last = len(endpoints) == 0
	return f.batch
}

func (f *filler) full() bool {
	return len(f.batch.IDs) == f.size || f.bytes >= maxRefBytes || f.scanned == maxScan
}

// take adds up to n leases from behind an endpoint's cursor, and reports whether more are due. It stops at the time of the last log
// entry, since the next entry may still add leases between that and now.
func (f *filler) take(e lease.Endpoint, n int) (more bool) {
	lo := f.busy.lockOut(e.MountID)
	from, moved := f.batch.Passed[e]
	if !moved {
		from = lo.Passed[e]
	}
	visit := func(passed *Position) func(*lease.Lease) bool {
		return func(l *lease.Lease) bool {
			if l.Due() > min(f.now, f.v.Now()) {
				return false
			}
			if n == 0 || f.full() {
				more = true
				return false
			}
			f.scanned++
			*passed = Position{l.Due(), l.ID}
			if !f.busy.Leases[l.ID] && !lo.Counted[l.ID] && suitsBatch(l, f.now) && f.v.MayLockOut(l, f.now) {
				f.batch.IDs = append(f.batch.IDs, l.ID)
				f.bytes += len(l.ID)
				n--
			}
			return true
		}
	}
	to := from
	f.v.ForcedAfter(e, from.Forced.Due, from.Forced.ID, visit(&to.Forced))
	f.v.Attempts(e, from.Others.Due, from.Others.ID, visit(&to.Others))
	if to != from {
		if f.batch.Passed == nil {
			f.batch.Passed = make(map[lease.Endpoint]Cursor)
		}
		f.batch.Passed[e] = to
	}
	return more
}

// suitsBatch leaves out irrevocable leases, which are likely to fail, and those that are late for their pace.
func suitsBatch(l *lease.Lease, now lease.Time) bool {
	return l.Status == lease.Revoking && (!l.Ending.Paced || now.Sub(l.Due()) <= maxPaceLag)
}

// withinRate drops the leases for which a mount's rate of credentials has no room.
func withinRate(todo *Todo, now lease.Time, busy *InProgress, q mountQueue, rate int) []*lease.Lease {
	lo := busy.lockOut(q.mount)
	left, next := busy.Rates[q.mount].credentialsLeft(rate, now)
	left -= len(lo.Running)
	todo.wakeAt(now, next)
	return slices.DeleteFunc(q.leases, func(l *lease.Lease) bool {
		if lo.Counted[l.ID] {
			return false
		}
		left--
		return left < 0
	})
}

// lockOut returns the progress at a mount, which is zero if there is none.
func (p *InProgress) lockOut(mount string) LockOut {
	if lo := p.LockOuts[mount]; lo != nil {
		return *lo
	}
	return LockOut{}
}

// has reports whether a lease is being claimed, destroyed or locked out.
func (p *InProgress) has(l *lease.Lease) bool {
	return p.Leases[l.ID] || p.lockOut(l.MountID).Running[l.ID]
}
