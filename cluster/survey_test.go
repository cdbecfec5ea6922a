package cluster_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestEveryNodeLearnsTheLastCalls has more mounts than fit into one message, and restarts the node that made the calls.
func TestEveryNodeLearnsTheLastCalls(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const mounts = 400
		logs := map[string]*backend.CallLog{}
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			logs[cfg.NodeID] = backend.NewCallLog(func() lease.Time { return lease.At(time.Now()) }, func(_, _ string) bool { return true })
			cfg.TargetCalls = logs[cfg.NodeID]
		}})

		callAll := func(node string, err error) {
			for i := range mounts {
				logs[node].NoteRotation(t.Context(), awake.Start(t.Context()), fmt.Sprint(i), backend.Rotation{Err: err})
			}
		}
		want := func(when, result string) {
			t.Helper()
			time.Sleep(15 * time.Second)
			for node, log := range logs {
				for i := range mounts {
					if last, _ := log.Last(fmt.Sprint(i)); last.Result != result {
						t.Fatalf("%s: %s has %+v for mount %d, want the result %q", when, node, last, i, result)
					}
				}
			}
		}

		callAll("n1", errors.New("no connection"))
		want("after the calls", backend.CallFailed)

		c.Stop("n1")
		c.Restart("n1")
		want("after a restart", backend.CallFailed)

		callAll("n2", nil)
		want("after later calls of another node", backend.CallOK)
	})
}
