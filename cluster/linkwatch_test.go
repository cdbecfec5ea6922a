package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/health"
)

// wantUnreachable checks which members a node says that it cannot connect to.
func wantUnreachable(t *testing.T, n *cluster.Node, want ...string) {
	t.Helper()
	h := n.Health()
	if !slices.Equal(h.Unreachable, want) {
		t.Fatalf("%s cannot connect to %q, want %q", n.ID(), h.Unreachable, want)
	}
	if hasProblem(h, health.MemberUnreachable) != (len(want) > 0) {
		t.Fatalf("%s has the problems %+v, and cannot connect to %q", n.ID(), h.Problems, want)
	}
}

func TestFollowersThatCannotReachEachOtherSaySo(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(c *clustertest.Cluster, from, to string){
		"nothing passes":               (*clustertest.Cluster).Cut,
		"only established connections": func(c *clustertest.Cluster, from, to string) { c.Network.DropDials(from, to) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				c, _ := startWithProblems(t, 3)
				leader, followers := settle(t, c)
				a, b := followers[0], followers[1]
				time.Sleep(5 * time.Second)

				cut(c, a.ID(), b.ID())
				cut(c, b.ID(), a.ID())
				time.Sleep(35 * time.Second)

				wantUnreachable(t, a, b.ID())
				wantUnreachable(t, b, a.ID())
				wantUnreachable(t, leader)
				if h := a.Health(); !h.Healthy {
					t.Errorf("a follower that serves its clients is unhealthy: %+v", h)
				}

				c.Heal()
				time.Sleep(5 * time.Second)
				wantUnreachable(t, a)
				wantUnreachable(t, b)
			})
		})
	}
}

func TestAMemberThatIsDownIsNoCutLink(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, _ := startWithProblems(t, 3)
		settle(t, c)
		watch := func(d time.Duration) {
			t.Helper()
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
				for _, n := range c.Nodes() {
					wantUnreachable(t, n)
				}
			}
		}

		// A rolling restart, in which each node refuses connections for longer than a cut needs.
		for _, id := range []string{"n1", "n2", "n3"} {
			c.Stop(id)
			watch(25 * time.Second)
			c.Restart(id)
			watch(5 * time.Second)
		}

		// A machine that is frozen or has lost its network refuses nothing.
		c.Isolate("n1")
		watch(35 * time.Second)
		c.Rejoin("n1")
		watch(10 * time.Second)
	})
}
