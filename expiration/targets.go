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
			r.busy.Targets[m.ID] = &Target{Open: true, err: m.Down.Error}
		}
	})
}

// updateTargets adds the requested retries. It also forgets targets whose mount is gone or of which nothing is worth keeping, and
// closes the breaker if no lease is left that could be used as a probe, or the target has recovered in a freeze.
func (r *run) updateTargets(now lease.Time, v *fsm.View, requested map[string][]string) {
	for id, t := range r.busy.Targets {
		if v.Mount(id) == nil {
			delete(r.busy.Targets, id)
			continue
		}
		if !t.Open {
			if t.idle(now) && v.Mount(id).Down == nil {
				delete(r.busy.Targets, id)
			}
			continue
		}
		waiting := v.MountCounts(id).Of(lease.Revoking) + v.MountCounts(id).Of(lease.Irrevocable)
		if r.busy.Mounts[id] == 0 && (waiting == 0 || r.recoveredInFreeze(v.Mount(id), now)) {
			t.responded(now)
			continue
		}
		t.RequestedRetries = append(t.RequestedRetries, requested[id]...)
		t.RequestedRetries = slices.DeleteFunc(t.RequestedRetries, func(id string) bool { return !waits(v.Lease(id), now) })
		t.RequestedRetries = t.RequestedRetries[:min(len(t.RequestedRetries), maxRequestedRetries)]
	}
}

// recoveredInFreeze goes by the last call of any kind, since a frozen mount has no revocation that could be a probe.
func (r *run) recoveredInFreeze(m *lease.Mount, now lease.Time) bool {
	if !m.IsFrozen(now) || m.Down == nil {
		return false
	}
	last, _ := r.Backends.Calls().Last(m.ID)
	return last.Result == backend.CallOK && last.Time > m.Down.Since
}

// begin records that the attempt at a claimed lease begins.
func (r *run) begin(c Claim) {
	if c.Rated {
		t, now := r.target(c.Mount), r.Now()
		t.Calls.add(now, 1)
		if !r.busy.lockOut(c.Mount).Counted[c.ID] {
			t.Credentials.add(now, 1)
		}
	}
	if lo := r.busy.LockOuts[c.Mount]; lo != nil {
		lo.Yield = false
		delete(lo.Counted, c.ID)
	}
	if c.Probe {
		r.target(c.Mount).beginProbe(c.ID, r.Now())
	}
}

func (r *run) target(mount string) *Target {
	t := r.busy.Targets[mount]
	if t == nil {
		t = new(Target)
		r.busy.Targets[mount] = t
	}
	return t
}

// allowEarlyProbes allows one early probe each time that a connection which was down responds to any call, such as an issuance or
// the test of an idle connection. Other successes prove nothing: they may be of another connection, or only revocations may fail.
func (r *run) allowEarlyProbes(now lease.Time) {
	for id, t := range r.busy.Targets {
		if !t.Open || now < t.quietUntil || r.busy.Mounts[id] > 0 { // an attempt from before the recovery may still fail
			continue
		}
		if at := r.Backends.Calls().Recovered(id); at > t.recovered {
			t.recovered, t.EarlyProbe = at, true
		}
	}
}

// noteOutcome updates what is known about the target after an attempt.
func (r *run) noteOutcome(out outcome) {
	if out.mount == nil || out.verdict != fails && r.busy.Targets[out.mount.ID] == nil {
		return
	}
	t := r.target(out.mount.ID)
	switch t.noteOutcome(r.Now(), out, r.Rand()) {
	case opened:
		r.Log.Warn("a target does not respond: revocations of its mount are paused", "mount", out.mount.Path, "failures", t.failures,
			"err", t.err, "next_probe", t.ProbeAt.Std())
	case closed:
		r.Log.Info("a target responds again: revocations of its mount resume", "mount", out.mount.Path)
	}
}

// retry makes leases due. If the outcome is unknown, the next plan contains the same step again.
func (r *run) retry(ctx context.Context, step *Retry) {
	t := r.busy.Targets[step.Mount]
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
