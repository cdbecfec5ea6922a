// Package jobs is the table of revocation jobs. It knows which jobs are open, sweep or are paused, what they cover, and which wait
// for which. A job finishes when it has swept, has no leases left and waits for no other. Only the latest finished ones are kept.
package jobs

import (
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// KeepFinishedJobs is the number of finished jobs that are kept.
var KeepFinishedJobs = 1000

// Table holds the jobs.
type Table struct {
	byID    ordered.Map[uint64, *lease.Job]
	changed func(id uint64) // wakes the callers that watch a job

	open      ordered.Set[uint64]      // jobs that have not finished
	sweeping  ordered.Set[uint64]      // jobs that are still marking leases
	paused    ordered.Set[uint64]      // open jobs that are paused
	tidying   ordered.Set[uint64]      // tidy jobs that are still marking leases
	lastTidy  uint64                   // the job that LastTidy returns
	searching map[uint64]*lease.Job    // the sweeping jobs of searches, by ID
	finished  ordered.Tree[*lease.Job] // finished jobs, by (Finished, ID)
	waiting   map[uint64][]uint64      // the jobs that wait for a job, by its ID

	byPrefix map[string]jobsOfPrefix // the open jobs of a prefix, by table.Key(namespace, prefix)
	covered  map[string]uint64       // by the same key, the highest Job.Covers of its sweeping jobs
	bySearch map[search][]uint64     // the open jobs of a search, in order of their IDs

	unmatched map[uint64]ordered.Set[string] // the IDs of the leases that EachUnmatched visits, by job
	suspended map[uint64]int                 // by job: how many of the leases that it counts are suspended
}

// New returns an empty table. It calls changed whenever Put stores a job, and when the first lease of a job is suspended.
func New(changed func(id uint64)) Table {
	set := ordered.NewSet[uint64]
	return Table{
		byID: ordered.NewMap[uint64, *lease.Job](), changed: changed, open: set(), sweeping: set(), paused: set(), tidying: set(),
		finished: ordered.NewTree(func(a, b *lease.Job) bool {
			return a.Finished < b.Finished || (a.Finished == b.Finished && a.ID < b.ID)
		}),
		searching: make(map[uint64]*lease.Job), waiting: make(map[uint64][]uint64),
		byPrefix: make(map[string]jobsOfPrefix), covered: make(map[string]uint64), bySearch: make(map[search][]uint64),
		unmatched: make(map[uint64]ordered.Set[string]), suspended: make(map[uint64]int),
	}
}

// Get returns a job that is open or finished recently, or nil.
func (t *Table) Get(id uint64) *lease.Job {
	j, _ := t.byID.Get(id)
	return j
}

// Edit returns a copy of a job, to be changed and stored with Put, or nil.
func (t *Table) Edit(id uint64) *lease.Job {
	if j := t.Get(id); j != nil {
		return new(*j)
	}
	return nil
}

// Descend calls fn with all jobs, newest first, while it returns true.
func (t *Table) Descend(fn func(*lease.Job) bool) {
	t.byID.Reverse(func(_ uint64, j *lease.Job) bool { return fn(j) })
}

// Open yields the jobs that have not finished, oldest first.
func (t *Table) Open(yield func(*lease.Job) bool) { t.each(t.open, yield) }

// Sweeping yields the jobs that are still marking leases, oldest first.
func (t *Table) Sweeping(yield func(*lease.Job) bool) { t.each(t.sweeping, yield) }

// SweepingFrom is like Sweeping, but leaves out the jobs whose IDs are below from.
func (t *Table) SweepingFrom(from uint64, yield func(*lease.Job) bool) {
	t.sweeping.Ascend(from, func(id uint64) bool { return yield(t.Get(id)) })
}

// Paused yields the open jobs that are paused, oldest first.
func (t *Table) Paused(yield func(*lease.Job) bool) { t.each(t.paused, yield) }

func (t *Table) each(ids ordered.Set[uint64], yield func(*lease.Job) bool) {
	ids.Scan(func(id uint64) bool { return yield(t.Get(id)) })
}

// Counts returns the number of jobs in each state.
func (t *Table) Counts() (sweeping, revoking, finished int) {
	return t.sweeping.Len(), t.open.Len() - t.sweeping.Len(), t.finished.Len()
}

// IsSweeping reports whether a job exists and is still marking leases.
func (t *Table) IsSweeping(id uint64) bool { return t.sweeping.Contains(id) }

// AnyPaused reports whether an open job is paused.
func (t *Table) AnyPaused() bool { return t.paused.Len() > 0 }

// Searches returns the number of sweeping jobs that revoke the results of a search.
func (t *Table) Searches() int { return len(t.searching) }

// NewestTidy returns the newest tidy job that sweeps, 0 if there is none. There can be several, because a change of its pace makes an older
// job sweep again.
func (t *Table) NewestTidy() uint64 {
	id, _ := t.tidying.Max()
	return id
}

// LastTidy returns the sweeping tidy job that was stored last, and 0 once that job has swept. A snapshot does not say which job that was,
// so nodes can differ; NewestTidy does not have this problem.
func (t *Table) LastTidy() uint64 { return t.lastTidy }

// Put stores a job, and finishes it if nothing is left to do. Jobs that waited only for it then finish too, and so on.
func (t *Table) Put(j *lease.Job, now lease.Time) {
	if !t.store(j, now) {
		return
	}

	// done is a queue of the finished jobs whose waiting jobs have not been updated yet.
	for done := []uint64{j.ID}; len(done) > 0; done = done[1:] {
		waiting := t.waiting[done[0]]
		delete(t.waiting, done[0])
		for _, id := range waiting {
			j := t.Edit(id)
			j.Successors = slices.DeleteFunc(slices.Clone(j.Successors), func(successor uint64) bool { return successor == done[0] })
			if len(j.Successors) == 0 {
				j.Successors = nil
			}

			if t.store(j, now) {
				done = append(done, id)
			}
		}
	}
}

// store stores one job, and finishes it if nothing is left to do. It reports whether the job is finished.
func (t *Table) store(j *lease.Job, now lease.Time) (finished bool) {
	if j.State == lease.JobRevoking && j.Left() == 0 && len(j.Successors) == 0 {
		j.State, j.Finished = lease.JobFinished, now
	}

	t.index(j)

	// A job that has finished displaces the oldest finished ones.
	for j.State == lease.JobFinished && t.finished.Len() > KeepFinishedJobs {
		oldest, _ := t.finished.PopMin()
		t.byID.Delete(oldest.ID)
	}

	t.changed(j.ID)
	return j.State == lease.JobFinished
}

// index stores a job, and updates the indexes for its state and its selector.
func (t *Table) index(j *lease.Job) {
	open, sweeping := j.State != lease.JobFinished, j.State == lease.JobSweeping

	t.byID.Set(j.ID, j)
	include(t.open, j.ID, open)
	include(t.sweeping, j.ID, sweeping)
	include(t.paused, j.ID, open && j.Paused)
	if !open {
		t.finished.Set(j)
	}

	switch j.Selector.Kind {
	case lease.SelectPrefix:
		t.indexPrefix(j)
	case lease.SelectFound:
		t.indexSearch(j)
	case lease.SelectOwnerless:
		include(t.tidying, j.ID, sweeping)
		if sweeping {
			t.lastTidy = j.ID
		} else if t.lastTidy == j.ID {
			t.lastTidy = 0
		}
	}
}

// include adds id to a set if present is true, and removes it otherwise.
func include(ids ordered.Set[uint64], id uint64, present bool) {
	if present {
		ids.Insert(id)
	} else {
		ids.Delete(id)
	}
}

// WaitFor makes j wait for a newer job that counts some of j's leases in its place. The caller stores j.
func (t *Table) WaitFor(j *lease.Job, successor uint64) {
	if at, found := slices.BinarySearch(j.Successors, successor); !found {
		j.Successors = slices.Insert(slices.Clone(j.Successors), at, successor)
		t.waiting[successor] = append(t.waiting[successor], j.ID)
	}
}

// Freeze freezes the jobs.
func (t *Table) Freeze() table.Frozen { return table.Freeze(t.byID, jobRecord) }

// Load stores a job from a snapshot.
func (t *Table) Load(m *command.Job) { t.LoadJob(jobFromRecord(m)) }

// LoadJob is like Load, for a job that is decoded already.
func (t *Table) LoadJob(j *lease.Job) {
	t.index(j)
	for _, successor := range j.Successors {
		t.waiting[successor] = append(t.waiting[successor], j.ID)
	}
}
