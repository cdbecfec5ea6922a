package disk

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// beginSnapshot writes a snapshot without closing it.
func beginSnapshot(t *testing.T, s raft.SnapshotStore, index uint64, content []byte) raft.SnapshotSink {
	t.Helper()
	sink, err := s.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(content); err != nil {
		t.Fatal(err)
	}
	return sink
}

func TestAStartRemovesUnfinishedSnapshots(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	content := bytes.Repeat([]byte("state"), writebackBytes)
	s, err := Open(dir, log)
	if err != nil {
		t.Fatal(err)
	}
	whole := beginSnapshot(t, s.Snapshots, 1, content)
	if err := whole.Close(); err != nil {
		t.Fatal(err)
	}
	defer beginSnapshot(t, s.Snapshots, 2, content).Cancel()
	s.Close()

	if s, err = Open(dir, log); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if left, _ := os.ReadDir(filepath.Join(dir, snapshotsName)); len(left) != 1 || left[0].Name() != whole.ID() {
		t.Errorf("got %v, want only %s", left, whole.ID())
	}
	_, r, err := s.Snapshots.Open(whole.ID())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
		t.Errorf("got %d bytes and %v, want the %d that were written", len(got), err, len(content))
	}
}
