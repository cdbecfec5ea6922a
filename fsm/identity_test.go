package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestIdentityIsForGood: the identity is set once, and restoring a snapshot does not change it: the disks of the cluster that
// made the snapshot may still exist, and do not belong to this cluster.
func TestIdentityIsForGood(t *testing.T) {
	w := newWorld(t)
	snapshot := snapshotOf(t, w.s)
	identity := func() (id fsm.Identity) {
		w.s.Read(func(v *fsm.View) { id = v.Identity() })
		return id
	}

	w.must(&command.Identify{ClusterId: "c1"}, &command.Identify{ClusterId: "c1", RecoveryId: "r1"})
	for _, other := range []string{"c2", ""} {
		if r := w.do(&command.Identify{ClusterId: other, RecoveryId: "r2"})[0]; r.Err == nil {
			t.Errorf("another ID, %q, was taken", other)
		}
	}
	want := fsm.Identity{Cluster: "c1", Recovery: "r1"}
	if got := identity(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}

	if err := w.restore(snapshot, "restore"); err != nil {
		t.Fatal(err)
	}
	if got := identity(); got != want {
		t.Errorf("after a restore: got %+v, want %+v", got, want)
	}
}

func TestClusterOf(t *testing.T) {
	now := lease.At(time.Unix(1, 0))
	for _, tt := range []struct {
		name     string
		entry    []byte
		id       string
		replaced bool
	}{
		{"none", entry(t, now, &command.Tick{}), "", false},
		{"initialized", entry(t, now, &command.Tick{}, &command.Init{ClusterId: "c1"}), "c1", false},
		{"identified", entry(t, now, &command.Init{ClusterId: "c1"}, &command.Identify{ClusterId: "c2"}), "c2", false},
		{"replaced", entry(t, now, &command.CommitRestore{Restore: "r"}), "", true},
		{"no entry", []byte("x"), "", false},
	} {
		if id, replaced := fsm.ClusterOf(tt.entry); id != tt.id || replaced != tt.replaced {
			t.Errorf("%s: got %q, %v, want %q, %v", tt.name, id, replaced, tt.id, tt.replaced)
		}
	}
}
