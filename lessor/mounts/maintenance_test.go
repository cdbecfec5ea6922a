package mounts_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

func TestFreezeKeepsTheTargetAndThawEndsIt(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	l := w.Issue(m, "creds/a", w.Root(), nil).Lease

	if err := w.Mounts.Freeze(t.Context(), "", "db", "", time.Hour); err == nil || !strings.Contains(err.Error(), "reason") {
		t.Errorf("without a reason: got %v, want a refusal that names it", err)
	}

	if err := w.Mounts.Freeze(t.Context(), "", "db/", "the database is being moved", time.Hour); err != nil {
		t.Fatal(err)
	}
	if _, err := w.RevokeLease(t.Context(), "", l.ID, false); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	if !w.Lives(l.ExternalName()) {
		t.Error("something was destroyed while the mount was frozen")
	}
	switch f, err := w.Lessor.Lookup("", l.ID, w.Clock.Now()); {
	case err != nil:
		t.Errorf("look-up while frozen: %v", err)
	case f.EffectiveStatus != lease.Revoking:
		t.Errorf("status while frozen = %v, want %v: the lease is dead to its holder", f.EffectiveStatus, lease.Revoking)
	case f.Renewable:
		t.Error("the revoked lease is renewable while the mount is frozen")
	}

	if err := w.Mounts.Thaw(t.Context(), "", "db"); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	if w.Lives(l.ExternalName()) {
		t.Error("after the thaw the credential still lives at the target")
	}
	if w.Lease(l.ID) != nil {
		t.Error("after the thaw the lease is still there")
	}
}

func TestFreezeEndsByItself(t *testing.T) {
	w := lessortest.New(t)
	l := w.Issue(w.Enable("db", "fake", lease.MountConfig{}), "creds/a", w.Root(), nil).Lease
	if err := w.Mounts.Freeze(t.Context(), "", "db", "for an hour", time.Hour); err != nil {
		t.Fatal(err)
	}
	if _, err := w.RevokeLease(t.Context(), "", l.ID, false); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	w.Clock.Advance(time.Hour + time.Second)
	w.Settle()
	if w.Lives(l.ExternalName()) {
		t.Error("the freeze outlives its duration")
	}
}

// failing creates n leases whose revocation failed once and that wait for the next attempt.
func failing(t *testing.T, w *lessortest.World, m *lease.Mount, role string, n int) []*lease.Lease {
	t.Helper()
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: n})
	var list []*lease.Lease
	for range n {
		l := w.Issue(m, "creds/"+role, w.Root(), nil).Lease
		if _, err := w.RevokeLease(t.Context(), "", l.ID, false); err != nil {
			t.Fatal(err)
		}
		list = append(list, l)
	}
	w.Settle()
	return list
}

func TestRetryIsForThoseThatAreMeant(t *testing.T) {
	for name, req := range map[string]mounts.RetryRequest{
		"prefix": {Prefix: "db/creds/a"}, "mount": {Mount: "db"}, "mount and prefix": {Mount: "db/", Prefix: "db/creds/a/"},
	} {
		t.Run(name, func(t *testing.T) {
			w := lessortest.New(t)
			mine := failing(t, w, w.Enable("db", "fake", lease.MountConfig{}), "a", 3)
			other := failing(t, w, w.Enable("db2", "fake", lease.MountConfig{}), "a", 1)[0]

			n, _, err := w.Mounts.Retry(t.Context(), "", req)
			if err != nil || n != 3 {
				t.Fatalf("got %d, %v; want 3 to be tried", n, err)
			}

			w.Settle()
			for _, l := range mine {
				if w.Lease(l.ID) != nil {
					t.Errorf("%s is still there", l.ID)
				}
			}
			if w.Lease(other.ID) == nil {
				t.Error("a lease that was not meant was tried")
			}
		})
	}
}

func TestT4_ARetryByIDStaysInItsNamespace(t *testing.T) {
	w := lessortest.New(t)
	l := failing(t, w, w.Enable("db", "fake", lease.MountConfig{}), "a", 1)[0]
	team, err := w.Namespaces.Put(t.Context(), "", "team", nil)
	if err != nil {
		t.Fatal(err)
	}
	if n, _, _ := w.Mounts.Retry(t.Context(), team.ID, mounts.RetryRequest{LeaseID: l.ID}); n != 0 {
		t.Error("a namespace has retried a lease of the root namespace")
	}

	// The log refuses that retry too. Only the refusal of a frozen mount shows whether the lease was looked at.
	if err := w.Mounts.Freeze(t.Context(), "", "db", "a secret reason", time.Hour); err != nil {
		t.Fatal(err)
	}
	n, warnings, err := w.Mounts.Retry(t.Context(), team.ID, mounts.RetryRequest{LeaseID: l.ID})
	if n != 0 {
		t.Errorf("at a frozen mount: %d tried, want none", n)
	}
	if warnings != nil {
		t.Errorf("at a frozen mount: warnings = %q, want none, as for a lease that does not exist", warnings)
	}
	if err != nil {
		t.Errorf("at a frozen mount: got %v, want no error, as for a lease that does not exist", err)
	}
}

func TestRetryByIDAndByError(t *testing.T) {
	w := lessortest.New(t)
	list := failing(t, w, w.Enable("db", "fake", lease.MountConfig{}), "a", 2)
	if n, _, err := w.Mounts.Retry(t.Context(), "", mounts.RetryRequest{Error: "no such text"}); n != 0 || err != nil {
		t.Errorf("another error: got %d, %v; want none tried", n, err)
	}
	if n, _, err := w.Mounts.Retry(t.Context(), "", mounts.RetryRequest{LeaseID: list[0].ID}); n != 1 || err != nil {
		t.Errorf("one lease: got %d, %v; want one tried", n, err)
	}
	if n, _, err := w.Mounts.Retry(t.Context(), "other", mounts.RetryRequest{LeaseID: list[1].ID}); n != 0 || err != nil {
		t.Errorf("from another namespace: got %d, %v; want none tried", n, err)
	}
	if _, _, err := w.Mounts.Retry(t.Context(), "", mounts.RetryRequest{}); err == nil {
		t.Error("a retry of everything by accident was taken")
	}
}

func TestMoveMount(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	l := w.Issue(m, "creds/a", w.Root(), nil).Lease

	for from, to := range map[string]string{"nothing": "x", "db": "sys/x", "db/": "auth/x", "auth/token": "auth/x"} {
		if _, err := w.Mounts.Move(t.Context(), "", from, to); err == nil {
			t.Errorf("%s to %s: got no error", from, to)
		}
	}

	job, err := w.Mounts.Move(t.Context(), "", "db", "data/base")
	if err != nil || job == 0 {
		t.Fatalf("move: got job %d, %v; want a job", job, err)
	}

	w.Settle()
	w.State.Read(func(v *fsm.View) {
		moved := v.MountOf("", "data/base/")
		switch {
		case moved == nil:
			t.Error("there is no mount at the new path")
		case moved.ID != m.ID:
			t.Errorf("mount at the new path = %s, want %s", moved.ID, m.ID)
		case moved.Tainted != 0:
			t.Errorf("the moved mount is still tainted: %v", moved.Tainted)
		}
		if v.MountOf("", "db/") != nil {
			t.Error("there is still a mount at the old path")
		}
	})
	if w.Lease(l.ID) != nil {
		t.Error("the mount's lease is still there")
	}
	if w.Lives(l.ExternalName()) {
		t.Error("what the mount had leased still lives at the target")
	}
}

// TestS15_WaitingCallsDoNotWaitForAThaw checks that a call that would wait for a frozen mount returns at once, with the
// reason and the end of the freeze, and that the revocation happens after the thaw.
func TestS15_WaitingCallsDoNotWaitForAThaw(t *testing.T) {
	for name, call := range map[string]func(*testing.T, *lessortest.World, string) error{
		"revoke": func(t *testing.T, w *lessortest.World, id string) error {
			_, err := w.RevokeLease(lessortest.Patient(t), "", id, true)
			return err
		},
		"revoke-prefix": func(t *testing.T, w *lessortest.World, _ string) error {
			_, err := w.Lessor.RevokePrefix(lessortest.Patient(t), "", "db/creds", lessor.PrefixOptions{Sync: true})
			return err
		},
		"revoke-force": func(t *testing.T, w *lessortest.World, _ string) error {
			_, err := w.Lessor.RevokePrefix(lessortest.Patient(t), "", "db", lessor.PrefixOptions{Force: true})
			return err
		},
		"disable": func(t *testing.T, w *lessortest.World, _ string) error {
			_, err := w.Mounts.Disable(lessortest.Patient(t), "", "db")
			return err
		},
	} {
		for _, late := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, frozen while it waits: %v", name, late), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := lessortest.New(t)
					l := w.Issue(w.Enable("db", "fake", lease.MountConfig{}), "creds/a", w.Root(), nil).Lease
					freeze := func() {
						if err := w.Mounts.Freeze(t.Context(), "", "db", "the disk is full", time.Hour); err != nil {
							t.Error(err)
						}
					}

					done := make(chan error, 1)
					if late {
						go func() { done <- call(t, w, l.ID) }()
						synctest.Wait()
						if w.Lease(l.ID).Ending == nil && jobs(w) == 0 {
							t.Fatal("the call has not begun to revoke")
						}
						freeze()
						w.Lead()
					} else {
						freeze()
						w.Lead()
						done <- call(t, w, l.ID)
					}

					err := <-done
					lessortest.WantError(t, err, lease.Conflict, "the disk is full")
					if until := w.Clock.Now().Std().Year(); err != nil && !strings.Contains(err.Error(), fmt.Sprint("until ", until)) {
						t.Errorf("got %v; want the end of the freeze in it", err)
					}
					if !w.Lives(l.ExternalName()) {
						t.Error("it was destroyed all the same")
					}

					if err := w.Mounts.Thaw(t.Context(), "", "db"); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
					if w.Lease(l.ID) != nil {
						t.Error("after the thaw the lease is still there")
					}
					if w.Lives(l.ExternalName()) {
						t.Error("after the thaw the credential still lives at the target")
					}
				})
			})
		}
	}
}

// jobs returns the number of revocation jobs.
func jobs(w *lessortest.World) int { return len(w.Lessor.Jobs("", 0)) }

// TestAFreezeElsewhereIsNoHindrance checks that a job is not delayed by a freeze that affects none of its leases.
func TestAFreezeElsewhereIsNoHindrance(t *testing.T) {
	w := lessortest.New(t)
	other := w.Issue(w.Enable("other", "fake", lease.MountConfig{}), "creds/a", w.Root(), nil).Lease
	w.Issue(w.Enable("db", "fake", lease.MountConfig{}), "creds/a", w.Root(), nil)
	if err := w.Mounts.Freeze(t.Context(), "", "other", "for a test", 0); err != nil {
		t.Fatal(err)
	}
	if _, err := w.RevokeLease(t.Context(), "", other.ID, false); err != nil {
		t.Fatal(err)
	}
	w.Lead()
	if _, err := w.Lessor.RevokePrefix(lessortest.Patient(t), "", "db", lessor.PrefixOptions{Sync: true}); err != nil {
		t.Error(err)
	}
	_, err := w.Reconciler.Reconcile(lessortest.Patient(t), "", "other", true)
	lessortest.WantError(t, err, lease.Conflict, "until it is thawed (for a test)")
}

func TestRetryOfWhatIsFrozen(t *testing.T) {
	w := lessortest.New(t)
	held := failing(t, w, w.Enable("db", "fake", lease.MountConfig{}), "a", 2)
	if err := w.Mounts.Freeze(t.Context(), "", "db", "being repaired", time.Hour); err != nil {
		t.Fatal(err)
	}

	for name, req := range map[string]mounts.RetryRequest{
		"lease": {LeaseID: held[0].ID}, "mount": {Mount: "db"}, "prefix": {Prefix: "db/creds"}, "error": {Error: " "},
	} {
		_, _, err := w.Mounts.Retry(t.Context(), "", req)
		if err == nil {
			t.Errorf("%s: all that is meant is frozen, want a refusal", name)
		}
		lessortest.WantError(t, err, lease.Conflict, "being repaired")
	}

	fresh := w.Issue(w.Enable("db3", "fake", lease.MountConfig{}), "creds/a", w.Root(), nil).Lease
	if err := w.Mounts.Freeze(t.Context(), "", "db3", "not tried yet", 0); err != nil {
		t.Fatal(err)
	}
	if _, err := w.RevokeLease(t.Context(), "", fresh.ID, false); err != nil {
		t.Fatal(err)
	}
	_, _, err := w.Mounts.Retry(t.Context(), "", mounts.RetryRequest{LeaseID: fresh.ID})
	lessortest.WantError(t, err, lease.Conflict, "not tried yet")

	failing(t, w, w.Enable("db2", "fake", lease.MountConfig{}), "a", 1)
	n, warnings, err := w.Mounts.Retry(t.Context(), "", mounts.RetryRequest{Error: " "})
	if err != nil || n != 1 {
		t.Errorf("with one mount not frozen: got %d, %v; want one tried", n, err)
	}
	if !strings.Contains(strings.Join(warnings, "\n"), "being repaired") {
		t.Errorf("warnings = %q, want one that the others are being repaired", warnings)
	}
}
