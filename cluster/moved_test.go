//go:build !race

// In these tests, leaders learn new addresses of members. raft v1.7.3 writes an address into the same struct from which
// updateLastAppended reads the member's ID without a lock. The ID does not change, so this is harmless, but the race detector
// reports it.

package cluster_test

import (
	"crypto/rand"
	"testing"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/gossip"
)

// TestNewAddressesForAllAtOnce: if all nodes get new addresses at the same time, they find each other by gossip, and prove their
// identity by certificates or by the seal key.
func TestNewAddressesForAllAtOnce(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"certificates", "seal key"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				key, seeds := make([]byte, gossip.KeySize), map[string]string{}
				rand.Read(key)
				for i, id := range three {
					seeds[id] = gossipAddr(i)
				}
				gossip := func(cfg *cluster.Config) {
					cfg.GossipBind, cfg.GossipKeys = seeds[cfg.NodeID], [][]byte{key}
					cfg.RetryJoin = []string{seeds["n1"], seeds["n2"], seeds["n3"]}
				}

				var c *clustertest.Cluster
				if name == "certificates" {
					c = startSecured(t, 3, gossip).Cluster
				} else {
					c = clustertest.Start(t, 3, clustertest.Options{Configure: gossip})
				}

				moveAll(t, c)
			})
		})
	}
}

// moveAll gives all nodes new addresses while they are stopped.
func moveAll(t *testing.T, c *clustertest.Cluster) {
	mustPut(t, c.WaitLeader(), "p", "text")
	c.WaitApplied()

	ids := []string{"n1", "n2", "n3"}
	for _, id := range ids {
		c.Stop(id)
		c.Move(id)
	}
	for _, id := range ids {
		c.Restart(id)
	}

	mustGet(t, c.WaitLeader(), "p", "text")
	c.Wait("the new addresses to be recorded", func() bool {
		at := addresses(t, c.WaitLeader())
		for _, n := range c.Nodes() {
			if at[n.ID()] != n.PeerAddr() {
				return false
			}
		}
		return true
	})
}
