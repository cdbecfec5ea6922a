package cluster_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// TestL1_NodesThatAllStartWaitForNoLeader: raft's own time-out is longer than the test's patience.
func TestL1_NodesThatAllStartWaitForNoLeader(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3,
			clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.HeartbeatTimeout = 2 * clustertest.Patience }})
		leader := c.WaitLeader()
		waitOrigins(c)
		mustPut(t, leader, "a", "before")
		c.WaitApplied()

		ids := []string{"n1", "n2", "n3"}
		for _, id := range ids {
			c.Isolate(id)
		}
		for _, id := range ids {
			c.Stop(id)
		}
		c.Heal()
		for _, id := range ids {
			c.Restart(id)
		}
		mustGet(t, c.WaitLeader(), "a", "before")
	})
}

// TestARestartedFollowerDeposesNobody: it hears no heartbeat, since the leader cannot reach it. Even if it stands, it loses the pre-vote.
func TestARestartedFollowerDeposesNobody(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.HeartbeatTimeout = 20 * time.Second }})
		leader := c.WaitLeader()
		waitOrigins(c)
		c.WaitApplied()
		term, id := leader.Term(), "n1"
		if leader.ID() == id {
			id = "n2"
		}

		c.Stop(id)
		c.Cut(leader.ID(), id)
		follower := c.Restart(id)
		c.Wait("its vote", follower.Votes)
		if err := follower.EndFirstWait(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(hold)

		mustPut(t, leader, "a", "after")
		if leader.Term() != term {
			t.Errorf("the leader's term = %d, want %d still", leader.Term(), term)
		}
		if follower.Term() != term {
			t.Errorf("the follower's term = %d, want %d still", follower.Term(), term)
		}
	})
}
