package backend

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// This file compares the items at a target with the leases. The check of an SQL server, the schedule and an operator all get
// their verdicts here, and differ only in what they may do with them.

// Verdict says how an item and its lease fit together.
type Verdict uint8

// The verdicts.
const (
	Leased        Verdict = iota // nothing is wrong, or its creation or destruction is still in progress
	Missing                      // the lease is active, and its item was not listed
	ExpiringEarly                // the item expires before its active lease, or has done so
	Ended                        // the item should be gone or disabled, because its lease has ended
	Kept                         // the item has no lease and is of no use, and somebody may want it to stay
	Orphan                       // the item has no lease, and nothing says that it was ever destroyed
)

// Finding is what is known about one name at a target.
type Finding struct {
	Item
	Listed bool // the target has the item; otherwise only its name is set

	Lease      *lease.Lease // the lease with this external name; nil if there is none
	OtherMount bool         // the lease is of another mount, which shares the target
	LeaseEnd   time.Time    // the lease's end in wall time; only set if the item expires
	Former     EndedLease   // the lease that the history has for an item without one; else the zero value
}

// Verdict returns the verdict on f.
func (f Finding) Verdict() Verdict {
	if f.Lease != nil {
		return f.verdictWithLease()
	}

	switch {
	// Whoever revoked the lease by force was told that its item may stay behind as an orphan.
	case f.Former.Forced:
		return Orphan

	// A role's revocation statements may keep a disabled login on purpose. A login whose destruction was interrupted looks the same, but
	// that destruction must be finished.
	case f.Closed() && !f.DestructionBegun:
		return Kept

	case f.Former.ID != "":
		return Ended
	}
	return Orphan
}

// verdictWithLease returns the verdict on a finding that has a lease.
func (f Finding) verdictWithLease() Verdict {
	active := f.Lease.Status == lease.Active

	// An irrevocable lease without a next attempt belongs to a paused job, which keeps its items on purpose.
	irrevocable := f.Lease.Status == lease.Irrevocable && f.Lease.Ending.NextAttempt != 0

	switch {
	case !f.Listed && active:
		return Missing

	// Nothing is to be done about an item that is gone with its lease, that another mount looks after, or that nobody can use.
	case !f.Listed, f.OtherMount, f.Closed():
		return Leased

	case active && !f.Until.IsZero() && f.Until.Before(f.LeaseEnd):
		return ExpiringEarly

	case irrevocable:
		return Ended
	}
	return Leased
}

// Compare calls found for each lease of the mount that has an object at the target, and for each item that belongs to none of those leases.
// It removes the items from the map as it goes.
//
// The items must have been listed before the call, since an intent is in the log before its item exists. A renewal or a revocation may
// have come in between, and may have changed the item. So whoever reports or repairs a listed item must list it again.
func (r *Round) Compare(ctx context.Context, items map[string]Item, found func(Finding)) error {
	for le := range r.Leases {
		if err := ctx.Err(); err != nil {
			return err
		}

		// The leases of other mounts come last, and matter only while an item may be theirs.
		f := Finding{Lease: le, OtherMount: le.MountID != r.Mount.ID}
		if f.OtherMount && len(items) == 0 {
			break
		}

		name := le.ExternalName()
		f.Item, f.Listed = items[name]
		f.ExternalName = name
		delete(items, name)

		if !f.Until.IsZero() {
			f.LeaseEnd = r.WallEnd(le)
		}

		// A lease of another mount that was not listed is not missing: its item may be at another target.
		if f.Listed || !f.OtherMount {
			found(f)
		}
	}

	if len(items) == 0 {
		return nil
	}

	// The history is read after the leases, so it misses no lease that has left in between.
	names := slices.Sorted(maps.Keys(items))
	ended, err := r.History(names)
	if err != nil {
		return err
	}

	for _, name := range names {
		found(Finding{Item: items[name], Listed: true, Former: ended[name]})
		delete(items, name)
	}
	return nil
}
