package expiration

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// Ending access is more urgent than cleaning up, so batches that destroy have a limit of their own, and take no part in the turns of
// lock-outs and attempts. A mount has one at a time, which begins only while its endpoint can have a further call. If other calls then take
// that room and hang, a lock-out waits for the batch as it would for an attempt.

const (
	// MaxDestroyingBatches limits the batches that destroy at the same time, without the reserve of InProgress.DestroyLimit.
	MaxDestroyingBatches = 8
	// maxBatchable limits the entries in LockOut.Batchable. Further credentials are destroyed by their attempts.
	maxBatchable = 1 << 17
)

// planDestroyBatch plans a batch that destroys credentials which earlier ones have disabled, and reports whether there is one. It is called
// only if the mount gets no lock-out now.
func planDestroyBatch(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress, tenant string, s *slots, working []lease.Endpoint) bool {
	if _, room := usage(busy.DestroyLimit, tenant); room == 0 {
		return false
	}

	// Without slots in the pool, an endpoint has a single call at a time, which its next lock-out needs.
	if s.pool <= 0 {
		return false
	}

	for _, e := range working {
		lo := busy.lockOut(e)
		if len(lo.Batchable) == 0 || len(lo.Running) > 0 || !s.admits(e, busy.Calls[e]) || busy.isDestroyingAt(e.MountID) {
			continue
		}

		// A batch without leases is still planned, since it shortens the list. It takes no slot.
		b := Batch{Endpoint: e, Tenant: tenant, Destroys: true}
		b.takeBatchable(now, v, busy, lo.Batchable)
		todo.Batches = append(todo.Batches, b)
		if len(b.IDs) > 0 {
			return true
		}
	}
	return false
}

// isDestroyingAt reports whether a mount has a batch under way that destroys.
func (p *InProgress) isDestroyingAt(mount string) bool {
	for e, lo := range p.LockOuts {
		if e.MountID == mount && len(lo.Destroying) > 0 {
			return true
		}
	}
	return false
}

// takeBatchable adds leases from the front of ids, and counts in Taken every one that it has considered.
func (b *Batch) takeBatchable(now lease.Time, v *fsm.View, busy *InProgress, ids []string) {
	idBytes := 0
	for _, id := range ids {
		if b.full(MaxBatch, idBytes, b.Taken) {
			return
		}
		b.Taken++

		// Since its lock-out, the lease may have had its attempt, or its job may have been paused.
		l := v.Lease(id)
		if l != nil && !busy.Leases[id] && suitsBatch(l, now) && v.MayLockOut(l, now) {
			b.IDs = append(b.IDs, id)
			idBytes += len(id)
		}
	}
	b.Last = true
}
