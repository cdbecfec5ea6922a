package expiration

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// takeOver starts with the health that the last leader recorded: a target that was down is probed before all of its waiting
// leases are tried. Requests for retries under the last leader are dropped: they were served, or users repeat them.
func (r *run) takeOver() {
	r.State.TakeRequestedRetries()
	r.State.Read(func(v *fsm.View) {
		for _, m := range v.DownMounts() {
			for _, down := range m.Outages {
				r.busy.Targets[lease.Endpoint{MountID: m.ID, Connection: down.Connection}] = &Target{Open: true, err: down.Error}
			}
		}
	})
}

// updateTargets adds the requested retries. It also forgets targets whose mount is gone or of which nothing is worth keeping, and
// closes the breaker if no lease is left that could be used as a probe, or the target has recovered in a freeze.
func (r *run) updateTargets(now lease.Time, v *fsm.View, requested map[lease.Endpoint][]string) {
	for e, t := range r.busy.Targets {
		m := v.Mount(e.MountID)
		if m == nil || (t.idle() && m.DownAt(e.Connection) == nil) {
			delete(r.busy.Targets, e)
			continue
		}
		if now >= t.throttle.until.Add(throttleMemory) {
			t.throttle = throttle{}
		}
		if !t.Open {
			continue
		}
		if r.busy.Calls[e] == 0 && (waitingIn(v.EndpointCounts(e)) == 0 || r.recoveredInFreeze(m, e, now)) {
			t.responded(now)
			continue
		}
		t.RequestedRetries = append(t.RequestedRetries, requested[e]...)
		t.RequestedRetries = slices.DeleteFunc(t.RequestedRetries, func(id string) bool { return !waits(v.Lease(id), now) })
		t.RequestedRetries = t.RequestedRetries[:min(len(t.RequestedRetries), maxRequestedRetries)]
	}
}

// waitingIn returns the number of ended leases whose credentials are not destroyed yet.
func waitingIn(counts fsm.Tally) int { return counts.Of(lease.Revoking) + counts.Of(lease.Irrevocable) }

// recoveredInFreeze goes by the last call of any kind, since a frozen mount has no revocation that could be a probe. A revocation
// that has succeeded without closing the breaker was already under way when it opened.
func (r *run) recoveredInFreeze(m *lease.Mount, e lease.Endpoint, now lease.Time) bool {
	down := m.DownAt(e.Connection)
	if !m.IsFrozen(now) || down == nil {
		return false
	}
	last, _ := r.Backends.Calls().LastAt(e)
	return last.Result == backend.CallOK && last.Kind != backend.CallRevoke && last.Time > down.Since
}

// begin records that the attempt at a claimed lease begins.
func (r *run) begin(c Claim) {
	if c.Rated {
		used, now := r.rate(c.MountID), r.Now()
		used.Calls.add(now, 1)
		if !r.busy.lockOut(c.Endpoint).Counted[c.ID] {
			used.Credentials.add(now, 1)
		}
	}
	if lo := r.busy.LockOuts[c.Endpoint]; lo != nil {
		lo.Yield = false
		delete(lo.Counted, c.ID)
	}
	if c.Probe {
		r.target(c.Endpoint).beginProbe(c.ID, r.Now())
	}
}

func (r *run) target(e lease.Endpoint) *Target {
	t := r.busy.Targets[e]
	if t == nil {
		t = new(Target)
		r.busy.Targets[e] = t
	}
	return t
}

// probeRecovered ends the pause between probes each time that a connection which was down responds to any call, such as an issuance
// or the test of an idle connection. Other successes prove nothing: only revocations may fail.
func (r *run) probeRecovered(now lease.Time) {
	for e, t := range r.busy.Targets {
		if !t.Open || now < t.quietUntil || r.busy.Calls[e] > 0 { // an attempt from before the recovery may still fail
			continue
		}
		if at := r.Backends.Calls().Recovered(e); at > t.recovered {
			t.recovered, t.ProbeAt = at, min(t.ProbeAt, now)
		}
	}
}

// noteOutcome updates what is known about the target after an attempt.
func (r *run) noteOutcome(out outcome) {
	e := out.lease.Endpoint()
	worthKeeping := out.verdict == fails || out.verdict == throttled || r.busy.Targets[e] != nil
	if out.mount == nil || !worthKeeping {
		return
	}

	t, facts := r.target(e), endpointFacts(out.mount, e)
	switch t.noteOutcome(r.Now(), out, r.Rand()) {
	case opened:
		r.Log.Warn("a target does not respond: its revocations are paused",
			append(facts, "failures", t.failures, "err", t.err, "next_probe", t.ProbeAt.Std())...)
	case closed:
		r.Log.Info("a target responds again: its revocations resume", facts...)
	}
}

// endpointFacts describes an endpoint of m for the log.
func endpointFacts(m *lease.Mount, e lease.Endpoint) []any {
	if e.Connection == "" {
		return []any{"mount", m.Path}
	}
	return []any{"mount", m.Path, "connection", e.Connection}
}

// retry makes leases due. If the outcome is unknown, the next plan contains the same step again.
func (r *run) retry(ctx context.Context, step *Retry) {
	t := r.busy.Targets[step.Endpoint]
	from, after := t.From, t.After
	done := func() {
		if step.Walk && t.From == from && t.After == after { // no other outage has begun and ended in the meantime
			t.From, t.After, t.Recovering = step.From, step.After, t.Recovering && !step.Last
		}
	}
	if step.Cmd == nil {
		done()
		return
	}
	r.busy.Retrying = true
	r.propose(ctx, step.Cmd, func(_ fsm.Result, err error) {
		r.busy.Retrying = false
		if err == nil {
			done()
		}
	})
}

// report records in the state that a target has stopped or started to respond.
func (r *run) report(ctx context.Context, health *command.SetMountHealth) {
	health.Epoch = r.Epoch()
	r.busy.Reporting = true
	r.propose(ctx, health, func(fsm.Result, error) { r.busy.Reporting = false })
}
