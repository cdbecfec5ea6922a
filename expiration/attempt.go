package expiration

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// attempt is one try at destroying the credential of a claimed lease. It belongs to the worker's goroutine, so of run it may use only
// Config and metrics.
type attempt struct {
	*run
	lease        *lease.Lease    // the lease as it was claimed
	mount        *lease.Mount    // the lease's mount; nil if it is gone
	label        string          // the mount's label in metrics
	name         mountname.Name  // the mount's name in the server's log
	claimTimeout time.Duration   // how long the claim is valid
	earlierEnds  []chan struct{} // closed when the audit events that must come first are recorded (see expectEnds)

	retryAtOnce bool          // the next attempt follows without a pause, whatever the target returned
	warning     lease.Warning // the warning of a call that succeeded
}

// attemptResult is what a worker tells the loop about its attempt, for the endpoint's circuit breaker and throttle.
type attemptResult struct {
	lease *lease.Lease   // the lease as it was claimed
	mount *lease.Mount   // the lease's mount; nil if it is gone
	name  mountname.Name // the mount's name in the server's log

	begun  lease.Time   // when the attempt began
	health targetHealth // what the attempt shows about the target
	err    error        // why the attempt failed; nil if it succeeded or was cancelled
}

// targetHealth is what one attempt shows about its target. An attempt can fail at a target that works.
type targetHealth uint8

const (
	healthUnknown   targetHealth = iota // the attempt proves nothing, as when the target was not called
	healthUp                            // the target works
	healthDown                          // as far as can be known, the target does not work
	healthThrottled                     // the target limits its rate, which says nothing about whether it works
)

// revoke is the work of a worker: it calls the target of a claimed lease, and commits the result.
func (r *run) revoke(ctx context.Context, a attempt) (result attemptResult) {
	l := a.lease
	result = attemptResult{lease: l, begun: r.Now()}

	r.State.Read(func(v *fsm.View) {
		a.mount = v.Mount(l.MountID)
		a.label = r.metrics.label(v, a.mount)

		// A mount that is gone is named by its ID.
		a.name = mountname.Name{Namespace: v.NamespacePath(l.Namespace), Path: l.MountID}
		if a.mount != nil {
			a.name.Path = a.mount.Path
		}
	})
	result.mount = a.mount
	result.name = a.name

	ctx, span := r.Tracer.Root(ctx, "destroy")
	defer func() { span.End(result.err != nil) }()
	span.Set("leasehold.cause", string(l.Ending.Cause))
	if a.mount != nil {
		span.Set("leasehold.mount_type", a.mount.Type)
	}

	// The stopwatch tells later whether this process was paused during the call.
	watch := awake.Start(ctx)
	endCall := r.metrics.beginCall(a, r.Now())
	called, err := a.destroy(ctx)
	endCall(r.Now())

	// When the leadership is lost, nothing more may be proposed. The next leader claims the lease again.
	if ctx.Err() != nil {
		return result
	}

	if err == nil {
		result.health = healthUp
		a.finish(ctx)
		return result
	}

	result.err = err
	result.health = a.healthAfter(err, called)

	// If this process stood still for most of the call, the failure says nothing about the target or the lease. No result is
	// committed, and the lease is claimed again when this claim has timed out.
	if result.health == healthDown && watch.MostlyPaused() {
		r.Log.Info("an attempt failed while this node was paused: it does not count", a.logAttrs()...)
		result.health = healthUnknown
		return result
	}

	// A target that refuses the fencing index as stale may accept a higher one, so the next attempt need not wait.
	if backend.IsStale(err) {
		a.retryAtOnce = a.leapFences(ctx)
	}
	a.fail(ctx, err)
	return result
}

// destroy calls the lease's backend with the mount's deadline. called reports whether it got as far as that. If a backend
// panics, only this attempt fails; the node keeps running.
func (a *attempt) destroy(ctx context.Context) (called bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			a.Log.Error("a backend panicked", append(a.logAttrs(), "panic", backend.DescribePanic(p), "stack", string(debug.Stack()))...)
			err = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(p))
		}
	}()

	if a.mount == nil {
		return false, fmt.Errorf("the mount %s of this lease does not exist", a.lease.MountID)
	}

	target, ok := a.Backends.Target(a.mount.Type)
	if !ok {
		return false, fmt.Errorf("this build has no backend of type %q that destroys leases", a.mount.Type)
	}

	d, err := a.destruction(a.lease, a.mount, a.lease.Ending.Claim)
	if err != nil {
		return false, err
	}

	timeout := a.mount.Config.WithDefaults().RevokeTimeout
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the target did not respond within %s", timeout))
	defer cancel()

	// called is set ahead of the call, so that it is also returned after a panic.
	called = true
	ctx, span := telemetry.Begin(ctx, "backend destroy")
	defer func() { span.End(err != nil) }()
	err = a.callTarget(ctx, target, d)
	if err == nil {
		a.warning = d.Warning
	}

	// Users see this error with the lease, and the context's cause tells them more than "context deadline exceeded".
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return called, err
}

// destruction describes the credential of a claimed lease to its target.
func (r *run) destruction(l *lease.Lease, mount *lease.Mount, claim uint64) (*backend.Destruction, error) {
	internal, err := r.Secrets.OpenInternal(l)
	if err != nil {
		return nil, fmt.Errorf("decrypt the lease's stored data: %w", err)
	}

	return &backend.Destruction{
		LeaseID:      l.ID,
		ExternalName: l.ExternalName(),
		Role:         l.Role,
		Mount:        mount,
		Generation:   uint64(l.Generation),
		Fence:        lease.Fence(claim),
		Attempt:      l.Ending.Attempts + 1,
		ExpireTime:   l.ExpireTime.Std(),
		Internal:     internal,
		Store:        r.Secrets.Store(mount.ID),
		Rollback:     l.Ending.Cause.Unfinished(),
		Restored:     l.Ending.Cause == lease.CauseRestored,
		Now:          r.Now(),
	}, nil
}

// healthAfter returns what an attempt that failed with err shows about the target. called says whether the backend was called.
func (a *attempt) healthAfter(err error, called bool) targetHealth {
	switch {
	case backend.IsThrottled(err):
		return healthThrottled

	case backend.IsWaiting(err):
		return healthUp

	case !called:
		return healthUnknown

	case a.refusalShowsHealth(err):
		return healthUp

	// The remaining refusals are no sign of an outage, but do not show that other leases would get through either.
	case backend.IsPermanent(err), backend.IsStale(err):
		return healthUnknown
	}
	return healthDown
}

// refusalShowsHealth reports whether err refuses only this lease, and so shows that the target works.
func (a *attempt) refusalShowsHealth(err error) bool {
	// Only a permanent error is a refusal. One that every call would get, such as that of the engine's own account, does not count.
	if !backend.IsPermanent(err) || backend.IsUnusable(err) {
		return false
	}
	if a.lease.Status != lease.Irrevocable || a.lease.Connection != "" {
		return true
	}

	// Leases that name no connection share one circuit breaker, although they may belong to different servers. An irrevocable one is
	// refused again and again, and would close that breaker each time, at the cost of the leases of a server that is down. So its
	// refusal counts only while no other lease waits and no connection is down.
	var othersWait bool
	e := a.lease.Endpoint()
	a.State.Read(func(v *fsm.View) { othersWait = v.EndpointCounts(e).Of(lease.Revoking) > v.StillValid(e) })
	_, down := a.Backends.Calls().Down(a.mount)
	return !othersWait && len(down) == 0
}

// leapFences proposes a leap of the fencing indexes, and reports whether the target may accept the index of the next attempt. It is called
// when the target has refused the claim's index as stale. If the claim is still valid, the log must have lost higher indexes. Committing
// the command also confirms that this node still leads.
func (a *attempt) leapFences(ctx context.Context) bool {
	res, err := a.commit(ctx, &command.LeapFences{Id: a.lease.ID, Claim: a.lease.Ending.Claim})
	if err != nil {
		return false
	}

	// Count is zero if another attempt has caused the leap already.
	if res.Count > 0 {
		a.Log.Error("a target has seen a higher fencing index than the log has issued: "+
			"the cluster's state was rolled back, so fencing indexes skip ahead",
			append(a.logAttrs(), "fencing_index", a.lease.Ending.Claim)...)
	}
	return true
}
