package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lease"
	"github.com/leasehold/leasehold/snapshot"
)

// openSchedule prepares the scheduled snapshots of the settings; nil: none. It runs before the cluster is opened, so
// that an unusable directory stops the node at once.
func (n *node) openSchedule(log *slog.Logger) (*snapshot.Schedule, error) {
	s := n.config.Storage
	if s.SnapshotDir == "" {
		return nil, nil
	}
	schedule, err := snapshot.NewSchedule(snapshot.ScheduleConfig{
		Dir: s.SnapshotDir, Every: s.SnapshotEvery, Keep: s.SnapshotKeep,
		Cluster: n.config.ClusterName, Node: n.config.NodeID,
		Take: n.writeSnapshot, Now: func() lease.Time { return n.cluster.Now() }, Log: log.With("component", "snapshot"),
	})
	if err != nil {
		return nil, fmt.Errorf("storage.snapshot_dir: %w: scheduled snapshots are written there; name a directory that this node may write to, "+
			"or leave it empty", err)
	}
	return schedule, schedule.Register(n.metrics)
}

// extraSnapshot returns the function that saves a scheduled snapshot at once; nil: there is no schedule.
func (n *node) extraSnapshot() func(context.Context) error {
	if n.schedule == nil {
		return nil
	}
	return n.schedule.SaveNow
}

// writeSnapshot writes an archive of this node's state, as sys/storage/raft/snapshot does.
func (n *node) writeSnapshot(w io.Writer) (index uint64, err error) {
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
	var of fsm.Cluster
	n.state.Read(func(v *fsm.View) { of = v.Cluster() })
	return meta.Index, snapshot.Write(w, meta, body,
		snapshot.Cluster{ID: of.ID, Name: of.Name}, ring, time.Now())
}
