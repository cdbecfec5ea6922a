package expiration

import (
	"maps"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// Retry makes leases of an endpoint due before their time.
type Retry struct {
	lease.Endpoint
	Cmd *command.RetryRevocations // nil: no leases are left

	// Walk is set on a step of the walk over all waiting leases. From and After are its position after this step, and Last marks
	// the last step.
	Walk, Last bool
	From       lease.Time
	After      string
}

// planTargets plans for targets that do not respond, and for those that respond again.
func planTargets(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress) {
	for _, e := range slices.SortedFunc(maps.Keys(busy.Targets), lease.Endpoint.Compare) {
		t, m := busy.Targets[e], v.Mount(e.MountID)
		if m == nil {
			continue
		}
		if t.Open {
			todo.wakeAt(now, t.ProbeAt)
		}
		todo.wakeAt(now, t.throttle.until)
		if todo.Report == nil && !busy.Reporting {
			todo.Report = report(t, m, e.Connection)
		}
		if todo.Retry != nil || busy.Retrying {
			continue
		}
		switch {
		case t.Recovering:
			todo.Retry = walk(v, m, e, t)
		case t.Open && now >= t.ProbeAt && busy.Calls[e] == 0 && !m.IsFrozen(now):
			todo.Retry = earlyProbe(now, v, e)
		}
	}
}

// report returns the command that records a change of a target's health in the state, nil if there is none. A recovery is
// recorded only when all waiting leases are due, so that a leader that takes over before that starts again with a probe.
func report(t *Target, m *lease.Mount, connection string) *command.SetMountHealth {
	switch down := m.DownAt(connection); {
	case t.Open && down == nil:
		return &command.SetMountHealth{Id: m.ID, Connection: connection, Error: t.err}
	case !t.Open && !t.Recovering && down != nil:
		return &command.SetMountHealth{Id: m.ID, Connection: connection}
	}
	return nil
}

// earlyProbe makes an irrevocable lease due as a probe if nothing else is due or will be soon. Otherwise a recovery would be
// noticed up to an hour late.
func earlyProbe(now lease.Time, v *fsm.View, e lease.Endpoint) *Retry {
	var first *lease.Lease
	v.Attempts(e, 0, "", func(l *lease.Lease) bool {
		if l.Ending.Claim == 0 {
			first = l
		}
		return first == nil
	})
	if first == nil || first.Status != lease.Irrevocable || first.Ending.NextAttempt <= now {
		return nil
	}
	return &Retry{Endpoint: e, Cmd: &command.RetryRevocations{Namespace: first.Namespace, Ids: []string{first.ID}}}
}

// walk returns the next step of the walk that makes all waiting leases due after a target has recovered: those that failed during
// the outage, and those that became irrevocable before it.
func walk(v *fsm.View, m *lease.Mount, e lease.Endpoint, t *Target) *Retry {
	r := &Retry{Endpoint: e, Walk: true, Last: true, From: t.From, After: t.After}
	cmd := &command.RetryRevocations{Namespace: m.Namespace}
	size, scanned := 0, 0
	v.Attempts(e, t.From, t.After, func(l *lease.Lease) bool {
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
