package cluster_test

import (
	"testing"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// addresses returns the members' addresses as a node knows them.
func addresses(t *testing.T, n *cluster.Node) map[string]string {
	t.Helper()
	cfg, err := n.Members()
	if err != nil {
		t.Fatal(err)
	}
	at := make(map[string]string)
	for _, s := range cfg.Servers {
		at[s.ID] = s.Address
	}
	return at
}

// TestAnAddressIsRecordedWhenItWasReached: if a member announces an address at which nothing answers, its old address is kept.
// With two such mistakes the cluster would lose its majority, even after they were corrected.
func TestAnAddressIsRecordedWhenItWasReached(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		slips := map[string]string{}
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.PeerAdvertise = slips[cfg.NodeID] }})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()
		right := addresses(t, leader)

		slipped := others(c, leader.ID())
		for _, id := range slipped {
			slips[id] = c.NewAddr()
			c.Stop(id)
			c.Restart(id)
			mustGet(t, c.Node(id), "p", "text")
		}

		// Whichever node leads now, including one with a mistake itself, must keep all old addresses, since nothing answers at the
		// new ones.
		for range 3 {
			mustPut(t, c.WaitLeader(), "p", "text")
			c.WaitApplied()
		}
		for id, addr := range addresses(t, c.WaitLeader()) {
			if addr != right[id] {
				t.Errorf("%s is recorded at %s, where nobody answers, want %s", id, addr, right[id])
			}
		}

		for _, id := range slipped {
			delete(slips, id)
			c.Stop(id)
			c.Restart(id)
		}
		mustPut(t, c.WaitLeader(), "p", "after")
	})
}
