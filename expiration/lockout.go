package expiration

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// largeBatch is the size from which the next batch may follow at once. Unless its mount has a rate, such a batch also has priority over
	// attempts.
	largeBatch = MaxBatch / 4
	// batchTimeout limits a batch, and so how long it can delay the destruction of its leases.
	batchTimeout = 5 * time.Second
	// failedBatchPause follows a batch that has failed completely. The next batch goes on with other leases, so without a pause a short
	// outage could make the batches of all waiting leases fail.
	failedBatchPause = 250 * time.Millisecond
	// incompleteBatchPause follows an incomplete batch at a mount with a rate. It is not known which of its credentials are disabled,
	// so their attempts count towards the rate a second time.
	incompleteBatchPause = time.Minute
)

// startBatch claims a batch and has its credentials disabled or destroyed.
func (r *run) startBatch(ctx context.Context, b Batch) {
	lo := r.busy.LockOuts[b.Endpoint]
	if lo == nil {
		lo = &LockOut{Running: map[string]bool{}, Counted: map[string]bool{}, Destroying: map[string]bool{}}
		r.busy.LockOuts[b.Endpoint] = lo
	}

	// If none of the leases that the plan looked at suits a batch, only the cursor moves.
	if len(b.IDs) == 0 {
		lo.pass(b)
		return
	}

	limit := r.busy.BatchLimit
	if b.Destroys {
		limit = r.busy.DestroyLimit
	}

	// The batches of other tenants in the same plan may have taken the room.
	share := limit.TryAcquire(fair.BackgroundOf(b.Tenant), 1)
	if share == nil {
		return
	}

	r.beginBatch(lo, b)
	r.propose(ctx, &command.ClaimLockOut{Epoch: r.Epoch(), Ids: b.IDs}, func(claim fsm.Result, err error) {
		// If the claim has failed or got no lease, the cursor stays, so the next plan looks at the same leases again.
		if err != nil || len(claim.Leases) == 0 {
			r.endBatch(lo, b, share)
			return
		}
		lo.pass(b)

		r.tasks.Go(func() {
			result := r.callBatch(ctx, b, claim)
			r.done <- func() {
				r.endBatch(lo, b, share)
				r.noteBatch(lo, b, claim.Leases, result)
			}
		})
	})
}

// pass moves on to the leases after those that the plan has considered for a batch.
func (lo *LockOut) pass(b Batch) {
	if b.Destroys {
		// A lock-out that has failed during the claim has emptied the list.
		lo.Batchable = lo.Batchable[min(b.Taken, len(lo.Batchable)):]
	} else {
		lo.Passed = b.Passed
	}
}

// underWay returns the set for the IDs of a batch while that runs.
func (lo *LockOut) underWay(b Batch) map[string]bool {
	if b.Destroys {
		return lo.Destroying
	}
	return lo.Running
}

// beginBatch takes a slot for a batch, and keeps attempts away from its leases.
func (r *run) beginBatch(lo *LockOut, b Batch) {
	for _, id := range b.IDs {
		lo.underWay(b)[id] = true
	}
	if !b.Destroys {
		lo.Yield = true
	}

	large := len(b.IDs) >= largeBatch
	if !large && !b.Destroys {
		// The next lock-out waits a little, so that leases which end one by one are collected.
		lo.NextAt = r.Now().Add(tick)
		lo.CollectUntil = r.Now().Add(b.Collect)
	} else if large && !b.Rated {
		// A large batch gets the target almost to itself for a moment; see LockOut.HurryUntil.
		lo.HurryUntil = r.Now().Add(slowAfter)
	}

	r.takeSlot(b.Endpoint)
}

// endBatch frees the slot of a batch, and lets attempts at its leases begin.
func (r *run) endBatch(lo *LockOut, b Batch, share *fair.Share) {
	clear(lo.underWay(b))
	share.Release()
	r.freeSlot(b.Endpoint)
}

// noteBatch counts a batch towards the mount's rate, and decides when the next may begin. The circuit breaker learns nothing.
func (r *run) noteBatch(lo *LockOut, b Batch, claimed []*lease.Lease, result batchResult) {
	now := r.Now()
	failed := result.err != nil && result.count == 0
	if failed && !b.Destroys {
		lo.NextAt = now.Add(failedBatchPause)
	}

	// After a failure, more batches that destroy would only delay the lock-outs and the attempts.
	if failed {
		lo.Batchable = nil
	} else if !b.Rated && len(lo.Batchable)+len(result.batchable) <= maxBatchable {
		lo.Batchable = append(lo.Batchable, result.batchable...)
	}

	// Attempts need not be held back any longer if no batch follows, or if batches achieve nothing.
	if b.Last || result.count == 0 {
		lo.HurryUntil = 0
	}

	if !b.Rated {
		return
	}

	// A batch can be complete in spite of an error, such as that of a replica which lags.
	if result.count == len(claimed) {
		for _, l := range claimed {
			lo.Counted[l.ID] = true
		}
	} else {
		lo.NextAt = now.Add(incompleteBatchPause)
	}

	// After an error the whole batch counts towards the rate, since it may be only the response that was lost.
	counted := result.count
	if result.err != nil {
		counted = len(claimed)
	}
	r.rate(b.MountID).Credentials.add(now, counted)
}

// updateLockOuts forgets the progress at endpoints whose mount has no lease in status Revoking. It also does so at those that are down:
// their last batches may have failed, so they begin at the front of the queue after the outage.
func (r *run) updateLockOuts(v *fsm.View) {
	for e, lo := range r.busy.LockOuts {
		if len(lo.Running) > 0 || len(lo.Destroying) > 0 {
			continue
		}

		noneWaits := v.MountCounts(e.MountID).Of(lease.Revoking) == 0
		if noneWaits || r.busy.isOpen(e) {
			delete(r.busy.LockOuts, e)
		}
	}
}
