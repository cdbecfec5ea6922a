package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestLeasesAreCountedByTheirTimes: leases with known times are counted in the right steps. The model test checks the counts in
// all other cases, with CheckInvariants.
func TestLeasesAreCountedByTheirTimes(t *testing.T) {
	w := newWorld(t)
	w.issue("locks/a", "root", 2*time.Hour)
	var mount string
	var first lease.Time
	w.s.Read(func(v *fsm.View) {
		l := v.Lease("locks/a")
		mount, first = l.MountID, l.IssueTime/lease.Time(time.Minute)*lease.Time(time.Minute)
	})

	w.advance(5 * time.Minute)
	w.issue("locks/b", "root", 2*time.Hour)
	look := func() (oldest lease.Time, ends int) {
		w.s.Read(func(v *fsm.View) {
			oldest = v.OldestIssue(mount)
			v.ExpiriesByHour(func(hour lease.Time, n int) {
				if hour%lease.Time(time.Hour) != 0 {
					t.Errorf("%v is no full hour", hour)
				}
				ends += n
			})
		})
		return oldest, ends
	}

	switch oldest, ends := look(); {
	case oldest != first:
		t.Errorf("two leases: the oldest is of %v, want %v", oldest, first)
	case ends < 2:
		t.Errorf("two leases: %d end, want at least 2", ends)
	}

	_, before := look()
	w.must(&command.Revoke{Ids: []string{"locks/a"}})
	switch oldest, ends := look(); {
	case oldest <= first:
		t.Errorf("one is revoked: the oldest is of %v, want later than %v", oldest, first)
	case ends != before-1:
		t.Errorf("one is revoked: %d end, want %d", ends, before-1)
	}

	w.must(&command.Revoke{Ids: []string{"locks/b"}})
	if oldest, _ := look(); oldest != 0 {
		t.Errorf("none is left, and the oldest is of %v", oldest)
	}
}
