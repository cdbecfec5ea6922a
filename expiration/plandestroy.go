package expiration

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxBatchable limits the entries in LockOut.Batchable. Further credentials are destroyed by their attempts.
const maxBatchable = 1 << 17

// planDestroyBatch plans a batch that destroys credentials which earlier ones have disabled, and reports whether there is one. It is called
// only if the mount gets no lock-out now, since ending access is more urgent than cleaning up.
func planDestroyBatch(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress, tenant string, s *slots, working []lease.Endpoint) bool {
	// The tenant's last batch is left for a lock-out.
	if _, room := usage(busy.BatchLimit, tenant); room-len(todo.Batches) <= 1 {
		return false
	}

	for _, e := range working {
		lo := busy.lockOut(e)
		calls := busy.Calls[e]
		if len(lo.Batchable) == 0 || len(lo.Destroying) > 0 || !lo.hasTurn(calls) || !s.admits(e, calls) {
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
