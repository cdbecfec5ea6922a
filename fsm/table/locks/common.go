package locks

import (
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// Common is the state that all locks share.
type Common struct {
	LastToken uint64 // the highest fencing token so far
	// ForgottenAt is the time of the last restore or recovery, after which there may be holders that the table does not know.
	// ForgottenUntil is the time until which some of them are known to last. Both are 0 if there was no restore or recovery. From
	// feature.LockDelays on, ForgottenUntil is only carried over, and new delays are recorded by name with Table.Delay.
	ForgottenAt, ForgottenUntil lease.Time
	Jumps                       []lease.Time // the times to which log time is about to jump, sorted
}

// Common returns the state that all locks share.
func (t *Table) Common() Common { return t.common }

// NextToken returns a new fencing token. It is at least the log time in microseconds, which keeps it above the tokens of a history that was
// lost.
func (t *Table) NextToken(now lease.Time) uint64 {
	t.common.LastToken = max(t.common.LastToken+1, uint64(now/lease.Time(time.Microsecond)))
	return t.common.LastToken
}

// Forget records that holders may have been forgotten at now. known is the table that knew the most about them, and may be t.
func (t *Table) Forget(now lease.Time, known *Table) {
	t.common.LastToken, t.common.Jumps = max(t.common.LastToken, known.common.LastToken), known.common.Jumps
	t.common.ForgottenAt = now
	t.ExtendForgotten(known.common.ForgottenUntil)
}

// ExtendForgotten records that forgotten holders of any lock may last until a time.
func (t *Table) ExtendForgotten(until lease.Time) {
	t.common.ForgottenUntil = max(t.common.ForgottenUntil, until)
}

// ExpectJump records that log time may jump to the time to: the first entry at or after it may get there without that time having passed.
func (t *Table) ExpectJump(to lease.Time) {
	// The list is copied, because callers of Common may still hold the old one.
	if at, found := slices.BinarySearch(t.common.Jumps, to); !found {
		t.common.Jumps = slices.Insert(slices.Clone(t.common.Jumps), at, to)
	}
}

// Advance follows log time from one entry to the next, and drops delays that are over. If the step is an expected jump, the times of all
// locks, delays and waiters move forward with it, because the holders' own clocks have not jumped.
func (t *Table) Advance(from, to lease.Time) {
	t.dropDelays(from)

	jumps := t.common.Jumps
	if len(jumps) == 0 || jumps[0] > to {
		return
	}

	t.common.Jumps = slices.DeleteFunc(slices.Clone(jumps), func(at lease.Time) bool { return at <= to })

	// A time of 0 means that there is none, and stays 0.
	move := func(times ...*lease.Time) {
		for _, at := range times {
			if *at != 0 {
				*at = at.Add(to.Sub(from))
			}
		}
	}

	move(&t.common.ForgottenAt, &t.common.ForgottenUntil)
	for name, until := range maps.Collect(t.Delays()) {
		move(&until)
		t.delays.Set(name, until)
	}

	for _, l := range t.byName.Values() {
		// The stored slots may be shared with a snapshot, so a copy is changed.
		l.Slots = slices.Clone(l.Slots)
		for i := range l.Slots {
			move(&l.Slots[i].Until)
		}
		move(&l.RetryAt)
		t.store(l)
	}

	for _, w := range t.Waiters() {
		t.ChangeWaiter(w, func(w *Waiter) { move(&w.Arrived, &w.Until, &w.FirstSeen) })
	}
}
