package disk

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// watchedSnapshots are snapshots whose readers tell which one they read.
type watchedSnapshots struct{ raft.SnapshotStore }

type openedSnapshot struct {
	io.ReadCloser
	meta *raft.SnapshotMeta
}

// Open implements raft.SnapshotStore.
func (w watchedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, content, err := w.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, openedSnapshot{content, meta}, nil
}

// repairingState is the state as raft sees it. It repairs the log when a snapshot was loaded. Until then, raft may still need the
// old entries.
type repairingState struct {
	raft.ConfigurationStore
	stores *Stores
	logs   *raftLog
}

// Restore implements raft.FSM. Raft appends nothing meanwhile.
func (r repairingState) Restore(content io.ReadCloser) error {
	if err := r.logs.failed.Load(); err != nil {
		return *err
	}
	snapshot := content.(raft.ReadCloserWrapper).WrappedReadCloser().(openedSnapshot).meta
	if !r.logs.running.Load() {
		if err := r.stores.checkFallback(snapshot); err != nil {
			return r.logs.fail(err)
		}
	}
	if err := r.ConfigurationStore.Restore(content); err != nil {
		return err
	}
	if err := insist(func() error { return r.stores.repairLog(snapshot) }); err != nil {
		return r.logs.fail(fmt.Errorf("fit the log to snapshot %s: %w", snapshot.ID, err))
	}
	r.stores.loaded.Store(snapshot)
	return nil
}

// checkFallback returns an error if the node would lose something by starting from this snapshot. Raft takes the older one if it
// cannot load the newest.
func (s *Stores) checkFallback(snapshot *raft.SnapshotMeta) error {
	list, err := s.Snapshots.List()
	if err != nil || list[0].ID == snapshot.ID {
		return err
	}
	return s.checkReplaceable(list[0], snapshot.Index, errors.New("it cannot be loaded"))
}
