package reconcile_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/awaketest"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/periodic"
)

// orphanAt creates an item without a lease at the target of a mount and returns its name.
func orphanAt(t *testing.T, w *lessortest.World, m *lease.Mount) string {
	t.Helper()
	l := w.Issue(m, "creds/a", w.Root(), nil).Lease
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Name: l.ExternalName(), Times: 1})
	stop := w.Lead()
	defer stop()
	if _, err := w.Lessor.RevokePrefix(t.Context(), m.Namespace, l.ID, lessor.PrefixOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	return l.ExternalName()
}

// lead runs the Reconciler's duty as in a leadership, in a synctest bubble whose time moves with log time.
func lead(t *testing.T, w *lessortest.World) (step func(time.Duration)) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- w.Periodic.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	synctest.Wait()
	return func(d time.Duration) {
		w.Clock.Advance(d)
		time.Sleep(6 * time.Second) // one tick of the duty, in synthetic time
		synctest.Wait()
	}
}

func everyHour(c *lease.MountConfig) { c.ReconcileInterval = time.Hour }

func TestMountsAreComparedAtTheirInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		beside := w.Issue(w.Enable("beside", "fake", lease.MountConfig{}), "creds/a", w.Root(), nil).Lease
		m := w.Enable("db", "fake", lease.MountConfig{})
		if err := w.Mounts.Tune(t.Context(), "", "db", mounts.TuneRequest{Config: everyHour}); err != nil {
			t.Fatal(err)
		}
		orphan := orphanAt(t, w, m)
		w.Fake.SawFence(orphan, 1<<30) // from a history that a restore discarded: it is destroyed nevertheless (S14)

		step := lead(t, w)
		step(time.Hour - time.Minute)
		if !w.Lives(orphan) {
			t.Error("it was destroyed before the interval was over")
		}

		step(2 * time.Minute) // seen for the first time: it may be young
		step(time.Hour + time.Minute)
		if w.Lives(orphan) {
			t.Error("the orphan is still there after two intervals")
		}
		if !w.Lives(beside.ExternalName()) {
			t.Error("what another mount leased at the same target was destroyed")
		}
	})
}

// TestANewLeaderComparesMountsWithOpenIntents checks that a leader that finds open intents compares their mounts once they
// must be resolved, because the node that was creating the credentials may have crashed.
func TestANewLeaderComparesMountsWithOpenIntents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{})
		orphan := orphanAt(t, w, m)
		if _, err := w.Reconciler.Reconcile(t.Context(), "", "db", false); err != nil { // from now on the item is known
			t.Fatal(err)
		}

		w.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome { // the leader crashes before it can record the result
			switch cmd.(type) {
			case *command.Complete:
				return lessortest.LoseBefore
			case *command.Revoke:
				return lessortest.Refuse
			}
			return lessortest.Commit
		})
		if _, err := w.Lessor.Issue(t.Context(), w.Request(m, 1, "creds/a")); err == nil {
			t.Fatal("an issue that was never activated was acknowledged")
		}
		w.Proposer.Fault(nil)

		step := lead(t, w)
		step(time.Minute)
		if !w.Lives(orphan) {
			t.Error("it was destroyed before the deadline of intents")
		}

		step(2 * time.Minute)
		if w.Lives(orphan) {
			t.Error("the orphan is still there")
		}
	})
}

// compared returns how many mounts have been asked for their inventory.
func compared(w *lessortest.World) int {
	mounts := map[string]bool{}
	for _, c := range w.Fake.Calls(fake.Inventory) {
		mounts[c.Mount] = true
	}
	return len(mounts)
}

func hourly(t *testing.T, w *lessortest.World, paths ...string) {
	for _, path := range paths {
		w.Enable(path, "fake", lease.MountConfig{})
		if err := w.Mounts.Tune(t.Context(), "", path, mounts.TuneRequest{Config: everyHour}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestL7_AHangingInventoryDelaysNoOther checks that a target whose inventory hangs does not delay the comparison of other
// mounts.
func TestL7_AHangingInventoryDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		hourly(t, w, "a", "b", "c")
		w.Fake.Inject(fake.Fault{Action: fake.Inventory, Times: 1, Until: make(chan struct{})})
		step := lead(t, w)
		step(time.Hour + time.Minute)
		if n := compared(w); n != 3 {
			t.Errorf("while one inventory hangs %d mounts were compared, want 3", n)
		}
	})
}

// TestComparisonsAreBounded checks that the number of concurrent comparisons is limited, that no mount is compared twice at
// once, and that the others follow.
func TestComparisonsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		for i := range periodic.MaxRuns + 5 {
			hourly(t, w, fmt.Sprintf("m%02d", i))
		}

		release := w.Fake.Hang(fake.Inventory)
		step := lead(t, w)
		step(time.Hour + time.Minute)
		step(time.Hour + time.Minute) // mounts that hang are due again, but must not be compared twice at once
		if n := len(w.Fake.Calls(fake.Inventory)); n != periodic.MaxRuns {
			t.Errorf("%d comparisons at once, want %d", n, periodic.MaxRuns)
		}

		release()
		synctest.Wait()
		step(0)
		if n := compared(w); n != periodic.MaxRuns+5 {
			t.Errorf("%d mounts were compared in the end, want all %d", n, periodic.MaxRuns+5)
		}
	})
}

// TestSightingsEndWithTheirMount checks that records of orphans end with their mount and with the leadership.
func TestSightingsEndWithTheirMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		for _, path := range []string{"db", "other"} {
			orphanAt(t, w, w.Enable(path, "fake", lease.MountConfig{}))
			if _, err := w.Reconciler.Reconcile(t.Context(), "", path, false); err != nil {
				t.Fatal(err)
			}
		}
		if n := w.Reconciler.Sighted(); n != 2 {
			t.Fatalf("of %d mounts it is known what was seen, want 2", n)
		}

		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- w.Periodic.Run(ctx) }()
		stop := w.Lead()
		if _, err := w.Mounts.Disable(t.Context(), "", "db"); err != nil {
			t.Fatal(err)
		}
		stop()
		time.Sleep(6 * time.Second)
		synctest.Wait()
		if n := w.Reconciler.Sighted(); n != 1 {
			t.Errorf("after one was disabled: of %d mounts, want 1", n)
		}

		cancel()
		if err := <-done; err != nil {
			t.Errorf("the end of the leadership: %v", err)
		}
		if w.Reconciler.Sighted() != 0 {
			t.Errorf("after the leadership: of %d mounts, want none", w.Reconciler.Sighted())
		}
	})
}

func TestAnOrphanThatRemainsIsAProblemUntilItIsDestroyed(t *testing.T) {
	w := lessortest.New(t)
	name := orphanAt(t, w, w.Enable("db", "fake", lease.MountConfig{}))
	compare := func(fix, problem bool) {
		t.Helper()
		if _, err := w.Reconciler.Reconcile(t.Context(), "", "db", fix); err != nil {
			t.Fatal(err)
		}
		if err := w.Reconciler.Undestroyed(); (err != nil) != problem {
			t.Errorf("got %v, want a problem: %t", err, problem)
		}
	}
	compare(false, false)
	w.Clock.Advance(10 * time.Minute)
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Name: name, Times: 1})
	compare(true, true)
	compare(false, true)
	compare(true, false)
}

func TestTheProblemOfAnOrphanNamesItsNamespace(t *testing.T) {
	w := lessortest.New(t)
	w.Enable("db", "fake", lease.MountConfig{})
	m := w.EnableIn("shop/", "db", "fake")
	name := orphanAt(t, w, m)
	w.Clock.Advance(10 * time.Minute)
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Name: name, Times: 1})

	if _, err := w.Reconciler.Reconcile(t.Context(), m.Namespace, "db", true); err != nil {
		t.Fatal(err)
	}
	if err := w.Reconciler.Undestroyed(); err == nil || !strings.HasPrefix(err.Error(), "shop/db/: 1 (") {
		t.Errorf("got %v, want a problem of shop/db/", err)
	}
}

func TestL16_AnOrphanThatRemainsAfterAPauseIsNoProblem(t *testing.T) {
	for _, paused := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := lessortest.New(t)
			name := orphanAt(t, w, w.Enable("db", "fake", lease.MountConfig{}))
			w.Clock.Advance(10 * time.Minute)
			w.Fake.Inject(fake.Fault{Action: fake.Destroy, Name: name, Until: make(chan struct{})})
			if _, err := w.Reconciler.Reconcile(awake.NewContext(t.Context(), awaketest.Clock(paused)), "", "db", true); err != nil {
				t.Fatal(err)
			}
			if err := w.Reconciler.Undestroyed(); (err == nil) != paused {
				t.Errorf("paused %v: got the problem %v", paused, err)
			}
		})
	}
}
