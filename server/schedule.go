package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/backup/upload"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/server/config"
)

// openSchedule prepares the snapshot schedule, or returns nil if none is set. It runs before the cluster is opened, so
// that an unusable directory stops the node at once.
func (n *Node) openSchedule(log *slog.Logger) (*snapshot.Schedule, error) {
	s := n.config.Storage
	if s.SnapshotDir == "" {
		return nil, nil
	}

	// The clock is a closure because n.cluster is not set yet.
	schedule := snapshot.NewSchedule(snapshot.ScheduleConfig{
		Dir:     s.SnapshotDir,
		Every:   s.SnapshotEvery,
		Keep:    s.SnapshotKeep,
		Budget:  s.SnapshotBudget,
		Cluster: n.config.ClusterName,
		Node:    n.config.NodeID,
		Origin:  n.origin,
		Take:    n.writeSnapshot,
		Now:     func() lease.Time { return n.cluster.Now() },
		Log:     log.With("component", "snapshot"),
	})

	if err := schedule.Prepare(); err != nil {
		if s.SnapshotDir != config.PackageSnapshotDir {
			return nil, fmt.Errorf("storage.snapshot_dir: %w: scheduled snapshots are written there; "+
				"name a directory that this node may write to, or leave it empty", err)
		}

		// "cluster create" sets the package's directory by default, even for a machine without the package, which must still start.
		log.Error("storage.snapshot_dir is not writable: no snapshots are saved while this node leads, until it may write there",
			"err", err)
	}
	return schedule, schedule.Register(n.metrics)
}

// newUploader returns the uploader of scheduled snapshots, or nil if no bucket is set.
func (n *Node) newUploader() *upload.Uploader {
	s := n.config.Storage
	if s.Upload.Bucket == "" {
		return nil
	}

	describeCluster := func() (c upload.Cluster) {
		n.state.Read(func(v *fsm.View) {
			c = upload.Cluster{Origin: v.Origin(), StorageID: v.Identity().Cluster, Empty: v.Empty()}
		})
		return c
	}

	return upload.New(upload.Config{
		Bucket:   s.Upload,
		Schedule: n.schedule,
		Name:     n.config.ClusterName,
		Every:    s.SnapshotEvery,
		Keep:     s.SnapshotKeep,
		Keys:     n.keys.Keys,
		Cluster:  describeCluster,
		Now:      func() lease.Time { return n.cluster.Now() },
		Dialer:   n.machine.Dialer,
		Log:      n.log.With("component", "upload"),
	})
}

// origin returns which cluster and lineage this node's state belongs to, and whether it is on hold or a drill.
func (n *Node) origin() (origin fsm.Origin) {
	n.state.Read(func(v *fsm.View) { origin = v.Origin() })
	return origin
}

// extraSnapshot returns the function that saves a scheduled snapshot at once, or nil if there is no schedule.
func (n *Node) extraSnapshot() func(context.Context) error {
	if n.schedule == nil {
		return nil
	}
	return n.schedule.SaveNow
}

// writeSnapshot writes an archive of this node's state, as sys/storage/raft/snapshot does.
func (n *Node) writeSnapshot(w io.Writer) (index uint64, err error) {
	// The keyring and the seal key must be those of the snapshot. If the keyring changes meanwhile, KeyringOf takes another snapshot.
	var meta snapshot.Meta
	var body io.ReadCloser
	var key string
	ring, err := n.core.Barrier.KeyringOf(func() (_ io.Closer, err error) {
		key = n.core.Barrier.SealKeyID()
		meta, body, err = n.cluster.Snapshot()
		return body, err
	})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, body.Close()) }()

	var source fsm.Cluster
	n.state.Read(func(v *fsm.View) { source = v.Cluster() })

	// The archive includes the wrapped copies of the seal key, if the node has any.
	described := snapshot.Cluster{ID: source.ID, Name: source.Name, SealKey: n.keys.Wrapped(key)}
	return meta.Index, snapshot.Write(w, meta, body, described, ring, time.Now())
}
