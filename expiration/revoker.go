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
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// maxRequestedPause is the longest pause that a target may request, so that no target can delay a revocation for ever.
const maxRequestedPause = lease.IrrevocableRetry

// revoke makes one claimed attempt, records its outcome and returns it.
func (r *run) revoke(ctx context.Context, a attempt) (out outcome) {
	l := a.lease
	out = outcome{lease: l, begun: r.Now()}
	r.State.Read(func(v *fsm.View) {
		out.mount = v.Mount(l.MountID)
		a.mount, a.label = out.mount, r.metrics.label(v, out.mount)
	})
	ctx, span := r.Tracer.Root(ctx, "destroy")
	defer func() { span.End(out.err != nil) }()
	span.Set("leasehold.cause", string(l.Ending.Cause))
	if out.mount != nil {
		span.Set("leasehold.mount_type", out.mount.Type)
	}
	watch := awake.Start(ctx)
	ended := r.metrics.began(a, r.Now())
	reached, err := a.destroy(ctx)
	ended(r.Now())
	if ctx.Err() != nil {
		return out // leadership is lost, so nothing more may be proposed; the next leader claims the lease again
	}
	if err == nil {
		out.verdict = works
		a.finish(ctx)
		return out
	}
	out.err = err
	switch {
	case backend.IsThrottled(err):
		out.verdict = throttled
	case backend.IsWaiting(err), reached && a.refusalCounts(err):
		out.verdict = works
	case reached && !backend.IsPermanent(err) && !backend.IsStale(err):
		out.verdict = fails
	}
	if out.verdict == fails && watch.MostlyPaused() {
		r.Log.Info("an attempt failed while this node was paused: it does not count", a.facts()...)
		out.verdict = inconclusive
		return out // the lease is claimed again when this claim has timed out
	}
	a.retryAtOnce = backend.IsStale(err) && a.leap(ctx)
	a.fail(ctx, err)
	return out
}

// destroy calls the lease's backend with the mount's deadline. reached reports whether the backend was called. If a backend
// panics, only this attempt fails; the node keeps running.
func (a *attempt) destroy(ctx context.Context) (reached bool, err error) {
	r, l, mount := a.run, a.lease, a.mount
	defer func() {
		if p := recover(); p != nil {
			r.Log.Error("a backend panicked", "lease_id", l.ID, "panic", backend.DescribePanic(p), "stack", string(debug.Stack()))
			err = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(p))
		}
	}()
	if mount == nil {
		return false, fmt.Errorf("the mount %s of this lease does not exist", l.MountID)
	}
	target, ok := r.Backends.Target(mount.Type)
	if !ok {
		return false, fmt.Errorf("this build has no backend of type %q that destroys leases", mount.Type)
	}
	d, err := r.destruction(l, mount, l.Ending.Claim)
	if err != nil {
		return false, err
	}
	limit := mount.Config.WithDefaults().RevokeTimeout
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the target did not respond within %s", limit))
	defer cancel()
	reached = true
	ctx, span := telemetry.Begin(ctx, "backend destroy")
	defer func() { span.End(err != nil) }()
	if err = a.callTarget(ctx, target, d); err == nil {
		a.warning = d.Warning
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return reached, err
}

// destruction describes the credential of a claimed lease to its target.
func (r *run) destruction(l *lease.Lease, mount *lease.Mount, claim uint64) (*backend.Destruction, error) {
	internal, err := r.Secrets.OpenInternal(l)
	if err != nil {
		return nil, fmt.Errorf("decrypt the lease's stored data: %w", err)
	}
	return &backend.Destruction{
		LeaseID: l.ID, ExternalName: l.ExternalName(), Role: l.Role, Mount: mount,
		Generation: uint64(l.Generation), Fence: lease.Fence(claim), Attempt: l.Ending.Attempts + 1,
		ExpireTime: l.ExpireTime.Std(),
		Internal:   internal, Store: r.Secrets.Store(mount.ID), Rollback: l.Ending.Cause.Unfinished(), Now: r.Now(),
	}, nil
}

// attempt is a call that has ended and whose outcome is to be recorded.
type attempt struct {
	*run
	lease       *lease.Lease
	mount       *lease.Mount
	label       string // the mount's label in metrics
	timeout     time.Duration
	retryAtOnce bool          // try again at once, whatever the target returned
	warning     lease.Warning // of a call that succeeded

	earlierEnds []chan struct{} // see expectEnds
}

// refusalCounts reports whether err refuses only this lease, and so shows that the target works. An irrevocable lease that names no
// connection does not count while others wait or a connection is down: it would close the breaker again and again, at the cost of the
// leases of another server.
func (a *attempt) refusalCounts(err error) bool {
	if !backend.IsPermanent(err) || backend.IsUnusable(err) {
		return false
	}
	if a.lease.Status != lease.Irrevocable || a.lease.Connection != "" {
		return true
	}
	var othersWait bool
	a.State.Read(func(v *fsm.View) { othersWait = v.EndpointCounts(a.lease.Endpoint()).Of(lease.Revoking) > 0 })
	_, down := a.Backends.Calls().Down(a.mount)
	return !othersWait && len(down) == 0
}

// leap makes the fencing indexes leap ahead after a target has refused a claim's index that is still valid: the log must have
// lost higher ones. Committing the command also confirms that this node leads. leap reports whether the target may accept the
// index of the next attempt.
func (a *attempt) leap(ctx context.Context) bool {
	res, err := a.commit(ctx, &command.LeapFences{Id: a.lease.ID, Claim: a.lease.Ending.Claim})
	if err != nil {
		return false
	}
	if res.Count > 0 {
		a.Log.Error("a target has seen a higher fencing index than the log has issued: "+
			"the cluster's state was rolled back, so fencing indexes skip ahead",
			append(a.facts(), "fencing_index", a.lease.Ending.Claim)...)
	}
	return true
}

func (a *attempt) finish(ctx context.Context) {
	warning := lease.Printable(a.warning.Text)
	cmd := &command.Finish{Id: a.lease.ID, Claim: a.lease.Ending.Claim, Warning: warning, Minor: a.warning.Minor}
	if _, err := a.record(ctx, cmd); err != nil {
		a.unrecorded(err)
		if warning != "" { // if the command is in the log after all, no other leader makes an attempt that would tell
			a.Log.Warn("credential destroyed with a warning",
				append(a.facts(), "external_name", a.lease.ExternalName(), "warning", warning)...)
		}
		return
	}
	a.metrics.settled(*a, resultDestroyed, a.Now())
	a.recordAttempt(ctx, audit.Revoked, nil, warning)
	if warning != "" {
		a.Log.Warn("lease revoked with a warning", append(a.facts(), "external_name", a.lease.ExternalName(), "warning", warning)...)
		return
	}
	a.Log.Info("lease revoked", a.facts()...)
}

func (a *attempt) fail(ctx context.Context, cause error) {
	var conf lease.MountConfig
	if a.mount != nil {
		conf = a.mount.Config
	}

	// Attempts that were throttled or had to wait do not lengthen the pause after a real failure.
	waiting := backend.IsWaiting(cause) || backend.IsThrottled(cause)
	earlier := a.lease.Ending.Attempts
	if !waiting {
		earlier -= int(a.lease.Ending.Waits)
	}
	retryAfter := retryPause(conf.WithDefaults(), earlier, a.Rand(), cause)
	if a.retryAtOnce {
		retryAfter = 0
	}

	a.State.Read(func(v *fsm.View) { waiting = waiting && v.FeatureLevel() >= feature.LockWaits })
	res, err := a.record(ctx, &command.Fail{Id: a.lease.ID, Claim: a.lease.Ending.Claim, Error: lease.CauseText(cause),
		RetryAfter: int64(retryAfter), Permanent: backend.IsPermanent(cause) && !a.retryAtOnce, Waiting: waiting})
	if err != nil {
		a.unrecorded(err)
		return
	}
	if a.retryAtOnce && res.Lease != nil && res.Lease.Status == lease.Irrevocable {
		_, _ = a.commit(ctx, &command.RetryRevocations{Namespace: a.lease.Namespace, Ids: []string{a.lease.ID}}) // else in an hour
	}
	result := resultFailed
	if res.Count > 0 {
		result = resultAbandoned
	}
	a.metrics.settled(*a, result, a.Now())
	facts := append(a.facts(), "err", lease.CauseText(cause))
	switch now := res.Lease; {
	case res.Count > 0:
		a.recordAttempt(ctx, audit.Forgotten, nil, lease.CauseText(cause))
		a.Log.Warn("lease abandoned by force: its credential may still exist", append(facts, "external_name", a.lease.ExternalName())...)
	case now.Status == lease.Irrevocable && a.lease.Status != lease.Irrevocable:
		a.recordAttempt(ctx, audit.Irrevocable, now, lease.CauseText(cause))
		a.Log.Error("lease is irrevocable", append(facts, "next_attempt", now.Ending.NextAttempt.Std())...)
	default:
		a.recordAttempt(ctx, audit.RevokeFailed, now, lease.CauseText(cause))
		a.Log.Warn("revocation failed", append(facts, "next_attempt", now.Ending.NextAttempt.Std())...)
	}
}

// record proposes an outcome until it is in the log, or has no effect because a newer claim has replaced this one. Repeating it
// is harmless, since it contains the number of its claim. It gives up when the claim has timed out: another attempt is due then
// anyway.
func (a *attempt) record(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	end := a.Now().Add(a.timeout)
	pauses := backoff.New(firstPause, longPause)
	for {
		res, err := a.commit(ctx, cmd)
		if err == nil || !isUnknown(err) || a.Now() >= end {
			return res, err
		}
		if sleep.For(ctx, pauses.Next()) != nil {
			return res, err
		}
	}
}

func (a *attempt) unrecorded(err error) {
	a.Log.Info("the outcome of an attempt was not recorded", append(a.facts(), "err", err)...)
}

func (a *attempt) facts() []any {
	path := a.lease.MountID
	if a.mount != nil {
		path = a.mount.Path
	}
	return []any{"lease_id", a.lease.ID, "mount", path, "cause", a.lease.Ending.Cause, "attempt", a.lease.Ending.Attempts + 1}
}

// jitteredPause returns the pause before the next attempt if failures attempts failed before the last one. It grows exponentially up
// to a maximum, with full jitter (chance in [0, 1)), so that leases which failed together are not retried together.
func jitteredPause(conf lease.MountConfig, failures int, chance float64) time.Duration {
	return time.Duration(chance * float64(backoff.Delay(conf.RevokeBackoff, conf.RevokeBackoffMax, failures)))
}
