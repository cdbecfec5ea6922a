package disk

import (
	"errors"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// failingLog fails a number of writes, before or after they take effect.
type failingLog struct {
	raft.LogStore
	appends, deletes int
	effect           bool
}

func (l *failingLog) write(left *int, write func() error) error {
	if *left == 0 {
		return write()
	}
	*left--
	if l.effect {
		return errors.Join(write(), syscall.EIO)
	}
	return syscall.EIO
}

func (l *failingLog) StoreLogs(entries []*raft.Log) error {
	return l.write(&l.appends, func() error { return l.LogStore.StoreLogs(entries) })
}

func (l *failingLog) DeleteRange(first, last uint64) error {
	return l.write(&l.deletes, func() error { return l.LogStore.DeleteRange(first, last) })
}

// TestL9_RaftKnowsTheEndOfItsLog: entries 1 to 5 are stored, and a new leader has another entry 4. After each failure, the log ends
// where raft thinks that it does, or the node is stopped with the cause.
func TestL9_RaftKnowsTheEndOfItsLog(t *testing.T) {
	for name, tt := range map[string]struct {
		disk    failingLog
		last    uint64
		stopped bool
	}{
		"one append fails":                  {disk: failingLog{appends: 1}, last: 4},
		"one append fails, but is stored":   {disk: failingLog{appends: 1, effect: true}, last: 4},
		"all appends fail":                  {disk: failingLog{appends: -1}, last: 3, stopped: true},
		"the deletion fails":                {disk: failingLog{deletes: 1}, last: 5},
		"the deletion fails, but is stored": {disk: failingLog{deletes: 1, effect: true}, last: 3, stopped: true},
	} {
		t.Run(name, func(t *testing.T) {
			tt.disk.LogStore = raft.NewInmemStore()
			must(t, tt.disk.LogStore.StoreLogs(testEntries(1, 5, 1)))
			var stopped error
			l := &raftLog{LogStore: &tt.disk, snapshots: raft.NewInmemSnapshotStore(), stop: func(err error) { stopped = err }}
			l.running.Store(true)

			err := l.DeleteRange(4, 5)
			if err == nil {
				err = l.StoreLogs(testEntries(4, 4, 2))
			}

			last, _ := l.LastIndex()
			if last != tt.last {
				t.Errorf("last index = %d, want %d", last, tt.last)
			}
			if (err == nil) != (last == 4) {
				t.Errorf("error = %v with last index %d, want none exactly if that is 4", err, last)
			}
			if errors.Is(stopped, syscall.EIO) != tt.stopped {
				t.Errorf("reason to stop = %v, want a stop with EIO: %v", stopped, tt.stopped)
			}
		})
	}
}

func TestL9_AFailedAppendLeavesNothingBehind(t *testing.T) {
	disk := &failingLog{LogStore: raft.NewInmemStore(), appends: 1, effect: true}
	must(t, disk.LogStore.StoreLogs(testEntries(1, 2, 1)))
	l := &raftLog{LogStore: disk, stop: func(err error) { t.Errorf("stopped: %v", err) }}
	if l.StoreLogs(testEntries(3, 5, 1)) == nil {
		t.Fatal("the append did not fail")
	}
	must(t, l.StoreLogs(testEntries(3, 3, 2)))
	if last, _ := l.LastIndex(); last != 3 {
		t.Errorf("the log ends at %d, want 3", last)
	}
}
