package fsm

import (
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/internal/lease"
)

// applyClaimLockOut returns the leases whose credentials may be disabled now. It changes nothing: its place in the log shows that
// the proposer still leads, and that no freeze, pause or hold came first.
func (c *core) applyClaimLockOut(r *Result, m *command.ClaimLockOut) {
	if r.Err = c.mayEnd(m.Epoch); r.Err != nil {
		return
	}
	for _, id := range m.Ids {
		if rec := c.leases.Get(id); rec != nil && c.mayLockOut(rec.Lease, c.now) {
			r.Leases = append(r.Leases, rec.Lease)
		}
	}
}

// MayLockOut reports whether a ClaimLockOut at now would get a lease, unless the state is held.
func (v *View) MayLockOut(l *lease.Lease, now lease.Time) bool { return v.c.mayLockOut(l, now) }

// mayLockOut allows only what applyClaim would. It leaves out credentials that may still be created, because a lock-out is not ordered
// with their creation at the target.
func (c *core) mayLockOut(l *lease.Lease, now lease.Time) bool {
	e := l.Ending
	switch {
	case l.Kind != lease.Target, e == nil, e.Claim != 0, e.NextAttempt > now:
		return false
	case c.mounts.IsFrozen(l.MountID, now), jobs.IsSuspended(l), c.pausedBy(l) != nil, c.awaitsPace(e):
		return false
	}
	return !e.Cause.Unfinished() && c.creatorDeadline(l) == 0
}

// awaitsPace reports whether a lease belongs to a job with a rate, which has not scheduled it.
func (c *core) awaitsPace(e *lease.Ending) bool {
	hasRate := func(id uint64) bool {
		j := c.jobs.Get(id)
		return j != nil && j.Rate > 0
	}
	return !e.Paced && (hasRate(e.Job) || slices.ContainsFunc(e.OtherJobs, hasRate))
}
