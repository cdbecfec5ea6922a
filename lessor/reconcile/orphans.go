package reconcile

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// handleOrphans processes the items at the target that belong to no lease. valid reports whether that is still true: after
// a restore the state may have leases for them.
func (r *Reconciler) handleOrphans(ctx context.Context, report *Report, orphans map[string]backend.Item, fix bool, valid func() bool) {
	names := slices.Sorted(maps.Keys(orphans))
	now := r.replica.Now()
	earlier := min(now, lease.At(r.wall())).Std() // one clock that is ahead must not make an orphan old
	since := r.seen.update(report.Mount.ID, names, now)
	report.Orphaned = len(names)
	for _, name := range names {
		if len(report.Orphans) < MaxReported {
			report.Orphans = append(report.Orphans, name)
		}
		it := orphans[name]
		age := now.Sub(since[name])
		if !it.Created.IsZero() {
			age = max(age, earlier.Sub(it.Created))
		}
		switch {
		case age < r.intentDeadline:
			report.Young++
		case fix && ctx.Err() == nil && valid():
			r.destroyOrphan(ctx, report, it)
		}
	}
}

// highestFence returns an index that is not lower than any fencing index used so far for any lease.
func (r *Reconciler) highestFence() (seq uint64) {
	r.replica.Read(func(v *fsm.View) { seq = v.Seq() })
	return seq
}

// destroyOrphan destroys one item at the target that belongs to no lease. This cluster generated its name and never uses a
// name twice.
func (r *Reconciler) destroyOrphan(ctx context.Context, report *Report, it backend.Item) {
	target, ok := r.backends.Target(report.Mount.Type)
	err := errors.New("the backend has no target")
	if ok {
		ctx, cancel := context.WithTimeout(ctx, report.Mount.Config.WithDefaults().RevokeTimeout)
		defer cancel()
		orphan := &backend.Destruction{
			ExternalName: it.ExternalName, Role: it.Role, Mount: report.Mount, Attempt: 1, ExpireTime: r.wall(),
			Internal: it.Internal, Store: r.barrier.Store(report.Mount.ID), Fence: r.highestFence(), Now: r.replica.Now(),
		}
		if err = target.Destroy(ctx, orphan); backend.IsStale(err) { // a restore took the indexes back
			if _, leapt := r.replica.Propose(ctx, &command.LeapFences{Claim: orphan.Fence}); leapt == nil {
				orphan.Fence, orphan.Attempt = r.highestFence(), 2
				err = target.Destroy(ctx, orphan)
			}
		}
		if text := orphan.Warning.Text; err == nil && text != "" {
			r.log.Warn("the destruction of an orphan has a warning", "mount", report.Mount.Path, "name", it.ExternalName, "warning", text)
		}
	}
	if err == nil {
		report.Destroyed++
		r.log.Warn("an orphan was destroyed", "mount", report.Mount.Path, "name", it.ExternalName, "cause", string(lease.CauseOrphan))
		return
	}
	report.Failed++
	if report.Error == "" {
		report.Error = lease.ErrorText(err)
	}
	r.log.Warn("an orphan could not be destroyed", "mount", report.Mount.Path, "name", it.ExternalName, "err", lease.CauseText(err))
}

// firstSeen records when an orphan was first seen, by mount and name, because not every target reports the age of an item.
// It lasts for one leadership: the next leader starts again.
type firstSeen struct {
	mu sync.Mutex // guards at
	at map[string]map[string]lease.Time
}

// update replaces the records of a mount by those of its current orphans, and returns when each was first seen.
func (s *firstSeen) update(mountID string, names []string, now lease.Time) map[string]lease.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, next := s.at[mountID], make(map[string]lease.Time, len(names))
	for _, name := range names {
		next[name] = now
		if old[name] != 0 {
			next[name] = old[name]
		}
	}
	if s.at == nil {
		s.at = make(map[string]map[string]lease.Time)
	}
	s.at[mountID] = next
	if len(next) == 0 {
		delete(s.at, mountID)
	}
	return next
}

// forget removes the records of the mounts for which gone is true.
func (s *firstSeen) forget(gone func(mountID string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.at, func(id string, _ map[string]lease.Time) bool { return gone(id) })
}
