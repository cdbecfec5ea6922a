package cluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
)

// TestANewClusterHasItsLevelWhenItIsReady: the first request, and the first duty, which may create the root token, find every feature
// that all members support.
func TestANewClusterHasItsLevelWhenItIsReady(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		size   int
		lowest uint32 // the level of n1
	}{
		"one node":        {1, feature.Current},
		"three nodes":     {3, feature.Current},
		"five nodes":      {5, feature.Current},
		"one lower level": {3, feature.Current - 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				check := func(who string, n *cluster.Node) {
					level, id := seen(n, (*fsm.View).FeatureLevel), seen(n, (*fsm.View).Identity).Cluster
					if level != tt.lowest {
						t.Errorf("%s finds level %d, want %d", who, level, tt.lowest)
					}
					if id == "" {
						t.Errorf("%s finds no cluster ID", who)
					}
				}

				c := clustertest.Start(t, tt.size, clustertest.Options{
					Configure: func(cfg *cluster.Config) {
						if cfg.NodeID == "n1" {
							cfg.FeatureLevel = tt.lowest
						}
					},
					Duties: func(node func() *cluster.Node) []cluster.Duty {
						return []cluster.Duty{func(ctx context.Context) error {
							check("a duty", node())
							<-ctx.Done()
							return nil
						}}
					},
				})

				check("the first request", c.WaitLeader())
				for _, n := range c.Nodes() {
					mustGet(t, n, "none", "")
					check("the first read on "+n.ID(), n)
				}
			})
		})
	}
}

// TestANewClusterIsReadyWithoutAMemberThatIsDown: the level of that member is unknown, so the cluster serves at the floor until it is back.
// Once the cluster is initialized, new leaders do not wait for the member.
func TestANewClusterIsReadyWithoutAMemberThatIsDown(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		c.Isolate("n3")
		first := c.WaitLeader()
		prepare(t, first)
		if got := seen(first, (*fsm.View).FeatureLevel); got != feature.Floor {
			t.Errorf("level %d although nobody knows that of n3, want %d", got, feature.Floor)
		}
		mustStepDown(t, first)
		start := time.Now()
		next := c.WaitLeaderOtherThan(first.ID())
		if took := time.Since(start); took > 100*time.Millisecond {
			t.Errorf("the next leader was ready after %v, want at most 100 ms", took)
		}
		c.Heal()
		c.Wait("the level", func() bool { return seen(next, (*fsm.View).FeatureLevel) == feature.Current })
	})
}

// TestANewClusterAsksASlowMemberAgain: one request that times out, as during a pause of a process, does not cost the level.
func TestANewClusterAsksASlowMemberAgain(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		c.Wait("an election", func() bool { return c.Node("n1").IsLeader() || c.Node("n2").IsLeader() })
		c.Isolate("n3")
		time.AfterFunc(1500*time.Millisecond, c.Heal)
		if got := seen(c.WaitLeader(), (*fsm.View).FeatureLevel); got != feature.Current {
			t.Errorf("ready at level %d, want %d", got, feature.Current)
		}
	})
}
