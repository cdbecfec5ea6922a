package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

// TestT30_FeatureLevelWaitsForEveryMember: commands of a feature level may be proposed when all members support it.
func TestT30_FeatureLevelWaitsForEveryMember(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const last = feature.Current - 1
		speaks := map[string]uint32{"n1": feature.Current, "n2": last, "n3": feature.Current}
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.FeatureLevel = speaks[cfg.NodeID]
		}})
		level := func(n *cluster.Node) (level uint32) {
			n.State().Read(func(v *fsm.View) { level = v.FeatureLevel() })
			return level
		}

		c.Wait("the last level on all nodes", func() bool {
			for _, n := range c.Nodes() {
				if got := level(n); got > last {
					t.Fatalf("%s is at level %d although n2 speaks %d", n.ID(), got, last)
				} else if got < last {
					return false
				}
			}
			return true
		})
		if _, err := c.WaitLeader().Propose(t.Context(), &command.Tick{}); err != nil {
			t.Errorf("a command of the first level: %v", err)
		}

		speaks["n2"] = feature.Current // the last node is upgraded
		c.Stop("n2")
		c.Restart("n2")
		c.Wait("the current level on all nodes", func() bool {
			for _, n := range c.Nodes() {
				if level(n) != feature.Current {
					return false
				}
			}
			return true
		})
	})
}

// TestT30_ATooOldNodeStops: a build that is too old for the cluster's level would stop at the first command that it does not
// understand. It stops before that, and names the solution.
func TestT30_ATooOldNodeStops(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		speaks := map[string]uint32{"n1": feature.Current, "n2": feature.Current, "n3": feature.Current}
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.FeatureLevel = speaks[cfg.NodeID]
		}})
		c.Wait("the current level", func() bool {
			for _, n := range c.Nodes() {
				var level uint32
				n.State().Read(func(v *fsm.View) { level = v.FeatureLevel() })
				if level != feature.Current {
					return false
				}
			}
			return true
		})

		speaks["n3"] = feature.Current - 1 // an older binary is started by mistake
		c.Stop("n3")
		c.Restart("n3")
		c.Wait("n3 stops", func() bool { return c.Fatal("n3") != nil })

		got := c.Fatal("n3").Error()
		want := fmt.Sprintf("feature level %d and this build understands up to %d: run a newer leasehold", feature.Current, feature.Current-1)
		if !strings.Contains(got, want) {
			t.Errorf("n3 stops with %q, want %q in it", got, want)
		}
	})
}

// TestAMemberHoldsTheFeatureLevel: the hold of one follower keeps a rollback possible after all nodes were upgraded.
func TestAMemberHoldsTheFeatureLevel(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const old = feature.Current - 1
		level, hold := uint32(old), true
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.FeatureLevel, cfg.HoldFeatureLevel = level, hold && cfg.NodeID == "n1" && level > old
		}})
		install := func(release uint32, ids ...string) {
			level = release
			for _, id := range ids {
				c.Stop(id)
				c.Restart(id)
				time.Sleep(10 * time.Second)
			}
		}

		want := func(when string, level uint32, holders ...string) {
			t.Helper()
			time.Sleep(30 * time.Second)
			for _, n := range c.Nodes() {
				switch h := n.Health(); {
				case h.FeatureLevel != level:
					t.Fatalf("%s: %s has level %d, want %d", when, n.ID(), h.FeatureLevel, level)
				case !slices.Equal(h.LevelHeldBy, holders):
					t.Fatalf("%s: %s sees the level held by %v, want %v", when, n.ID(), h.LevelHeldBy, holders)
				}
			}
		}

		want("at first", old)

		install(old+1, "n1", "n2", "n3")
		want("after the upgrade", old, "n1")

		c.Stop("n1")
		want("while the holder is down", old, "n1")

		level = old
		c.Restart("n1")
		want("after the holder was rolled back", old)

		install(old+1, "n1")
		want("after its second upgrade", old, "n1")

		hold = false
		install(old+1, "n1")
		want("without the hold", old+1)
	})
}

func TestANewClusterGetsItsLevelDespiteAHold(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.HoldFeatureLevel = true }})
		leader := c.WaitLeader()

		h := leader.Health()
		if h.FeatureLevel != feature.Current {
			t.Errorf("level = %d, want %d", h.FeatureLevel, feature.Current)
		}
		if !slices.Contains(h.LevelHeldBy, leader.ID()) {
			t.Errorf("the level is held by %v, want %s among them", h.LevelHeldBy, leader.ID())
		}
	})
}

// Such a cluster has served at the floor, so it can be rolled back like any other.
func TestAHoldAppliesToANewClusterWithALateFounder(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.HoldFeatureLevel = true }})
		c.Isolate("n3")
		leader := c.WaitLeader()
		time.Sleep(10 * time.Second)

		c.Heal()
		time.Sleep(30 * time.Second)
		if got := levelOf(leader); got != feature.Floor {
			t.Errorf("got the level %d, want it held at %d", got, feature.Floor)
		}
	})
}

// TestTheFeatureLevelWaitsForAMemberThatIsDown: n1 is lost after its upgrade. All nodes name it, and its removal is the way out.
func TestTheFeatureLevelWaitsForAMemberThatIsDown(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const old = feature.Current - 1
		level := uint32(old)
		c := clustertest.Start(t, 5, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.FeatureLevel = level }})
		upgrade := func(ids ...string) {
			level = old + 1
			for _, id := range ids {
				c.Stop(id)
				c.Restart(id)
				time.Sleep(10 * time.Second)
			}
		}

		want := func(when string, nodes []*cluster.Node, level uint32, awaited ...string) {
			t.Helper()
			time.Sleep(10 * time.Second)
			for _, n := range nodes {
				switch h := n.Health(); {
				case h.FeatureLevel != level:
					t.Fatalf("%s: %s has level %d, want %d", when, n.ID(), h.FeatureLevel, level)
				case !slices.Equal(h.LevelWaitsFor, awaited):
					t.Fatalf("%s: %s sees the level wait for %v, want %v", when, n.ID(), h.LevelWaitsFor, awaited)
				}
			}
		}

		want("at first", c.Nodes(), old)

		upgrade("n1", "n2", "n3")
		want("during the upgrade", []*cluster.Node{c.Node("n1")}, old, "n4", "n5")

		c.Stop("n1")
		upgrade("n4", "n5")
		want("after the upgrade", c.Nodes(), old, "n1")

		if err := c.WaitLeader().RemovePeer(t.Context(), "n1"); err != nil {
			t.Fatal(err)
		}
		want("after the removal", c.Nodes(), old+1)
	})
}
