package fsm

import (
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lease"
)

// MaxJobRate is the maximum rate of a job, in attempts a second.
const MaxJobRate = 1_000_000

// applyPaceJob pauses or resumes a job, or changes its rate. The job then goes through its leases again to schedule their next
// attempts. It does not cover more than before. Attempts that are running are not stopped.
func (c *core) applyPaceJob(r *Result, m *command.PaceJob) {
	j := c.job(m.Job)
	switch {
	case j == nil || j.Selector.Namespace != m.Namespace:
		r.Err = lease.Errorf(lease.NotFound, "no revocation job %d: it never was, or it finished long ago", m.Job)
	case j.State == lease.JobFinished:
		r.Err = lease.Errorf(lease.Conflict, "revocation job %d has finished", m.Job)
	case m.Rate > MaxJobRate:
		r.Err = lease.Errorf(lease.Invalid, "the rate of a job is at most %d attempts a second", MaxJobRate)
	}
	if r.Err != nil {
		return
	}
	if j.Paused != m.Paused || j.Rate != int(m.Rate) {
		j.Paused, j.Rate, j.NextSlot = m.Paused, int(m.Rate), c.now
		if j.State == lease.JobRevoking {
			j.State = lease.JobSweeping
		}
		nextRound(j)
		c.putJob(j)
		c.host.wakeUp()
	}
	r.Job = j
}

// pace schedules the next attempt of a lease at the pace of a job that has reached it. Leases that wait for their creator are
// left alone: they are suspended when they are due.
func (c *core) pace(rec *record, j *lease.Job) {
	e := rec.Lease.Ending
	switch {
	case e == nil || rec.Lease.Kind != lease.Target || e.Claim != 0 || c.awaitsCreator(rec.Lease):
	case j.Paused, c.pausedBy(rec.Lease) != nil:
		c.suspend(rec)
	default:
		c.schedule(rec, max(j.NextSlot, e.NextAttempt))
		j.NextSlot = max(j.NextSlot, c.now).Add(time.Second / time.Duration(j.Rate))
	}
}

func (c *core) schedule(rec *record, at lease.Time) {
	l, e := *rec.Lease, *rec.Lease.Ending
	e.NextAttempt, e.Paced = at, true
	l.Ending = &e
	c.replace(rec, &l)
}
