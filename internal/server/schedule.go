package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/snapshot"
)

// openSchedule prepares the snapshot schedule, or returns nil if none is set. It runs before the cluster is opened, so
// that an unusable directory stops the node at once.
func (n *Node) openSchedule(log *slog.Logger) (*snapshot.Schedule, error) {
	s := n.config.Storage
	if s.SnapshotDir == "" {
		return nil, nil
	}
	schedule := snapshot.NewSchedule(snapshot.ScheduleConfig{
		Dir: s.SnapshotDir, Every: s.SnapshotEvery, Keep: s.SnapshotKeep,
		Cluster: n.config.ClusterName, Node: n.config.NodeID, Origin: n.origin,
		Take: n.writeSnapshot, Now: func() lease.Time { return n.cluster.Now() }, Log: log.With("component", "snapshot"),
	})
	switch err := schedule.Prepare(); {
	case err != nil && s.SnapshotDir == config.PackageSnapshotDir:
		// "cluster create" sets it by default, even for a machine without the package, which must still start.
		log.Error("storage.snapshot_dir is not writable: no snapshots are saved while this node leads, until it may write there",
			"err", err)
	case err != nil:
		return nil, fmt.Errorf("storage.snapshot_dir: %w: scheduled snapshots are written there; "+
			"name a directory that this node may write to, or leave it empty", err)
	}
	return schedule, schedule.Register(n.metrics)
}

func (n *Node) origin() (origin fsm.Origin) {
	n.state.Read(func(v *fsm.View) { origin = v.Origin() })
	return origin
}

// extraSnapshot returns the function that saves a scheduled snapshot at once; nil: there is no schedule.
func (n *Node) extraSnapshot() func(context.Context) error {
	if n.schedule == nil {
		return nil
	}
	return n.schedule.SaveNow
}

// writeSnapshot writes an archive of this node's state, as sys/storage/raft/snapshot does.
func (n *Node) writeSnapshot(w io.Writer) (index uint64, err error) {
	var meta snapshot.Meta
	var body io.ReadCloser
	ring, err := n.core.Barrier.KeyringOf(func() (_ io.Closer, err error) {
		meta, body, err = n.cluster.Snapshot()
		return body, err
	})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, body.Close()) }()
	var source fsm.Cluster
	n.state.Read(func(v *fsm.View) { source = v.Cluster() })
	return meta.Index, snapshot.Write(w, meta, body, snapshot.Cluster{ID: source.ID, Name: source.Name}, ring, time.Now())
}
