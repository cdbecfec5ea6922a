package cluster

import (
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"
)

// TestAMemberReportsTheTermOfItsSnapshot: with the earlier term of its log, autopilot would call it unhealthy.
func TestAMemberReportsTheTermOfItsSnapshot(t *testing.T) {
	logs, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	_, transport := raft.NewInmemTransport("n1")
	sink, err := snapshots.Create(1, 30, 5, raft.Configuration{}, 1, transport)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(sink.Close(), logs.StoreLog(&raft.Log{Index: 4, Term: 2})); err != nil {
		t.Fatal(err)
	}
	rc := raft.DefaultConfig()
	rc.LocalID, rc.LogOutput, rc.NoSnapshotRestoreOnStart = "n1", io.Discard, true
	r, err := raft.NewRaft(rc, &raft.MockFSM{}, logs, logs, snapshots, transport)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Shutdown()
	if got, err := lastTerm(r); err != nil || got != 5 {
		t.Errorf("got term %d and %v, want 5", got, err)
	}
}
