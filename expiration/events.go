package expiration

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
)

// Recorder writes events that no request causes, such as expiries, to the audit log. It never blocks.
type Recorder interface {
	Record(events ...audit.Event)
}

// eventOf returns an event about a lease, with the fields that all kinds have in common.
func eventOf(kind string, l *lease.Lease, mount *lease.Mount) audit.Event {
	e := audit.Event{Kind: kind, LeaseID: l.ID, Namespace: l.Namespace, Role: l.Role, ExternalName: l.ExternalName()}
	if mount != nil {
		e.Mount = audit.Mount{Path: mount.Path, Type: mount.Type, Accessor: mount.Accessor}
	}
	if l.Ending != nil {
		e.Cause = string(l.Ending.Cause)
		e.Job = l.Ending.Job
	}
	return e
}

// expectEnds keeps the audit log in order, and is called before a proposal that may end leases. The state shows that the leases have ended
// before the proposal returns, so attempts at them can begin before their ends are in the audit log. The events of such attempts wait until
// the loop calls markRecorded.
func (r *run) expectEnds() (markRecorded func()) {
	done := make(chan struct{})
	r.unrecordedEnds = append(r.unrecordedEnds, done)

	return func() {
		close(done)
		r.unrecordedEnds = slices.DeleteFunc(r.unrecordedEnds, func(c chan struct{}) bool { return c == done })
	}
}

// afterExpire calls record at once or, if an Expire is outstanding, when its result has arrived. A sweep can remove a token before the
// result of the Expire that ended it arrives, and the removal must be the token's last event.
func (r *run) afterExpire(record func()) {
	if r.busy.Expiring {
		r.unrecordedSweeps = append(r.unrecordedSweeps, record)
		return
	}
	record()
}

// recordSweeps records what afterExpire has held back.
func (r *run) recordSweeps() {
	for _, record := range r.unrecordedSweeps {
		record()
	}
	r.unrecordedSweeps = nil
}

// recordEnded writes an audit event for each lease that a command has ended. cause and job apply to leases that have no Ending.
func (r *run) recordEnded(res fsm.Result, cause lease.Cause, job uint64) {
	if r.Audit == nil || len(res.Ended) == 0 {
		return
	}

	events := make([]audit.Event, len(res.Ended))
	for i, ended := range res.Ended {
		kind := audit.Revoking
		if ended.Gone {
			kind = audit.Revoked
		}

		// A lease that was removed at once has no Ending, from which eventOf could take the cause.
		events[i] = eventOf(kind, ended.Lease, ended.Mount)
		if events[i].Cause == "" {
			events[i].Cause = string(cause)
			events[i].Job = job
		}
	}
	r.Audit.Record(events...)
}

// recordAttempt writes the audit event for the result of an attempt. after is the lease after the attempt, and is needed only if the lease
// is still there. text is the target's error or warning.
func (a *attempt) recordAttempt(ctx context.Context, kind string, after *lease.Lease, text string) {
	if a.Audit == nil {
		return
	}

	// The event for the end of the lease must come first; see expectEnds.
	for _, recorded := range a.earlierEnds {
		select {
		case <-recorded:
		case <-ctx.Done():
		}
	}

	e := eventOf(kind, a.lease, a.mount)
	e.Attempt = a.lease.Ending.Attempts + 1
	e.Error = text

	gone := kind == audit.Revoked || kind == audit.Forgotten
	if !gone {
		e.Next = after.Ending.NextAttempt.Std()
	}
	a.Audit.Record(e)
}
