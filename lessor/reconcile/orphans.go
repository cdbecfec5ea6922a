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
	// An orphan whose lease is known to have ended is left to its engine, which knows its role. It counts here all the same, also if it
	// is gone by now.
	ended := endedLogins(report)
	for name, d := range ended {
		if _, there := orphans[name]; !there && d.Fixed {
			orphans[name] = backend.Item{ExternalName: name}
			report.Items++
		}
	}

	names := slices.Sorted(maps.Keys(orphans))
	now := r.replica.Now()
	earlier := min(now, lease.At(r.wall())).Std() // one clock that is ahead must not make an orphan old

	// A partial comparison would forget the age of the orphans that it cannot see.
	since := r.seen.lookUp(report.Mount.ID, names, now)
	if !report.IsPartial() {
		r.seen.replace(report.Mount.ID, since)
	}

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
		d, hasEnded := ended[name]
		switch {
		case hasEnded && d.Fixed:
			report.Destroyed++
		case hasEnded && d.Err != nil:
			report.addFailure(d.Err)
		case hasEnded:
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
	mount := r.replica.MountName(report.Mount)
	target, ok := r.backends.Target(report.Mount.Type)
	err := errors.New("the backend has no target")
	if ok {
		ctx, cancel := context.WithTimeout(ctx, report.Mount.Config.WithDefaults().RevokeTimeout)
		defer cancel()
		orphan := &backend.Destruction{
			ExternalName: it.ExternalName, Role: it.Role, Mount: report.Mount, ExpireTime: r.wall(),
			Internal: it.Internal, Store: r.barrier.Store(report.Mount.ID), Now: r.replica.Now(),
		}
		err = r.destroyFenced(ctx, target, orphan)
		if text := orphan.Warning.Text; err == nil && text != "" {
			r.log.Warn("the destruction of an orphan has a warning", mount.LogAttr(), "name", it.ExternalName, "warning", mount.Qualify(text))
		}
	}
	if err == nil {
		report.Destroyed++
		r.log.Warn("an orphan was destroyed", mount.LogAttr(), "name", it.ExternalName, "cause", string(lease.CauseOrphan))
		return
	}
	report.addFailure(err)
	r.log.Warn("an orphan could not be destroyed", mount.LogAttr(), "name", it.ExternalName, "err", mount.Qualify(lease.CauseText(err)))
}

// addFailure counts an orphan that could not be destroyed.
func (r *Report) addFailure(err error) {
	r.Failed++
	if r.Error == "" {
		r.Error = lease.ErrorText(err)
	}
}

// fencedAttempts is how often a target must refuse the newest fencing index before the log counts as rolled back. A single refusal
// may only mean that another call of this cluster, with a newer index, has arrived first.
const fencedAttempts = 3

// destroyFenced destroys an orphan with the newest fencing index, and makes the indexes leap if the target has seen higher ones.
func (r *Reconciler) destroyFenced(ctx context.Context, target backend.Target, orphan *backend.Destruction) (err error) {
	destroy := func() error {
		orphan.Fence = lease.Fence(r.highestFence())
		orphan.Attempt++
		return target.Destroy(ctx, orphan)
	}
	for range fencedAttempts {
		if err = destroy(); !backend.IsStale(err) {
			return err
		}
	}
	res, leapErr := r.replica.Propose(ctx, &command.LeapFences{Claim: uint64(orphan.Fence)})
	if leapErr != nil {
		return err
	}
	if res.Count > 0 {
		r.log.Error("a target has seen a higher fencing index than the log has issued: "+
			"the cluster's state was rolled back, so fencing indexes skip ahead",
			r.replica.MountName(orphan.Mount).LogAttr(), "fencing_index", orphan.Fence)
	}
	return destroy()
}

// firstSeen records when an orphan was first seen, by mount and name, because not every target reports the age of an item.
// It lasts for one leadership: the next leader starts again.
type firstSeen struct {
	mu sync.Mutex // guards at
	at map[string]map[string]lease.Time
}

// lookUp returns when each of the orphans of a mount was first seen, which is now for a new one.
func (s *firstSeen) lookUp(mountID string, names []string, now lease.Time) map[string]lease.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, next := s.at[mountID], make(map[string]lease.Time, len(names))
	for _, name := range names {
		next[name] = now
		if old[name] != 0 {
			next[name] = old[name]
		}
	}
	return next
}

// replace sets the records of a mount to those of its current orphans.
func (s *firstSeen) replace(mountID string, next map[string]lease.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.at == nil {
		s.at = make(map[string]map[string]lease.Time)
	}
	s.at[mountID] = next
	if len(next) == 0 {
		delete(s.at, mountID)
	}
}

// forget removes the records of the mounts for which gone is true.
func (s *firstSeen) forget(gone func(mountID string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.at, func(id string, _ map[string]lease.Time) bool { return gone(id) })
}
