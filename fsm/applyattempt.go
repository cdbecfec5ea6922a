package fsm

import (
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// After a lease with a target has ended, the leader makes attempts to destroy its credential. Each attempt is two commands: a Claim
// before the call to the target, and a Finish or a Fail after it.

// applyClaim claims due leases for one attempt each, and skips the others. The claim's number is the fencing index, which is sent to
// the target. The Finish or Fail of the attempt must contain it too (S14). The result counts the leases that a job's rate has postponed.
func (c *core) applyClaim(r *Result, m *command.Claim) {
	if err := c.mayEnd(m.Epoch); err != nil {
		r.Err = err
		return
	}

	for _, id := range m.Ids {
		rec := c.leases.Get(id)
		if rec == nil || !c.dueForAttempt(rec.Lease, c.now) {
			continue
		}

		// A lease that a paused job holds is not claimed but suspended, so that it is no longer due.
		suspended := c.suspend(rec)
		if suspended {
			continue
		}

		if postponed := c.postpone(rec); postponed {
			r.Count++
			continue
		}

		// Creators whose deadlines have passed cannot create anything after this attempt, so they need no further one; see applyFinish.
		c.keys.ForgetDoneCreators(id, c.now)

		// The next attempt is due when the claim times out. So the lease is claimed again if no result ever arrives.
		l := cloneEnded(rec.Lease)
		l.Fence = lease.Fence(c.seq)
		l.Ending.Claim = c.seq
		l.Ending.NextAttempt = c.now.Add(time.Duration(max(m.Timeout, 1)))
		l.Ending.Paced = false
		c.replace(rec, l)

		r.Leases = append(r.Leases, l)
	}
}

// dueForAttempt reports whether an attempt at a lease is due at now. None is while its mount is frozen or the lease is suspended.
func (c *core) dueForAttempt(l *lease.Lease, now lease.Time) bool {
	if !awaitsDestruction(l) || l.Ending.NextAttempt > now {
		return false
	}
	return !c.mounts.IsFrozen(l.MountID, now) && !jobs.IsSuspended(l)
}

// awaitsDestruction reports whether a lease has ended and has a credential at a target.
func awaitsDestruction(l *lease.Lease) bool { return l.Kind == lease.Target && l.Ending != nil }

// applyFinish records that an attempt has destroyed the credential, and removes the lease unless it needs another attempt.
func (c *core) applyFinish(r *Result, m *command.Finish) {
	rec := c.leases.ClaimedBy(m.Id, m.Claim)
	if rec == nil {
		r.Err = lease.ErrChanged
		return
	}

	// A creator that is still at work may create the credential again. So the lease stays, for another attempt when all creators
	// must have finished.
	if deadline := c.keys.CreatorDeadline(rec.Lease.ID); deadline != 0 {
		c.releaseClaim(rec, max(deadline, c.now))
		return
	}

	if m.StillValid && c.mayStayListed(rec.Lease) {
		c.keepListed(rec, m.Warning)
		r.Lease = rec.Lease
		return
	}

	// A call that removes a credential which is still valid says so by itself.
	if !m.StillValid {
		c.host.warnings.add(rec.Lease, lease.Warning{Text: m.Warning, Minor: m.Minor})
	}
	c.removeRevoked(rec, journal.Revoked, m.Warning)
	r.Count = 1
}

// releaseClaim ends the attempt at a lease without counting it, and sets the time of the next one.
func (c *core) releaseClaim(rec *leases.Record, nextAttempt lease.Time) {
	l := cloneEnded(rec.Lease)
	l.Ending.Claim = 0
	l.Ending.NextAttempt = nextAttempt
	c.replace(rec, l)
}

// removeRevoked removes a lease whose revocation is complete, and counts it in its jobs.
func (c *core) removeRevoked(rec *leases.Record, kind journal.Kind, warning string) {
	e := rec.Lease.Ending
	c.noteGone(rec.Lease, e.Cause, kind, warning)
	c.remove(rec)
	c.keys.ForgetCreator(rec.Lease.ID)
	c.jobs.CountRevoked(e, c.now)
}

// applyFail records a failed attempt and when the next one is due.
func (c *core) applyFail(r *Result, m *command.Fail) {
	rec := c.leases.ClaimedBy(m.Id, m.Claim)
	if rec == nil {
		r.Err = lease.ErrChanged
		return
	}

	for _, counts := range c.host.activity.of(rec.Lease.MountID) {
		counts.Failed++
	}

	// A lease that is revoked by force gets a single attempt. The proposer of this command reports the credential that is left behind.
	if rec.Lease.Ending.Force {
		r.Lease = rec.Lease
		r.Count = 1
		c.removeRevoked(rec, journal.Forgotten, "")
		return
	}

	l := c.afterFailure(rec.Lease, m)
	c.jobs.CountFailure(l, c.now)
	if l.Ending.WasThrottled() {
		c.host.throttled.note(l.Endpoint(), c.now)
	}

	// Only the failure that makes a lease irrevocable is an event of that kind. Later ones are ordinary failures.
	event := journal.RevokeFailed
	becameIrrevocable := l.Status == lease.Irrevocable && rec.Lease.Status != lease.Irrevocable
	if becameIrrevocable && c.level >= feature.IrrevocableEvents {
		event = journal.Irrevocable
	}

	c.replace(rec, l)
	c.note(event, l)
	r.Lease = l
}

// afterFailure returns the value that a claimed lease has after a failed attempt.
func (c *core) afterFailure(claimed *lease.Lease, m *command.Fail) *lease.Lease {
	// The proposer has chosen the pause, because its jitter is random.
	l := cloneEnded(claimed)
	e := l.Ending
	e.Attempts++
	e.Claim = 0
	e.NextAttempt = c.now.Add(time.Duration(max(m.RetryAfter, 0)))

	// Attempts that only had to wait use up none of the quick attempts.
	text := m.Error
	failures := e.Attempts - int(e.Waits)
	switch {
	case m.Waiting && c.level >= feature.LockWaits:
		// An attempt that only had to wait changes no status, and is repeated after its pause even if the lease is irrevocable.
		e.Waits++

	case l.Status == lease.Irrevocable || m.Permanent:
		l.Status = lease.Irrevocable
		e.NextAttempt = c.now.Add(lease.IrrevocableRetry)

	case failures >= c.quickAttempts(l.MountID):
		text = "out of retries: " + text
		l.Status = lease.Irrevocable
		e.NextAttempt = c.now.Add(lease.IrrevocableRetry)
	}

	e.Error = lease.CutError(text)
	return l
}

// quickAttempts returns the number of failures after which a lease of a mount becomes irrevocable.
func (c *core) quickAttempts(mountID string) int {
	if mount, ok := c.mounts.Get(mountID); ok {
		return mount.Config.WithDefaults().RevokeAttempts
	}
	return lease.DefaultRevokeAttempts
}

// MaxRetry is the maximum number of leases in one RetryRevocations command.
const MaxRetry = 1024

// maxRetry is MaxRetry, except in tests.
var maxRetry = MaxRetry

// applyRetryRevocations makes leases that are being revoked due for their next attempt. Their failures are not reset, and an
// irrevocable lease stays irrevocable until an attempt succeeds.
func (c *core) applyRetryRevocations(r *Result, m *command.RetryRevocations) {
	if len(m.Ids) > maxRetry {
		r.Err = lease.Errorf(lease.Invalid, "%d leases cannot be retried at once: name at most %d", len(m.Ids), maxRetry)
		return
	}

	// At an endpoint that is down, being due is not enough: the lease waits for its turn as a probe. If the command names one lease, that
	// one is tried out of turn. If it names many, only one for each endpoint is.
	outOfTurn := 1
	if len(m.Ids) == 1 {
		outOfTurn = maxRequestedRetriesEach
	}

	for _, id := range m.Ids {
		rec := c.leases.Get(id)
		if rec == nil || rec.Lease.Namespace != m.Namespace || !mayRetry(rec.Lease, c.now) {
			continue
		}
		r.Count++

		// A lease that is already due keeps its place in the queue.
		if rec.Lease.Ending.NextAttempt > c.now {
			l := cloneEnded(rec.Lease)
			l.Ending.NextAttempt = c.now
			l.Ending.Paced = false
			c.replace(rec, l)
		}

		c.requestRetry(rec.Lease, outOfTurn)
	}
}

// mayRetry reports whether the next attempt at a lease may be brought forward to now.
func mayRetry(l *lease.Lease, now lease.Time) bool {
	if !awaitsDestruction(l) || l.AwaitsExpiry(now) {
		return false
	}
	running := l.Ending.Claim != 0
	return !running && !awaitsCreator(l, now) && !jobs.IsSuspended(l)
}
