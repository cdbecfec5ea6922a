// Package reconcile compares the leases of mounts with the credentials at their targets, and destroys credentials without a
// lease. It also reports what engines know about changes that their targets have lost, and has them repaired when an operator asks.
package reconcile

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/keylock"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/revocation"
)

// These are the limits of a comparison.
const (
	// MaxReported is the maximum number of names of each kind in a Report. The counts include all of them.
	MaxReported = 1000
	// maxInventory limits the items that one comparison holds in memory.
	maxInventory = 2_000_000
	// largeInventory is the number of items that a comparison may hold while another one holds more.
	largeInventory = 100_000
	// settleTime is how long a new credential may take to appear in a target's inventory.
	settleTime = 5 * time.Minute
)

// Config configures a Reconciler. All fields must be set.
type Config struct {
	Replica        *replica.Replica
	Barrier        *barrier.Barrier
	Backends       backend.Registry
	Router         *engines.Router
	Locks          *keylock.Locks
	Wall           func() time.Time // wall time, in which targets report creation times
	Log            *slog.Logger
	IntentDeadline time.Duration // how long an intent may stay pending
}

// Reconciler compares mounts with their targets. It is safe for concurrent use.
type Reconciler struct {
	replica        *replica.Replica
	barrier        *barrier.Barrier
	backends       backend.Registry
	router         *engines.Router
	locks          *keylock.Locks
	wall           func() time.Time
	log            *slog.Logger
	intentDeadline time.Duration
	seen           firstSeen
	failures       sync.Map      // see recordFailures; texts by mount ID
	differences    sync.Map      // see noteDifferences; lists of errors by mount ID
	large          chan struct{} // see largeInventoryLock
}

// New returns a Reconciler.
func New(c Config) *Reconciler {
	return &Reconciler{
		replica: c.Replica, barrier: c.Barrier, backends: c.Backends, router: c.Router, locks: c.Locks, wall: c.Wall, log: c.Log,
		intentDeadline: c.IntentDeadline, large: make(chan struct{}, 1),
	}
}

// Report is the result of a comparison of a mount's leases with the inventory of its target.
type Report struct {
	Mount  *lease.Mount
	Items  int // at the target, with this cluster's mark
	Leases int // leases of the mount that should have an item at the target
	// OtherMounts counts the items that belong to leases of other mounts, which share the target.
	OtherMounts int
	// Orphans are at the target but belong to no lease. Young ones are not destroyed yet, because their lease may still be
	// in the process of being issued.
	Orphans   []string
	Orphaned  int
	Young     int
	Destroyed int
	Failed    int
	Error     string // error of the first orphan that could not be destroyed
	// Missing are leases that were active before the inventory was read but have no item in it.
	Missing []string
	Missed  int
	// Unlisted counts the leases that would be missing, but are so new that the target may not list their items yet.
	Unlisted int

	// Differences are changes that the target may have lost. Only an operator's comparison looks for them. Their commands
	// are complete.
	Differences []backend.Difference
	Warnings    []string

	// Failures are the parts of the target that could not be listed. The first is the error of the comparison.
	Failures []PartFailure
	// Unseen counts the leases whose items were not found, and may be in one of those parts. They are not Missing.
	Unseen int
}

// PartFailure says why a part of a target could not be listed.
type PartFailure struct {
	Path string // of its settings within the mount
	Err  error
}

// IsPartial reports whether a part of the target could not be listed.
func (r *Report) IsPartial() bool { return len(r.Failures) > 0 }

// ErrNoInventory is returned for mounts whose backend cannot list the items at its target.
var ErrNoInventory = lease.Errorf(lease.Unsupported, "the engine of this mount cannot list the credentials at its target")

// Reconcile compares the leases of a mount with the inventory of its target. With fix it destroys items that belong to no
// lease, if they carry this cluster's mark and are older than the deadline of an intent. It must run on the leader, because
// only the leader's state includes all committed intents. It is for an operator's request, so it also covers backend.LostChanges.
//
// If parts of the target cannot be listed, it returns an error together with a partial report. It has then destroyed no orphan, and
// recorded nothing that a complete comparison would.
func (r *Reconciler) Reconcile(ctx context.Context, ns, path string, fix bool) (*Report, error) {
	m := r.mountCovering(ns, path)
	if m == nil {
		return nil, lease.Errorf(lease.Invalid, "mount: no mount at %q", lease.Printable(path)).WithCode(lease.CodeMountNotFound)
	}
	report, err := r.reconcileMount(ctx, m, comparison{fix: fix, requested: true})
	if err == nil && (fix || report.Orphaned == 0) { // a look at orphans is no consent to their destruction
		err = r.resumeSchedule(ctx, m)
	}
	return report, err
}

// awaitsOperator reports whether scheduled comparisons leave the orphans of a mount alone: after a restore from another cluster,
// they may be that cluster's credentials.
func (r *Reconciler) awaitsOperator(m *lease.Mount) (awaits bool) {
	r.replica.Read(func(v *fsm.View) { awaits = v.AwaitsReconcile(m.ID) })
	return awaits
}

// resumeSchedule records an operator's comparison. During a hold it does not count, since the other cluster may still run.
func (r *Reconciler) resumeSchedule(ctx context.Context, m *lease.Mount) error {
	if _, held := r.replica.Restored(); held || !r.awaitsOperator(m) {
		return nil
	}
	_, err := r.replica.Propose(ctx, &command.ResumeReconcile{MountId: m.ID})
	return err
}

func (r *Reconciler) mountCovering(ns, path string) *lease.Mount {
	var m *lease.Mount
	r.replica.Read(func(v *fsm.View) { m = v.MountOf(ns, path) })
	return m
}

// comparison says what a comparison may do.
type comparison struct {
	fix       bool
	requested bool // by an operator
}

func (r *Reconciler) reconcileMount(ctx context.Context, m *lease.Mount, c comparison) (*Report, error) {
	key := "reconcile\x00" + m.ID
	unlock, err := r.locks.Lock(ctx, key, key)
	if err != nil {
		return nil, err
	}
	defer unlock()

	engine := r.backends.OfType(m.Type)
	if engine == nil || engine.Inventory == nil {
		return nil, ErrNoInventory
	}
	begun, seq := r.replica.Now(), r.highestFence()
	lineage, held := r.replica.Restored()
	if c.fix && held {
		r.replica.Read(func(v *fsm.View) { err = v.RestoreHold().Refusal() })
		return nil, err
	}
	if c.fix && m.IsFrozen(begun) {
		return nil, revocation.FrozenError(m, "compare without fix, or thaw the mount: nothing is destroyed while it is frozen")
	}
	valid := func() bool {
		now, held := r.replica.Restored()
		return now == lineage && !held
	}

	// Lost changes come first, so that a part of the target that is down does not keep the others from being repaired.
	report := &Report{Mount: m}
	if c.requested && engine.LostChanges != nil {
		if err := r.compareLostChanges(ctx, engine, report, c.fix, valid); err != nil {
			return nil, err
		}
	}

	large := &largeInventoryLock{slot: r.large}
	defer large.unlock()
	orphans, err := r.findOrphans(ctx, engine, report, large, begun)
	switch {
	case report.IsPartial() && err != nil:
		return nil, withRepairs(report.Failures[0].Err, report)
	case err != nil:
		return nil, withRepairs(err, report)
	case report.IsPartial():
		r.handleOrphans(ctx, report, orphans, false, valid)
		return report, withRepairs(report.Failures[0].Err, report)
	}

	watch := awake.Start(ctx)
	r.handleOrphans(ctx, report, orphans, c.fix, valid)
	if report.Failed == 0 || !watch.MostlyPaused() {
		r.recordFailures(report, c.fix)
	}
	if !held && report.Destroyed == report.Orphaned {
		return report, r.recordClean(ctx, m, seq)
	}
	return report, nil
}

// findOrphans returns the items at the target that belong to no lease, and counts the others in report.
func (r *Reconciler) findOrphans(
	ctx context.Context, engine *backend.Spec, report *Report, large *largeInventoryLock, begun lease.Time,
) (map[string]backend.Item, error) {
	m := report.Mount
	first, err := r.readInventory(ctx, engine, report, large, 2*stepReserve)
	if err != nil {
		return nil, lease.UpstreamError(err)
	}
	items := first.items
	report.Items = len(items)

	// The leases are read after the inventory: an intent is always in the log before its item exists.
	if err := r.matchLeases(ctx, report, first, begun); err != nil {
		return nil, err
	}
	unmatched := len(items)
	if err := r.excludeOtherMounts(ctx, m, items); err != nil {
		return nil, err
	}
	report.OtherMounts = unmatched - len(items)
	if len(items) == 0 {
		return items, nil
	}

	// Some leases may have been destroyed between the two reads.
	again, err := r.readInventory(ctx, engine, report, large, stepReserve)
	if err != nil {
		return nil, lease.UpstreamError(err)
	}
	maps.DeleteFunc(items, func(name string, _ backend.Item) bool { _, there := again.items[name]; return !there })
	return items, nil
}

// recordClean tells the log that a comparison has left no orphan, if roles with max_holders wait for that.
func (r *Reconciler) recordClean(ctx context.Context, m *lease.Mount, begun uint64) (err error) {
	awaited := false
	r.replica.Read(func(v *fsm.View) { awaited = v.MayHideHolders(m.ID) })
	if awaited {
		_, err = r.replica.Propose(ctx, &command.TargetClean{MountId: m.ID, Begun: begun})
	}
	return err
}

// matchLeases removes the items of the mount's leases from inv, so that orphans remain, and records the leases that have
// none.
func (r *Reconciler) matchLeases(ctx context.Context, report *Report, inv *inventory, begun lease.Time) error {
	items := inv.items
	engine := r.backends.OfType(report.Mount.Type)
	for le := range r.replica.TargetLeases(report.Mount) {
		if err := ctx.Err(); err != nil {
			return errCanceled(err)
		}
		report.Leases++
		if _, there := items[le.ExternalName()]; there {
			delete(items, le.ExternalName())
			continue
		}
		if le.Status != lease.Active || le.IssueTime > begun || !r.barrier.HasItem(engine, le) {
			continue // it is being created or destroyed
		}
		if report.IsPartial() && !inv.covers(le) {
			report.Unseen++
			continue
		}
		if le.IssueTime.Add(settleTime) > begun {
			report.Unlisted++
			continue
		}
		report.Missed++
		if len(report.Missing) < MaxReported {
			report.Missing = append(report.Missing, le.ID)
		}
	}
	return nil
}

// excludeOtherMounts removes the items of other mounts from items, because two mounts may share one target.
func (r *Reconciler) excludeOtherMounts(ctx context.Context, m *lease.Mount, items map[string]backend.Item) error {
	for _, other := range r.backends.MayShareTarget(m, r.replica.Mounts()) {
		if other.ID == m.ID || len(items) == 0 {
			continue
		}
		for le := range r.replica.TargetLeases(other) {
			if err := ctx.Err(); err != nil {
				return errCanceled(err)
			}
			delete(items, le.ExternalName())
		}
	}
	return nil
}

func errCanceled(err error) error {
	return &lease.Error{Code: lease.Unavailable, Message: "the comparison was canceled before it finished", Err: err}
}
