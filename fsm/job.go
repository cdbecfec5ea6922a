package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// MaxSweep limits the leases and tokens that one Sweep command ends, so that no entry delays the others (S17).
const MaxSweep = 1024

// maxSweep is MaxSweep, except in tests.
var maxSweep = MaxSweep

// applyOpenJob opens the job that revokes a prefix, and counts the leases below that prefix.
func (c *core) applyOpenJob(r *Result, m *command.OpenJob) {
	sel := lease.Selector{Kind: lease.SelectorKind(m.Selector.GetKind()), Namespace: m.Selector.GetNamespace(),
		Value: strings.TrimSuffix(m.Selector.GetValue(), "/"), Display: m.Selector.GetDisplay()}
	if sel.Kind != lease.SelectPrefix {
		r.Err = lease.Errorf(lease.Internal, "jobs by %s are opened by their own commands", sel.Kind)
		return
	}

	r.Count = c.leases.CountPrefix(sel.Namespace, sel.Value)
	r.Job = c.openJob(sel, lease.Cause(m.Cause), m.Force)
}

// openJob opens the job that revokes everything that sel covers and that is older than this command, and returns it. If openFor finds such
// a job, that one is repeated instead. The cost does not depend on the number of leases.
func (c *core) openJob(sel lease.Selector, cause lease.Cause, force bool) *lease.Job {
	j := c.openFor(sel, cause, force)
	if j != nil {
		repeatJob(j, c.seq)
	} else {
		if c.jobs.Get(c.seq) != nil {
			// A job's ID is a sequence number. One command, such as an Expire, may end several tokens, and each job needs its own.
			c.seq++
		}

		j = &lease.Job{ID: c.seq, Selector: sel, Cause: cause, Force: force, State: lease.JobSweeping, Started: c.now}
		if sel.Kind == lease.SelectToken {
			j.TokenRoot, j.TokenCursor = sel.Value, sel.Value
		}
	}

	c.leases.Cover(sel)
	c.jobs.Put(j, c.now)
	c.host.wakeUp()
	return j
}

// openFor returns a copy of the open job with the same selector and the same effect, or nil. Only the jobs of prefixes, searches, mounts
// and namespaces are repeated. A token ends only once, and tidy jobs skip leases that have ended.
func (c *core) openFor(sel lease.Selector, cause lease.Cause, force bool) *lease.Job {
	if c.level < feature.OneJob {
		return nil
	}

	// Tainted is the job that empties a mount or namespace. It is 0 once that is in use again, so a new job is needed then.
	var ids []uint64
	switch sel.Kind {
	case lease.SelectPrefix:
		ids = c.jobs.OfPrefix(sel.Namespace, sel.Value)
	case lease.SelectFound:
		// An open job may not cover the same namespaces below.
		if c.level >= feature.RepeatedSearches && sel.Orphans == nil {
			ids = c.jobs.OfSearch(sel.Namespace, *sel.Criteria)
		}
	case lease.SelectMount:
		if m, ok := c.mounts.Get(sel.Value); ok {
			ids = []uint64{m.Tainted}
		}
	case lease.SelectNamespace:
		if ns, ok := c.mounts.Namespace(sel.Value); ok {
			ids = []uint64{ns.Tainted}
		}
	}

	// The newest job is preferred. A paused job of a prefix or a search is not repeated, since it would hold back the leases that were
	// issued since.
	takesNewLeases := sel.Kind == lease.SelectPrefix || sel.Kind == lease.SelectFound
	for _, id := range slices.Backward(ids) {
		j := c.jobs.Edit(id)
		if j == nil || (j.Paused && takesNewLeases && c.level >= feature.FirmPauses) {
			continue
		}
		if j.State != lease.JobFinished && j.Cause == cause && j.Force == force {
			return j
		}
	}
	return nil
}

// repeatJob makes an open job cover everything that is older than the command seq, and try all of it again. Its recorded failure is
// reset, since it belongs to the earlier requests.
func repeatJob(j *lease.Job, seq uint64) {
	j.RepeatedBy = seq
	j.FailedLease, j.Error, j.FailedAt = "", "", 0

	// A job that is still sweeping begins the next round when it has finished this one; see sweep.finish.
	if j.State != lease.JobSweeping {
		j.State = lease.JobSweeping
		nextRound(j)
	}
}

// applySweep makes the next step of a job that is still marking leases.
func (c *core) applySweep(r *Result, m *command.Sweep) {
	if r.Err = c.mayEnd(m.Epoch); r.Err != nil {
		return
	}

	j := c.jobs.Edit(m.Job)
	if j == nil || j.State != lease.JobSweeping {
		r.Err = lease.ErrChanged
		return
	}

	s := sweep{c: c, j: j, budget: min(int(m.Limit), maxSweep)}
	s.run()
	r.Count, r.Job = s.ended, j

	// Raft keeps the results of its last entries. A repeated job often ends nothing, and must not leave the room for a whole step there.
	if len(s.endedLeases) > 0 {
		r.Ended = s.endedLeases
	}

	// A mount or namespace whose last lease went while the job was still sweeping was left in place until now.
	c.jobs.Put(j, c.now)
	if j.State != lease.JobSweeping {
		c.dropIfEmpty(j.Selector)
	}
}

// dropIfEmpty removes or moves the mount or namespace that a job has swept, if no leases are left.
func (c *core) dropIfEmpty(sel lease.Selector) {
	switch sel.Kind {
	case lease.SelectMount:
		if mount, ok := c.mounts.Get(sel.Value); ok {
			c.dropEmptyMount(mount)
		}
	case lease.SelectNamespace:
		if ns := c.mounts.Closing(sel.Value); ns != nil {
			c.dropEmptyNamespace(ns)
		}
	}
}

// Job returns a revocation job that is open or finished recently, or nil.
func (v *View) Job(id uint64) *lease.Job { return v.c.jobs.Get(id) }

// Jobs calls fn with all jobs, newest first.
func (v *View) Jobs(fn func(*lease.Job) bool) { v.c.jobs.Descend(fn) }

// OpenJobs returns the jobs that have not finished, oldest first, at most limit.
func (v *View) OpenJobs(limit int) []*lease.Job { return firstJobs(v.c.jobs.Open, limit) }

// SweepingJobs returns the jobs that are still marking leases, oldest first, at most limit.
func (v *View) SweepingJobs(limit int) []*lease.Job { return firstJobs(v.c.jobs.Sweeping, limit) }

// SweepingJobsFrom calls fn with the jobs that are still marking leases, oldest first, from the ID from on, while it returns true.
func (v *View) SweepingJobsFrom(from uint64, fn func(*lease.Job) bool) {
	v.c.jobs.SweepingFrom(from, fn)
}

// firstJobs returns the first jobs of a sequence, at most limit, which must be positive.
func firstJobs(all iter.Seq[*lease.Job], limit int) (first []*lease.Job) {
	all(func(j *lease.Job) bool {
		first = append(first, j)
		return len(first) < limit
	})
	return first
}

// JobCounts counts the stored revocation jobs by state.
func (v *View) JobCounts() map[lease.JobState]int {
	sweeping, revoking, finished := v.c.jobs.Counts()
	return map[lease.JobState]int{lease.JobSweeping: sweeping, lease.JobRevoking: revoking, lease.JobFinished: finished}
}
