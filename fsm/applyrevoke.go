package fsm

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// applyRevoke ends the leases that a request names. Unknown IDs, and those of other namespaces, are skipped, since revoking is
// idempotent.
func (c *core) applyRevoke(r *Result, m *command.Revoke) {
	for _, id := range m.Ids {
		rec := c.leases.Get(id)
		if m.Caller != "" && (rec == nil || rec.Lease.Namespace == m.Namespace) {
			c.release(id, m.Caller)
		}
		if rec == nil || rec.Lease.Namespace != m.Namespace {
			continue
		}
		if job := c.end(rec, lease.Cause(m.Cause), 0, m.Force); job != nil {
			r.Job = job
		}
		if c.leases.Get(id) == rec {
			c.requestRetry(rec.Lease, maxRequestedRetriesEach)
		}
		r.Count++
	}
}

// MaxRetry is the maximum number of leases in one RetryRevocations command.
const MaxRetry = 1024

var maxRetry = MaxRetry

// applyRetryRevocations makes leases that are being revoked due for their next attempt. Their failures are not reset, and an
// irrevocable lease stays irrevocable until an attempt succeeds.
func (c *core) applyRetryRevocations(r *Result, m *command.RetryRevocations) {
	if len(m.Ids) > maxRetry {
		r.Err = lease.Errorf(lease.Invalid, "%d leases cannot be retried at once: name at most %d", len(m.Ids), maxRetry)
		return
	}
	limit := 1
	if len(m.Ids) == 1 {
		limit = maxRequestedRetriesEach
	}
	for _, id := range m.Ids {
		rec := c.leases.Get(id)
		if rec == nil || rec.Lease.Namespace != m.Namespace || rec.Lease.Kind != lease.Target || rec.Lease.Ending == nil ||
			rec.Lease.Ending.Claim != 0 || awaitsCreator(rec.Lease, c.now) || jobs.IsSuspended(rec.Lease) {
			continue
		}
		r.Count++
		if rec.Lease.Ending.NextAttempt > c.now { // a lease that is already due keeps its place
			l, e := *rec.Lease, *rec.Lease.Ending
			e.NextAttempt, e.Paced = c.now, false
			l.Ending = &e
			c.replace(rec, &l)
		}
		c.requestRetry(rec.Lease, limit)
	}
}

// applyExpire ends leases that are past their end. A lease that was renewed after the leader's decision has another generation,
// and is skipped.
func (c *core) applyExpire(r *Result, m *command.Expire) {
	if r.Err = c.mayEnd(m.Epoch); r.Err != nil {
		return
	}
	for _, ref := range m.Leases {
		rec := c.leases.Get(ref.Id)
		if rec == nil || rec.Lease.Ending != nil || uint64(rec.Lease.Generation) != ref.Generation || !rec.Lease.Expired(c.now) {
			continue
		}
		cause := lease.CauseExpired
		if rec.Lease.Status == lease.Pending {
			cause = lease.CauseAbandoned
		}
		mount, _ := c.mounts.Get(rec.Lease.MountID)
		if job := c.end(rec, cause, 0, false); job != nil {
			r.Job = job
		}
		r.Ended = append(r.Ended, EndedLease{Lease: rec.Lease, Mount: mount, Gone: rec.Lease.Ending == nil})
		r.Count++
	}
}

// end ends one lease. A plain lease is removed. The lease of a token also ends the token; if other things depend on the token, a
// job of its own revokes them and is returned. A lease with a target is due for its first attempt, and one that is already being
// revoked is tried again at once, unless its creator may still be at work. job is a job that counts the lease, 0 for none.
func (c *core) end(rec *leases.Record, cause lease.Cause, job uint64, force bool) *lease.Job {
	l := rec.Lease
	switch {
	case l.Kind == lease.OfToken:
		if l.Ending != nil {
			return nil // the token's own job removes it
		}
		if cause == lease.CauseExpired {
			cause = lease.CauseTokenExpired
		}
		return c.endToken(c.tokens.Get(l.Owner), cause, force, false)
	case l.Kind == lease.Plain:
		c.host.activity.countEnd(l, cause)
		c.noteGone(l, cause, journal.Revoked, "")
		c.remove(rec)
	case l.Ending != nil:
		c.retryNow(rec, cause, job, force)
	default:
		c.host.activity.countEnd(l, cause)
		next := *l
		next.Status, next.Fence = lease.Revoking, lease.Fence(c.seq)
		next.Ending = &lease.Ending{Cause: cause, Since: c.now, Force: force, Job: job, NextAttempt: c.firstAttempt(l, cause),
			Requester: c.rememberRequester(l)}
		c.replace(rec, &next)
		c.note(journal.Revoking, &next)
	}
	return nil
}

// firstAttempt returns when the first attempt to destroy the credential of a lease that ends now may be made. The creator of an
// intent may still be at work. A target that is asked too early reports that there is nothing to destroy, and a credential that
// is created afterwards would stay for ever. So an intent waits until its creator abandons it, or until its deadline (S8, S12).
func (c *core) firstAttempt(l *lease.Lease, cause lease.Cause) lease.Time {
	if l.Status == lease.Pending && !cause.Unfinished() && c.level >= feature.WaitingIntents {
		return max(l.ExpireTime, c.now)
	}
	return c.now
}

// awaitsCreator reports whether an ended lease waits for its creator. Nothing else delays a first attempt.
func awaitsCreator(l *lease.Lease, now lease.Time) bool {
	e := l.Ending
	return e != nil && e.Attempts == 0 && e.Claim == 0 && e.NextAttempt > now && !e.Paced
}

// retryNow makes a lease that is being revoked due at once. It does not if an attempt is running, or if the creator may still be
// at work and is not the one that ends the lease.
func (c *core) retryNow(rec *leases.Record, cause lease.Cause, job uint64, force bool) {
	l, e := *rec.Lease, *rec.Lease.Ending
	e.Force = e.Force || force
	if e.Claim == 0 && (cause == lease.CauseAbandoned || !awaitsCreator(rec.Lease, c.now)) {
		e.NextAttempt, e.Paced = c.now, false
	}
	switch {
	case job == 0 || e.CountedBy(job):
	case e.Job != 0 && c.level >= feature.OneJob:
		e.OtherJobs = append(slices.Clone(e.OtherJobs), job)
	default:
		c.jobs.Leave(&e, job, c.now)
		e.Job = job
	}
	l.Ending = &e
	c.replace(rec, &l)
}

// applyClaim claims due leases for one attempt each, except those of frozen mounts. The claim's number is the fencing index,
// which is sent to the target, and outcomes must contain it (S14).
func (c *core) applyClaim(r *Result, m *command.Claim) {
	if r.Err = c.mayEnd(m.Epoch); r.Err != nil {
		return
	}
	for _, id := range m.Ids {
		rec := c.leases.Get(id)
		if rec == nil || rec.Lease.Kind != lease.Target || rec.Lease.Ending == nil ||
			rec.Lease.Ending.NextAttempt > c.now || c.mounts.IsFrozen(rec.Lease.MountID, c.now) ||
			jobs.IsSuspended(rec.Lease) || c.suspend(rec) {
			continue
		}
		c.keys.ForgetDoneCreators(id, c.now)
		l, e := *rec.Lease, *rec.Lease.Ending
		e.Claim, e.Paced, e.NextAttempt = c.seq, false, c.now.Add(time.Duration(max(m.Timeout, 1)))
		l.Ending, l.Fence = &e, lease.Fence(c.seq)
		c.replace(rec, &l)
		r.Leases = append(r.Leases, &l)
	}
}

func (c *core) applyFinish(r *Result, m *command.Finish) {
	rec := c.leases.ClaimedBy(m.Id, m.Claim)
	if rec == nil {
		r.Err = lease.ErrChanged
		return
	}
	if c.waitForCreators(rec) {
		return
	}
	c.host.warnings.add(rec.Lease, lease.Warning{Text: m.Warning, Minor: m.Minor})
	c.removeRevoked(rec, journal.Revoked, m.Warning)
	r.Count = 1
}

// removeRevoked removes a lease whose revocation is complete, and counts it in its jobs.
func (c *core) removeRevoked(rec *leases.Record, kind journal.Kind, warning string) {
	e := rec.Lease.Ending
	c.noteGone(rec.Lease, e.Cause, kind, warning)
	c.remove(rec)
	c.keys.ForgetCreator(rec.Lease.ID)
	c.jobs.CountRevoked(e, c.now)
}

// applyFail records a failed attempt and when the next one is due. The proposer chooses the pause, because its jitter is random.
// The mount's settings determine the number of quick attempts. An attempt that only had to wait changes no status, and is repeated
// after its pause even if the lease is irrevocable.
func (c *core) applyFail(r *Result, m *command.Fail) {
	rec := c.leases.ClaimedBy(m.Id, m.Claim)
	if rec == nil {
		r.Err = lease.ErrChanged
		return
	}
	for _, a := range c.host.activity.of(rec.Lease.MountID) {
		a.Failed++
	}
	r.Lease = rec.Lease
	if rec.Lease.Ending.Force {
		c.removeRevoked(rec, journal.Forgotten, "") // dropped by force: the proposer of this command records what was left behind
		r.Count = 1
		return
	}
	l, e := *rec.Lease, *rec.Lease.Ending
	e.Attempts++
	e.Claim = 0
	e.NextAttempt = c.now.Add(time.Duration(max(m.RetryAfter, 0)))
	text := m.Error
	quick := lease.DefaultRevokeAttempts
	if mount, ok := c.mounts.Get(l.MountID); ok {
		quick = mount.Config.WithDefaults().RevokeAttempts
	}
	if m.Waiting && c.level >= feature.LockWaits {
		e.Waits++
	} else if l.Status == lease.Irrevocable || m.Permanent || e.Attempts-int(e.Waits) >= quick {
		if l.Status != lease.Irrevocable && !m.Permanent {
			text = "out of retries: " + text
		}
		l.Status = lease.Irrevocable
		e.NextAttempt = c.now.Add(lease.IrrevocableRetry)
	}
	e.Error = lease.CutError(text)
	l.Ending = &e
	c.jobs.CountFailure(&l, c.now)
	event := journal.RevokeFailed
	if l.Status == lease.Irrevocable && rec.Lease.Status != lease.Irrevocable && c.level >= feature.IrrevocableEvents {
		event = journal.Irrevocable
	}
	c.replace(rec, &l)
	c.note(event, &l)
	r.Lease = &l
}
