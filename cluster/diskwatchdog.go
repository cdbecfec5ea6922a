package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/internal/sleep"
)

// watchdogChecks is how often the watchdog looks at an append within Config.StallLimit.
const watchdogChecks = 10

// watchDisk ends the node when raft leads and the disk does not finish an append, whether the node has yielded (diskyield.go) or not. It
// also runs the awake clock, and uses that clock's ticks for its checks and for commitWatch, so that all need only one timer.
func (n *Node) watchDisk(ctx context.Context) {
	// The clock's callback must not block, so it only signals the loop below.
	stalled := make(chan struct{}, 1)
	n.start(func(ctx context.Context) {
		n.awake.Run(ctx, func() {
			n.commits.sample()
			if n.leaderStalls() {
				signal(stalled)
			}
		})
	})

	for {
		select {
		case <-ctx.Done():
			return
		case <-stalled:
		}

		// The signal may be old. Check again, after noting which append is outstanding.
		ended := n.stores.AppendEnded()
		if !n.leaderStalls() {
			continue
		}

		n.log.Error("the disk does not finish an append: giving up leadership", "outstanding", n.stores.Outstanding())

		// The node now reports that it is unhealthy, and load balancers need a moment to see that.
		if sleep.For(ctx, n.cfg.StallLimit/5) != nil {
			return
		}

		// The node ends only if the same append is still outstanding.
		outstanding := n.stores.Outstanding()
		if !ended() {
			n.fatal(fmt.Errorf("%w for %v: leaving, so that another node can lead", disk.ErrStalled, outstanding.Round(time.Millisecond)))
			return
		}
		n.log.Warn("the disk has finished the append after all: the node keeps running")
	}
}

// leaderStalls reports whether raft leads, and has waited for an append for longer than it may.
func (n *Node) leaderStalls() bool {
	return n.stores.Outstanding() >= n.cfg.StallLimit && n.raft.State() == raft.Leader
}

// diskHangs reports whether an append has been outstanding for so long that raft's main loop will probably not answer.
func (n *Node) diskHangs() bool { return n.stores.Outstanding() > min(n.cfg.StallLimit, time.Second) }
