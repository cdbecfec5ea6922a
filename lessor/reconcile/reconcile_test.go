package reconcile_test

import (
	"errors"
	"strings"
	"testing"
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
	if w.Lease(lost.ID) != nil || !w.Lives(lost.ExternalName()) {
		t.Fatal("there is no orphan to be found")
	}
	r, err := w.Reconciler.Reconcile(t.Context(), "", "db", true)
	if err != nil {
		t.Fatal(err)
	}
	if r.Items != 2 || r.Leases != 2 || r.Orphaned != 1 || r.Young != 1 || r.Destroyed != 0 || r.Missed != 0 || r.Unlisted != 1 {
		t.Errorf("at once: got %+v, want one young orphan, left alone, and nothing missing yet", r)
	}
	w.Clock.Advance(10 * time.Minute)
	r, err = w.Reconciler.Reconcile(t.Context(), "", "db", false)
	if err != nil || r.Orphaned != 1 || r.Young != 0 || r.Destroyed != 0 || r.Missed != 1 || r.Missing[0] != gone.ID {
		t.Errorf("later: got %+v, %v; want an orphan and a missing one", r, err)
	}
	r, err = w.Reconciler.Reconcile(t.Context(), "", "db", true)
	if err != nil || r.Destroyed != 1 || w.Lives(lost.ExternalName()) || !w.Lives(kept.ExternalName()) {
		t.Errorf("with fix: got %+v, %v; want the orphan destroyed and nothing else", r, err)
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
	if r, err := w.Reconciler.Reconcile(t.Context(), "", "db", true); err != nil || r.Young != 1 || r.Destroyed != 0 {
		t.Errorf("got %+v, %v; want one young orphan, left alone", r, err)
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

	w.Fake.Observe(func(call fake.Call) {
		if call.Action != fake.Destroy {
			return
		}
		if err := w.Mounts.Freeze(t.Context(), "", "db/", "these users are still needed", 0); err != nil {
			t.Error(err)
		}
	})
	r, err := w.Reconciler.Reconcile(t.Context(), "", "db", true)
	if err != nil || r.Orphaned != 3 || r.Destroyed != 1 || len(w.Fake.Living()) != 2 {
		t.Errorf("got %+v, %v; want only the first of three orphans destroyed", r, err)
	}
	if len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "frozen") {
		t.Errorf("got the warnings %q, want one about the freeze", r.Warnings)
	}
}
