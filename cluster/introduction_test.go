package cluster_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// TestT7_TheSealKeyProvesWithoutCertificates: nodes without certificates prove to each other that they have the seal key. A node
// with another key gets nothing, and one that has the right key among others is accepted.
func TestT7_TheSealKeyProvesWithoutCertificates(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		log := new(bytesLog)
		right, wrong := []byte("the key of the cluster"), []byte("another key")
		keys := map[string][][]byte{"n1": {right}, "n2": {right}, "n3": {right}}
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(log, nil))
			own := keys[cfg.NodeID]
			cfg.PeerKeys = func() ([][]byte, error) { return own, nil }
		}})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()

		id := others(c, leader.ID())[0]
		c.Stop(id)
		keys[id] = [][]byte{wrong}
		n := c.Restart(id)
		mustPut(t, c.WaitLeader(), "p", "after")
		c.Wait("the reason", func() bool { return log.has("its seal key is missing or differs from this node's") })
		if _, err := get(within(t, time.Second), n, "p"); err == nil {
			t.Error("a node with another key reads")
		}

		c.Stop(id)
		keys[id] = [][]byte{wrong, right}
		mustGet(t, c.Restart(id), "p", "after")
	})
}

// TestT7_NothingIsServedWithoutAnIntroduction: that holds too for a node that has no cluster yet, and so no feature level.
func TestT7_NothingIsServedWithoutAnIntroduction(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		c.Isolate("n1")
		c.WaitLeader()

		for _, n := range []*cluster.Node{c.Node("n1"), c.Node("n2")} {
			conn, err := dialPeerPort(t, c, n)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			conn.SetDeadline(time.Now().Add(10 * time.Second))
			fmt.Fprint(conn, "C")
			if outcome, resp, err := ask(conn, callTerm, ""); !errors.Is(err, io.EOF) {
				t.Errorf("%s: got outcome %d, %q and %v, want the connection closed", n.ID(), outcome, resp, err)
			}
		}
	})
}
