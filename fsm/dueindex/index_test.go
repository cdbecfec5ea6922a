package dueindex_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/dueindex"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestWhateverChangesIsFoundInTime: leases are renewed, revoked and removed at random while time passes, and are always found in
// time.
func TestWhateverChangesIsFoundInTime(t *testing.T) {
	const start = lease.Time(1_700_000_000 * 1e9)
	thawed := func(_ string, due lease.Time) lease.Time { return due }
	for seed := range uint64(20) {
		chance := rand.New(rand.NewPCG(seed, 1))
		x, entries, now := dueindex.New(), map[string]*dueindex.Entry{}, start
		x.Begin(now)
		soon := func() lease.Time { return now.Add(time.Duration(chance.Int64N(int64(20 * time.Second)))) }

		for range 2000 {
			id := fmt.Sprint("a/", chance.IntN(100))
			e := entries[id]
			switch what := chance.IntN(8); {
			case e == nil:
				e = &dueindex.Entry{Lease: &lease.Lease{ID: id, Source: &lease.Source{MountID: fmt.Sprint(len(id))}, ExpireTime: soon()}}
				entries[id] = e
				x.Add(e)
			case what == 0:
				x.Remove(e)
				delete(entries, id)
			case what < 4:
				next := *e.Lease
				next.ExpireTime = soon()
				if chance.IntN(10) == 0 {
					next.ExpireTime = 0
				}
				x.Replace(e, &next)
			case what < 6:
				next := *e.Lease
				next.Ending = &lease.Ending{NextAttempt: soon(), Force: chance.IntN(4) == 0, Attempts: chance.IntN(2)}
				if chance.IntN(3) == 0 {
					next.Ending.Cause = lease.CauseAbandoned
				}
				x.Replace(e, &next)
			default:
				now = now.Add(time.Duration(chance.Int64N(int64(time.Second))))
				x.Drain(now, 1+chance.IntN(100))
			}
		}

		if err := x.Check(entries, thawed); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}

		for x.Undrained(now) {
			x.Drain(now, 100)
		}

		due, found := 0, 0
		for _, e := range entries {
			if at := e.Lease.Due(); at != 0 && at <= now {
				due++
			}
		}

		for place := dueindex.Ends; place <= dueindex.Forced; place++ {
			for _, mount := range x.Mounts(now, place) {
				last := lease.Time(0)
				x.Scan(place, lease.Endpoint{MountID: mount}, now, func(l *lease.Lease) bool {
					if l.Due() < last {
						t.Errorf("seed %d: %s comes too late", seed, l.ID)
					}
					last = l.Due()
					found++
					return true
				})
			}
		}

		if due != found {
			t.Errorf("seed %d: %d leases are due and %d are found", seed, due, found)
		}
	}
}

func TestTheSetsOfAnEndpointAreWalkedAsOneFromAnyPosition(t *testing.T) {
	x := dueindex.New()
	chance := rand.New(rand.NewPCG(1, 1))
	var want []*lease.Lease
	for i := range 400 {
		// Several leases are due at each time, so their IDs decide the order too.
		ending := &lease.Ending{NextAttempt: lease.Time(1 + i/5), Attempts: chance.IntN(2), Force: chance.IntN(10) == 0}
		if chance.IntN(3) == 0 {
			ending.Cause = lease.CauseAbandoned
		}

		l := &lease.Lease{ID: fmt.Sprintf("a/%03d", i), Source: &lease.Source{MountID: "a"}, Ending: ending}
		x.Add(&dueindex.Entry{Lease: l})
		if !ending.Force {
			want = append(want, l)
		}
	}

	var from lease.Time
	var after string
	for i, next := range want {
		var got []*lease.Lease
		x.AscendUnforced(lease.Endpoint{MountID: "a"}, from, after, func(l *lease.Lease) bool {
			got = append(got, l)
			return true
		})
		if !slices.Equal(got, want[i:]) {
			t.Fatalf("after %q: got %d leases, want the last %d in order", after, len(got), len(want)-i)
		}
		from, after = next.Due(), next.ID
	}
}
