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
	Cmd *command.RetryRevocations // the command to propose; nil if this step of a walk has found no lease for it

	// Walk is set on a step of the walk that makes waiting leases due after an outage. From and After are the position of the walk
	// after this step, and Last marks its last step.
	Walk, Last bool
	From       lease.Time
	After      string
}

// planTargets plans for targets that do not respond, and for those that respond again. It plans at most one report and one retry, since
// only one of each may be outstanding. The tenants take turns for both.
func planTargets(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress) {
	endpointsOf := make(map[string][]lease.Endpoint)
	for _, e := range slices.SortedFunc(maps.Keys(busy.Targets), lease.Endpoint.Compare) {
		m := v.Mount(e.MountID)
		if m == nil {
			continue
		}

		tenant := lease.Tenant(v.NamespacePath(m.Namespace))
		endpointsOf[tenant] = append(endpointsOf[tenant], e)

		// The loop has to wake when the next probe is due, and when the pause of a throttle ends.
		t := busy.Targets[e]
		if t.Open {
			todo.wakeAt(now, t.ProbeAt)
		}
		todo.wakeAt(now, t.throttle.until)
	}

	if !busy.Reporting {
		todo.Report, todo.LastReport = firstInTurn(endpointsOf, busy.LastReport, func(e lease.Endpoint) *command.SetMountHealth {
			return healthReport(busy.Targets[e], v.Mount(e.MountID), e.Connection)
		})
	}

	if !busy.Retrying {
		todo.Retry, todo.LastRetry = firstInTurn(endpointsOf, busy.LastRetry, func(e lease.Endpoint) *Retry {
			return retryAt(now, v, busy, e)
		})
	}
}

// firstInTurn returns the first work that find has for an endpoint, and its tenant. It begins with the tenant after last. If there is no
// work, it returns nil and last.
func firstInTurn[T any](endpointsOf map[string][]lease.Endpoint, last string, find func(lease.Endpoint) *T) (*T, string) {
	for _, tenant := range tenantsInTurn(endpointsOf, last) {
		for _, e := range endpointsOf[tenant] {
			if work := find(e); work != nil {
				return work, tenant
			}
		}
	}
	return nil, last
}

// retryAt returns the leases of an endpoint to make due before their time, nil if there are none.
func retryAt(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint) *Retry {
	t := busy.Targets[e]
	if t.Recovering {
		return recoveryStep(v, v.Mount(e.MountID), e, t)
	}

	// A frozen mount gets no attempts, so making a lease due there would not lead to a probe.
	probeDue := t.Open && now >= t.ProbeAt && busy.Calls[e] == 0
	if probeDue && !v.Mount(e.MountID).IsFrozen(now) {
		return irrevocableProbe(now, v, e)
	}
	return nil
}

// healthReport returns the command that records a change of a target's health in the state, nil if there is none. A recovery is
// recorded only when all waiting leases are due, so that a leader that takes over before that starts again with a probe.
func healthReport(t *Target, m *lease.Mount, connection string) *command.SetMountHealth {
	recordedDown := m.DownAt(connection) != nil
	recovered := !t.Open && !t.Recovering

	switch {
	case t.Open && !recordedDown:
		return &command.SetMountHealth{Id: m.ID, Connection: connection, Error: t.lastError}
	case recovered && recordedDown:
		return &command.SetMountHealth{Id: m.ID, Connection: connection}
	}
	return nil
}

// irrevocableProbe makes the lease whose attempt is next at an endpoint due as a probe, if it is irrevocable and not due yet. Otherwise it
// returns nil. Without it, a recovery could be noticed up to an hour late where only irrevocable leases wait.
func irrevocableProbe(now lease.Time, v *fsm.View, e lease.Endpoint) *Retry {
	var firstUnclaimed *lease.Lease
	v.Attempts(e, 0, "", func(l *lease.Lease) bool {
		if l.Ending.Claim == 0 && !l.AwaitsExpiry(now) {
			firstUnclaimed = l
		}
		return firstUnclaimed == nil
	})

	l := firstUnclaimed
	if l == nil || l.Status != lease.Irrevocable || l.Ending.NextAttempt <= now {
		return nil
	}
	return &Retry{Endpoint: e, Cmd: &command.RetryRevocations{Namespace: l.Namespace, Ids: []string{l.ID}}}
}

// recoveryStep returns the next step of the walk that makes waiting leases due after a target has recovered: those that failed
// during the outage, and those that became irrevocable before it.
func recoveryStep(v *fsm.View, m *lease.Mount, e lease.Endpoint, t *Target) *Retry {
	step := &Retry{Endpoint: e, Walk: true, Last: true, From: t.From, After: t.After}
	cmd := &command.RetryRevocations{Namespace: m.Namespace}
	idBytes := 0
	scanned := 0

	v.Attempts(e, t.From, t.After, func(l *lease.Lease) bool {
		full := scanned == maxScan || len(cmd.Ids) == fsm.MaxRetry || idBytes >= maxRefBytes
		if full {
			step.Last = false
			return false
		}

		scanned++
		step.From = l.Ending.NextAttempt
		step.After = l.ID

		// A lease whose attempt is running cannot be made due. One that only waits for its turn in a job with a rate keeps that turn.
		awaitsTurn := l.Ending.Paced && l.Ending.Attempts == 0
		if l.Ending.Claim == 0 && !awaitsTurn {
			cmd.Ids = append(cmd.Ids, l.ID)
			idBytes += len(l.ID)
		}
		return true
	})

	if len(cmd.Ids) > 0 {
		step.Cmd = cmd
	}
	return step
}
