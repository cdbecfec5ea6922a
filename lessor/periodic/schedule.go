package periodic

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
)

// schedule is what one leadership knows about the jobs at all mounts. Only the loop's goroutine changes it; the runs report on done.
type schedule struct {
	*Loop
	entries map[key]*entry        // one for each job at each mount to which it applies
	timers  map[timersKey]*timers // one for each rotator at each mount to which it applies
	lineage string                // the ID of the last restore, as of the last scan

	planned queue // the entries that wait for a time
	pools   map[poolKey]*pool
	runs    sync.WaitGroup // the goroutines of the runs and of the timers
	done    chan result    // receives the result of each run of a job
}

// key identifies a job at a mount.
type key struct {
	job     *Job
	mountID string
}

// timersKey identifies a rotator at a mount.
type timersKey struct {
	rotator *Rotator
	mountID string
}

// poolKey identifies a job in a namespace.
type poolKey struct {
	job       *Job
	namespace string
}

// pool limits the runs of a job in a namespace. It exists while it has runs.
type pool struct {
	running int   // the number of runs in progress
	waiting queue // the entries that are due, and wait for one of the runs to end
}

// entry is a job at a mount. Unless it is running or has no time to run at, it is in one queue.
type entry struct {
	key
	position
	pool poolKey
	name mountname.Name // the mount's name, for the log and for problems

	every   time.Duration // the longest time between the beginnings of two runs; 0 for no limit
	last    lease.Time    // when the last run began, or the mount was found
	next    lease.Time    // the time for which a run was asked for; 0 if none was
	running bool
	failing bool // the last run has failed
}

// result is the outcome of one run of a job.
type result struct {
	*entry
	nextRun lease.Time // when the job wants to run next; 0 if it has not said
	err     error
}

// earlier returns the earlier of two times, where 0 means never.
func earlier(a, b lease.Time) lease.Time {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// dueAt returns when the entry is to run next, 0 if no run is planned.
func (e *entry) dueAt() lease.Time {
	if e.every > 0 {
		return earlier(e.next, e.last.Add(e.every))
	}
	return e.next
}

// scan adds and updates the entries and timers of all mounts, and removes those of mounts that are gone. inherited is set for the first
// scan of a leadership.
func (s *schedule) scan(ctx context.Context, inherited bool) {
	// After a restore, every mount counts as changed.
	lineage, _ := s.replica.Restored()
	exists := make(map[string]bool)
	for _, m := range s.replica.Mounts() {
		exists[m.ID] = true
		s.track(m, inherited, lineage != s.lineage)
		s.trackRotators(ctx, m, false)
	}
	s.lineage = lineage

	// An entry that is running is left for a later scan, since its result is still to come.
	for k, e := range s.entries {
		if !exists[k.mountID] && !e.running {
			e.leaveQueue()
			delete(s.entries, k)
			s.failures.Delete(k)
		}
	}
	for k, t := range s.timers {
		if !exists[k.mountID] {
			t.stop()
			delete(s.timers, k)
		}
	}

	s.forget(func(id string) bool { return !exists[id] })
}

// noteChanges updates the entries and timers of the mounts that were passed to Changed.
func (s *schedule) noteChanges(ctx context.Context) {
	for id := range s.takeChanged() {
		var m *lease.Mount
		s.replica.Read(func(v *fsm.View) { m = v.Mount(id) })
		if m != nil {
			s.track(m, false, true)
			s.trackRotators(ctx, m, true)
		}
	}
}

// track adds or updates the entries of a mount. inherited is as for Job.First. With changed, the jobs with OnChange become due.
func (s *schedule) track(m *lease.Mount, inherited, changed bool) {
	for _, j := range s.jobs {
		if !j.Applies(m) {
			continue
		}

		k := key{j, m.ID}
		e := s.entries[k]
		if e == nil {
			e = &entry{key: k, pool: poolKey{j, m.Namespace}, last: s.replica.Now(), next: j.First(m, inherited)}
			s.entries[k] = e
			s.plan(e)
		}

		wasDueAt := e.dueAt()
		e.name = s.replica.MountName(m)
		if j.Every != nil {
			e.every = j.Every(m)
		}
		if changed && j.OnChange {
			e.next = earlier(e.next, s.replica.Now())
		}

		// A change, such as a thaw, may also allow what was held back.
		if changed || e.dueAt() != wasDueAt {
			s.plan(e)
		}
	}
}

// trackRotators starts the timers of a mount, or tells them of a change.
func (s *schedule) trackRotators(ctx context.Context, m *lease.Mount, changed bool) {
	for _, r := range s.rotators {
		k := timersKey{r, m.ID}
		switch t := s.timers[k]; {
		case t == nil && r.Applies(m):
			ctx, stop := context.WithCancel(s.forTenantOf(ctx, m))
			t = &timers{
				Loop: s.Loop, rotator: r, mount: m, stop: stop, changed: make(chan struct{}, 1),
				done: make(chan finishedRun, MaxPerServer),
			}
			s.timers[k] = t
			s.runs.Go(func() { t.run(ctx) })

		case t != nil && changed:
			// If a signal is pending already, it serves for this change too.
			select {
			case t.changed <- struct{}{}:
			default:
			}
		}
	}
}

// forget lets all jobs drop what they remember about the mounts that are gone.
func (s *schedule) forget(gone func(mountID string) bool) {
	for _, j := range s.jobs {
		if j.Forget != nil {
			j.Forget(gone)
		}
	}
}

// plan queues an entry for the time at which it is due. One that is running is planned when it ends.
func (s *schedule) plan(e *entry) {
	e.leaveQueue()
	if at := e.dueAt(); at != 0 && !e.running {
		s.planned.add(e, at)
	}
}

// startDue starts what is due and allowed, longest waiting first. It returns the time until there may be more.
func (s *schedule) startDue(ctx context.Context) time.Duration {
	now := s.replica.Now()
	for len(s.planned) > 0 && s.planned[0].at <= now {
		s.start(ctx, s.planned[0], now)
	}

	if len(s.planned) == 0 {
		return scanEvery
	}
	return min(scanEvery, s.planned[0].at.Sub(now))
}

// start takes an entry that is due out of its queue, and runs it. If it cannot run now, it goes to the queue of what it waits for.
func (s *schedule) start(ctx context.Context, e *entry, now lease.Time) {
	e.leaveQueue()

	p := s.pools[e.pool]
	if p != nil && p.running >= MaxRuns {
		p.waiting.add(e, e.dueAt())
		return
	}

	// Work that is not allowed is checked again soon. Until it runs again, its last failure is not reported.
	lineage := s.lineage
	m, err := s.check(e.job, e.mountID, lineage)
	if err != nil {
		s.failures.Delete(e.key)
		s.planned.add(e, now.Add(recheckEvery))
		return
	}

	if p == nil {
		p = new(pool)
		s.pools[e.pool] = p
	}
	p.running++
	e.last, e.next, e.running = now, 0, true

	s.runs.Go(func() {
		nextRun, err := s.run(ctx, e.job, m, lineage)
		select {
		case s.done <- result{e, nextRun, err}:
		case <-ctx.Done():
		}
	})
}

// finish ends a run, and gives its place to the entry that has waited longest for one.
func (s *schedule) finish(ctx context.Context, r result) {
	s.record(r)
	s.plan(r.entry)

	// start may find that an entry is not allowed to run, and then the next one gets the place.
	p := s.pools[r.pool]
	p.running--
	for p.running < MaxRuns && len(p.waiting) > 0 && ctx.Err() == nil {
		s.start(ctx, p.waiting[0], s.replica.Now())
	}
	if p.running == 0 {
		delete(s.pools, r.pool)
	}
}

// record notes the outcome of a run, and when the next one is due. Only the first of a series of failures is logged.
func (s *schedule) record(r result) {
	// A job cannot ask to run again sooner than minPause after its last run began.
	if r.nextRun != 0 {
		r.nextRun = max(r.nextRun, r.last.Add(minPause))
	}
	r.running, r.next = false, earlier(r.next, r.nextRun)

	switch {
	// The run is repeated, and the record of failures stays as it is.
	case errors.Is(r.err, errPaused):
		r.next = earlier(r.next, s.replica.Now().Add(retryAfter))
		return

	case r.err != nil:
		r.next = earlier(r.next, s.replica.Now().Add(retryAfter))
		if !r.failing {
			s.log.Warn("periodic work failed", "work", r.job.Name, r.name.LogAttr(), "err", r.name.Qualify(lease.CauseText(r.err)))
		}

	case r.failing:
		s.log.Info("periodic work succeeded again", "work", r.job.Name, r.name.LogAttr())
	}

	r.failing = r.err != nil
	s.noteOutcome(r.entry, r.err)
}
