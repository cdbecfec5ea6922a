package jobs

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// jobsOfPrefix holds the unfinished jobs of one prefix, in order of their IDs.
type jobsOfPrefix struct {
	open     []uint64 // all of them
	sweeping []uint64 // those that are still marking: all older leases below the prefix have ended
}

// indexPrefix updates the index of jobs by prefix after the state of a job has changed.
func (t *Table) indexPrefix(j *lease.Job) {
	key := table.Key(j.Selector.Namespace, j.Selector.Value)
	of := t.byPrefix[key]

	swept := len(of.sweeping)
	of.open = table.KeepSorted(of.open, j.ID, j.State != lease.JobFinished)
	of.sweeping = table.KeepSorted(of.sweeping, j.ID, j.State == lease.JobSweeping)
	t.byPrefix[key] = of
	if len(of.open) == 0 {
		delete(t.byPrefix, key)
	}

	switch {
	case j.State == lease.JobSweeping:
		t.covered[key] = max(t.covered[key], j.Covers())

	// If the job that covered the most has finished marking, the remaining ones determine what is covered.
	case len(of.sweeping) < swept && t.covered[key] == j.Covers():
		delete(t.covered, key)
		for _, id := range of.sweeping {
			t.covered[key] = max(t.covered[key], t.Get(id).Covers())
		}
	}
}

// OfPrefix returns the IDs of the open jobs of exactly this prefix, in order. They are valid until the table changes.
func (t *Table) OfPrefix(namespace, prefix string) []uint64 {
	return t.byPrefix[table.Key(namespace, prefix)].open
}

// search is what the jobs of one search have in common.
type search struct {
	namespace string
	criteria  lease.Criteria
}

// indexSearch updates the indexes of jobs by search after a job has changed.
func (t *Table) indexSearch(j *lease.Job) {
	delete(t.searching, j.ID)
	if j.State == lease.JobSweeping {
		t.searching[j.ID] = j
	}

	key := search{j.Selector.Namespace, *j.Selector.Criteria}
	t.bySearch[key] = table.KeepSorted(t.bySearch[key], j.ID, j.State != lease.JobFinished)
	if len(t.bySearch[key]) == 0 {
		delete(t.bySearch, key)
	}
}

// OfSearch returns the IDs of the open jobs with exactly these criteria, in order. They are valid until the table changes.
func (t *Table) OfSearch(namespace string, criteria lease.Criteria) []uint64 {
	return t.bySearch[search{namespace, criteria}]
}

// Covers reports whether a job that sweeps a prefix or the results of a search has ended l. matches reports whether a lease meets the
// criteria of a search.
func (t *Table) Covers(l *lease.Lease, matches func(*lease.Lease, *lease.Criteria) bool) bool {
	if len(t.covered) > 0 && t.coversByPrefix(l) {
		return true
	}

	for _, j := range t.searching {
		if k := j.Selector.CriteriaIn(l.Namespace); k != nil && j.Covers() > l.Seq && matches(l, k) {
			return true
		}
	}
	return false
}

// coversByPrefix reports whether a sweeping job for a prefix has ended l. It looks up each prefix of the ID, so its cost does not depend on
// the number of jobs.
func (t *Table) coversByPrefix(l *lease.Lease) bool {
	// The empty prefix is the whole namespace.
	if job, ok := t.covered[table.Key(l.Namespace, "")]; ok && job > l.Seq {
		return true
	}

	// The other prefixes end before each slash. The last one is the whole ID.
	for end := 0; end < len(l.ID); {
		if i := strings.IndexByte(l.ID[end+1:], '/'); i >= 0 {
			end += 1 + i
		} else {
			end = len(l.ID)
		}
		if job, ok := t.covered[table.Key(l.Namespace, l.ID[:end])]; ok && job > l.Seq {
			return true
		}
	}
	return false
}

// CountRevoked counts a lease as done in the jobs that count it. e is the Ending that the lease had when it was removed.
func (t *Table) CountRevoked(e *lease.Ending, now lease.Time) {
	t.change(e, now, func(j *lease.Job) {
		j.Done++
		if e.Attempts > 0 {
			j.Failed--
		}
	})
}

// CountStillValid counts a lease as done whose credential works until it expires, and records why in the jobs that count it.
func (t *Table) CountStillValid(e *lease.Ending, why string, now lease.Time) {
	t.change(e, now, func(j *lease.Job) { j.StillValid = why })
	t.CountRevoked(e, now)
}

// CountFailure records a failed attempt in the jobs that count the lease. Only the lease's first failure raises Job.Failed, and a job keeps
// the details of only the first failure that it sees.
func (t *Table) CountFailure(l *lease.Lease, now lease.Time) {
	t.change(l.Ending, now, func(j *lease.Job) {
		if l.Ending.Attempts == 1 {
			j.Failed++
		}
		if j.FailedLease == "" {
			j.FailedLease, j.Error, j.FailedAt = l.ID, l.Ending.Error, j.Done+1
		}
	})
}

// Leave removes the lease with the ending e from the job that counts it, because the newer job successor takes it over. The older job then
// waits for that one.
func (t *Table) Leave(e *lease.Ending, successor uint64, now lease.Time) {
	j := t.Edit(e.Job)
	if j == nil {
		return
	}

	j.Total--
	if e.Attempts > 0 {
		j.Failed--
	}
	t.WaitFor(j, successor)
	t.Put(j, now)
}

// change calls fn with a copy of each job that counts the lease with the ending e, and stores the copies.
func (t *Table) change(e *lease.Ending, now lease.Time, fn func(*lease.Job)) {
	for id := range counting(e) {
		if j := t.Edit(id); j != nil {
			fn(j)
			t.Put(j, now)
		}
	}
}

// counting returns the IDs of the jobs that count the lease with the ending e, which may be nil.
func counting(e *lease.Ending) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		if e != nil && e.Job != 0 && yield(e.Job) {
			slices.Values(e.OtherJobs)(yield)
		}
	}
}

// PausedByAll returns one of the jobs that count the lease with the ending e if all of them are paused, and otherwise nil.
func (t *Table) PausedByAll(e *lease.Ending) (paused *lease.Job) {
	for id := range counting(e) {
		if j := t.Get(id); j != nil {
			if !j.Paused {
				return nil
			}
			paused = j
		}
	}
	return paused
}

// HasSuspended reports whether a job counts a lease that is suspended.
func (t *Table) HasSuspended(job uint64) bool { return t.suspended[job] > 0 }

// EachUnmatched calls fn, from an ID on and while it returns true, with the IDs of the leases that a job counts and that are suspended or
// that its selector will not find again. The secrets of tokens that the job has revoked are an example. No other index leads from the job
// to those.
func (t *Table) EachUnmatched(job uint64, from string, fn func(id string) bool) {
	if ids := t.unmatched[job]; ids != nil {
		ids.Ascend(from, fn)
	}
}

// WithSuspended yields the IDs of the jobs that count a suspended lease, in no particular order.
func (t *Table) WithSuspended() iter.Seq[uint64] { return maps.Keys(t.suspended) }

// AddLease indexes a lease under the jobs that count it.
func (t *Table) AddLease(l *lease.Lease) {
	for id := range counting(l.Ending) {
		// Callers that wait for the job are woken when its first lease is suspended, so that they can see that a pause blocks it.
		if IsSuspended(l) && table.Count(t.suspended, id, 1) == 1 {
			t.changed(id)
		}

		if j := t.Get(id); j != nil && (IsSuspended(l) || !FindsAgain(j.Selector, l)) {
			if t.unmatched[id] == nil {
				t.unmatched[id] = ordered.NewSet[string]()
			}
			t.unmatched[id].Insert(l.ID)
		}
	}
}

// RemoveLease undoes AddLease.
func (t *Table) RemoveLease(l *lease.Lease) {
	for id := range counting(l.Ending) {
		if IsSuspended(l) {
			table.Count(t.suspended, id, -1)
		}
		if ids := t.unmatched[id]; ids != nil {
			ids.Delete(l.ID)
			if ids.Len() == 0 {
				delete(t.unmatched, id)
			}
		}
	}
}

// ReplaceLease updates the indexes for a new value of a lease.
func (t *Table) ReplaceLease(old, l *lease.Lease) {
	if !sameJobs(old.Ending, l.Ending) || IsSuspended(old) != IsSuspended(l) {
		t.RemoveLease(old)
		t.AddLease(l)
	}
}

// sameJobs reports whether the same jobs count a lease before and after a change.
func sameJobs(a, b *lease.Ending) bool {
	if a == nil || b == nil {
		return a == b
	}

	// OtherJobs only grows, so it is enough to compare the lengths.
	return a.Job == b.Job && len(a.OtherJobs) == len(b.OtherJobs)
}

// IsSuspended reports whether a paused job has taken a lease out of the schedule, so that its credential is not destroyed for now.
func IsSuspended(l *lease.Lease) bool {
	return l.Ending != nil && l.Ending.Paced && l.Ending.NextAttempt == 0
}

// FindsAgain reports whether another round of a job with this selector finds a lease that the job already counts. Only jobs for a prefix, a
// mount or a namespace do, and only if the lease is within that.
func FindsAgain(sel lease.Selector, l *lease.Lease) bool {
	return (sel.Kind == lease.SelectPrefix || sel.Kind == lease.SelectMount || sel.Kind == lease.SelectNamespace) &&
		!Misses(sel, l)
}

// Misses reports whether a lease is outside the prefix, mount or namespace of a selector. It is false for the other kinds of selectors.
func Misses(sel lease.Selector, l *lease.Lease) bool {
	switch sel.Kind {
	case lease.SelectPrefix:
		return l.Namespace != sel.Namespace || !lease.Within(l.ID, sel.Value)
	case lease.SelectMount:
		return l.MountID != sel.Value
	case lease.SelectNamespace:
		return l.Namespace != sel.Value
	}
	return false
}
