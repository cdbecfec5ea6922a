package cluster_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/lease"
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

// TestT30_EarlierReleasesDoNotIntroduceThemselves: a node that does not introduce itself runs an earlier release. It is served as
// long as members may run such a release. After that, the response tells it to upgrade, and it stops.
func TestT30_EarlierReleasesDoNotIntroduceThemselves(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{3, 4} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Start(t, 1, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.FeatureLevel = level }})
				conn, err := dialPeerPort(t, c, c.WaitLeader())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()

				conn.SetDeadline(time.Now().Add(10 * time.Second))
				fmt.Fprint(conn, "C")
				outcome, resp, err := ask(conn, callTerm, "")
				switch {
				case err != nil:
					t.Error(err)
				case level == 3 && outcome != 0:
					t.Errorf("got outcome %d and %q, want an answer", outcome, resp)
				case level == 4 && outcome != byte(lease.Denied):
					t.Errorf("got outcome %d and %q, want a refusal", outcome, resp)
				case level == 4 && !strings.Contains(resp, "run a newer leasehold on this node"):
					t.Errorf("got the refusal %q, want it to say what to do", resp)
				}
			})
		})
	}
}
