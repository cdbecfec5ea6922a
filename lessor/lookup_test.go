package lessor_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
)

func TestLookup(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Minute})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	fixed := w.Issue(m, "creds/ci", w.Root(), map[string]any{"renewable": false}).Lease.ID

	tests := []struct {
		name      string
		id        string
		at        time.Duration
		status    lease.Status
		ttl       time.Duration
		renewable bool
	}{
		{"fresh", id, 0, lease.Active, time.Minute, true},
		{"later", id, seconds(59), lease.Active, time.Second, true},
		{"not renewable", fixed, 0, lease.Active, time.Minute, false},
		{"at its end", id, time.Minute, lease.Revoking, 0, false},
		{"past its end", id, seconds(90), lease.Revoking, -seconds(30), false},
		{"the root token's never ends", w.Root().LeaseID, 1000 * time.Hour, lease.Active, 0, false},
	}

	for _, tt := range tests {
		f, err := w.Lessor.Lookup("", tt.id, w.Clock.Now().Add(tt.at))
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
			continue
		}

		if f.EffectiveStatus != tt.status {
			t.Errorf("%s: status = %s, want %s", tt.name, f.EffectiveStatus, tt.status)
		}
		if f.TTL != tt.ttl {
			t.Errorf("%s: TTL = %s, want %s", tt.name, f.TTL, tt.ttl)
		}
		if f.Renewable != tt.renewable {
			t.Errorf("%s: renewable = %v, want %v", tt.name, f.Renewable, tt.renewable)
		}
		if f.Mount == nil {
			t.Errorf("%s: the mount is missing", tt.name)
		}
		if f.NamespacePath != "" {
			t.Errorf("%s: namespace = %q, want the root", tt.name, f.NamespacePath)
		}
	}

	// A lease that is revoked before its end also has no time left.
	if _, err := w.RevokeLease(context.Background(), "", id, false); err != nil {
		t.Fatal(err)
	}
	switch f, err := w.Lessor.Lookup("", id, w.Clock.Now()); {
	case err != nil:
		t.Errorf("revoked: %v", err)
	case f.TTL != 0:
		t.Errorf("revoked: TTL = %s, want 0", f.TTL)
	case f.Renewable:
		t.Error("revoked: the lease is renewable")
	}
}

func TestLookupOfWhatIsNoLease(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	ctx := context.Background()
	lookup := func(ns, id string) error {
		_, err := w.Lessor.Lookup(ns, id, w.Clock.Now())
		return err
	}
	lessortest.WantError(t, lookup("", "db/creds/ci/nothing"), lease.Invalid, "invalid lease")
	lessortest.WantError(t, lookup("", "../x"), lease.Invalid, "failed to read lease entry ../x: relative paths not supported")
	live := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	lessortest.WantError(t, lookup("elsewhere", live), lease.Invalid, "invalid lease")

	reserve := &command.Reserve{ExternalName: "n", Deadline: int64(time.Hour),
		Grant: &command.Grant{Id: "db/creds/ci/intent", MountId: m.ID, Path: "db/creds/ci", Owner: w.Root().Hash}}
	if _, err := w.Proposer.Propose(ctx, reserve); err != nil {
		t.Fatal(err)
	}
	lessortest.WantError(t, lookup("", "db/creds/ci/intent"), lease.Invalid, "invalid lease")
	_, _, err := w.Lessor.Renew(ctx, replica.Progress{}, "", "db/creds/ci/intent", 0)
	lessortest.WantError(t, err, lease.Invalid, "lease not found")
}

func TestLookupInANamespace(t *testing.T) {
	w := lessortest.New(t)
	ctx := context.Background()
	if _, err := w.Proposer.Propose(ctx, &command.PutNamespace{Id: "n1", Path: "team/"}); err != nil {
		t.Fatal(err)
	}
	m, err := w.Mounts.Enable(ctx, mounts.Request{Namespace: "n1", Path: "locks", Type: "lease"})
	if err != nil {
		t.Fatal(err)
	}

	id := w.Issue(m, "x", w.Root(), nil).Lease.ID
	if want := ".n1"; id[len(id)-len(want):] != want {
		t.Errorf("got ID %q, want it to end in %q", id, want)
	}

	f, err := w.Lessor.Lookup("n1", id, w.Clock.Now())
	if err != nil || f.NamespacePath != "team/" {
		t.Errorf("got %+v, %v; want it in team/", f, err)
	}

	_, err = w.Lessor.Lookup("", id, w.Clock.Now())
	lessortest.WantError(t, err, lease.Invalid, "invalid lease")
}
