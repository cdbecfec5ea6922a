package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// TestS1_ARecoveryThatIsKilled: the process is killed after each durable step of a recovery, and started again. The
// node must always end with the same lineage and with everything that was acknowledged, also if it had stopped for good before,
// and after another restart.
func TestS1_ARecoveryThatIsKilled(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"raft/peers.json", "recover.json"} {
		t.Run(file, func(t *testing.T) { killRecovery(t, file) })
	}
}

func killRecovery(t *testing.T, file string) {
	requested := file == "recover.json"
	clustertest.Bubble(t, func(t *testing.T) {
		configs := map[string]cluster.Config{}
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) { configs[cfg.NodeID] = *cfg }})
		leader := c.WaitLeader()
		for i := range 20 {
			mustPut(t, leader, fmt.Sprintf("p%d", i), "text")
		}
		c.WaitApplied()

		id := others(c, leader.ID())[0]
		addr := c.Node(id).PeerAddr()
		for _, id := range three {
			c.Kill(id)
		}

		cfg := configs[id]
		cfg.Network = c.Network.Host(id)
		before := cfg.DataDir
		if err := knowMore(before, id); err != nil {
			t.Fatal(err)
		}
		if !requested {
			writePeers(t, before, fmt.Sprintf(`[{"id": %q, "address": %q}]`, id, addr))
		}

		var lineage string
		away := false
		for steps, alive := 0, false; !alive; steps++ {
			for _, putBack := range []bool{false, true} {
				dir := t.TempDir()
				if err := os.CopyFS(dir, os.DirFS(before)); err != nil {
					t.Fatal(err)
				}
				if requested {
					if _, err := cluster.RequestRecovery(t.Context(), dir, nil, time.Now()); err != nil {
						t.Fatal(err)
					}
				}

				died := openDying(t, cfg, dir, steps)
				if alive = !died; alive {
					break
				}

				time.Sleep(2 * time.Hour) // a request that has begun does not expire
				done, _ := filepath.Glob(filepath.Join(dir, file+".*.done"))
				if putBack && (away || len(done) == 0) {
					continue
				}
				if putBack { // as if the process had died slightly earlier
					away = true
					if err := os.Rename(done[0], filepath.Join(dir, file)); err != nil {
						t.Fatal(err)
					}
				}

				what := fmt.Sprintf("killed after %d steps, the file put back: %t", steps, putBack)
				for range 2 {
					got, held := startRecovered(t, c, cfg, dir, what)
					if !held {
						t.Errorf("%s: there is no hold", what)
					}
					if lineage == "" {
						lineage = got
					} else if got != lineage {
						t.Errorf("%s: got the lineage %q, want %q", what, got, lineage)
					}
				}
			}

			if steps > 100 {
				t.Fatal("the recovery does not end")
			}
		}
	})
}

// openDying starts a node whose process is killed after a number of durable steps, and reports whether that happened before it
// took part in the cluster.
func openDying(t *testing.T, cfg cluster.Config, dir string, steps int) (died bool) {
	t.Helper()
	stores, dead, err := dyingStores(dir, cfg.Log, steps)
	if err != nil {
		t.Fatal(err)
	}
	cfg.DataDir, cfg.Stores, cfg.State = dir, stores, fsm.New()
	n, err := cluster.Open(cfg)
	if err == nil {
		err = n.Close()
	}

	if (err != nil) != dead() {
		t.Fatalf("after %d steps: got %v, died: %t, want an error exactly if it died", steps, err, dead())
	}
	if err != nil && !strings.Contains(err.Error(), errDied.Error()) {
		t.Fatalf("after %d steps: got %v, want %v", steps, err, errDied)
	}
	return dead()
}

// startRecovered starts the node as an operator does, and returns its lineage when it leads with all its data.
func startRecovered(t *testing.T, c *clustertest.Cluster, cfg cluster.Config, dir, what string) (lineage string, held bool) {
	t.Helper()
	cfg.DataDir, cfg.State = dir, fsm.New()
	n, err := cluster.Open(cfg)
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	defer n.Close()
	c.Wait(what+": the node leads", n.Ready)
	for i := range 20 {
		mustGet(t, n, fmt.Sprintf("p%d", i), "text")
	}
	_, recovery := n.Origin()
	if recovery == "" {
		t.Errorf("%s: the node is still of the lineage from before", what)
	}
	return recovery, heldByRecovery(n)
}
