package cluster

import (
	"context"
	"errors"
	"hash/fnv"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/sleep"
)

// Limits on what a restart has to replay. Raft counts entries, and an entry may contain hundreds of commands, so raft's own threshold would
// allow eight million commands and more.
const (
	compactAfter    = 131072      // the number of commands after which a snapshot is due
	compactShare    = 4           // with many leases, the limit is their number divided by this, if that is more
	compactMargin   = 50          // the most that a node adds to its limit, in percent, so that not all take snapshots at once
	compactInterval = time.Second // the time between two checks

	// During a burst, one snapshot would follow the other and take a fifth of the processor time. So they wait for its end, or until
	// burstFactor times the limit is reached.
	burstCommands = 20_000 // more commands than this between two checks are a burst
	burstFactor   = 4

	// A node at rest has time for a snapshot, so its limits are lower by restFactor.
	restCommands  = 100 // the most commands between two checks that count as rest
	restIntervals = 10  // how many checks in a row must find that
	restFactor    = 4
)

// compaction limits the length of this node's log.
type compaction struct {
	*peers
	state    *fsm.State
	stores   *disk.Stores
	status   *memberStatus
	proposer *proposer
	now      func() time.Time
	interval time.Duration // the time before a failed snapshot is tried again, and between two checks of cleared members
	log      *slog.Logger
	problems *health.Problems

	cleared  *atomic.Uint64                // the last change of the seal key for which clearDisk has finished
	clearing struct{ clear, index uint64 } // the change that clearDisk works on, and the state's index when it first saw it
}

// run takes a snapshot in four cases: when so many commands were applied that replaying them would make a restart slow; after the restore
// of an operator's snapshot, since its parts are in the log; after a change of the seal key, so that a restart needs only the new key; and
// in place of a damaged one. Every node decides for itself. A snapshot that fails is tried again later.
func (c *compaction) run(ctx context.Context) {
	ticker := time.NewTicker(compactInterval)
	defer ticker.Stop()

	since := sinceSnapshot{margin: marginOf(c.self)}
	since.begin(c.state)
	var failed time.Time // when the last attempt failed; zero if it succeeded
	for {
		if sleep.UntilTick(ctx, ticker) != nil {
			return
		}

		c.clearDisk()

		retry := !failed.IsZero() && c.now().Sub(failed) >= c.interval
		if !since.due(c.state) && !retry && !c.stores.SnapshotDamaged(c.state.Applied()) {
			continue
		}

		// Start counting before the snapshot, because what is applied while it is written is not in it.
		since.begin(c.state)
		begin := c.now()
		err := c.raft.Snapshot().Error()
		failed = time.Time{}
		switch {
		case err == nil:
			c.log.Info("snapshot taken", "took", c.now().Sub(begin))
		case errors.Is(err, raft.ErrRaftShutdown):
			return
		case errors.Is(err, raft.ErrNothingNewToSnapshot):
			err = nil
		default:
			failed = c.now()
			c.log.Warn("snapshot not taken", "err", err)
		}
		c.problems.Report(health.SnapshotFails, "", err)
	}
}

// sinceSnapshot counts commands since compaction.run started, or last began a snapshot. Other snapshots do not reset the count.
type sinceSnapshot struct {
	from    uint64 // the state's sequence number when the count began
	seen    uint64 // the number of commands since then, as of the last check
	calm    int    // the number of checks in a row that found the node at rest
	lineage string // the state's lineage at the snapshot; a restore changes it
	sealed  uint64 // the change of the seal key that the snapshot contains
	margin  uint64 // this node's percentage that is added to the limit
}

// marginOf returns the percentage that a node adds to its limit: between 0 and compactMargin, and always the same for one ID.
func marginOf(nodeID string) uint64 {
	h := fnv.New32a()
	h.Write([]byte(nodeID))
	return uint64(h.Sum32() % (compactMargin + 1))
}

// begin starts to count from the present state.
func (c *sinceSnapshot) begin(s *fsm.State) {
	c.seen, c.calm = 0, 0
	s.Read(func(v *fsm.View) { c.from, c.lineage, c.sealed = v.Seq(), v.Lineage(), sealChangeOf(v) })
}

// due reports whether a snapshot should be taken now. It must be called once for each check, since it also measures the load.
func (c *sinceSnapshot) due(s *fsm.State) bool {
	// other is set after a restore or a change of the seal key, which need a snapshot however few commands there were.
	var commands, leases uint64
	other := false
	s.Read(func(v *fsm.View) {
		commands, leases = v.Seq()-c.from, uint64(v.Counts().Total())
		other = v.Lineage() != c.lineage || sealChangeOf(v) != c.sealed
	})

	limit := max(compactAfter, leases/compactShare) * (100 + c.margin) / 100

	// The limit depends on how many commands were applied since the last check.
	c.calm++
	if commands-c.seen > restCommands {
		c.calm = 0
	}
	switch {
	case commands-c.seen > burstCommands:
		limit *= burstFactor
	case c.calm >= restIntervals:
		limit /= restFactor
	}

	c.seen = commands
	return other || commands >= limit
}

// sealChangeOf returns the number of the last change of the seal key, 0 if there was none.
func sealChangeOf(v *fsm.View) uint64 {
	if change := v.Cluster().SealChange; change != nil {
		return change.ID
	}
	return 0
}
