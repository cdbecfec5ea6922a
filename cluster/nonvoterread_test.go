package cluster_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// A cluster grows from three to five, and its leader is cut off together with both new nodes.
func TestS6_NonVotersConfirmNoLeader(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Stabilization = time.Hour
			if cfg.NodeID == "n1" {
				cfg.HeartbeatTimeout, cfg.ElectionTimeout = 20*time.Second, 20*time.Second
			}
		}})
		old := c.Node("n1")
		c.Wait("n1 to lead", func() bool {
			if l := c.Leader(); l != nil && l != old {
				l.StepDown(within(t, 5*time.Second))
			}
			return old.Ready()
		})
		mustPut(t, old, "p", "old")
		time.Sleep(time.Minute)

		for range 2 {
			n := c.Join()
			c.Wait("the new member", func() bool { _, member := voter(t, old, n.ID()); return member })
		}
		time.Sleep(5 * time.Second)
		for _, id := range []string{"n4", "n5"} {
			if votes, _ := voter(t, old, id); votes {
				t.Fatalf("%s votes: the test shows nothing", id)
			}
		}

		for _, here := range []string{"n1", "n4", "n5"} {
			for _, there := range []string{"n2", "n3"} {
				c.Cut(here, there)
				c.Cut(there, here)
			}
		}
		mustPut(t, c.WaitLeaderOtherThan("n1"), "p", "new")
		if !old.IsLeader() {
			t.Fatal("the old leader knows that it is none: the test shows nothing")
		}

		if text, err := get(within(t, 5*time.Second), old, "p"); err == nil && text != "new" {
			t.Errorf("the old leader served %q after the new one acknowledged %q", text, "new")
		}
		c.Heal()
	})
}
