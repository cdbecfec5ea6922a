package disk

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// raftLog is the log as raft sees it. It stops the node after the errors with which raft cannot go on.
type raftLog struct {
	raft.LogStore
	snapshots raft.SnapshotStore
	stop      func(error)

	running atomic.Bool           // raft has started; until then it returns errors
	failed  atomic.Pointer[error] // why the node was stopped; the log does not change any more
}

func (l *raftLog) fail(err error) error {
	l.failed.CompareAndSwap(nil, &err)
	l.stop(err)
	return err
}

// GetLog implements raft.LogStore. Raft panics if it cannot read an entry that it has to apply. So the node is stopped, and raft
// gets an empty entry. Nothing is applied after the stop, and the transport sends no entry without a checksum.
func (l *raftLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	if !l.running.Load() {
		l.failed.Store(&err)
		return err
	}
	_ = l.fail(err)
	*entry = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

// StoreLog implements raft.LogStore.
func (l *raftLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *raftLog) StoreLogs(entries []*raft.Log) error {
	if err := l.failed.Load(); err != nil {
		return *err
	}
	return l.LogStore.StoreLogs(entries)
}

// DeleteRange implements raft.LogStore. If raft deletes entries only to save space, those after the older snapshot are kept, so
// that this can replace the newer one if that is damaged.
func (l *raftLog) DeleteRange(first, last uint64) error {
	if err := l.failed.Load(); err != nil {
		return *err
	}
	list, err := l.snapshots.List()
	if err == nil && len(list) > 1 && last <= list[0].Index {
		last = min(last, list[1].Index)
	}
	if last < first {
		return nil
	}
	return l.LogStore.DeleteRange(first, last)
}
