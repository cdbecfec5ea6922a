package periodic

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
)

// schedule is what one leadership knows about the jobs at all mounts. Only the loop's goroutine uses it.
type schedule struct {
	*Loop
	entries map[key]*entry
	timers  map[timersKey]*timers
	lineage string
	running map[*Job]int
	runs    sync.WaitGroup
	done    chan result
}

type key struct {
	job     *Job
	mountID string
}

type timersKey struct {
	rotator *Rotator
	mountID string
}

// entry is a job at a mount.
type entry struct {
	key
	name    mountname.Name
	every   time.Duration
	last    lease.Time // when the last run began, or the mount was found
	next    lease.Time // when a run was asked for; 0: none was
	running bool
	failing bool
}

type result struct {
	*entry
	nextRun lease.Time
	err     error
}

// earlier returns the earlier of two times, where 0 means never.
func earlier(a, b lease.Time) lease.Time {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

func (e *entry) dueAt() lease.Time {
	if e.every > 0 {
		return earlier(e.next, e.last.Add(e.every))
	}
	return e.next
}

// scan brings the entries in line with the mounts.
func (s *schedule) scan(ctx context.Context, inherited bool) {
	lineage, _ := s.replica.Restored()
	exists := make(map[string]bool)
	for _, m := range s.replica.Mounts() {
		exists[m.ID] = true
		s.track(m, inherited, lineage != s.lineage)
		s.trackRotators(ctx, m, false)
	}
	s.lineage = lineage
	for k, e := range s.entries {
		if !exists[k.mountID] && !e.running {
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

// track adds or updates the entries of a mount.
func (s *schedule) track(m *lease.Mount, inherited, changed bool) {
	for _, j := range s.jobs {
		if !j.Applies(m) {
			continue
		}
		k := key{j, m.ID}
		e := s.entries[k]
		if e == nil {
			e = &entry{key: k, last: s.replica.Now(), next: j.First(m, inherited)}
			s.entries[k] = e
		}
		e.name = s.replica.MountName(m)
		if j.Every != nil {
			e.every = j.Every(m)
		}
		if changed && j.OnChange {
			e.next = earlier(e.next, s.replica.Now())
		}
	}
}

// trackRotators starts the timers of a mount, or tells them of a change.
func (s *schedule) trackRotators(ctx context.Context, m *lease.Mount, changed bool) {
	for _, r := range s.rotators {
		k := timersKey{r, m.ID}
		switch t := s.timers[k]; {
		case t == nil && r.Applies(m):
			ctx, stop := context.WithCancel(ctx)
			t = &timers{
				Loop: s.Loop, rotator: r, mount: m, stop: stop, changed: make(chan struct{}, 1),
				done: make(chan finishedRun, MaxPerServer),
			}
			s.timers[k] = t
			s.runs.Go(func() { t.run(ctx) })
		case t != nil && changed:
			select {
			case t.changed <- struct{}{}:
			default:
			}
		}
	}
}

func (s *schedule) forget(gone func(mountID string) bool) {
	for _, j := range s.jobs {
		if j.Forget != nil {
			j.Forget(gone)
		}
	}
}

// startDue starts what is due and allowed, longest waiting first. It returns the time until there may be more.
func (s *schedule) startDue(ctx context.Context) time.Duration {
	now, pause := s.replica.Now(), scanEvery
	var due []*entry
	for _, e := range s.entries {
		switch at := e.dueAt(); {
		case at == 0 || e.running:
		case at <= now:
			due = append(due, e)
		default:
			pause = min(pause, at.Sub(now))
		}
	}
	slices.SortFunc(due, func(a, b *entry) int { return cmp.Compare(a.dueAt(), b.dueAt()) })
	for _, e := range due {
		if s.running[e.job] >= MaxRuns {
			continue
		}
		lineage := s.lineage
		m, err := s.check(e.job, e.mountID, lineage)
		if err != nil {
			s.failures.Delete(e.key)
			pause = min(pause, recheckEvery)
			continue
		}
		e.last, e.next, e.running = now, 0, true
		s.running[e.job]++
		s.runs.Go(func() {
			nextRun, err := s.run(ctx, e.job, m, lineage)
			select {
			case s.done <- result{e, nextRun, err}:
			case <-ctx.Done():
			}
		})
	}
	return pause
}

// finish records the end of a run. Only the first of a series of failures is logged.
func (s *schedule) finish(r result) {
	s.running[r.job]--
	if r.nextRun != 0 {
		r.nextRun = max(r.nextRun, r.last.Add(minPause))
	}
	r.running, r.next = false, earlier(r.next, r.nextRun)
	switch {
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
