package expiration

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// largeBatch is the size from which a batch has priority over attempts, and the next one may follow at once.
	largeBatch = MaxBatch / 4
	// batchTimeout limits a batch, and so how long it can delay the destruction of its leases.
	batchTimeout = 5 * time.Second
	// failedPause follows a batch that has failed completely, so that a short outage does not use up all the others.
	failedPause = 250 * time.Millisecond
	// wastedPause follows an incomplete batch at a mount with a rate. It is not known which of its credentials are disabled, so their
	// attempts count again.
	wastedPause = time.Minute
)

// lockOut claims a batch and has its credentials disabled. If the claim fails, the next plan has the same leases again.
func (r *run) lockOut(ctx context.Context, b Batch) {
	lo := r.busy.LockOuts[b.Endpoint]
	if lo == nil {
		lo = &LockOut{Running: map[string]bool{}, Counted: map[string]bool{}}
		r.busy.LockOuts[b.Endpoint] = lo
	}
	if len(b.IDs) == 0 {
		lo.Passed = b.Passed
		return
	}
	r.beginBatch(lo, b)
	r.propose(ctx, &command.ClaimLockOut{Epoch: r.Epoch(), Ids: b.IDs}, func(claim fsm.Result, err error) {
		if err != nil || len(claim.Leases) == 0 {
			r.endBatch(lo, b)
			return
		}
		lo.Passed = b.Passed
		r.tasks.Go(func() {
			disabled, err := r.disable(ctx, b.Endpoint, claim)
			r.done <- func() {
				r.endBatch(lo, b)
				r.noteBatch(lo, b, claim.Leases, disabled, err)
			}
		})
	})
}

func (r *run) beginBatch(lo *LockOut, b Batch) {
	for _, id := range b.IDs {
		lo.Running[id] = true
	}
	lo.Yield = true
	if len(b.IDs) < largeBatch {
		lo.NextAt, lo.CollectUntil = r.Now().Add(tick), r.Now().Add(b.Collect) // leases that end one by one are collected
	} else if !b.Rated {
		lo.HurryUntil = r.Now().Add(slowAfter)
	}
	r.busy.Batches++
	r.takeSlot(b.Endpoint)
}

func (r *run) endBatch(lo *LockOut, b Batch) {
	clear(lo.Running)
	r.busy.Batches--
	r.freeSlot(b.Endpoint)
}

// noteBatch counts a batch towards the mount's rate, and decides when the next may begin. The circuit breaker learns nothing.
func (r *run) noteBatch(lo *LockOut, b Batch, claimed []*lease.Lease, disabled int, err error) {
	now := r.Now()
	if err != nil && disabled == 0 {
		lo.NextAt = now.Add(failedPause)
	}
	if b.Last || disabled == 0 {
		lo.HurryUntil = 0
	}
	if !b.Rated {
		return
	}
	if disabled == len(claimed) { // even with an error, as of a replica that lags
		for _, l := range claimed {
			lo.Counted[l.ID] = true
		}
	} else {
		lo.NextAt = now.Add(wastedPause)
	}
	if err != nil {
		disabled = len(claimed) // the response may have been lost
	}
	r.rate(b.MountID).Credentials.add(now, disabled)
}

// updateLockOuts forgets mounts at which nothing waits. After an outage an endpoint begins again, since its last batches have failed.
func (r *run) updateLockOuts(v *fsm.View) {
	for e, lo := range r.busy.LockOuts {
		if len(lo.Running) == 0 && (v.MountCounts(e.MountID).Of(lease.Revoking) == 0 || r.busy.isOpen(e)) {
			delete(r.busy.LockOuts, e)
		}
	}
}

// disable makes the call for a claimed batch, and reports it in the log and the metrics.
func (r *run) disable(ctx context.Context, e lease.Endpoint, claim fsm.Result) (int, error) {
	var mount *lease.Mount
	var label string
	r.State.Read(func(v *fsm.View) {
		mount = v.Mount(e.MountID)
		label = r.metrics.label(v, mount)
	})
	if mount == nil || ctx.Err() != nil {
		return 0, nil
	}
	ended := r.metrics.beganBatch(label)
	disabled, err := r.callDisabler(ctx, mount, claim)
	ended(disabled)
	facts := append(endpointFacts(mount, e), "disabled", disabled, "batch", len(claim.Leases))
	if err != nil && ctx.Err() == nil {
		r.Log.Warn("lock-out failed: credentials or sessions that it missed work until they are destroyed",
			append(facts, "err", lease.CauseText(err))...)
	} else if disabled > 0 {
		r.Log.Info("credentials locked out", facts...)
	}
	return disabled, err
}

func (r *run) callDisabler(ctx context.Context, mount *lease.Mount, claim fsm.Result) (disabled int, err error) {
	defer func() {
		if p := recover(); p != nil {
			r.Log.Error("a backend panicked", "mount", mount.Path, "panic", backend.DescribePanic(p), "stack", string(debug.Stack()))
			err = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(p))
		}
	}()
	target, ok := r.Backends.Disabler(mount.Type)
	if !ok {
		return 0, nil
	}
	var batch []*backend.Destruction
	for _, l := range claim.Leases {
		if d, err := r.destruction(l, mount, claim.Seq); err == nil { // its attempt reports the error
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
