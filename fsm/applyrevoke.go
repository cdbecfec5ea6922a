package fsm

import (
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// applyRevoke ends the leases that a request names. It skips unknown IDs, since revoking is idempotent, and the leases of other namespaces.
func (c *core) applyRevoke(r *Result, m *command.Revoke) {
	for _, id := range m.Ids {
		rec := c.leases.Get(id)
		if rec != nil && rec.Lease.Namespace != m.Namespace {
			continue
		}

		// The holder of a lock releases it by revoking its lease. The slot may outlast the lease, so this does not need rec.
		if m.Caller != "" {
			c.release(id, m.Caller)
		}
		if rec == nil {
			continue
		}

		if job := c.end(rec, lease.Cause(m.Cause), 0, m.Force); job != nil {
			r.Job = job
		}
		r.Count++

		// A lease with a target is still there, and waits for an attempt. It was named by ID, so it is tried even if its target is down.
		if c.leases.Get(id) == rec {
			c.requestRetry(rec.Lease, maxRequestedRetriesEach)
		}
	}
}

// applyExpire ends leases that are past their end.
func (c *core) applyExpire(r *Result, m *command.Expire) {
	if err := c.mayEnd(m.Epoch); err != nil {
		r.Err = err
		return
	}

	for _, ref := range m.Leases {
		rec := c.leases.Get(ref.Id)
		if rec == nil || rec.Lease.Ending != nil {
			continue
		}

		// The leader has only proposed the expiry. A renewal that reached the log first wins, and log time decides whether the end
		// has come.
		renewedSince := uint64(rec.Lease.Generation) != ref.Generation
		if renewedSince || !rec.Lease.Expired(c.now) {
			continue
		}

		// The end of an intent is the deadline of its creator.
		cause := lease.CauseExpired
		if rec.Lease.Status == lease.Pending {
			cause = lease.CauseAbandoned
		}

		// The mount is looked up first, because it can be removed or moved with its last lease.
		mount, _ := c.mounts.Get(rec.Lease.MountID)
		if job := c.end(rec, cause, 0, false); job != nil {
			r.Job = job
		}

		// The record of a lease that was removed at once keeps its last value, which has no Ending.
		r.Ended = append(r.Ended, EndedLease{Lease: rec.Lease, Mount: mount, Gone: rec.Lease.Ending == nil})
		r.Count++
	}
}

// end ends one lease, in the way that its kind requires. job is a job that counts the lease, 0 for none. If the lease is that of a
// token on which other things depend, end returns the job that revokes them; otherwise nil.
func (c *core) end(rec *leases.Record, cause lease.Cause, job uint64, force bool) *lease.Job {
	l := rec.Lease
	switch {
	case l.Kind == lease.OfToken:
		// If the token has ended before, the job that revokes it removes the lease.
		if l.Ending != nil {
			return nil
		}
		if cause == lease.CauseExpired {
			cause = lease.CauseTokenExpired
		}
		return c.endToken(c.tokens.Get(l.Owner), cause, force, false)

	case l.Kind == lease.Plain:
		// There is no credential to destroy, so the lease is removed at once.
		c.host.activity.countEnd(l, cause)
		c.noteGone(l, cause, journal.Revoked, "")
		c.remove(rec)

	case c.staysListed(l, force):
		// Another attempt could not end the credential either.

	case l.Ending != nil:
		c.endAgain(rec, cause, job, force)

	default:
		c.beginRevoking(rec, cause, job, force)
	}
	return nil
}

// beginRevoking ends a lease with a target. The lease stays until an attempt has destroyed its credential.
func (c *core) beginRevoking(rec *leases.Record, cause lease.Cause, job uint64, force bool) {
	l := rec.Lease
	c.host.activity.countEnd(l, cause)

	next := *l
	next.Status = lease.Revoking
	next.Fence = lease.Fence(c.seq)
	next.Ending = &lease.Ending{
		Cause:       cause,
		Since:       c.now,
		Force:       force,
		Job:         job,
		NextAttempt: c.firstAttempt(l, cause),
		Requester:   c.rememberRequester(l),
	}

	c.replace(rec, &next)
	c.note(journal.Revoking, &next)
}

// firstAttempt returns when the first attempt to destroy the credential of a lease that ends now may be made.
func (c *core) firstAttempt(l *lease.Lease, cause lease.Cause) lease.Time {
	// The creator of an intent may still be at work. A target that is asked too early reports that there is nothing to destroy, and a
	// credential that is created afterwards would stay for ever. So an intent waits until its creator abandons it, or until its
	// deadline (S8, S12).
	creatorAtWork := l.Status == lease.Pending && !cause.Unfinished()
	if creatorAtWork && c.level >= feature.WaitingIntents {
		return max(l.ExpireTime, c.now)
	}
	return c.now
}

// awaitsCreator reports whether the first attempt at an ended lease waits for its creator. No field says so, but apart from a job's pace,
// nothing else delays a first attempt.
func awaitsCreator(l *lease.Lease, now lease.Time) bool {
	e := l.Ending
	if e == nil {
		return false
	}
	neverTried := e.Attempts == 0 && e.Claim == 0 && !e.StillValid
	return neverTried && e.NextAttempt > now && !e.Paced
}

// endAgain handles another revocation of a lease that is already being revoked: it adds force and the job, and makes the lease due.
func (c *core) endAgain(rec *leases.Record, cause lease.Cause, job uint64, force bool) {
	l := cloneEnded(rec.Lease)
	e := l.Ending
	if force {
		e.Force = true
	}

	// The lease is due at once, unless an attempt is running or its creator may still be at work. Here, CauseAbandoned means that it is the
	// creator who ends the lease.
	running := e.Claim != 0
	creatorAtWork := cause != lease.CauseAbandoned && awaitsCreator(rec.Lease, c.now)
	if !running && !creatorAtWork {
		// A lease that is due already keeps its place. Otherwise a caller that repeats its revocation could keep it from ever having its turn.
		isDue := e.NextAttempt != 0 && e.NextAttempt <= c.now
		if !isDue || c.level < feature.KeptTurns {
			e.NextAttempt = c.now
		}
		e.Paced = false
	}

	// Every job that covers the lease counts it. Below feature.OneJob, the newest job takes it over from the one before.
	if job != 0 && !e.CountedBy(job) {
		if e.Job != 0 && c.level >= feature.OneJob {
			e.OtherJobs = append(slices.Clone(e.OtherJobs), job)
		} else {
			c.jobs.Leave(e, job, c.now)
			e.Job = job
		}
	}

	c.replace(rec, l)
}

// cloneEnded returns a copy of an ended lease and of its Ending, for a rule to change. Stored values are immutable.
func cloneEnded(l *lease.Lease) *lease.Lease {
	clone := *l
	ending := *l.Ending
	clone.Ending = &ending
	return &clone
}
