package cluster_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest"
)

// The other follower keeps its leader, so there will be no election to wait for.
func TestAFollowerThatIsCutOffFromTheLeaderAloneExpectsNoElection(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		c.WaitApplied()
		time.Sleep(10 * time.Second)
		follower := c.Nodes()[0]
		if follower == leader {
			follower = c.Nodes()[1]
		}

		c.Cut(leader.ID(), follower.ID())
		c.Cut(follower.ID(), leader.ID())
		time.Sleep(10 * time.Second)
		if !leader.Ready() {
			t.Fatal("the leader is not ready, although it has a majority")
		}
		if follower.LeaderID() != "" {
			t.Fatalf("the follower follows %q, want nobody", follower.LeaderID())
		}
		if follower.CouldElect(t.Context()) {
			t.Error("the follower holds writes for an election that the others refuse")
		}

		c.Isolate(leader.ID())
		expected := false
		for begin := time.Now(); !expected && time.Since(begin) < 2*time.Second; time.Sleep(10 * time.Millisecond) {
			expected = follower.CouldElect(t.Context()) || follower.LeaderID() != ""
		}
		if !expected {
			t.Error("the follower expects no election, although the other one has lost the leader too")
		}
		c.Heal()
	})
}
