package cluster_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// TestL2_ATransferTargetThatIsCutOffStopsNobody: the next leader is cut off before its response arrives. The old leader does not wait long
// for the response, because raft refuses all writes in the meantime, even if the old leader is elected again.
func TestL2_ATransferTargetThatIsCutOffStopsNobody(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		old := c.WaitLeader()
		mustPut(t, old, "p", "old")

		var others []*cluster.Node
		for _, n := range c.Nodes() {
			if n != old {
				others = append(others, n)
				c.Network.Delay(n.ID(), old.ID(), 100*time.Millisecond) // the next leader takes over before its response arrives
			}
		}

		var next, third *cluster.Node
		for end := time.Now().Add(clustertest.Patience); next == nil && time.Now().Before(end); {
			go old.StepDown(within(t, 5*time.Second)) // refused during the transfer
			for asked := time.Now(); next == nil && time.Since(asked) < time.Second; time.Sleep(time.Millisecond) {
				for i, n := range others {
					if n.IsLeader() {
						next, third = n, others[1-i]
					}
				}
			}
		}
		if next == nil {
			t.Fatal("nobody took over")
		}

		c.Isolate(next.ID())
		for _, n := range others {
			c.Network.Delay(n.ID(), old.ID(), 0)
		}

		cut := time.Now()
		c.Wait("a write through the old leader", func() bool {
			if third.Ready() {
				third.StepDown(within(t, 5*time.Second))
			}
			return old.Ready() && put(within(t, time.Second), old, "p", "new") == nil
		})
		if took := time.Since(cut); took > 8*time.Second { // the connection would wait 10 s for the response
			t.Errorf("the old leader took writes again after %v", took)
		}
	})
}
