package expiration

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
)

// takeOver prepares the run at the beginning of a leadership.
func (r *run) takeOver() {
	// Retries that were requested under the last leader are dropped: either they were served, or users repeat them.
	r.State.TakeRequestedRetries()

	// A target that the last leader recorded as down is probed before all of its waiting leases are tried.
	r.State.Read(func(v *fsm.View) {
		for _, m := range v.DownMounts() {
			for _, outage := range m.Outages {
				e := lease.Endpoint{MountID: m.ID, Connection: outage.Connection}
				r.busy.Targets[e] = &Target{Open: true, lastError: outage.Error}
			}
		}
	})
}

// updateTargets brings what is known about the targets in line with the state, and adds the retries that were requested.
func (r *run) updateTargets(now lease.Time, v *fsm.View, requested map[lease.Endpoint][]string) {
	for e, t := range r.busy.Targets {
		// An idle target is kept while the state still has its outage, so that its recovery is reported.
		m := v.Mount(e.MountID)
		if m == nil || (t.idle() && m.DownAt(e.Connection) == nil) {
			delete(r.busy.Targets, e)
			continue
		}

		// A throttle is forgotten when its last pause is long over.
		if now >= t.throttle.until.Add(throttleMemory) {
			t.throttle = throttle{}
		}

		if !t.Open {
			continue
		}

		// No probe can close the breaker if no lease is left for one, or if the mount is frozen.
		if r.busy.Calls[e] == 0 {
			noneLeft := waitingIn(v.EndpointCounts(e)) == v.StillValid(e)
			if noneLeft || r.recoveredInFreeze(m, e, now) {
				t.closeBreaker(now)
				continue
			}
		}

		// A requested retry is dropped when its attempt has begun, or its lease is gone or no longer due.
		retries := append(t.RequestedRetries, requested[e]...)
		retries = slices.DeleteFunc(retries, func(id string) bool { return !awaitsAttempt(v.Lease(id), now) })
		t.RequestedRetries = retries[:min(len(retries), maxRequestedRetries)]
	}
}

// waitingIn returns the number of ended leases whose credentials are not destroyed yet.
func waitingIn(counts fsm.Tally) int { return counts.Of(lease.Revoking) + counts.Of(lease.Irrevocable) }

// recoveredInFreeze reports whether the target of a frozen mount has responded since its outage began. A frozen mount has no
// revocation that could be a probe, so the last call to the target decides.
func (r *run) recoveredInFreeze(m *lease.Mount, e lease.Endpoint, now lease.Time) bool {
	outage := m.DownAt(e.Connection)
	if !m.IsFrozen(now) || outage == nil {
		return false
	}

	// A revocation does not count. If one has succeeded without closing the breaker, it was already under way when that opened.
	last, _ := r.Backends.Calls().LastAt(e)
	return last.Result == backend.CallOK && last.Kind != backend.CallRevoke && last.Time > outage.Since
}

// target returns what is known about an endpoint's target, and begins a record if there is none.
func (r *run) target(e lease.Endpoint) *Target {
	t := r.busy.Targets[e]
	if t == nil {
		t = new(Target)
		r.busy.Targets[e] = t
	}
	return t
}

// probeRecovered ends the pause between probes each time that a connection which was down responds to any call, such as an issuance
// or the test of an idle connection. A success at a connection that was not down proves nothing: it may be that only revocations fail.
func (r *run) probeRecovered(now lease.Time) {
	for e, t := range r.busy.Targets {
		if !t.Open || now < t.quietUntil {
			continue
		}

		// An attempt from before the recovery may still fail and begin another pause, so the recovery is kept for after it.
		if r.busy.Calls[e] > 0 {
			continue
		}

		if at := r.Backends.Calls().Recovered(e); at > t.recoveredAt {
			t.recoveredAt = at
			t.ProbeAt = min(t.ProbeAt, now)
		}
	}
}

// noteAttempt updates what is known about the target after an attempt, and logs it if the circuit breaker has opened or closed.
func (r *run) noteAttempt(result attemptResult) {
	// A target gets its record with the first sign of trouble.
	e := result.lease.Endpoint()
	trouble := result.health == healthDown || result.health == healthThrottled
	worthKeeping := trouble || r.busy.Targets[e] != nil
	if result.mount == nil || !worthKeeping {
		return
	}

	if result.health == healthThrottled {
		now := r.Now()
		r.State.Read(func(v *fsm.View) { r.throttled.note(v, result.lease, now) })
	}

	t := r.target(e)
	change := t.noteAttempt(r.Now(), result, r.Rand())
	if result.health == healthThrottled {
		r.notePausedTurn(t.throttle.until, result)
	}

	attrs := endpointAttrs(result.name, e)
	switch change {
	case breakerOpened:
		r.Log.Warn("a target does not respond: its revocations are paused",
			append(attrs, "failures", t.failures, "err", result.name.Qualify(t.lastError), "next_probe", t.ProbeAt.Std())...)
	case breakerClosed:
		r.Log.Info("a target responds again: its revocations resume", attrs...)
	}
}

// endpointAttrs describes an endpoint of a mount for the server's log.
func endpointAttrs(name mountname.Name, e lease.Endpoint) []any {
	if e.Connection == "" {
		return []any{name.LogAttr()}
	}
	return []any{name.LogAttr(), "connection", e.Connection}
}

// retry proposes a command that makes leases due, and advances the walk if the command is a step of one. If the proposal fails, the next
// plan contains the same step again.
func (r *run) retry(ctx context.Context, step *Retry) {
	t := r.busy.Targets[step.Endpoint]
	from := t.From
	after := t.After

	advanceWalk := func() {
		// If the position has changed, another outage has begun and ended in the meantime, and has started a walk of its own.
		samePosition := t.From == from && t.After == after
		if !step.Walk || !samePosition {
			return
		}

		t.From = step.From
		t.After = step.After
		if step.Last {
			t.Recovering = false
		}
	}

	if step.Cmd == nil {
		advanceWalk()
		return
	}

	r.busy.Retrying = true
	r.propose(ctx, step.Cmd, func(_ fsm.Result, err error) {
		r.busy.Retrying = false
		if err == nil {
			advanceWalk()
		}
	})
}

// report records in the state that a target has stopped or started to respond.
func (r *run) report(ctx context.Context, health *command.SetMountHealth) {
	health.Epoch = r.Epoch()
	r.busy.Reporting = true
	r.propose(ctx, health, func(fsm.Result, error) { r.busy.Reporting = false })
}
