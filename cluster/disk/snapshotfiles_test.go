package disk

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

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

// In virtual time the disk is infinitely fast.
func TestTwoSnapshotsAtOneIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := openSnapshots(t.TempDir(), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := beginSnapshot(t, s, 1, []byte("state")).Close(); err != nil {
				t.Fatal(err)
			}
		}
		if list, err := s.List(); err != nil || len(list) != 2 {
			t.Errorf("got %d snapshots, %v, want 2", len(list), err)
		}
	})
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
	if got := SnapshotSize(dir); got != uint64(len(content)) {
		t.Errorf("got the size %d, want %d", got, len(content))
	}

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

// withSnapshots returns a data directory with the entries from first to 9, and with snapshots. It returns the directory of the last.
func withSnapshots(t *testing.T, first uint64, at ...uint64) (dir, newest string) {
	t.Helper()
	dir = t.TempDir()
	s := mustOpen(t, dir)
	for _, index := range at {
		newest = filepath.Join(dir, snapshotsName, storeSnapshot(t, s, index, 1, fmt.Sprint("snapshot ", index)))
	}
	must(t, s.Log.StoreLogs(testEntries(first, 9, 1)), s.Close())
	return dir, newest
}

func TestADeletedSnapshotIsReplaced(t *testing.T) {
	dir, newest := withSnapshots(t, 5, 3, 6)
	f := mustStartFollower(t, dir)
	for _, path := range []string{newest, filepath.Dir(newest)} {
		if f.SnapshotDamaged(9) {
			t.Fatalf("a snapshot is due before %s is deleted", path)
		}
		must(t, os.RemoveAll(path))
		if !f.SnapshotDamaged(9) {
			t.Fatalf("no snapshot is due after %s was deleted", path)
		}
		storeSnapshot(t, f.Stores, 9, 1, "new")
	}
}

// TestMetaOfAnEarlierRelease: it uses raft's store directly. Each side reads the other's snapshots.
func TestMetaOfAnEarlierRelease(t *testing.T) {
	dir, newest := withSnapshots(t, 1, 3)
	old, err := raft.NewFileSnapshotStore(dir, SnapshotsKept, io.Discard)
	must(t, err)
	_, content, err := old.Open(filepath.Base(newest))
	must(t, err)
	must(t, content.Close(), beginSnapshot(t, old, 6, []byte("old")).Close())
	if got := <-mustStartFollower(t, dir).state.texts; got != "old" {
		t.Errorf("the node starts from %q", got)
	}
}

func TestS22_ADamagedSnapshotAtTheStart(t *testing.T) {
	for name, tt := range map[string]struct {
		first  uint64
		at     []uint64
		starts bool
	}{
		"the older one and the log replace it": {4, []uint64{3, 6}, true},
		"the whole log replaces the only one":  {1, []uint64{6}, true},
		"the log begins too late":              {5, []uint64{3, 6}, false},
		"the log ends too early":               {4, []uint64{3, 12}, false},
	} {
		for _, file := range []string{stateName, metaName} {
			t.Run(name+", "+file, func(t *testing.T) {
				dir, newest := withSnapshots(t, tt.first, tt.at...)
				must(t, os.Truncate(filepath.Join(newest, file), 5))

				f, err := startFollower(t, dir)
				_, missing := os.Stat(newest)
				if (err == nil) != tt.starts {
					t.Fatalf("start: got %v, want it to start: %v", err, tt.starts)
				}
				if (missing != nil) != tt.starts {
					t.Fatalf("look for the damaged snapshot: got %v, want it gone: %v", missing, tt.starts)
				}
				if !tt.starts {
					if !strings.Contains(err.Error(), newest+" is damaged ("+file) {
						t.Errorf("got %v, want it to name the file", err)
					}
					return
				}

				if f.SnapshotDamaged(5) {
					t.Error("a new snapshot is due at index 5, before that of the damaged one")
				}
				if !f.SnapshotDamaged(6) {
					t.Error("no new snapshot is due at index 6, that of the damaged one")
				}

				storeSnapshot(t, f.Stores, 7, 1, "new")
				if f.SnapshotDamaged(7) {
					t.Error("another snapshot is due")
				}

				aside := filepath.Join(dir, setAsideName, file)
				_, before := os.Stat(aside)
				must(t, before, f.SetCleared(1, ""))
				if _, err := os.Stat(aside); err == nil {
					t.Error("what a replaced seal key can decrypt is still there")
				}
			})
		}
	}
}

// TestANewSnapshotThatCannotBeReadFails: raft deletes the entries of a snapshot that was closed without an error. A read may also fail
// for a moment, if the process has no file descriptors left.
func TestANewSnapshotThatCannotBeReadFails(t *testing.T) {
	dir, older := withSnapshots(t, 1, 3)
	s, err := openSnapshots(dir, quiet)
	must(t, err)
	sink := beginSnapshot(t, s.store, 6, []byte("new"))
	must(t, sink.Close(), os.Truncate(filepath.Join(s.dir, sink.ID(), metaName), 5))
	if err := s.prune(sink.ID()); err == nil {
		t.Error("the snapshot counts as taken")
	}
	must(t, s.verify(filepath.Base(older)))
	s.close()
}

// unflushedSink is raft's sink on a full disk: Cancel returns before it has removed anything.
type unflushedSink struct{ raft.SnapshotSink }

func (unflushedSink) Cancel() error { return syscall.ENOSPC }

func TestASnapshotThatFillsTheDiskIsRemoved(t *testing.T) {
	s, err := openSnapshots(t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	sink := beginSnapshot(t, s, 1, []byte("state")).(*fileSink)
	defer sink.SnapshotSink.Cancel()
	sink.SnapshotSink = unflushedSink{sink.SnapshotSink}
	_ = sink.Cancel()
	if left, err := os.ReadDir(s.dir); err != nil || len(left) != 0 {
		t.Errorf("got %v, %v, want an empty directory", left, err)
	}
}

func TestRoomForASnapshot(t *testing.T) {
	s, err := Open(t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if !s.HasRoomForSnapshot() {
		t.Error("a new directory has no room")
	}
	s.ballast.full.Store(true)
	if s.HasRoomForSnapshot() {
		t.Error("a full disk has room")
	}
	s.ballast.full.Store(false)
	s.ballast.size = 1 << 60
	if s.HasRoomForSnapshot() {
		t.Error("a disk has room although it cannot keep its reserve")
	}
}
