// Package reconcile compares the leases of mounts with the credentials at their targets, and destroys credentials without a
// lease. It also reports what engines know about changes that their targets have lost, and has them repaired when an operator asks.
package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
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
	// maxInventory limits the items of one inventory, all of which are held in memory.
	maxInventory = 2_000_000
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

	seen        firstSeen // when each orphan was first seen
	failures    sync.Map  // the text of each mount's failure, by mount ID (see recordFailures)
	differences sync.Map  // the knownDifferences of each mount, by mount ID (see noteDifferences)
	unwatched   sync.Map  // the set of the IDs of the mounts that wait for an operator's comparison (see UnwatchedJob)
	inventories inventoryLimits
}

// New returns a Reconciler.
func New(c Config) *Reconciler {
	return &Reconciler{
		replica: c.Replica, barrier: c.Barrier, backends: c.Backends, router: c.Router, locks: c.Locks, wall: c.Wall, log: c.Log,
		intentDeadline: c.IntentDeadline, inventories: newInventoryLimits(),
	}
}

// Report is the result of a comparison of a mount's leases with the inventory of its target.
type Report struct {
	Mount  *lease.Mount
	Items  int // the number of items at the target with this cluster's mark
	Leases int // the number of the mount's leases and intents that have an object at a target
	// OtherMounts counts the items that belong to leases of other mounts, which share the target.
	OtherMounts int

	// Orphans are the names of the items that are at the target but belong to no lease. Young orphans are not destroyed yet, because their
	// lease may still be in the process of being issued.
	Orphans   []string
	Orphaned  int    // the number of all orphans, including those that the three counts below cover
	Young     int    // the number of orphans that are too young to be destroyed
	Destroyed int    // the number of orphans that this comparison has destroyed
	Failed    int    // the number of orphans that it has failed to destroy
	Error     string // the error of the first of those failures

	// Kept are the names of the items that belong to no lease either, but are disabled and may be meant to stay. They do not count as
	// orphans, and are not destroyed.
	Kept      []string
	KeptCount int // the number of all kept items

	// Missing are the IDs of the leases that were active before the inventory was read but have no item in it.
	Missing []string
	Missed  int // the number of all missing leases
	// Unlisted counts the leases that would be missing, but are so new that the target may not list their items yet.
	Unlisted int

	// Differences are changes that the target may have lost. Only an operator's comparison looks for them. Their commands include the
	// program's name and the namespace.
	Differences []backend.Difference
	Warnings    []string

	// Failures are the parts of the target that could not be listed. The first is the error of the comparison.
	Failures []PartFailure
	// Unseen counts the leases whose items were not found, and may be in one of those parts. They are not Missing.
	Unseen int
}

// PartFailure says why a part of a target could not be listed.
type PartFailure struct {
	Path string // the path of the part's settings within the mount
	Err  error
}

// IsPartial reports whether a part of the target could not be listed.
func (r *Report) IsPartial() bool { return len(r.Failures) > 0 }

// ErrNoInventory is returned for mounts whose backend cannot list the items at its target.
var ErrNoInventory = lease.Errorf(lease.Unsupported, "the engine of this mount cannot list the credentials at its target")

// Reconcile compares the leases of a mount with the inventory of its target. With fix it destroys items that belong to no lease, if they
// carry this cluster's mark and are older than the deadline of an intent. It must run on the leader, because only the leader's state
// includes all committed intents. It serves an operator's request, so it also has the engine look for lost changes (backend.LostChanges),
// and with fix repair them.
//
// If parts of the target cannot be listed, it returns an error, with a partial report unless a later step fails too. Apart from the
// engine's repairs, it has then destroyed nothing, and it has not recorded the result as a complete comparison would.
func (r *Reconciler) Reconcile(ctx context.Context, ns, path string, fix bool) (*Report, error) {
	m := r.mountCovering(ns, path)
	if m == nil {
		return nil, lease.Errorf(lease.Invalid, "mount: no mount at %q", lease.Printable(path)).WithCode(lease.CodeMountNotFound)
	}

	report, err := r.reconcileMount(ctx, m, comparison{fix: fix, requested: true})

	// Scheduled comparisons may destroy orphans again after this one, unless the operator has only listed some: that is no consent to their
	// destruction.
	if err == nil && (fix || report.Orphaned == 0) {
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

// resumeSchedule records that an operator has compared the mount, so that scheduled comparisons may destroy its orphans again. During a
// hold it does nothing, since the other cluster may still run.
func (r *Reconciler) resumeSchedule(ctx context.Context, m *lease.Mount) error {
	if _, held := r.replica.Restored(); held || !r.awaitsOperator(m) {
		return nil
	}

	_, err := r.replica.Propose(ctx, &command.ResumeReconcile{MountId: m.ID})
	return err
}

// mountCovering returns the mount that a path of a namespace leads to, nil if there is none.
func (r *Reconciler) mountCovering(ns, path string) *lease.Mount {
	var m *lease.Mount
	r.replica.Read(func(v *fsm.View) { m = v.MountOf(ns, path) })
	return m
}

// comparison says what a comparison may do.
type comparison struct {
	fix       bool // destroy orphans, and repair lost changes if they are looked for
	requested bool // an operator has asked for it
}

// reconcileMount carries out one comparison, for an operator or for the schedule. Its results are as those of Reconcile.
func (r *Reconciler) reconcileMount(ctx context.Context, m *lease.Mount, c comparison) (*Report, error) {
	// The comparisons of one mount run one at a time.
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

	// The time and the sequence number are taken before anything is listed, since the inventory says nothing about what came later.
	begun, seq := r.replica.Now(), r.highestFence()
	lineage, held := r.replica.Restored()

	// Nothing may be destroyed during a hold or a freeze.
	if c.fix && held {
		r.replica.Read(func(v *fsm.View) { err = v.RestoreHold().Refusal() })
		return nil, err
	}
	if err := r.checkThawed(m, c); err != nil {
		return nil, err
	}

	// A restore during the comparison replaces the leases that the items were compared with.
	mayGoOn := func() error {
		if now, held := r.replica.Restored(); now != lineage || held {
			return errRestored
		}
		return ctx.Err()
	}
	round := r.router.Round(ctx, m, mayGoOn)

	// The first and the second reading share their room, which is held until the comparison ends.
	room := r.inventories.roomFor(lease.Tenant(r.replica.MountName(m).Namespace))
	defer room.release()
	first := r.newInventory(engine, m, room)

	// Lost changes come first, so that a part of the target that is down does not keep the others from being repaired.
	report := &Report{Mount: m}
	if c.requested && engine.LostChanges != nil {
		round.Listed = first.take
		if err := r.compareLostChanges(ctx, engine, round, report, c.fix); err != nil {
			return nil, err
		}
	}

	// After a partial reading, the orphans that were found are reported, but not destroyed.
	unleased, err := r.findUnleased(ctx, round, first, report, begun)
	switch {
	case report.IsPartial() && err != nil:
		return nil, withRepairs(report.Failures[0].Err, report)
	case err != nil:
		return nil, withRepairs(err, report)
	case report.IsPartial():
		r.handleOrphans(ctx, report, unleased, false, round.MayDestroy)
		return report, withRepairs(report.Failures[0].Err, report)
	}

	// If this process was paused for most of the time, a failure says nothing about the target, and is not recorded.
	watch := awake.Start(ctx)
	r.handleOrphans(ctx, report, unleased, c.fix, round.MayDestroy)
	frozen := r.checkThawed(m, c)
	if report.Failed == 0 || !watch.MostlyPaused() {
		r.recordFailures(report, comparison{fix: c.fix && frozen == nil, requested: c.requested})
	}

	// A comparison that a freeze has stopped fails like one that it has refused, so that it does not count as consent to destroy the rest.
	if frozen != nil && report.Destroyed < report.Orphaned {
		frozen.Message += fmt.Sprintf("; before the freeze, %d of %d orphans were destroyed", report.Destroyed, report.Orphaned)
		return nil, withRepairs(frozen, report)
	}

	// The target is clean if every orphan is gone. During a hold that proves nothing.
	if !held && report.Destroyed == report.Orphaned {
		return report, r.recordClean(ctx, m, seq)
	}
	return report, nil
}

var errRestored = errors.New("the state was restored from a snapshot")

// checkThawed returns an error if a comparison is to destroy orphans, and its mount is frozen now.
func (r *Reconciler) checkThawed(m *lease.Mount, c comparison) *lease.Error {
	var current *lease.Mount
	r.replica.Read(func(v *fsm.View) { current = v.Mount(m.ID) })

	if c.fix && current != nil && current.IsFrozen(r.replica.Now()) {
		return revocation.FrozenError(current, "compare without fix, or thaw the mount: nothing is destroyed while it is frozen")
	}
	return nil
}

// findUnleased completes the first inventory, and returns the items that belong to no lease, sorted by name. It counts the other items, and
// the leases without an item, in report.
func (r *Reconciler) findUnleased(
	ctx context.Context, round *backend.Round, first *inventory, report *Report, begun lease.Time,
) ([]backend.Finding, error) {
	if err := first.read(ctx, report, 2*stepReserve); err != nil {
		return nil, lease.UpstreamError(err)
	}
	report.Items = len(first.items)

	var unleased []backend.Finding
	err := round.Compare(ctx, first.items, func(f backend.Finding) {
		switch {
		case f.Lease == nil:
			unleased = append(unleased, f)
		case f.OtherMount:
			report.OtherMounts++
		default:
			report.Leases++
			if f.Verdict() == backend.Missing {
				r.noteMissing(report, first, f.Lease, begun)
			}
		}
	})
	if err != nil && ctx.Err() != nil {
		return nil, errCanceled(err)
	}
	if err != nil {
		return nil, err
	}

	// A lease may have been revoked between the reading and the comparison, so an item counts only if a second reading still has it. The
	// logins that the engine reports need none, because the engine has confirmed them itself.
	ended := endedLogins(report)
	isConfirmed := func(f backend.Finding) bool { return ended[f.ExternalName] != nil }
	if !slices.ContainsFunc(unleased, func(f backend.Finding) bool { return !isConfirmed(f) }) {
		return unleased, nil
	}

	again := r.newInventory(first.engine, report.Mount, first.room)
	if err := again.read(ctx, report, stepReserve); err != nil {
		return nil, lease.UpstreamError(err)
	}
	for i, f := range unleased {
		if !isConfirmed(f) {
			unleased[i].Item, unleased[i].Listed = again.items[f.ExternalName]
		}
	}
	return slices.DeleteFunc(unleased, func(f backend.Finding) bool { return !f.Listed }), nil
}

// recordClean tells the log that a comparison has left no orphan, if roles with max_holders wait for that. begun is the state's sequence
// number when the comparison began.
func (r *Reconciler) recordClean(ctx context.Context, m *lease.Mount, begun uint64) (err error) {
	awaited := false
	r.replica.Read(func(v *fsm.View) { awaited = v.MayHideHolders(m.ID) })
	if awaited {
		_, err = r.replica.Propose(ctx, &command.TargetClean{MountId: m.ID, Begun: begun})
	}
	return err
}

// noteMissing counts an active lease whose item is not in an inventory that began at begun.
func (r *Reconciler) noteMissing(report *Report, inv *inventory, le *lease.Lease, begun lease.Time) {
	switch {
	case le.IssueTime > begun || !r.barrier.HasItem(inv.engine, le):
		// The lease is newer than the inventory, or has no item that an inventory would list.
	case report.IsPartial() && !inv.covers(le):
		report.Unseen++
	case le.IssueTime.Add(settleTime) > begun:
		report.Unlisted++
	default:
		report.Missed++
		report.Missing = appendReported(report.Missing, le.ID)
	}
}

// appendReported appends a name to a list of a Report, unless that is full.
func appendReported(names []string, name string) []string {
	if len(names) >= MaxReported {
		return names
	}
	return append(names, name)
}

func errCanceled(err error) error {
	return &lease.Error{Code: lease.Unavailable, Message: "the comparison was canceled before it finished", Err: err}
}
