package cluster_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// TestL1_ACrashedLeaderIsReplacedAtOnce: the leader's process ends, and is replaced before missing heartbeats would be noticed.
func TestL1_ACrashedLeaderIsReplacedAtOnce(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const heartbeat = 8 * time.Second
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.HeartbeatTimeout = heartbeat }})
		for range 2 { // one leader is replaced by the voter with the first turn, one by that with the second
			leader := c.WaitLeader()
			mustPut(t, leader, "a", leader.ID())
			begun := time.Now()
			c.Kill(leader.ID())
			next := c.WaitLeaderOtherThan(leader.ID())
			if took := time.Since(begun); took >= heartbeat {
				t.Errorf("%s leads %s after the end of %s, want less than the heartbeat time-out of %s",
					next.ID(), took, leader.ID(), heartbeat)
			}
			mustGet(t, next, "a", leader.ID())
			c.Restart(leader.ID())
			c.WaitApplied()
		}
	})
}

// TestABrokenConnectionDeposesNobody: connections of a working leader are reset, and it stays the leader.
func TestABrokenConnectionDeposesNobody(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		mustPut(t, leader, "a", "before")
		term := leader.Term()
		for range 5 {
			for _, n := range c.Nodes() {
				c.Network.Reset(leader.ID(), n.ID())
			}
			time.Sleep(hold)
		}
		mustPut(t, leader, "a", "after")
		if got := leader.Term(); got != term {
			t.Errorf("term %d after connections were reset, want %d still", got, term)
		}
	})
}

// TestL1_BrokenConnectionsLoseNoElection: nodes ask for votes over pooled connections from the time when they led. These have
// ended since, because the other nodes were restarted.
func TestL1_BrokenConnectionsLoseNoElection(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const heartbeat = 8 * time.Second
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.HeartbeatTimeout = heartbeat }})
		c.WaitLeader() // the first election must be over
		waitOrigins(c)
		c.WaitApplied()

		for i, id := range []string{"n1", "n2", "n1", "n2"} {
			if c.Leader() == c.Node(id) {
				continue
			}

			for _, n := range c.Nodes() {
				c.Network.Reset(id, n.ID())
			}
			begun := time.Now()
			if err := c.Node(id).Stand(); err != nil {
				t.Fatal(err)
			}
			c.Wait(id+" leads", func() bool { return c.Leader() == c.Node(id) })
			if took := time.Since(begun); took >= heartbeat/2 {
				t.Errorf("election %d took %s, want no time-out in it", i+1, took)
			}

			mustPut(t, c.Node(id), "a", id)
			waitOrigins(c)  // from then on the leader writes nothing by itself
			c.WaitApplied() // a node that lacks entries is not elected
		}
	})
}
