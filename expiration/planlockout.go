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
	MaxBatches = 16   // batches at the same time, each of another endpoint

	maxBatchesOfMount = MaxBatches / 2
	backlogRounds     = 4       // a mount gets batches while more leases than this wait for each of its slots
	maxCounted        = 1 << 16 // size of LockOut.Counted

	// tinyBatch is the size below which a batch saves little. A mount makes about one such batch in a tick, however many endpoints it has:
	// more would take so many slots from the attempts that a steady load could keep up the backlog.
	tinyBatch = 16

	// maxPaceLag is how late a lease may be for the time that its job's rate gave it. Leases that have piled up, as in a freeze,
	// would be locked out faster than that rate.
	maxPaceLag = 250 * time.Millisecond
)

// LockOut is how far this leadership has got with disabling the credentials that wait at an endpoint.
type LockOut struct {
	Passed  Cursor
	Running map[string]bool // IDs in the batch that is under way; they are not destroyed meanwhile
	Counted map[string]bool // IDs that are disabled and have counted towards the mount's rate, until their attempt begins
	NextAt  lease.Time      // no batch begins before this
	Yield   bool            // no attempt has begun since the last batch did

	// CollectUntil is until when no tiny batch begins.
	CollectUntil lease.Time

	// HurryUntil is until when the endpoint gets only one attempt at a time. More would compete with large batches for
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
	lease.Endpoint
	IDs     []string      // may be empty: then only the cursor moves
	Passed  Cursor        // after this batch
	Last    bool          // no more leases are due
	Rated   bool          // counts towards the mount's rate
	Collect time.Duration // for LockOut.CollectUntil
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
		return planBatch(todo, now, v, busy, m)
	})
}

// planBatch plans the next batch of a mount, and reports whether there is one. Each endpoint has its own batches, so that one which
// hangs delays no other, but their backlogs count together.
func planBatch(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress, m *lease.Mount) bool {
	conf, s := m.Config.WithDefaults(), slotsOf(v, busy, m.ID)
	working := slices.DeleteFunc(s.inTurn, busy.isOpen)
	size := batchSize(now, v, busy, m.ID, conf)
	if size <= 0 || !moreWait(now, v, busy, working, min(backlogRounds*conf.RevokeConcurrency, MaxBatch/2)) {
		return false
	}
	var next []*lease.Lease
	if conf.RevokeRate > 0 {
		next = attempts(now, v, busy, m.ID, 1).leases
	}
	for _, e := range working {
		lo := busy.lockOut(e)
		if calls := busy.Calls[e]; !lo.ready(now, calls) || !s.admits(e, calls) {
			continue
		}
		b := Batch{Endpoint: e, Passed: lo.Passed, Rated: conf.RevokeRate > 0, Collect: tick * time.Duration(v.EndpointsInUse(m.ID))}
		b.fill(now, v, busy, min(size, maxCounted-len(lo.Counted)))
		if b.Last && len(b.IDs) < tinyBatch && now < lo.CollectUntil {
			continue
		}
		if len(next) > 0 && !busy.isCounted(next[0]) && !slices.Contains(b.IDs, next[0].ID) {
			continue // the next attempt needs the rate itself
		}
		if b.Passed != lo.Passed {
			todo.Batches = append(todo.Batches, b)
		}
		if len(b.IDs) > 0 {
			return true
		}
	}
	return false
}

// ready reports whether a batch may begin while the endpoint has so many calls. Batches take turns with attempts, even for one slot.
func (lo LockOut) ready(now lease.Time, calls int) bool {
	return len(lo.Running) == 0 && now >= lo.NextAt && (!lo.Yield || calls > 0)
}

// moreWait reports whether more than few leases are due at the endpoints together.
func moreWait(now lease.Time, v *fsm.View, busy *InProgress, endpoints []lease.Endpoint, few int) bool {
	for _, e := range endpoints {
		if few -= len(attemptsAt(now, v, busy, e, few+1)); few < 0 {
			return true
		}
	}
	return false
}

// batchSize returns how many leases a batch of a mount that begins now may have.
func batchSize(now lease.Time, v *fsm.View, busy *InProgress, mount string, conf lease.MountConfig) int {
	batches, leases := busy.batchesOf(mount)
	switch {
	case batches >= maxBatchesOfMount:
		return 0
	case conf.RevokeRate == 0:
		return MaxBatch
	}
	left, _ := busy.Rates[mount].credentialsLeft(conf.RevokeRate, now)
	if left -= leases; left <= conf.RevokeConcurrency { // attempts are just as fast
		return 0
	}
	if v.EndpointsInUse(mount) > 1 { // a batch that hangs must not hold all of the rate
		left = min(left, conf.RevokeRate/2-leases)
	}
	return min(left, MaxBatch)
}

// fill adds up to size leases from behind the cursor. It stops at the time of the last log entry, since the next entry may still
// add leases between that and now.
func (b *Batch) fill(now lease.Time, v *fsm.View, busy *InProgress, size int) {
	bytes, scanned := 0, 0
	counted := busy.lockOut(b.Endpoint).Counted
	b.Last = true
	visit := func(passed *Position) func(*lease.Lease) bool {
		return func(l *lease.Lease) bool {
			if l.Due() > min(now, v.Now()) {
				return false
			}
			if len(b.IDs) == size || bytes >= maxRefBytes || scanned == maxScan {
				b.Last = false
				return false
			}
			scanned++
			*passed = Position{l.Due(), l.ID}
			if !busy.Leases[l.ID] && !counted[l.ID] && suitsBatch(l, now) && v.MayLockOut(l, now) {
				b.IDs = append(b.IDs, l.ID)
				bytes += len(l.ID)
			}
			return true
		}
	}
	v.ForcedAfter(b.Endpoint, b.Passed.Forced.Due, b.Passed.Forced.ID, visit(&b.Passed.Forced))
	v.Attempts(b.Endpoint, b.Passed.Others.Due, b.Passed.Others.ID, visit(&b.Passed.Others))
}

// suitsBatch leaves out irrevocable leases, which are likely to fail, and those that are late for their pace.
func suitsBatch(l *lease.Lease, now lease.Time) bool {
	return l.Status == lease.Revoking && (!l.Ending.Paced || now.Sub(l.Due()) <= maxPaceLag)
}

// withinRate drops the leases for which a mount's rate of credentials has no room.
func withinRate(todo *Todo, now lease.Time, busy *InProgress, q mountQueue, rate int) []*lease.Lease {
	left, next := busy.Rates[q.mount].credentialsLeft(rate, now)
	_, inBatches := busy.batchesOf(q.mount)
	left -= inBatches
	todo.wakeAt(now, next)
	return slices.DeleteFunc(q.leases, func(l *lease.Lease) bool {
		if busy.isCounted(l) {
			return false
		}
		left--
		return left < 0
	})
}

// lockOut returns the progress at an endpoint, which is zero if there is none.
func (p *InProgress) lockOut(e lease.Endpoint) LockOut {
	if lo := p.LockOuts[e]; lo != nil {
		return *lo
	}
	return LockOut{}
}

// batchesOf returns how many batches of a mount are under way, and how many leases they have.
func (p *InProgress) batchesOf(mount string) (batches, leases int) {
	for e, lo := range p.LockOuts {
		if e.MountID == mount && len(lo.Running) > 0 {
			batches++
			leases += len(lo.Running)
		}
	}
	return batches, leases
}

// isCounted reports whether a lease is in LockOut.Counted.
func (p *InProgress) isCounted(l *lease.Lease) bool { return p.lockOut(l.Endpoint()).Counted[l.ID] }

// has reports whether a lease is being claimed, destroyed or locked out.
func (p *InProgress) has(l *lease.Lease) bool {
	return p.Leases[l.ID] || p.lockOut(l.Endpoint()).Running[l.ID]
}
