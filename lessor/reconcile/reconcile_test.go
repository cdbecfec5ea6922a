package reconcile_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/reconcile"
)

func TestReconcile(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	kept := w.Issue(m, "creds/a", w.Root(), nil).Lease
	gone := w.Issue(m, "creds/a", w.Root(), nil).Lease
	lost := w.Issue(m, "creds/a", w.Root(), nil).Lease

	// One lease is revoked by force although its target failed; the credential of another is deleted at the target.
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Name: lost.ExternalName(), Times: 1})
	stop := w.Lead()
	if _, err := w.Lessor.RevokePrefix(t.Context(), "", lost.ID, lessor.PrefixOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	stop()
	internal, err := w.Barrier.OpenInternal(gone)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Fake.Destroy(t.Context(),
		&backend.Destruction{ExternalName: gone.ExternalName(), Mount: m, Fence: 1 << 40, Internal: internal}); err != nil {
		t.Fatal(err)
	}
	if w.Lease(lost.ID) != nil {
		t.Fatal("there is no orphan to be found: the lease is still there")
	}
	if !w.Lives(lost.ExternalName()) {
		t.Fatal("there is no orphan to be found: the credential was destroyed")
	}

	r, err := w.Reconciler.Reconcile(t.Context(), "", "db", true)
	if err != nil {
		t.Fatal(err)
	}
	if r.Items != 2 {
		t.Errorf("at once: items = %d, want 2", r.Items)
	}
	if r.Leases != 2 {
		t.Errorf("at once: leases = %d, want 2", r.Leases)
	}
	if r.Orphaned != 1 {
		t.Errorf("at once: orphaned = %d, want 1", r.Orphaned)
	}
	if r.Young != 1 {
		t.Errorf("at once: young = %d, want 1", r.Young)
	}
	if r.Destroyed != 0 {
		t.Errorf("at once: destroyed = %d, want the young orphan left alone", r.Destroyed)
	}
	if r.Missed != 0 {
		t.Errorf("at once: missed = %d, want none yet", r.Missed)
	}
	if r.Unlisted != 1 {
		t.Errorf("at once: unlisted = %d, want 1", r.Unlisted)
	}

	w.Clock.Advance(10 * time.Minute)
	r, err = w.Reconciler.Reconcile(t.Context(), "", "db", false)
	if err != nil {
		t.Fatalf("later: %v", err)
	}
	if r.Orphaned != 1 {
		t.Errorf("later: orphaned = %d, want 1", r.Orphaned)
	}
	if r.Young != 0 {
		t.Errorf("later: young = %d, want 0", r.Young)
	}
	if r.Destroyed != 0 {
		t.Errorf("later: destroyed = %d, want none without fix", r.Destroyed)
	}
	if r.Missed != 1 || r.Missing[0] != gone.ID {
		t.Errorf("later: %d missing, %q; want only %s", r.Missed, r.Missing, gone.ID)
	}

	r, err = w.Reconciler.Reconcile(t.Context(), "", "db", true)
	if err != nil || r.Destroyed != 1 {
		t.Errorf("with fix: got %+v, %v; want one destroyed", r, err)
	}
	if w.Lives(lost.ExternalName()) {
		t.Error("with fix: the orphan still lives")
	}
	if !w.Lives(kept.ExternalName()) {
		t.Error("with fix: the credential of an active lease was destroyed")
	}

	if r, err = w.Reconciler.Reconcile(t.Context(), "", "db", true); err != nil || r.Orphaned != 0 {
		t.Errorf("again: got %+v, %v; want nothing left", r, err)
	}

	if _, err := w.Reconciler.Reconcile(t.Context(), "", "nothing", false); err == nil {
		t.Error("a mount that is not there was compared")
	}

	w.Enable("locks", "lease", lease.MountConfig{})
	if _, err := w.Reconciler.Reconcile(t.Context(), "", "locks", false); !errors.Is(err, reconcile.ErrNoInventory) {
		t.Errorf("got %v, want %v", err, reconcile.ErrNoInventory)
	}
}

func TestS11_AClockThatIsAheadMakesNoOrphanOld(t *testing.T) {
	w := lessortest.New(t)
	le := w.Issue(w.Enable("db", "fake", lease.MountConfig{}), "creds/a", w.Root(), nil).Lease
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
	stop := w.Lead()
	if _, err := w.Lessor.RevokePrefix(t.Context(), "", le.ID, lessor.PrefixOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	stop()

	w.Clock.Skew(time.Hour)
	r, err := w.Reconciler.Reconcile(t.Context(), "", "db", true)
	if err != nil {
		t.Fatal(err)
	}
	if r.Young != 1 {
		t.Errorf("young orphans = %d, want 1", r.Young)
	}
	if r.Destroyed != 0 {
		t.Errorf("destroyed = %d, want the young orphan left alone", r.Destroyed)
	}
}

func TestAFreezeStopsAComparisonThatIsDestroyingOrphans(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	for range 3 {
		w.Issue(m, "creds/a", w.Root(), nil)
	}

	// A forced revocation whose attempts fail leaves orphans.
	repair := w.Fake.Inject(fake.Fault{Action: fake.Destroy})
	stop := w.Lead()
	if _, err := w.Lessor.RevokePrefix(t.Context(), "", "db/", lessor.PrefixOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	stop()
	repair()
	w.Clock.Advance(10 * time.Minute)

	freezeAtFirstDestruction(t, w)
	_, err := w.Reconciler.Reconcile(t.Context(), "", "db", true)
	if lease.CodeOf(err) != lease.Conflict {
		t.Errorf("got %v, want a conflict with the freeze", err)
	} else if !strings.Contains(err.Error(), "1 of 3 orphans") {
		t.Errorf("got %v, want it to count 1 of 3 orphans as destroyed", err)
	}
	if n := len(w.Fake.Living()); n != 2 {
		t.Errorf("%d orphans are left, want 2", n)
	}
}

func freezeAtFirstDestruction(t *testing.T, w *lessortest.World) {
	w.Fake.Observe(func(call fake.Call) {
		if call.Action != fake.Destroy {
			return
		}
		if err := w.Mounts.Freeze(t.Context(), "", "db/", "these users are still needed", 0); err != nil {
			t.Error(err)
		}
	})
}

func TestAComparisonThatAFreezeHasStoppedDoesNotResumeTheSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{ReconcileInterval: time.Hour})
		for range 3 {
			orphanAt(t, w, m)
		}
		w.RestoreElsewhere(t, false)
		release(t, w)
		step := lead(t, w)
		for range 2 {
			step(2 * time.Hour)
		}

		freezeAtFirstDestruction(t, w)
		_, err := w.Reconciler.Reconcile(t.Context(), "", "db/", true)
		if n := len(w.Fake.Living()); n != 2 {
			t.Fatalf("%d orphans are left after the comparison, which returned %v; want 2", n, err)
		}

		w.Fake.Observe(nil)
		if err := w.Mounts.Thaw(t.Context(), "", "db/"); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			step(2 * time.Hour)
		}
		if n := len(w.Fake.Living()); n != 2 {
			t.Errorf("%d orphans are left after the thaw, want 2", n)
		}
	})
}

// duringChecks is an engine's search for lost changes that only calls a function.
type duringChecks func(*backend.Round)

func (duringChecks) KnownDifferences(*backend.Request) ([]backend.Difference, error) { return nil, nil }

func (f duringChecks) Reconcile(_ context.Context, round *backend.Round, _ bool) (*backend.Reconciled, error) {
	f(round)
	return &backend.Reconciled{}, nil
}

// An engine ends its checks when its round is no longer allowed, and the report would then look clean.
func TestAFreezeLetsAnEngineGoOnWithItsChecks(t *testing.T) {
	w := lessortest.New(t)
	onlyFrozen := false
	w.Backends.OfType("fake").LostChanges = duringChecks(func(round *backend.Round) {
		if err := w.Mounts.Freeze(t.Context(), "", "db/", "the database is being restored", 0); err != nil {
			t.Error(err)
		}
		onlyFrozen = round.IsFrozen()
	})
	w.Enable("db", "fake", lease.MountConfig{})

	if _, err := w.Reconciler.Reconcile(t.Context(), "", "db", true); err != nil {
		t.Errorf("comparison: %v", err)
	}
	if !onlyFrozen {
		t.Error("IsFrozen was false, want a round that may check but not destroy")
	}
}
