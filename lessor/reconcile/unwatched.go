package reconcile

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/lessor/periodic"
)

// maxUnwatchedNames is how many mounts the problem names. More would not fit into its detail.
const maxUnwatchedNames = 3

// UnwatchedJob returns the job that finds the mounts for Unwatched. It contacts no target. Like every job, it does not run during a hold,
// when a comparison would not count, or in a drill.
func (r *Reconciler) UnwatchedJob() *periodic.Job {
	return &periodic.Job{
		Name: "report of unwatched mounts", Timeout: time.Minute, Applies: r.hasInventory,
		OnChange: true, RunsAfterForeignRestore: true, RunsWhileFrozen: true, RunsInOutage: true,
		First: func(*lease.Mount, bool) lease.Time { return r.replica.Now() },
		Run: func(_ context.Context, m *lease.Mount, _ func() error) (lease.Time, error) {
			if r.awaitsOperator(m) && r.isComparable(m) {
				r.unwatched.Store(m.ID, nil)
			} else {
				r.unwatched.Delete(m.ID)
			}
			return 0, nil
		},
		Forget: func(gone func(mountID string) bool) { forgetIn(&r.unwatched, gone) },
	}
}

// isComparable reports whether the settings of a mount name a target whose credentials can be listed. Settings that cannot be read
// count as such, so that a comparison shows the error.
func (r *Reconciler) isComparable(m *lease.Mount) bool {
	engine, store := r.backends.OfType(m.Type), r.barrier.Store(m.ID)
	if engine.InventoryParts != nil {
		parts, err := engine.InventoryParts(store)
		return len(parts) > 0 || (err != nil && lease.CodeOf(err) != lease.Unsupported)
	}

	if engine.Accounts != nil {
		accounts, err := engine.Accounts.Connections(store)
		return len(accounts) > 0 || err != nil
	}
	return true
}

// Unwatched returns an error while mounts wait for an operator's comparison after a restore from another cluster, because the leader does
// not look for lost changes or destroy orphans there. Only the leader has one.
func (r *Reconciler) Unwatched() error {
	var waiting []mountname.Name
	for id := range r.unwatched.Range {
		r.replica.Read(func(v *fsm.View) {
			if m := v.Mount(id.(string)); m != nil && v.AwaitsReconcile(m.ID) {
				waiting = append(waiting, v.MountName(m))
			} else {
				r.unwatched.Delete(id)
			}
		})
	}
	if len(waiting) == 0 {
		return nil
	}

	slices.SortFunc(waiting, func(a, b mountname.Name) int { return strings.Compare(a.String(), b.String()) })
	var commands []string
	for _, name := range waiting[:min(len(waiting), maxUnwatchedNames)] {
		commands = append(commands, fmt.Sprintf(`for %s, run "%s"`, name, name.Qualify("leasehold lease reconcile "+suggest.Word(name.Path))))
	}
	return fmt.Errorf("waiting mounts: %d. Use -fix, or a reconcile_interval, only once the other cluster is gone; %s",
		len(waiting), strings.Join(commands, "; "))
}
