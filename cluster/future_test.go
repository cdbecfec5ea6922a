package cluster_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// TestClosingDuringTheBarrierLeavesNoGoroutine: a goroutine that is left fails the bubble. Raft chooses at random between its shutdown
// and the next entries, so the test has several rounds.
func TestClosingDuringTheBarrierLeavesNoGoroutine(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var applying valve
		c := clustertest.Start(t, 1, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Applied = func(uint64, []fsm.Result) { applying.pass() }
		}})
		c.WaitLeader()
		c.Stop("n1")

		for range 12 {
			thaw := freeze(t, &applying)
			n := c.Restart("n1")
			c.Wait("the election", n.IsLeader)
			time.Sleep(time.Second)
			if n.Ready() {
				t.Fatal("the node is ready, want that it waits at the barrier")
			}

			time.AfterFunc(100*time.Millisecond, thaw)
			c.Stop("n1")
		}
	})
}
