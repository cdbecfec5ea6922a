package periodic_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// rig is a leader with the mount "db" of an engine that has one task. It lives in a synctest bubble.
type rig struct {
	*lessortest.World
	t      *testing.T
	mount  *lease.Mount
	rounds atomic.Int32
}

type work func(*backend.Round) (lease.Time, error)

func everySecond(r *backend.Round) (lease.Time, error) { return r.Now.Add(time.Second), nil }

func newRig(t *testing.T, runsInOutage bool, run work) *rig {
	return newRigFor(t, backend.Task{RunsInOutage: runsInOutage}, run)
}

func newRigFor(t *testing.T, rules backend.Task, run work) *rig {
	r := &rig{t: t}
	engine := fake.New().Spec()
	engine.Type = "busy"
	engine.Tasks = []backend.Task{{Name: "work", Timeout: time.Minute,
		RunsInOutage: rules.RunsInOutage, RunsWhileFrozen: rules.RunsWhileFrozen,
		Run: func(_ context.Context, round *backend.Round) (lease.Time, error) {
			r.rounds.Add(1)
			return run(round)
		}}}
	r.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
	r.mount = r.Enable("db", "busy", lease.MountConfig{})
	r.Enable("idle", "fake", lease.MountConfig{})
	return r
}

func (r *rig) lead() { r.leadIn(r.t.Context()) }

func (r *rig) leadIn(ctx context.Context) {
	done := make(chan error)
	go func() { done <- r.Periodic.Run(ctx) }()
	r.t.Cleanup(func() { r.must(<-done) })
	synctest.Wait()
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) propose(cmd fsm.Command) {
	r.t.Helper()
	_, err := r.Proposer.Propose(r.t.Context(), cmd)
	r.must(err)
}

// pass lets seconds of log time pass, and returns the number of rounds that have begun since the last call.
func (r *rig) pass(seconds int) int32 {
	for range seconds {
		r.Clock.Advance(time.Second)
		time.Sleep(time.Second)
		synctest.Wait()
	}
	synctest.Wait()
	return r.rounds.Swap(0)
}

func TestATaskRunsAtTheTimeThatItAsksFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false, everySecond)
		r.lead()
		if n := r.pass(20); n != 21 {
			t.Errorf("got %d rounds in 20 seconds, want one at once and one each second", n)
		}
	})
}

func TestAnIdleTaskRunsAfterAChangeOrARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false, func(*backend.Round) (lease.Time, error) { return 0, nil })
		r.lead()
		if n := r.pass(20); n != 1 {
			t.Errorf("got %d rounds, want only the first", n)
		}

		for op, want := range map[backend.Operation]int32{backend.Read: 0, backend.Write: 1, backend.Delete: 1} {
			_, err := r.Router.Handle(t.Context(), r.Request(r.mount, op, "config"))
			n := r.pass(0)
			if err != nil {
				t.Errorf("operation %d: %v", op, err)
			}
			if n != want {
				t.Errorf("operation %d: got %d rounds, want %d", op, n, want)
			}
		}

		r.RestoreElsewhere(t, false)
		r.propose(&command.ReleaseHold{})
		r.propose(&command.ResumeReconcile{MountId: r.mount.ID})
		if n := r.pass(20); n != 1 {
			t.Errorf("got %d rounds after a restore, want 1", n)
		}
	})
}

// A write whose caller has left is committed after its request has told the loop of a change.
func TestAnIdleTaskFindsAChangeThatWasCommittedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var found atomic.Bool
		r := newRig(t, false, func(round *backend.Round) (lease.Time, error) {
			_, exists, err := round.Store.Get("late")
			found.Store(exists)
			return 0, err
		})
		r.lead()
		r.must(r.Barrier.Store(r.mount.ID).Put(t.Context(), "late", []byte("{}")))
		if r.pass(61); !found.Load() {
			t.Error("no round has seen the change within a minute")
		}
	})
}

// obstacles keep tasks from running until their end is called; nil: they have none.
var obstacles = map[string]func(*rig) (end func()){
	"freeze": func(r *rig) func() {
		r.must(r.Mounts.Freeze(r.t.Context(), "", "db", "maintenance", 0))
		return func() { r.must(r.Mounts.Thaw(r.t.Context(), "", "db")) }
	},
	"breaker": func(r *rig) func() {
		var epoch uint64
		r.State.Read(func(v *fsm.View) { epoch = v.Epoch() })
		r.propose(&command.SetMountHealth{Id: r.mount.ID, Epoch: epoch, Error: "no answer"})
		return func() { r.propose(&command.SetMountHealth{Id: r.mount.ID, Epoch: epoch}) }
	},
	"hold": func(r *rig) func() {
		r.RestoreElsewhere(r.t, false)
		r.propose(&command.ResumeReconcile{MountId: r.mount.ID})
		return func() { r.propose(&command.ReleaseHold{}) }
	},
	"another cluster": func(r *rig) func() {
		r.RestoreElsewhere(r.t, false)
		r.propose(&command.ReleaseHold{})
		return func() {
			_, err := r.Reconciler.Reconcile(r.t.Context(), "", "db/", true)
			r.must(err)
		}
	},
	"a mount that is being disabled": func(r *rig) func() {
		r.Issue(r.mount, "creds/a", r.Root(), nil) // keeps the mount until it is destroyed
		r.propose(&command.DisableMount{Id: r.mount.ID})
		return nil
	},
	"drill": func(r *rig) func() {
		r.RestoreElsewhere(r.t, true)
		r.propose(&command.ReleaseHold{})
		r.propose(&command.ResumeReconcile{MountId: r.mount.ID})
		return nil
	},
}

func TestNoRoundBeginsOrGoesOnAgainstAnObstacle(t *testing.T) {
	for name, begin := range obstacles {
		for _, runsInOutage := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				proceed, allowed := make(chan struct{}), make(chan error, 100)
				r := newRig(t, runsInOutage, func(round *backend.Round) (lease.Time, error) {
					<-proceed
					allowed <- round.Allowed()
					return everySecond(round)
				})
				r.lead()
				r.pass(0)

				end := begin(r)
				close(proceed)
				stops := name != "breaker" || !runsInOutage
				err, n := <-allowed, r.pass(10)
				if (err != nil) != stops {
					t.Errorf("%s, despite the breaker %v: the running round got %v; want an error: %v", name, runsInOutage, err, stops)
				}
				if (n == 0) != stops {
					t.Errorf("%s, despite the breaker %v: %d more rounds began; want none: %v", name, runsInOutage, n, stops)
				}

				if end == nil {
					return
				}
				end()
				if r.pass(2) == 0 {
					t.Errorf("%s: no round began after its end", name)
				}
			})
		}
	}
}

// A retired server's leases may wait for ever.
func TestRoundsGoOnWhileAConnectionWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false, everySecond)
		r.LeaseAt(t, r.mount, "well")
		r.LeaseAt(t, r.mount, "retired")
		r.OpenBreaker(t, r.mount, "retired")
		r.lead()
		if r.pass(3) == 0 {
			t.Error("no round began")
		}
		r.OpenBreaker(t, r.mount, "well")
		if n := r.pass(3); n > 0 {
			t.Errorf("%d rounds began while all connections were down", n)
		}
	})
}

func TestARepairGoesOnInAFreezeUnlessThereIsAnotherObstacle(t *testing.T) {
	for name, begin := range obstacles {
		synctest.Test(t, func(t *testing.T) {
			var destructive atomic.Int32
			r := newRigFor(t, backend.Task{RunsWhileFrozen: true}, func(round *backend.Round) (lease.Time, error) {
				if round.MayDestroy() == nil {
					destructive.Add(1)
				}
				return everySecond(round)
			})
			end := begin(r)
			if end != nil {
				obstacles["freeze"](r)
			}

			r.lead()
			if n := r.pass(10); (n > 0) != (name == "freeze") {
				t.Errorf("%s: %d rounds began, want some only in a mere freeze", name, n)
			}
			if destructive.Load() > 0 {
				t.Errorf("%s: %d rounds could destroy, want none", name, destructive.Load())
			}

			if name != "freeze" {
				return
			}
			end()
			if r.pass(2); destructive.Load() == 0 {
				t.Error("no round could destroy after the thaw")
			}
		})
	}
}

func TestARepairGoesOnWhileAFreezeHoldsUpAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigFor(t, backend.Task{RunsWhileFrozen: true}, func(round *backend.Round) (lease.Time, error) {
			if round.MayDestroy() == nil {
				t.Error("a round could destroy")
			}
			return everySecond(round)
		})
		r.Issue(r.mount, "creds/a", r.Root(), nil) // the move waits for its destruction
		obstacles["freeze"](r)
		_, err := r.Mounts.Move(t.Context(), "", "db", "moved")
		r.must(err)
		r.lead()
		if r.pass(10) == 0 {
			t.Error("no round began")
		}
	})
}

func TestARoundThatFailsOrPanicsIsRepeated(t *testing.T) {
	for _, run := range []work{
		func(*backend.Round) (lease.Time, error) { return 0, errors.New("refused") },
		func(*backend.Round) (lease.Time, error) { panic("boom") },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, false, run)
			r.lead()
			if n := r.pass(12); n != 3 {
				t.Errorf("got %d rounds in 12 seconds, want one every 5", n)
			}
		})
	}
}

func TestWorkThatFailsIsReportedWhileItDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failure atomic.Value
		r := newRig(t, false, func(round *backend.Round) (lease.Time, error) {
			if text, _ := failure.Load().(string); text != "" {
				return 0, errors.New(text)
			}
			return everySecond(round)
		})

		want := func(when, text string) {
			t.Helper()
			r.pass(6)
			if fmt.Sprint(r.Periodic.Failing()) != text {
				t.Errorf("%s: got %v, want %s", when, r.Periodic.Failing(), text)
			}
		}

		r.lead()
		for _, text := range []string{"one node is down", "another is"} {
			failure.Store(text)
			want("during a failure", "db/: work: "+text)
		}

		thaw := obstacles["freeze"](r)
		want("during a freeze", "<nil>")

		thaw()
		want("after the thaw", "db/: work: another is")

		failure.Store("")
		want("after a success", "<nil>")
	})
}

func TestARoundSeesTheLeasesOfAllMounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan []string, 2)
		r := newRig(t, false, func(round *backend.Round) (lease.Time, error) {
			var ids []string
			for le := range round.Leases {
				if _, err := round.Internal(le); err == nil {
					ids = append(ids, le.ID)
				}
			}
			seen <- ids
			return 0, nil
		})

		want := []string{
			r.Issue(r.Enable("other", "fake", lease.MountConfig{}), "creds/a", r.Root(), nil).Lease.ID,
			r.Issue(r.Enable("beside", "busy", lease.MountConfig{}), "creds/a", r.Root(), nil).Lease.ID,
		}
		for range 501 { // more than one read takes
			want = append(want, r.Issue(r.mount, "creds/a", r.Root(), nil).Lease.ID)
		}
		slices.Sort(want)

		r.lead()
		if got := slices.Sorted(slices.Values(<-seen)); !slices.Equal(got, want) {
			t.Errorf("got %d leases, want %d", len(got), len(want))
		}
	})
}
