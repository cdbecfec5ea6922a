package disk

import (
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Parts are what raft is started with. The stores are those of Stores, or ones in front of them.
type Parts struct {
	State     raft.FSM
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Transport raft.Transport
	// Stop stops the node. No entry may be applied after it has returned.
	Stop func(error)
}

// NewRaft is raft.NewRaft for a log and snapshots that may be damaged or incomplete, for which raft would panic.
func (s *Stores) NewRaft(rc *raft.Config, p Parts) (r *raft.Raft, err error) {
	logs := &raftLog{LogStore: p.Log, snapshots: p.Snapshots, stop: p.Stop}
	defer func() {
		switch cause := recover(); {
		case cause == nil:
		case logs.failed.Load() != nil:
			err = *logs.failed.Load()
		case cause == raft.ErrLogNotFound:
			err = damaged(filepath.Join(s.dir, snapshotsName),
				fmt.Sprintf("%s does not reach back to a snapshot that can be read", s.logPath()))
		default:
			err = fmt.Errorf("%v", cause)
		}
	}()
	r, err = raft.NewRaft(rc, p.State, logs, p.Stable, p.Snapshots, p.Transport)
	logs.running.Store(true)
	return r, err
}
