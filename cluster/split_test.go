package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/health"
)

// TestBothOfTwoClustersReportIt: n1 is recovered alone while n2 and n3 go on. Every node reports it, followers too, for as long as
// the other side runs, and none fails its health check for it.
func TestBothOfTwoClustersReportIt(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, dirs := recoverable(t)
		want := func(when string, reported bool) {
			t.Helper()
			time.Sleep(25 * time.Second)
			for range 60 {
				for _, n := range c.Nodes() {
					h := n.Health()
					got := slices.ContainsFunc(h.Problems, func(p health.Problem) bool { return p.Kind == health.TwoClusters })
					switch {
					case got != reported:
						t.Fatalf("%s: %s has the problems %+v, want two clusters among them: %v", when, n.ID(), h.Problems, reported)
					case !h.Healthy:
						t.Fatalf("%s: %s has %+v, want it healthy", when, n.ID(), h)
					case !h.Votes:
						t.Fatalf("%s: %s has %+v, want it to vote", when, n.ID(), h)
					}
				}
				time.Sleep(time.Second)
			}
		}
		want("before the recovery", false)
		addr := c.Node("n1").PeerAddr()
		c.Stop("n1")
		writePeers(t, dirs["n1"], fmt.Sprintf(`[{"id": "n1", "address": %q}]`, addr))
		c.Restart("n1")
		want("after the recovery", true)

		leader := c.Node(c.Node("n2").LeaderID())
		if err := leader.RemovePeer(t.Context(), "n1"); err != nil {
			t.Fatal(err)
		}
		want("when neither side lists the other", true)

		c.Stop("n2")
		c.Stop("n3")
		want("when the other side is gone", false)
	})
}
