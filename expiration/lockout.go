package expiration

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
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

// lockOut claims a batch and has its credentials disabled.
func (r *run) lockOut(ctx context.Context, b Batch) {
	lo := r.busy.LockOuts[b.Endpoint]
	if lo == nil {
		lo = &LockOut{Running: map[string]bool{}, Counted: map[string]bool{}}
		r.busy.LockOuts[b.Endpoint] = lo
	}

	// If none of the leases that the plan looked at suits a batch, only the cursor moves.
	if len(b.IDs) == 0 {
		lo.Passed = b.Passed
		return
	}

	// The batches of other tenants in the same plan may have taken the room.
	share := r.busy.BatchLimit.TryAcquire(fair.BackgroundOf(b.Tenant), 1)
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
		lo.Passed = b.Passed

		r.tasks.Go(func() {
			disabled, err := r.disable(ctx, b.Endpoint, claim)
			r.done <- func() {
				r.endBatch(lo, b, share)
				r.noteBatch(lo, b, claim.Leases, disabled, err)
			}
		})
	})
}

// beginBatch takes a slot for a batch, and keeps attempts away from its leases.
func (r *run) beginBatch(lo *LockOut, b Batch) {
	for _, id := range b.IDs {
		lo.Running[id] = true
	}
	lo.Yield = true

	if len(b.IDs) < largeBatch {
		// The next batch waits a little, so that leases which end one by one are collected.
		lo.NextAt = r.Now().Add(tick)
		lo.CollectUntil = r.Now().Add(b.Collect)
	} else if !b.Rated {
		// A large batch gets the target almost to itself for a moment; see LockOut.HurryUntil.
		lo.HurryUntil = r.Now().Add(slowAfter)
	}

	r.takeSlot(b.Endpoint)
}

// endBatch frees the slot of a batch, and lets attempts at its leases begin.
func (r *run) endBatch(lo *LockOut, b Batch, share *fair.Share) {
	clear(lo.Running)
	share.Release()
	r.freeSlot(b.Endpoint)
}

// noteBatch counts a batch towards the mount's rate, and decides when the next may begin. The circuit breaker learns nothing.
func (r *run) noteBatch(lo *LockOut, b Batch, claimed []*lease.Lease, disabled int, err error) {
	now := r.Now()
	if err != nil && disabled == 0 {
		lo.NextAt = now.Add(failedBatchPause)
	}

	// Attempts need not be held back any longer if no batch follows, or if batches achieve nothing.
	if b.Last || disabled == 0 {
		lo.HurryUntil = 0
	}

	if !b.Rated {
		return
	}

	// A batch can be complete in spite of an error, such as that of a replica which lags.
	if disabled == len(claimed) {
		for _, l := range claimed {
			lo.Counted[l.ID] = true
		}
	} else {
		lo.NextAt = now.Add(incompleteBatchPause)
	}

	// After an error the whole batch counts towards the rate, since it may be only the response that was lost.
	counted := disabled
	if err != nil {
		counted = len(claimed)
	}
	r.rate(b.MountID).Credentials.add(now, counted)
}

// updateLockOuts forgets the progress at endpoints whose mount has no lease in status Revoking. It also does so at those that are down:
// their last batches may have failed, so they begin at the front of the queue after the outage.
func (r *run) updateLockOuts(v *fsm.View) {
	for e, lo := range r.busy.LockOuts {
		if len(lo.Running) > 0 {
			continue
		}

		noneWaits := v.MountCounts(e.MountID).Of(lease.Revoking) == 0
		if noneWaits || r.busy.isOpen(e) {
			delete(r.busy.LockOuts, e)
		}
	}
}

// disable makes the call for a claimed batch, and reports it in the log and the metrics. It returns how many credentials it disabled. It
// runs in a task, not in the loop.
func (r *run) disable(ctx context.Context, e lease.Endpoint, claim fsm.Result) (int, error) {
	var mount *lease.Mount
	var label string
	var name mountname.Name
	r.State.Read(func(v *fsm.View) {
		mount = v.Mount(e.MountID)
		label = r.metrics.label(v, mount)
		if mount != nil {
			name = v.MountName(mount)
		}
	})
	if mount == nil || ctx.Err() != nil {
		return 0, nil
	}

	endCall := r.metrics.beginBatchCall(label)
	disabled, err := r.callDisabler(ctx, mount, name, claim)
	endCall(disabled)

	// A call that was cancelled at the end of the leadership is not reported as a failure.
	attrs := append(endpointAttrs(name, e), "disabled", disabled, "batch", len(claim.Leases))
	if err != nil && ctx.Err() == nil {
		r.Log.Warn("lock-out failed: credentials or sessions that it missed work until they are destroyed",
			append(attrs, "err", name.Qualify(lease.CauseText(err)))...)
	} else if disabled > 0 {
		r.Log.Info("credentials locked out", attrs...)
	}
	return disabled, err
}

// callDisabler calls the mount's backend with a deadline. If the backend panics, only this batch fails.
func (r *run) callDisabler(ctx context.Context, mount *lease.Mount, name mountname.Name, claim fsm.Result) (disabled int, err error) {
	defer func() {
		if p := recover(); p != nil {
			r.Log.Error("a backend panicked", name.LogAttr(), "panic", backend.DescribePanic(p), "stack", string(debug.Stack()))
			err = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(p))
		}
	}()

	target, ok := r.Backends.Disabler(mount.Type)
	if !ok {
		return 0, nil
	}

	// The sequence number of the claim is the fencing index of the whole batch. A lease whose data cannot be decrypted is left out
	// silently: its own attempt will report the error.
	var batch []*backend.Destruction
	for _, l := range claim.Leases {
		if d, err := r.destruction(l, mount, claim.Seq); err == nil {
			batch = append(batch, d)
		}
	}
	if len(batch) == 0 {
		return 0, nil
	}

	ctx, cancel := context.WithTimeout(ctx, min(batchTimeout, mount.Config.WithDefaults().RevokeTimeout))
	defer cancel()
	return target.LockOut(ctx, batch)
}
