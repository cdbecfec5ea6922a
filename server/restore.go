package server

import (
	"context"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/server/config"
)

// drillInterval is the shortest pause between two checks whether the cluster has become a drill.
const drillInterval = 500 * time.Millisecond

// announceDrill logs that the cluster is a drill: after the restore, and after each start.
func (n *Node) announceDrill(ctx context.Context) {
	for {
		// The index is read first, so that a restore right after the check still ends the wait below.
		applied := n.state.Applied()
		if n.state.IsDrill() {
			break
		}

		if sleep.For(ctx, drillInterval) != nil {
			return
		}
		n.awaitChange(ctx, applied)
	}

	n.log.Warn("this cluster is a drill: it never calls a target and saves no scheduled snapshots")
}

// runSchedule is the duty that saves scheduled snapshots.
func (n *Node) runSchedule(ctx context.Context) error {
	// A drill may have been given production's settings, and must neither add to production's backups nor prune them. One check is
	// enough, because a drill begins with a restore, and duties restart after that.
	if n.state.IsDrill() {
		<-ctx.Done()
		return ctx.Err()
	}
	return n.schedule.Run(ctx)
}

// previousDir returns the directory for the states that restores have replaced; "" if no data outlives the process.
func previousDir(c config.Config) string {
	if c.DataDir() == "" {
		return ""
	}
	dir := filepath.Join(c.Storage.Path, disk.BeforeRestoreName)
	if absolute, err := filepath.Abs(dir); err == nil {
		return absolute
	}
	return dir
}
