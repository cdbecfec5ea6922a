package cluster_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
)

// These tests run on the wall clock, for what the simulated network cannot show: gossip's own UDP and TCP, and writes that block
// because a socket's buffer is full. Any node may lead at any time.

// putOnLeader writes through whichever node leads.
func putOnLeader(t *testing.T, c *clustertest.Cluster, name, text string) {
	t.Helper()
	c.Wait("a write of "+name, func() bool { return put(t.Context(), c.WaitLeader(), name, text) == nil })
}

func TestSockets_NodesFindEachOtherByGossip(t *testing.T) {
	t.Parallel()
	seeds := map[string]string{"n1": porttest.FreeAddr(t), "n2": porttest.FreeAddr(t), "n3": porttest.FreeAddr(t)}
	c := clustertest.Start(t, 3, clustertest.Options{TCP: true, Configure: func(cfg *cluster.Config) {
		cfg.Bootstrap, cfg.BootstrapExpect = nil, 3
		cfg.GossipBind, cfg.GossipKeys = seeds[cfg.NodeID], [][]byte{make([]byte, gossip.KeySize)}
		cfg.RetryJoin = []string{seeds["n1"], seeds["n2"], seeds["n3"]}
	}})
	putOnLeader(t, c, "p", "text")
	for _, n := range c.Nodes() {
		mustGet(t, n, "p", "text")
	}
}

func TestSockets_ANodeCatchesUpOverTLS(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	c := clustertest.Start(t, 3, clustertest.Options{TCP: true, Configure: func(cfg *cluster.Config) {
		cfg.ClusterName, cfg.Credentials = clusterName, new(credentials).set(ca.node(cfg.NodeID), ca.pool())
	}})
	away := others(c, c.WaitLeader().ID())[0]
	c.Stop(away)
	large := text(200 << 10)
	for i := range 40 {
		putOnLeader(t, c, fmt.Sprint("p", i), large)
	}
	mustGet(t, c.Restart(away), "p39", large)
	checkHashes(t, c)
}
