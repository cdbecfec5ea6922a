package reconcile_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func release(t *testing.T, w *lessortest.World) {
	t.Helper()
	if _, err := w.Proposer.Propose(t.Context(), &command.ReleaseHold{}); err != nil {
		t.Fatal(err)
	}
}

func TestAfterARestoreFromAnotherClusterOrphansWaitForAnOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{ReconcileInterval: time.Hour})
		first := orphanAt(t, w, m)
		w.RestoreElsewhere(t, false)
		release(t, w)
		step := lead(t, w)
		compareAndWait := func(fix bool) {
			if _, err := w.Reconciler.Reconcile(t.Context(), "", "db/", fix); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				step(2 * time.Hour)
			}
		}
		compareAndWait(false)
		if !w.Lives(first) {
			t.Fatal("an orphan was destroyed although the operator only looked")
		}
		compareAndWait(true)
		later := orphanAt(t, w, m)
		for range 3 {
			step(2 * time.Hour)
		}
		if w.Lives(first) || w.Lives(later) {
			t.Error("orphans are still kept after the operator's comparison")
		}
	})
}

func TestADrillComparesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		orphan := orphanAt(t, w, w.Enable("db", "fake", lease.MountConfig{ReconcileInterval: time.Hour}))
		w.RestoreElsewhere(t, true)
		release(t, w)
		step := lead(t, w)
		for range 3 {
			if _, err := w.Reconciler.Reconcile(t.Context(), "", "db/", true); !errors.Is(err, lease.ErrDrill) {
				t.Errorf("got %v, want that this is a drill", err)
			}
			step(2 * time.Hour)
		}
		if !w.Lives(orphan) {
			t.Error("a drill destroyed an orphan")
		}
	})
}
