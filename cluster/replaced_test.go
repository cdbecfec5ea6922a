package cluster_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/lease"
)

// replaceWhileAway stops n3, replaces the given members by new nodes, and writes the policy "p". It returns the IDs of the new nodes.
func replaceWhileAway(t *testing.T, c *clustertest.Cluster, members ...string) (added []string) {
	t.Helper()
	waitOrigins(c)
	c.WaitApplied()
	c.Stop("n3")
	for _, old := range members {
		id := c.Join().ID()
		added = append(added, id)
		c.Wait("the new node to vote", func() bool { v, _ := voter(t, c.WaitLeader(), id); return v })
		c.Wait("the old node to be removed", func() bool {
			if code(c.WaitLeader().RemovePeer(within(t, 5*time.Second), old)) == lease.Conflict { // a node was slow to answer
				return false
			}
			_, member := voter(t, c.WaitLeaderOtherThan(old), old)
			return !member
		})
		c.Stop(old)
	}
	c.Wait("a write", func() bool { return put(within(t, time.Second), c.WaitLeader(), "p", "text") == nil })
	return added
}

// TestL9_AVoterReturnsAfterTheOthersWereReplaced: none of the nodes that it knows can tell it about its disk, so it asks the leader
// that calls it.
func TestL9_AVoterReturnsAfterTheOthersWereReplaced(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		replaceWhileAway(t, c, "n1", "n2")
		c.Wait("n3 to vote", c.Restart("n3").Votes)
		c.WaitApplied()
		mustGetHere(t, c.Node("n3"), "p", "text")
	})
}

// TestL9_AVoterElectsANodeThatItDoesNotKnow: two of three voters run, and one of them has never heard of the other.
func TestL9_AVoterElectsANodeThatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		added := replaceWhileAway(t, c, "n1")[0]
		c.Kill("n2")
		c.Wait("the majority to be lost", func() bool { return !c.Node(added).IsLeader() })
		c.Restart("n3")
		c.WaitApplied()
		mustGetHere(t, c.Node("n3"), "p", "text")
	})
}
