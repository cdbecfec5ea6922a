package reconcile_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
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
		if w.Lives(first) {
			t.Error("the first orphan is still kept after the operator's comparison")
		}
		if w.Lives(later) {
			t.Error("a later orphan is still kept after the operator's comparison")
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
		if err := w.Reconciler.Unwatched(); err != nil {
			t.Errorf("a drill reports %v", err)
		}
	})
}

func TestMountsThatWaitForAnOperatorAreReportedUntilNoneIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		w.Enable("names", "lease", lease.MountConfig{})
		ofRoot := w.Enable("db", "fake", lease.MountConfig{})
		for _, team := range []string{"a/", "b/", "c/"} {
			w.EnableIn(team, "db", "fake")
		}
		w.RestoreElsewhere(t, false)
		step := lead(t, w)

		wantReport := func(when string, parts ...string) {
			t.Helper()
			step(time.Second)
			err := w.Reconciler.Unwatched()
			missing := func(part string) bool { return !strings.Contains(fmt.Sprint(err), part) }
			if (err != nil) != (len(parts) > 0) {
				t.Errorf("%s: report = %v; want one: %v", when, err, len(parts) > 0)
			}
			if slices.ContainsFunc(parts, missing) {
				t.Errorf("%s: report = %v, want each of %q in it", when, err, parts)
			}
		}
		reconcile := func(namespaceID string, fix bool) {
			t.Helper()
			if _, err := w.Reconciler.Reconcile(t.Context(), namespaceID, "db/", fix); err != nil {
				t.Fatal(err)
			}
		}

		wantReport("during the hold")
		release(t, w)
		wantReport("after the release", "mounts: 4.", `for a/db/, run "leasehold lease reconcile -namespace=a db/"`, "other cluster is gone")

		reconcile(w.NamespaceID("a/"), false)
		reconcile(w.NamespaceID("b/"), false)
		wantReport("after two comparisons", "mounts: 2.", "c/db/")

		orphanAt(t, w, ofRoot)
		reconcile("", false)
		wantReport("after a look at an orphan", "mounts: 2.")
		reconcile("", true)
		if err := w.Reconciler.Undestroyed(); !strings.Contains(fmt.Sprint(err), "db/: 1 (they were too new") {
			t.Errorf("after a fix that has left a young orphan: got %v, want that as a problem", err)
		}
		reconcile(w.NamespaceID("c/"), true)
		wantReport("after all")
	})
}
