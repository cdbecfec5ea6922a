package lessor

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/revocation"
)

// Job returns a revocation job of a namespace that is in progress or finished recently.
func (l *Lessor) Job(ns string, id uint64) (*lease.Job, error) {
	var j *lease.Job
	l.replica.Read(func(v *fsm.View) { j = v.Job(id) })
	if j == nil || j.Selector.Namespace != ns {
		return nil, lease.Errorf(lease.NotFound, "no revocation job %d: it never existed, or it finished long ago", id)
	}
	return j, nil
}

// Jobs returns the newest limit revocation jobs of a namespace, newest first. Zero means all.
func (l *Lessor) Jobs(ns string, limit int) []*lease.Job {
	return l.jobsOf(ns, limit, func(*lease.Job) bool { return true })
}

// JobsWithoutExpiries is Jobs without those that have finished the expiry of a token. Every login leaves one, so they bury the others.
func (l *Lessor) JobsWithoutExpiries(ns string, limit int) []*lease.Job {
	return l.jobsOf(ns, limit, func(j *lease.Job) bool { return j.Cause != lease.CauseTokenExpired || j.State != lease.JobFinished })
}

func (l *Lessor) jobsOf(ns string, limit int, wanted func(*lease.Job) bool) []*lease.Job {
	var jobs []*lease.Job
	l.replica.Read(func(v *fsm.View) {
		v.Jobs(func(j *lease.Job) bool {
			if j.Selector.Namespace == ns && wanted(j) {
				jobs = append(jobs, j)
			}
			return limit <= 0 || len(jobs) < limit
		})
	})
	return jobs
}

// Pace says how fast a job destroys credentials. nil leaves a setting as it is.
type Pace struct {
	Paused *bool
	Rate   *int // the maximum number of attempts a second; 0 for no limit
}

// PaceJob pauses or resumes a revocation job of a namespace, or changes its rate, and returns the job. Its leases have ended in any
// case, and attempts that are running are not stopped.
func (l *Lessor) PaceJob(ctx context.Context, ns string, id uint64, pace Pace) (*lease.Job, error) {
	// Without the lock, a change of the rate could undo a pause that is made at the same time.
	unlock, err := l.locks.Lock(ctx, "pace\x00"+ns, fmt.Sprint("pace\x00", id))
	if err != nil {
		return nil, err
	}
	defer unlock()

	j, err := l.Job(ns, id)
	if err != nil {
		return nil, err
	}

	// The command sets both values, so the one that is not given is copied from the job.
	m := &command.PaceJob{Job: id, Namespace: ns, Paused: j.Paused, Rate: uint32(j.Rate)}
	if pace.Paused != nil {
		m.Paused = *pace.Paused
	}
	if pace.Rate != nil {
		if *pace.Rate < 0 || *pace.Rate > fsm.MaxJobRate {
			return nil, lease.Errorf(lease.Invalid, "rate: %d is not between 0 and %d attempts a second", *pace.Rate, fsm.MaxJobRate)
		}
		m.Rate = uint32(*pace.Rate)
	}

	res, err := l.replica.Propose(ctx, m)
	if err != nil {
		return nil, err
	}
	return res.Job, nil
}

// PauseWarning returns a warning if a paused job keeps the credentials of a revocation from being destroyed, and otherwise "". The
// revocation is given by its job, or by its lease in the namespace ns if jobID is 0.
func (l *Lessor) PauseWarning(ns string, jobID uint64, leaseID string) (text string) {
	l.replica.Read(func(v *fsm.View) {
		if le := v.Lease(leaseID); le == nil || le.Namespace == ns {
			text = revocation.PauseWarning(v, jobID, leaseID)
		}
	})
	return text
}

// RevocationWarning returns what a target could not confirm in a revocation that has just finished, and the ID of the lease concerned; ""
// if there is no warning. The revocation is given as for PauseWarning. See fsm.View.RevocationWarning.
func (l *Lessor) RevocationWarning(ns string, jobID uint64, leaseID string) (id string, w lease.Warning) {
	l.replica.Read(func(v *fsm.View) { id, w = v.RevocationWarning(ns, jobID, leaseID) })
	return id, w
}

// maxLookForAny limits how long FoundNothing holds up the response to a revocation.
const maxLookForAny = 2 * time.Second

// FoundNothing reports whether the job that RevokeFound has opened for these criteria is known to cover no issued lease. A lease
// that it covers is either still there or counted by the job, so the job is read last.
func (l *Lessor) FoundNothing(ctx context.Context, ns string, k Criteria, jobID uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, maxLookForAny)
	defer cancel()

	countsNone := func() bool {
		j, err := l.Job(ns, jobID)
		return err == nil && j.Total == 0 && j.Selector.Orphans == nil
	}

	s := fsm.Search{Namespace: ns, Now: l.replica.Now(), Limit: 1}
	var err error
	l.replica.Read(func(v *fsm.View) { s.Criteria, s.Accessor, err = l.resolve(v, ns, k) })
	if err != nil {
		return false
	}

	// One lease that is found or counted settles the question. If the search runs out of time instead, the answer is not known.
	for leases := range find(ctx, s, l.replica.Read) {
		if len(leases) > 0 || !countsNone() {
			return false
		}
	}
	return ctx.Err() == nil && countsNone()
}
