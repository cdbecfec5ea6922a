package reconcile

import (
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// handleOrphans counts in report the items at the target that belong to no lease, and with fix destroys those that are old enough. allowed
// is asked before each: the mount may have been frozen meanwhile, and after a restore the state may have leases for the items.
func (r *Reconciler) handleOrphans(ctx context.Context, report *Report, unleased []backend.Finding, fix bool, allowed func() error) {
	names := make([]string, len(unleased))
	for i, f := range unleased {
		names[i] = f.ExternalName
	}

	// A creation time that the target reports is compared with the earlier of log time and wall time, because a clock that is ahead must
	// not make an orphan seem old.
	now := r.replica.Now()
	earlier := min(now, lease.At(r.wall())).Std()

	// Only a complete comparison replaces the times in r.seen. A partial one would forget the age of the orphans that it cannot see.
	since := r.seen.lookUp(report.Mount.ID, names, now)
	if !report.IsPartial() {
		r.seen.replace(report.Mount.ID, since)
	}

	ended := endedLogins(report)
	for _, f := range unleased {
		// An orphan is as old as the time since it was first seen, or older if the target says so.
		age := now.Sub(since[f.ExternalName])
		if !f.Created.IsZero() {
			age = max(age, earlier.Sub(f.Created))
		}

		// An item that the engine has reported as the login of an ended lease is left to that engine, which knows its role. The outcome is
		// counted here all the same, also if the item is gone by now.
		kept := false
		switch d := ended[f.ExternalName]; {
		case d != nil && d.Kept:
			kept = true
		case d != nil && d.Fixed:
			report.Destroyed++
		case d != nil && d.Err != nil:
			report.addFailure(d.Err)
		case d != nil:
		case f.Verdict() == backend.Kept:
			kept = true
		case age < r.intentDeadline:
			report.Young++
		case fix && allowed() == nil:
			kept = r.destroyOrphan(ctx, report, f.Item)
		}

		if kept {
			report.KeptCount++
			report.Kept = appendReported(report.Kept, f.ExternalName)
		} else {
			report.Orphaned++
			report.Orphans = appendReported(report.Orphans, f.ExternalName)
		}
	}
}

// highestFence returns an index that is not lower than the fencing index of any lease in the state.
func (r *Reconciler) highestFence() (seq uint64) {
	r.replica.Read(func(v *fsm.View) { seq = v.Seq() })
	return seq
}

// destroyOrphan destroys one item at the target that belongs to no lease, and reports whether the target has only disabled it. No later
// lease can claim the item, because this cluster has generated its name and never uses a name twice.
func (r *Reconciler) destroyOrphan(ctx context.Context, report *Report, it backend.Item) (kept bool) {
	orphan := &backend.Destruction{
		ExternalName: it.ExternalName, Role: it.Role, Mount: report.Mount, ExpireTime: r.wall(),
		Internal: it.Internal, Store: r.barrier.Store(report.Mount.ID), Now: r.replica.Now(), KeepData: true,
	}

	err := errors.New("the backend has no target")
	if target, ok := r.backends.Target(report.Mount.Type); ok {
		ctx, cancel := context.WithTimeout(ctx, report.Mount.Config.WithDefaults().RevokeTimeout)
		defer cancel()
		err = r.destroyFenced(ctx, target, orphan)
	}

	mount := r.replica.MountName(report.Mount)
	log := r.log.With(mount.LogAttr(), "name", it.ExternalName)
	if err != nil {
		report.addFailure(err)
		log.Warn("an orphan could not be destroyed", "err", mount.Qualify(lease.CauseText(err)))
		return false
	}

	if orphan.Warning.Text != "" {
		log.Warn("the destruction of an orphan has a warning", "warning", mount.Qualify(orphan.Warning.Text))
	}
	if orphan.Kept != "" {
		report.Warnings = appendReported(report.Warnings, it.ExternalName+" was disabled, and is kept because "+orphan.Kept)
		log.Warn("an orphan was disabled, and is kept", "reason", orphan.Kept)
		return true
	}

	report.Destroyed++
	log.Warn("an orphan was destroyed", "cause", string(lease.CauseOrphan))
	return false
}

// addFailure counts an orphan that could not be destroyed.
func (r *Report) addFailure(err error) {
	r.Failed++
	if r.Error == "" {
		r.Error = lease.ErrorText(err)
	}
}

// fencedAttempts is how many times a target must refuse the newest fencing index before the log counts as rolled back. A single refusal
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

	// If the indexes cannot leap, the target's refusal is the error to report.
	res, leapErr := r.replica.Propose(ctx, &command.LeapFences{Claim: uint64(orphan.Fence)})
	if leapErr != nil {
		return err
	}

	// Count is 0 if the indexes have leapt already since the last attempt.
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
	mu sync.Mutex                       // guards at
	at map[string]map[string]lease.Time // the time of the first sighting, by mount ID and then by the orphan's name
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
