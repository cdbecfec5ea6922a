package expiration

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// Retry makes leases of a mount due before their time.
type Retry struct {
	Mount string
	Cmd   *command.RetryRevocations // nil: no leases are left

	// Walk is set on a step of the walk over all waiting leases. From and After are its position after this step, and Last marks
	// the last step.
	Walk, Last bool
	From       lease.Time
	After      string
}

// attempts returns the leases of a mount that are to be claimed, at most slots, those that have waited longest first. While the
// circuit breaker is open, these are the leases revoked by force, which need only one attempt whatever the result, and those that
// users requested. If there are none, it is one probe.
func attempts(now lease.Time, v *fsm.View, busy *InProgress, mount string, slots int) mountQueue {
	l := mountQueue{mount: mount}
	if slots <= 0 {
		return l
	}
	scanned := 0
	v.Forced(mount, now, func(le *lease.Lease) bool {
		if !busy.has(le) {
			l.leases = append(l.leases, le)
		}
		scanned++
		return len(l.leases) < slots && scanned < maxScan
	})
	t := busy.Targets[mount]
	if t == nil || !t.Open {
		l.leases = append(l.leases, due(now, v, busy, mount, slots)...)
		slices.SortFunc(l.leases, byDue)
		l.leases = l.leases[:min(len(l.leases), slots)]
		return l
	}
	for _, id := range t.RequestedRetries {
		if le := v.Lease(id); len(l.leases) < slots && waits(le, now) && !le.Ending.Force && !busy.has(le) {
			l.leases, l.probe = append(l.leases, le), now >= t.ProbeAt
		}
	}
	if len(l.leases) > 0 || busy.Mounts[mount] > 0 {
		return l
	}
	if le := probe(now, v, busy, mount, t); le != nil {
		l.leases, l.probe = []*lease.Lease{le}, true
	}
	return l
}

func byDue(a, b *lease.Lease) int {
	return cmp.Or(cmp.Compare(a.Due(), b.Due()), cmp.Compare(a.ID, b.ID))
}

// due returns up to limit leases of a mount that are due for an attempt and not revoked by force, those that have waited longest
// first.
func due(now lease.Time, v *fsm.View, busy *InProgress, mount string, limit int) []*lease.Lease {
	if limit <= 0 {
		return nil
	}
	var found []*lease.Lease
	scanned := 0
	v.Attempts(mount, 0, "", func(l *lease.Lease) bool {
		if l.Ending.NextAttempt > now {
			return false
		}
		if !busy.has(l) {
			found = append(found, l)
		}
		scanned++
		return len(found) < limit && scanned < maxScan
	})
	return found
}

// probe returns the lease for the next probe of a target that does not respond, nil for none. It prefers a lease that was never
// tried. Any other lease has to wait until t.ProbeAt.
func probe(now lease.Time, v *fsm.View, busy *InProgress, mount string, t *Target) *lease.Lease {
	if now < t.ProbeAt && !t.EarlyProbe {
		return nil
	}
	if fresh := untried(now, v, busy, mount, t); fresh != nil {
		return fresh
	}
	if now >= t.ProbeAt {
		if oldest := due(now, v, busy, mount, 1); len(oldest) > 0 {
			return oldest[0]
		}
	}
	return nil
}

// untried returns a lease that was never tried, of the path whose turn it is. It takes the one that became due last, since the earlier
// ones may all fail for one reason that has nothing to do with the target.
func untried(now lease.Time, v *fsm.View, busy *InProgress, mount string, t *Target) (found *lease.Lease) {
	scanned, best := 0, math.MaxInt
	v.LatestAttempts(mount, now, func(l *lease.Lease) bool {
		if l.Ending.Attempts == 0 && !busy.has(l) {
			if turn := t.turn(l); turn < best {
				found, best = l, turn
			}
		}
		scanned++
		return best > 0 && scanned < maxScan
	})
	return found
}

// waits reports whether a lease is due for an attempt and none is running.
func waits(l *lease.Lease, now lease.Time) bool {
	return l != nil && l.Ending != nil && l.Ending.Claim == 0 && l.Ending.NextAttempt <= now
}

// planTargets plans for targets that do not respond, and for those that respond again.
func planTargets(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress) {
	for _, id := range slices.Sorted(maps.Keys(busy.Targets)) {
		t, m := busy.Targets[id], v.Mount(id)
		if m == nil {
			continue
		}
		if t.Open {
			todo.wakeAt(now, t.ProbeAt)
		}
		if todo.Report == nil && !busy.Reporting {
			todo.Report = report(t, m)
		}
		if todo.Retry != nil || busy.Retrying {
			continue
		}
		switch {
		case t.Recovering:
			todo.Retry = walk(v, m, t)
		case t.Open && now >= t.ProbeAt && busy.Mounts[id] == 0 && !m.IsFrozen(now):
			todo.Retry = earlyProbe(now, v, m)
		}
	}
}

// report returns the command that records a change of a target's health in the state, nil if there is none. A recovery is
// recorded only when all waiting leases are due, so that a leader that takes over before that starts again with a probe.
func report(t *Target, m *lease.Mount) *command.SetMountHealth {
	switch {
	case t.Open && m.Down == nil:
		return &command.SetMountHealth{Id: m.ID, Error: t.err}
	case !t.Open && !t.Recovering && m.Down != nil:
		return &command.SetMountHealth{Id: m.ID}
	}
	return nil
}

// earlyProbe makes an irrevocable lease due as a probe if nothing else is due or will be soon. Otherwise a recovery would be
// noticed up to an hour late.
func earlyProbe(now lease.Time, v *fsm.View, m *lease.Mount) *Retry {
	var first *lease.Lease
	v.Attempts(m.ID, 0, "", func(l *lease.Lease) bool {
		if l.Ending.Claim == 0 {
			first = l
		}
		return first == nil
	})
	if first == nil || first.Status != lease.Irrevocable || first.Ending.NextAttempt <= now {
		return nil
	}
	return &Retry{Mount: m.ID, Cmd: &command.RetryRevocations{Namespace: first.Namespace, Ids: []string{first.ID}}}
}

// walk returns the next step of the walk that makes all waiting leases due after a target has recovered: those that failed during
// the outage, and those that became irrevocable before it.
func walk(v *fsm.View, m *lease.Mount, t *Target) *Retry {
	r := &Retry{Mount: m.ID, Walk: true, Last: true, From: t.From, After: t.After}
	cmd := &command.RetryRevocations{Namespace: m.Namespace}
	size, scanned := 0, 0
	v.Attempts(m.ID, t.From, t.After, func(l *lease.Lease) bool {
		if scanned == maxScan || len(cmd.Ids) == fsm.MaxRetry || size >= maxRefBytes {
			r.Last = false
			return false
		}
		scanned++
		r.From, r.After = l.Ending.NextAttempt, l.ID
		if l.Ending.Claim == 0 {
			cmd.Ids = append(cmd.Ids, l.ID)
			size += len(l.ID)
		}
		return true
	})
	if len(cmd.Ids) > 0 {
		r.Cmd = cmd
	}
	return r
}
