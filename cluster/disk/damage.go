package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// damaged returns an error with the file that prevents a node from starting, and with the way to recover the node. Nothing is
// deleted, since there may be no other copy of the data that is still readable.
func damaged(path string, why any) error {
	return fmt.Errorf("%s is damaged (%v): if a majority of the other members runs, move %s away, keep it, and start this node with an "+
		"empty directory: it gets its data from them; otherwise restore a snapshot", path, why, filepath.Dir(path))
}

// probeLog returns an error if raft's log is damaged, or if another process uses it.
func probeLog(path string) (err error) {
	file, err := os.Open(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil // it will be created
	case err != nil:
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || info.Size() == 0 {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // a truncated file has pages that cannot be read
	defer func() {
		if r := recover(); r != nil {
			err = damaged(path, r)
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: boltLockWait})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("open %s: %w", path, ErrInUse)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("open %s: %w", path, err)
	case err != nil:
		return damaged(path, err)
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error { return checkPages(file, tx) })
	if err != nil {
		return damaged(path, err)
	}
	return nil
}

// checkEntries returns an error if an entry of the log cannot be decoded, for which raft would panic. After a snapshot was received,
// there is a gap in the log, so it is read from both ends.
func checkEntries(path string, logs raft.LogStore) error {
	first, err := logs.FirstIndex()
	if err != nil {
		return damaged(path, err)
	}
	last, err := logs.LastIndex()
	if err != nil {
		return damaged(path, err)
	}
	var entry raft.Log
	intact := func(index uint64) (found bool, err error) {
		entry = raft.Log{Data: entry.Data[:0]}
		switch err := logs.GetLog(index, &entry); {
		case errors.Is(err, raft.ErrLogNotFound):
			return false, nil
		case err != nil:
			return false, damaged(path, fmt.Sprintf("entry %d: %v", index, err))
		case entry.Index != index:
			return false, damaged(path, fmt.Sprintf("entry %d says that it is entry %d", index, entry.Index))
		}
		return true, nil
	}
	up := first
	for found := true; found && up <= last; up++ {
		if found, err = intact(up); err != nil {
			return err
		}
	}
	for found := true; found && last > up; last-- {
		if found, err = intact(last); err != nil {
			return err
		}
	}
	return nil
}

// NewRaft is raft.NewRaft for a log and snapshots that may be incomplete, for which raft would panic.
func NewRaft(dir string, rc *raft.Config, state raft.FSM, logs raft.LogStore, stable raft.StableStore,
	snapshots raft.SnapshotStore, transport raft.Transport) (r *raft.Raft, err error) {
	defer func() {
		if missing, ok := recover().(error); ok {
			r, err = nil, damaged(filepath.Join(dir, snapshotsName),
				fmt.Sprintf("the log does not reach back to a snapshot that can be read: %v", missing))
		}
	}()
	return raft.NewRaft(rc, state, twoSnapshotLog{logs, snapshots}, stable, snapshots, transport)
}

// twoSnapshotLog keeps the entries since the older snapshot, so that this can replace the newer one if that is damaged.
type twoSnapshotLog struct {
	raft.LogStore
	snapshots raft.SnapshotStore
}

// DeleteRange implements raft.LogStore. It keeps entries after the older snapshot if raft deletes them only to save space, which
// is the case up to the newest snapshot.
func (l twoSnapshotLog) DeleteRange(first, last uint64) error {
	list, err := l.snapshots.List()
	if err == nil && len(list) > 1 && last <= list[0].Index {
		last = min(last, list[1].Index)
	}
	if last < first {
		return nil
	}
	return l.LogStore.DeleteRange(first, last)
}
