package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/server/config"
)

// originInterval is how often a node checks whether a restore has changed the cluster's ID.
const originInterval = time.Second

// backupStatus is what a node knows about backups, besides its schedule.
type backupStatus struct {
	// origin is copied from the state, because cluster.Node.Health must not wait while a slow entry locks the state.
	origin atomic.Pointer[fsm.Origin]
	sent   atomic.Pointer[sentSnapshot] // the last snapshot that was sent to a client; nil if none was since the start
}

// sentSnapshot is a snapshot that a client has received.
type sentSnapshot struct {
	clusterID string
	at        time.Time // log time, like that of scheduled snapshots
}

// noteSnapshotSent records that a client has received a whole snapshot just now.
func (n *Node) noteSnapshotSent() {
	// The origin is refreshed too, since lastBackup ignores a snapshot whose cluster ID differs from the recorded one.
	origin := n.origin()
	n.backups.origin.Store(&origin)
	n.backups.sent.Store(&sentSnapshot{origin.ClusterID, n.cluster.Now().Std().Truncate(time.Second)})
}

// lastBackup returns the log time of this cluster's newest snapshot that this node has in its directory or has sent to a client;
// zero for none. If any member uploads, only one that this node has verified in the store counts.
func (n *Node) lastBackup() (last time.Time) {
	present := n.backups.origin.Load()
	if present == nil {
		return last
	}

	// Where any member uploads, snapshots in a directory or at a client do not count.
	if n.uploader != nil {
		return n.uploader.Newest(present.ClusterID).Std()
	}
	if n.cluster.AnyMemberMaySet(config.BucketSetting) {
		return last
	}

	if sent := n.backups.sent.Load(); sent != nil && sent.clusterID == present.ClusterID {
		last = sent.at
	}
	if n.schedule == nil {
		return last
	}
	if saved := n.schedule.Newest(*present); saved != 0 && saved.Std().After(last) {
		return saved.Std()
	}
	return last
}

// watchBackups starts the background work that keeps lastBackup up to date, and exports it as a metric. A node without a schedule exports
// it too, so that an alert can tell that nothing is saved.
func (n *Node) watchBackups(ctx context.Context) {
	go n.followOrigin(ctx)
	if n.schedule != nil {
		go n.schedule.Survey(ctx)
	}

	// Without a backup, lastBackup returns the zero time. Its Unix time is negative, and is shown as 0.
	n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "leasehold_last_backup_timestamp_seconds",
		Help: "Log time of this cluster's newest snapshot that this node has verified in the store of uploads or, " +
			"if no member uploads, has in its directory or has sent to a client; 0 if there is none.",
	}, func() float64 { return float64(max(n.lastBackup().Unix(), 0)) }))
}

// followOrigin keeps backupStatus.origin up to date until ctx ends.
func (n *Node) followOrigin(ctx context.Context) {
	tick := time.NewTicker(originInterval)
	defer tick.Stop()

	for {
		n.backups.origin.Store(new(n.origin()))
		if sleep.UntilTick(ctx, tick) != nil {
			return
		}
	}
}
