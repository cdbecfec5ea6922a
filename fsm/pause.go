package fsm

import (
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// MaxJobRate is the maximum rate of a job, in attempts a second.
const MaxJobRate = 1_000_000

// applyPaceJob pauses or resumes a job, or changes its rate. The job then goes through its leases again to schedule their next attempts,
// but covers no more leases than before. Attempts that are running are not stopped.
func (c *core) applyPaceJob(r *Result, m *command.PaceJob) {
	j := c.jobs.Edit(m.Job)
	switch {
	case j == nil || j.Selector.Namespace != m.Namespace:
		r.Err = lease.Errorf(lease.NotFound, "no revocation job %d: it never existed, or it finished long ago", m.Job)
	case j.State == lease.JobFinished:
		r.Err = lease.Errorf(lease.Conflict, "revocation job %d has finished", m.Job)
	case m.Rate > MaxJobRate:
		r.Err = lease.Errorf(lease.Invalid, "the rate of a job is at most %d attempts a second", MaxJobRate)
	}
	if r.Err != nil {
		return
	}

	if j.Paused != m.Paused || j.Rate != int(m.Rate) {
		j.Paused, j.Rate = m.Paused, int(m.Rate)
		j.NextSlot, j.RateUsed = c.now, 0
		if j.State == lease.JobRevoking {
			j.State = lease.JobSweeping
		}
		nextRound(j)
		c.jobs.Put(j, c.now)
		c.host.wakeUp()
	}
	r.Job = j
}

// pace schedules the next attempt at a lease that a job has reached: it suspends the lease if a pause holds it, and otherwise gives it the
// job's next slot. In that case the job must have a rate.
func (c *core) pace(rec *leases.Record, j *lease.Job) {
	e := rec.Lease.Ending
	switch {
	// A lease that needs no attempt or has a running one is left alone. So is one that waits for its creator: if a pause still holds it
	// when it is due, applyClaim suspends it.
	case e == nil || rec.Lease.Kind != lease.Target || e.Claim != 0 || awaitsCreator(rec.Lease, c.now):
	case j.Paused, c.pausedBy(rec.Lease) != nil:
		c.suspend(rec)

	default:
		c.schedule(rec, max(j.NextSlot, e.NextAttempt))
		j.NextSlot = max(j.NextSlot, c.now).Add(time.Second / time.Duration(j.Rate))
	}
}

// rateBurst is how far a job's attempts may get ahead of its rate. It allows for claims that come a little late, and so close together.
const rateBurst = 250 * time.Millisecond

// postpone counts an attempt at a lease towards the rate of its job. If the rate is used up, it gives the lease the job's next slot
// instead, and returns true. That happens when slots have passed unused, as in an outage or a freeze, and many leases are due at once.
//
// Being late is not enough: at a target that is slower than the rate, all leases are late, and they would be postponed for ever.
func (c *core) postpone(rec *leases.Record) bool {
	if c.level < feature.SteadyRates || !rec.Lease.Ending.Paced {
		return false
	}
	j := c.slowestJob(rec.Lease.Ending)
	if j == nil {
		return false
	}

	usedUp := j.RateUsed > c.now.Add(rateBurst)
	if usedUp {
		j.NextSlot = max(j.NextSlot, j.RateUsed)
		c.pace(rec, j)
	} else {
		j.RateUsed = max(j.RateUsed, c.now).Add(time.Second / time.Duration(j.Rate))
	}

	c.jobs.Put(j, c.now)
	return usedUp
}

// slowestJob returns a copy of the job with the lowest rate among those that count a lease, nil if none has a rate.
func (c *core) slowestJob(e *lease.Ending) *lease.Job {
	var slowest *lease.Job
	for _, id := range append([]uint64{e.Job}, e.OtherJobs...) {
		if j := c.jobs.Get(id); j != nil && j.Rate > 0 && (slowest == nil || j.Rate < slowest.Rate) {
			slowest = j
		}
	}

	if slowest == nil {
		return nil
	}
	return c.jobs.Edit(slowest.ID)
}

// schedule sets the time of a lease's next attempt on behalf of a job's pace. The time 0 suspends the lease.
func (c *core) schedule(rec *leases.Record, at lease.Time) {
	l := cloneEnded(rec.Lease)
	l.Ending.NextAttempt = at
	l.Ending.Paced = true
	c.replace(rec, l)
}

// maxPauseScan is the maximum number of leases that are looked at to find out whether a pause holds any of those that a job revokes.
const maxPauseScan = 10_000

// pausedBy returns a job whose pause holds back a lease, nil if there is none.
func (c *core) pausedBy(l *lease.Lease) *lease.Job {
	if !c.jobs.AnyPaused() || l.Kind != lease.Target {
		return nil
	}

	// Below this level, a lease is held only if all jobs that count it are paused.
	if c.level < feature.FirmPauses {
		return c.jobs.PausedByAll(l.Ending)
	}

	// A job holds the leases that it counts. While it is still marking, it also holds those that it is certain to reach.
	var paused *lease.Job
	c.jobs.Paused(func(j *lease.Job) bool {
		counted := l.Ending != nil && l.Ending.CountedBy(j.ID)
		if counted || (j.State == lease.JobSweeping && reaches(j, l)) {
			paused = j
		}
		return paused == nil
	})
	return paused
}

// reaches reports whether the sweep of a job is certain to find a lease by its ID, even if the lease has ended before.
func reaches(j *lease.Job, l *lease.Lease) bool {
	return l.Seq < j.Covers() && jobs.FindsAgain(j.Selector, l)
}

// suspend suspends a lease that has ended if a paused job holds it, and reports whether it did.
func (c *core) suspend(rec *leases.Record) bool {
	if c.pausedBy(rec.Lease) == nil {
		return false
	}
	c.schedule(rec, 0)
	return true
}

// PausedBy returns a job whose pause keeps the credential of a lease from being destroyed, nil if there is none. It also returns nil while
// an attempt is running, which no pause stops.
func (v *View) PausedBy(l *lease.Lease) *lease.Job {
	if l.Ending != nil && l.Ending.Claim != 0 {
		return nil
	}
	return v.c.pausedBy(l)
}

// PauseBlocking returns a paused job that holds a lease which j has found, nil if it finds none within maxPauseScan leases. It may be j
// itself.
func (v *View) PauseBlocking(j *lease.Job) *lease.Job {
	if !v.c.jobs.AnyPaused() || !v.c.jobs.HasSuspended(j.ID) {
		return nil
	}
	if j.Paused {
		return j
	}

	s := pauseScan{v: v, wanted: func(*lease.Lease) bool { return true }}
	s.suspendedOf(j.ID, "")
	return s.found
}

// PauseCovering returns a paused job that holds any lease which j covers, nil if it finds none. Unlike PauseBlocking, it also looks at the
// leases which j has not found yet, or skips because they have ended. It may miss them among very many others.
func (v *View) PauseCovering(j *lease.Job) *lease.Job {
	c, sel := v.c, j.Selector
	if paused := v.PauseBlocking(j); paused != nil || !c.jobs.AnyPaused() {
		return paused
	}

	s := pauseScan{v: v, wanted: func(l *lease.Lease) bool {
		k := sel.CriteriaIn(l.Namespace)
		return reaches(j, l) || (k != nil && c.matches(l, k))
	}}

	// The scans begin where the first lease of j can be.
	namespace, from := c.mounts.BeginOf(sel)
	c.jobs.Paused(func(paused *lease.Job) bool {
		s.suspendedOf(paused.ID, from)

		// A paused job that is still marking may not have suspended all its leases yet.
		if s.found == nil && paused.State == lease.JobSweeping {
			_, own := c.mounts.BeginOf(paused.Selector)
			c.leases.Ascend(namespace, max(from, own), s.look)
		}
		return s.found == nil && s.looked < maxPauseScan
	})
	return s.found
}

// pauseScan looks for a lease that is wanted and paused.
type pauseScan struct {
	v      *View
	wanted func(*lease.Lease) bool // reports whether a lease is of interest
	looked int                     // the number of leases looked at so far
	found  *lease.Job              // the job that holds the lease that was found; nil if there is none yet
}

// look checks one lease, and reports whether the scan should go on.
func (s *pauseScan) look(l *lease.Lease) bool {
	s.looked++
	if s.wanted(l) {
		s.found = s.v.PausedBy(l)
	}
	return s.found == nil && s.looked < maxPauseScan
}

// suspendedOf looks at the suspended leases of a job, from an ID on. The index that it uses has some of the job's other leases too.
func (s *pauseScan) suspendedOf(job uint64, from string) {
	s.v.c.jobs.EachUnmatched(job, from, func(id string) bool { return s.look(s.v.c.leases.Get(id).Lease) })
}
