package expiration

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
)

// batchResult is the outcome of a batch's call to its target.
type batchResult struct {
	count     int      // the credentials that were disabled or destroyed; there can be some in spite of an error
	batchable []string // the IDs of the leases whose credentials a later batch may destroy
	err       error
}

// callBatch makes the call for a claimed batch, and reports it in the log and the metrics. It runs in a task, not in the loop.
func (r *run) callBatch(ctx context.Context, b Batch, claim fsm.Result) batchResult {
	var mount *lease.Mount
	var label string
	var name mountname.Name
	r.State.Read(func(v *fsm.View) {
		mount = v.Mount(b.MountID)
		label = r.metrics.label(v, mount)
		if mount != nil {
			name = v.MountName(mount)
		}

		// A destruction cannot be undone, so it also heeds a freeze or a pause that has followed its claim.
		if b.Destroys {
			claim.Leases = stillDestroyable(v, r.Now(), claim.Leases)
		}
	})
	if mount == nil || ctx.Err() != nil {
		return batchResult{}
	}

	endCall := r.metrics.beginBatchCall(label)
	result := r.callBackend(ctx, b, mount, name, claim)

	// Destroyed credentials are counted with their attempts.
	if b.Destroys {
		endCall(0)
	} else {
		endCall(result.count)
	}

	r.logBatch(ctx, b, name, len(claim.Leases), result)
	return result
}

// stillDestroyable returns those of the claimed leases that a new claim would get too.
func stillDestroyable(v *fsm.View, now lease.Time, claimed []*lease.Lease) (leases []*lease.Lease) {
	for _, old := range claimed {
		if l := v.Lease(old.ID); l != nil && v.MayLockOut(l, now) {
			leases = append(leases, l)
		}
	}
	return leases
}

// callBackend calls the mount's backend with a deadline. If the backend panics, only this batch fails.
func (r *run) callBackend(ctx context.Context, b Batch, mount *lease.Mount, name mountname.Name, claim fsm.Result) (result batchResult) {
	defer func() {
		if p := recover(); p != nil {
			r.Log.Error("a backend panicked", name.LogAttr(), "panic", backend.DescribePanic(p), "stack", string(debug.Stack()))
			result.err = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(p))
		}
	}()

	target, ok := r.Backends.Disabler(mount.Type)
	if !ok {
		return result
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
		return result
	}

	ctx, cancel := context.WithTimeout(ctx, min(batchTimeout, mount.Config.WithDefaults().RevokeTimeout))
	defer cancel()

	if b.Destroys {
		if destroyer, ok := target.(backend.BatchDestroyer); ok {
			result.count, result.err = destroyer.DestroyBatch(ctx, batch)
		}
		return result
	}

	result.count, result.err = target.LockOut(ctx, batch)
	for _, d := range batch {
		if d.Batchable {
			result.batchable = append(result.batchable, d.LeaseID)
		}
	}
	return result
}

// logBatch reports the result of a batch of size leases.
func (r *run) logBatch(ctx context.Context, b Batch, name mountname.Name, size int, result batchResult) {
	counted := "disabled"
	if b.Destroys {
		counted = "destroyed"
	}
	attrs := append(endpointAttrs(name, b.Endpoint), counted, result.count, "batch", size)

	// A call that was cancelled at the end of the leadership is not reported as a failure.
	failed := result.err != nil && ctx.Err() == nil
	if failed {
		attrs = append(attrs, "err", name.Qualify(lease.CauseText(result.err)))
	}

	switch {
	case failed && b.Destroys:
		r.Log.Info("batch incomplete: its other credentials are destroyed one by one", attrs...)
	case failed:
		r.Log.Warn("lock-out failed: credentials or sessions that it missed work until they are destroyed", attrs...)
	case result.count > 0 && b.Destroys:
		r.Log.Info("credentials destroyed in a batch", attrs...)
	case result.count > 0:
		r.Log.Info("credentials locked out", attrs...)
	}
}
