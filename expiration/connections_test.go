package expiration_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// TestL7_AServerThatFailsDelaysNoOther: the servers of a mount fail and recover in random ways, also two at once and under new
// leaders. Logins at those that work end on time, the breakers of the others stay open, and the mount keeps its limit.
func TestL7_AServerThatFailsDelaysNoOther(t *testing.T) {
	failures := []error{errUnreachable, errHangs, errHangs, backend.RetryAfter(errors.New("too many connections"), time.Minute)}
	connections := []string{"w", "x", "y", "z"}
	for round := range uint64(testsize.Pick(3, 12)) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.Get(t), round))
			bubble(t, func(r *rig) {
				limit := []int{6, 16, 64}[rng.IntN(3)]
				f := newFleet(r, lease.MountConfig{RevokeConcurrency: limit, RevokeTimeout: 10 * time.Second})
				stop, failing := f.lead(2), map[string]bool{}
				for _, c := range append(connections, "well") {
					f.keepInUse(c)
				}

				for step := range uint64(8) {
					settled, first := time.Now().Add(90*time.Second), rng.IntN(len(connections))
					changed := connections[first:min(first+1+rng.IntN(2), len(connections))]
					for _, c := range changed {
						if failing[c] = !failing[c]; failing[c] {
							f.set(c, failures[rng.IntN(len(failures))])
							f.expire(c, 20+rng.IntN(100))
							time.Sleep(time.Duration(rng.Int64N(int64(2 * time.Second))))
						} else {
							delete(failing, c)
							f.recover(c)
						}
					}
					f.expectOnTime("well", []int{1, 3, 1500}[rng.IntN(3)])

					time.Sleep(time.Until(settled))
					if rng.IntN(3) == 0 {
						stop()
						stop = f.lead(3 + step)
					}
					f.expectOnTime("well", []int{1, 200}[rng.IntN(2)])
					if got, want := f.down(), slices.Sorted(maps.Keys(failing)); !slices.Equal(got, want) {
						t.Fatalf("%v are down, want %v", got, want)
					}
				}

				if n := r.counts("a").Of(lease.Irrevocable); n > 0 {
					t.Errorf("%d leases are irrevocable, want none", n)
				}
				if f.most > limit {
					t.Errorf("up to %d calls ran at a time, want at most %d", f.most, limit)
				}
			})
		})
	}
}

// TestL7_NoConnectionIsStarved: a mount with random limits has more work than it can do, at connections that work, refuse, hang and
// are down. Each one that works gets an attempt every few seconds, and so does one that has recovered.
func TestL7_NoConnectionIsStarved(t *testing.T) {
	const patience = 4 * time.Second // at the lowest rate, a turn of all connections takes two seconds
	for round := range uint64(testsize.Pick(6, 24)) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.Get(t), round))
			bubble(t, func(r *rig) {
				conf := lease.MountConfig{RevokeConcurrency: []int{4, 16}[rng.IntN(2)], RevokeRate: []int{0, 10, 100}[rng.IntN(3)],
					RevokeBackoff: time.Minute}
				f := newFleet(r, conf)
				f.set("back", errUnreachable)
				stuck := f.expire("back", 30)
				f.lead(2)
				time.Sleep(5 * time.Second)

				for i, err := range []error{errAccountRefused, errUnreachable, errHangs} {
					if c := fmt.Sprint("bad", i); rng.IntN(2) == 0 {
						f.set(c, err)
						f.expire(c, 400)
					}
				}
				waitingSince := map[string]time.Time{}
				busy := 1 + rng.IntN(12)
				for step := range 100 {
					for i := range busy {
						f.expire(fmt.Sprint("busy", i), 2)
					}
					if step == 40 {
						f.set("back", nil)
						r.must(&command.RetryRevocations{Ids: stuck})
					}
					time.Sleep(100 * time.Millisecond)
					for _, c := range f.working() {
						if f.waiting(c) == 0 || waitingSince[c].IsZero() || f.lastAttempt(c).After(waitingSince[c]) {
							waitingSince[c] = time.Now()
						}
						if time.Since(waitingSince[c]) > patience {
							t.Fatalf("%s has had no attempt for %s, beside %d busy connections with %+v", c, patience, busy, conf)
						}
					}
				}
			})
		})
	}
}

// TestABacklogDrainsUnderASteadyLoad: a burst at a mount that is three quarters busy. Batches must leave enough slots for attempts.
func TestABacklogDrainsUnderASteadyLoad(t *testing.T) {
	for _, c := range []struct{ connections, slots int }{{1, 16}, {3, 8}, {8, 16}, {40, 16}} {
		bubble(t, func(r *rig) {
			f := newFleet(r, lease.MountConfig{RevokeConcurrency: c.slots})
			f.lead(2)
			f.expire("c0", 100)
			gap := callTime * 4 / time.Duration(3*c.slots)
			for i := range int(8 * time.Second / gap) {
				f.expire(fmt.Sprint("c", i%c.connections), 1)
				time.Sleep(gap)
			}
			if n := r.counts("a").Of(lease.Revoking); n > 2*c.slots {
				t.Errorf("%+v: %d leases wait", c, n)
			}
		})
	}
}

// TestAShortQueueKeepsItsTurn: connections whose queues are empty after each lease use up a rate.
func TestAShortQueueKeepsItsTurn(t *testing.T) {
	bubble(t, func(r *rig) {
		const rate = 5
		f := newFleet(r, lease.MountConfig{RevokeRate: rate})
		f.lead(2)
		backlog := f.expire("backlog", 20)
		for i := range 30 * rate {
			f.expire(fmt.Sprint("c", i%rate), 1)
			time.Sleep(time.Second / rate)
		}
		if alive := f.alive(backlog); alive > 0 {
			t.Errorf("%d logins of the backlog still work", alive)
		}
	})
}

// TestALargeBacklogHidesNoOtherServer: a plan looks only at the ends of a queue.
func TestALargeBacklogHidesNoOtherServer(t *testing.T) {
	bubble(t, func(r *rig) {
		f := newFleet(r, lease.MountConfig{})
		f.set("x", errUnreachable)
		f.set("y", errUnreachable)
		f.lead(2)
		for _, connection := range []string{"x", "y", "x"} {
			f.expire(connection, 2100)
			time.Sleep(time.Minute)
		}
		f.recover("y")
		if got := f.down(); !slices.Equal(got, []string{"x"}) {
			t.Errorf("%v are down, want x", got)
		}
	})
}

// TestABacklogOverManyConnectionsIsLockedOut: none of them has enough leases for a batch of its own.
func TestABacklogOverManyConnectionsIsLockedOut(t *testing.T) {
	bubble(t, func(r *rig) {
		f := newFleet(r, lease.MountConfig{})
		var ids []string
		for i := range 60 {
			ids = append(ids, f.expire(fmt.Sprint("c", i), 40)...)
		}
		f.lead(2)
		time.Sleep(time.Second + 10*callTime)
		if alive := f.alive(ids); alive > 0 {
			t.Errorf("%d of %d logins still work", alive, len(ids))
		}
	})
}

// TestTheRateIsThatOfTheMount: connections may lead to one server, which the rate is to protect.
func TestTheRateIsThatOfTheMount(t *testing.T) {
	bubble(t, func(r *rig) {
		const rate = 30
		f := newFleet(r, lease.MountConfig{RevokeRate: rate})
		ids := slices.Concat(f.expire("x", 200), f.expire("y", 50), f.expire("z", 200))
		f.lead(2)
		time.Sleep(time.Second)
		for second := 1; second <= len(ids)/rate; second++ {
			time.Sleep(time.Second - time.Millisecond)
			if dead := len(ids) - f.alive(ids); dead > second*rate {
				t.Fatalf("%d logins have ended after %d s", dead, second)
			}
		}
		r.waitEmpty("a", 5*time.Second)
	})
}

// TestABatchThatFailsPausesOnlyItsConnection: a refused account opens no breaker. At a rate, its failed batch costs a minute.
func TestABatchThatFailsPausesOnlyItsConnection(t *testing.T) {
	bubble(t, func(r *rig) {
		f := newFleet(r, lease.MountConfig{RevokeRate: 2000})
		f.set("x", errAccountRefused)
		f.lead(2)
		f.expire("x", 100)
		time.Sleep(time.Millisecond)
		ids := f.expire("y", 3000)
		time.Sleep(4 * time.Second)
		if alive := f.alive(ids); alive > 0 {
			t.Errorf("%d of %d logins still work", alive, len(ids))
		}
	})
}

// TestARequestIsTriedAtEachConnectionThatIsDown: one retry of a mount finds whichever server is back.
func TestARequestIsTriedAtEachConnectionThatIsDown(t *testing.T) {
	bubble(t, func(r *rig) {
		f := newFleet(r, lease.MountConfig{})
		f.set("x", errUnreachable)
		f.set("y", errUnreachable)
		ids := slices.Concat(f.expire("x", 30), f.expire("y", 30))
		f.lead(2)
		time.Sleep(6 * time.Minute)

		f.set("y", nil)
		r.must(&command.RetryRevocations{Ids: ids})
		time.Sleep(time.Second)
		if x := f.waiting("x"); x != 30 {
			t.Errorf("%d leases are left at x, want 30", x)
		}
		if y := f.waiting("y"); y != 0 {
			t.Errorf("%d leases are left at y, want none", y)
		}
	})
}
