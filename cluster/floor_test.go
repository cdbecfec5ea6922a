package cluster_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/health"
)

const belowFloor = feature.Floor - 1

// oldCluster is a cluster of three nodes on disk that was founded below the floor, and has the policy "p".
type oldCluster struct {
	*clustertest.Cluster
	dirs     map[string]string
	upgraded map[string]bool
	holds    bool // upgraded nodes hold the feature level
}

func startOldCluster(t *testing.T) *oldCluster {
	o := &oldCluster{dirs: map[string]string{}, upgraded: map[string]bool{}}
	o.Cluster = clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
		o.dirs[cfg.NodeID], cfg.HoldFeatureLevel = cfg.DataDir, o.holds
		if !o.upgraded[cfg.NodeID] {
			cfg.FeatureLevel = belowFloor
		}
	}})

	mustPut(t, o.WaitLeader(), "p", "old")
	time.Sleep(time.Second)
	o.WaitApplied()
	return o
}

// upgrade stops the nodes together, and starts them with this build.
func (o *oldCluster) upgrade(ids ...string) {
	for _, id := range ids {
		o.Stop(id)
		o.upgraded[id] = true
	}
	for _, id := range ids {
		o.Restart(id)
	}
}

func levelOf(n *cluster.Node) uint32 { return seen(n, (*fsm.View).FeatureLevel) }

func TestT30_AMajorityReachesTheFloorDespiteAHoldAndAMissingMember(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		o := startOldCluster(t)
		o.Isolate("n3")
		o.Kill("n3")
		o.holds = true
		o.upgrade("n1", "n2")

		leader := o.WaitLeader()
		if got := levelOf(leader); got != feature.Floor {
			t.Fatalf("the leader is ready at level %d, want %d", got, feature.Floor)
		}
		mustGet(t, leader, "p", "old")

		// The member that was missing cannot follow with its old build, and can with the new one.
		o.Heal()
		o.Restart("n3")
		o.Wait("n3 stops", func() bool { return o.Fatal("n3") != nil })
		o.upgrade("n3")
		mustGet(t, o.Node("n3"), "p", "old")

		// Above the floor, the hold applies.
		time.Sleep(30 * time.Second)
		for _, n := range o.Nodes() {
			if h := n.Health(); h.FeatureLevel != feature.Floor || !h.Healthy {
				t.Errorf("%s has level %d and the problems %v, want it healthy at level %d", n.ID(), h.FeatureLevel, h.Problems, feature.Floor)
			}
		}
	})
}

// TestT30_AnUpgradedMinorityGivesWay: raising the level would stop the two other nodes, and with them the cluster.
func TestT30_AnUpgradedMinorityGivesWay(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		o := startOldCluster(t)
		o.upgrade("n1")
		time.Sleep(10 * time.Second)
		upgraded := o.Node("n1")

		// With n3 away, a leader can hand over to nobody but n1.
		o.Stop("n3")
		leader := o.WaitLeader()
		term := leader.Term()
		_ = leader.StepDown(within(t, 5*time.Second)) // it may fail, since the leadership comes back at once

		for range 1000 {
			time.Sleep(10 * time.Millisecond)
			if upgraded.Ready() {
				t.Fatal("the upgraded node serves as the leader")
			}
		}
		leader = o.WaitLeader()
		if leader.Term() < term+2 {
			t.Fatalf("the term went from %d to %d, want one for n1 and one after it", term, leader.Term())
		}
		if got := levelOf(leader); got != belowFloor {
			t.Errorf("the level is %d, want %d as before", got, belowFloor)
		}
		if slices.ContainsFunc(seen(leader, (*fsm.View).Leaderships), func(l fsm.Leadership) bool { return l.Term == term+1 }) {
			t.Error("the upgraded node has proposed the first entries of its leadership")
		}
		mustPut(t, leader, "p", "new")

		if h := upgraded.Health(); h.Healthy || !hasProblem(h, health.UpgradeUnfinished) {
			t.Errorf("the upgraded node has the health %+v, want it to fail with %s", h, health.UpgradeUnfinished)
		}

		// The upgrade of the others ends that.
		o.upgrade("n2", "n3")
		o.Wait("the current level", func() bool { return levelOf(upgraded) == feature.Current })
		o.Wait("n1 is healthy", func() bool { return upgraded.Health().Healthy })
		mustGet(t, upgraded, "p", "new")
	})
}

func TestT30_TheOnlySurvivorOfAnOldClusterIsRecovered(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		o := startOldCluster(t)
		o.Kill("n2")
		o.Kill("n3")
		o.upgrade("n1")
		time.Sleep(10 * time.Second)

		if _, err := cluster.RequestRecovery(t.Context(), o.dirs["n1"], []string{"n1"}, time.Now()); err != nil {
			t.Fatal(err)
		}
		o.upgrade("n1")

		leader := o.WaitLeader()
		if got := levelOf(leader); got < feature.Floor {
			t.Errorf("the survivor is ready at level %d, want at least %d", got, feature.Floor)
		}
		if !seen(leader, (*fsm.View).RestoreHold).IsRecovery() {
			t.Error("the cluster has no hold")
		}
		if seen(leader, (*fsm.View).Identity).Recovery == "" {
			t.Error("the state does not know of the recovery")
		}
		mustGet(t, leader, "p", "old")
	})
}

// The empty state of a node that waits for its cluster is at level 0 too.
func TestANodeWithoutDataReportsNoUnfinishedUpgrade(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		c.Isolate("n1")
		time.Sleep(10 * time.Second)

		if h := c.Node("n1").Health(); hasProblem(h, health.UpgradeUnfinished) {
			t.Errorf("got the problems %v, want no %s", h.Problems, health.UpgradeUnfinished)
		}
	})
}

// A cluster of 0.9.0 has data but no level if one of its founders has never responded. It is not new, so a hold applies above the floor.
func TestT30_DataWithoutALevelIsRaisedToTheFloor(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.HoldFeatureLevel = true
			if err := applyAll(cfg.State, initCommand()); err != nil {
				t.Fatal(err)
			}
		}})

		leader := c.WaitLeader()
		if !seen(leader, (*fsm.View).Cluster).Initialized {
			t.Fatal("the cluster has no data")
		}
		if got := levelOf(leader); got != feature.Floor {
			t.Errorf("the leader is ready at level %d, want %d", got, feature.Floor)
		}
	})
}

// Without the hold, the first leader would destroy the credentials of all leases whose renewals were lost.
func TestTheRecoveryOfDataWithoutALevelBeginsAHold(t *testing.T) {
	t.Parallel()
	old := fsm.New()
	if err := applyAll(old, initCommand()); err != nil {
		t.Fatal(err)
	}
	old.HoldForRecovery("r1")

	// The recovery writes a snapshot, from which the node starts.
	var snapshot bytes.Buffer
	recovered := fsm.New()
	if err := errors.Join(old.Snapshot().Write(&snapshot), recovered.Restore(&snapshot)); err != nil {
		t.Fatal(err)
	}
	if err := applyAll(recovered, &command.SetFeatureLevel{Level: feature.Floor}); err != nil {
		t.Fatal(err)
	}

	recovered.Read(func(v *fsm.View) {
		if !v.RestoreHold().IsRecovery() {
			t.Errorf("got the hold %+v, want that of a recovery", v.RestoreHold())
		}
	})
}
