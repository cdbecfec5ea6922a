package cluster_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
)

// waitOrigins waits until all nodes have recorded to which cluster their data belongs, and returns its ID.
func waitOrigins(c *clustertest.Cluster) (id string) {
	c.Wait("the nodes to know whose their data is", func() bool {
		for _, n := range c.Nodes() {
			if id, _ = n.Origin(); id == "" {
				return false
			}
		}
		return true
	})
	return id
}

// forget removes from an identity what an earlier release does not know.
func forget(t *testing.T, dir string) {
	t.Helper()
	file := filepath.Join(dir, "identity.json")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	var id map[string]any
	if err := json.Unmarshal(text, &id); err != nil {
		t.Fatal(err)
	}
	if id["cluster_id"] == nil {
		t.Fatalf("%s names no cluster: %s", file, text)
	}

	delete(id, "cluster_id")
	delete(id, "checksum")
	if text, err = json.Marshal(id); err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestDataOfAnotherClusterIsRefused: a node was first started as a cluster of its own by mistake, and then as a member of another
// one. The cluster must not take it for a member that is behind, and the other members must not believe that they were removed.
// The node stops, and no data is changed.
func TestDataOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()
		right := waitOrigins(c)

		id := others(c, leader.ID())[0]
		dir := filepath.Join(c.Dir(), id)
		c.Stop(id)
		if err := os.Rename(dir, dir+".kept"); err != nil {
			t.Fatal(err)
		}

		for _, other := range others(c, id) { // else it would stop as soon as the leader dials it
			c.Network.Cut("alone", other)
			c.Network.Cut(other, "alone")
		}
		alone, err := cluster.Open(cluster.Config{NodeID: id, PeerBind: c.Addr(id), DataDir: dir, BootstrapExpect: 1,
			FeatureLevel: feature.Current, Network: c.Network.Host("alone"), Now: time.Now, Log: clustertest.Logger(t), State: fsm.New()})
		if err != nil {
			t.Fatal(err)
		}
		clustertest.Wait(t, "a cluster of one", alone.Ready)
		mustPut(t, alone, "p", "foreign")
		var wrong string
		clustertest.Wait(t, "its ID in the log", func() bool {
			alone.State().Read(func(v *fsm.View) { wrong = v.Identity().Cluster })
			return wrong != ""
		})
		if err := alone.Close(); err != nil {
			t.Fatal(err)
		}

		for _, name := range []string{"of this release", "of an earlier release"} {
			if name != "of this release" {
				forget(t, dir)
			}
			c.Restart(id)
			c.Wait("the node with foreign data "+name+" to stop", func() bool { return c.Fatal(id) != nil })
			for _, want := range []string{wrong, right, "keep that data"} {
				if got := c.Fatal(id).Error(); !strings.Contains(got, want) {
					t.Errorf("%s: it stops with %q, want %q in it", name, got, want)
				}
			}

			for _, other := range others(c, id) { // the others must not accept its statements about the membership
				c.Stop(other)
				c.Restart(other)
			}
			c.WaitLeaderOtherThan(id)
			for _, other := range others(c, id) {
				mustGet(t, c.Node(other), "p", "text")
				if err := c.Fatal(other); err != nil {
					t.Errorf("%s: %s stops: %v", name, other, err)
				}
			}
			c.Stop(id)
		}

		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(dir+".kept", dir); err != nil {
			t.Fatal(err)
		}
		mustGet(t, c.Restart(id), "p", "text")
	})
}

// TestTwoClustersAfterARecovery: a member was cut off and recovered with peers.json while the others continued. Now there are two
// clusters. When they are connected again, neither accepts the other's entries, and both log the reason.
func TestTwoClustersAfterARecovery(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		log := new(bytesLog)
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(log, nil))
		}})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()
		whole := waitOrigins(c)

		id := others(c, leader.ID())[0]
		c.Isolate(id)
		c.Stop(id)
		writePeers(t, filepath.Join(c.Dir(), id), fmt.Sprintf(`[{"id": %q, "address": %q}]`, id, c.Addr(id)))
		recovered := c.Restart(id)
		c.Wait("the recovered node to lead", recovered.Ready)
		now, recovery := recovered.Origin()
		if now != whole {
			t.Errorf("the recovered data is of cluster %q, want %q", now, whole)
		}
		if recovery == "" {
			t.Error("the recovered data has no recovery ID")
		}

		mustPut(t, recovered, "p", "recovered")
		mustPut(t, leader, "p", "have continued from")
		c.Heal()
		c.Wait("both to say so", func() bool {
			return log.has("node "+id+" and this one ("+leader.ID()+") have continued from different recoveries") &&
				log.has("have continued from different recoveries", "("+id+")")
		})

		for range 20 { // longer than an election takes
			time.Sleep(100 * time.Millisecond)
			mustGet(t, recovered, "p", "recovered")
			mustGet(t, leader, "p", "have continued from")
		}
		for _, n := range c.Nodes() {
			if err := c.Fatal(n.ID()); err != nil {
				t.Errorf("%s stops: %v", n.ID(), err)
			}
		}

		// The solution is to give up the recovered data.
		c.Stop(id)
		c.Wipe(id)
		mustGet(t, c.Restart(id), "p", "have continued from")
		if _, recovery := c.Node(id).Origin(); recovery != "" {
			t.Errorf("the new data is of recovery %q, want none", recovery)
		}
	})
}

// TestDataWithoutIdentity: if an earlier release wrote the identity, or it was deleted, the member restores it by itself.
func TestDataWithoutIdentity(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()
		want := waitOrigins(c)

		for i, id := range others(c, leader.ID()) {
			c.Stop(id)
			dir := filepath.Join(c.Dir(), id)
			if i == 0 {
				forget(t, dir)
			} else if err := os.Remove(filepath.Join(dir, "identity.json")); err != nil {
				t.Fatal(err)
			}

			mustGet(t, c.Restart(id), "p", "text")
			if got := waitOrigins(c); got != want {
				t.Errorf("the data is of cluster %s now, want %s", got, want)
			}
		}
	})
}

// TestAFullDiskAtTheFirstStart: a node with a full disk cannot record to which cluster its data belongs, but it still follows the
// leader and answers reads.
func TestAFullDiskAtTheFirstStart(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()
		id := others(c, leader.ID())[0]
		c.Stop(id)
		file := filepath.Join(c.Dir(), id, "identity.json")
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("/dev/full", file+".new"); err != nil { // writes to this file fail because there is no space
			t.Fatal(err)
		}
		mustGet(t, c.Restart(id), "p", "text")
		mustPut(t, c.WaitLeader(), "p", "after")
		mustGet(t, c.Node(id), "p", "after")
	})
}

// TestARecoveryOfDataWithoutAnID: the disk did not know yet to which cluster its data belongs when an operator recovered it. It keeps
// the ID of the recovery when it learns that of the cluster from the state, which is from before the recovery.
func TestARecoveryOfDataWithoutAnID(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		before := waitOrigins(c)
		stopAll(c)
		dir := filepath.Join(c.Dir(), "n1")
		forget(t, dir)
		writePeers(t, dir, fmt.Sprintf(`[{"id": "n1", "address": %q}]`, c.Addr("n1")))
		n := c.Restart("n1")
		if now := waitOrigins(c); now != before {
			t.Errorf("the recovered data is of cluster %q, want %q", now, before)
		}
		if _, recovery := n.Origin(); recovery == "" {
			t.Error("the recovered data counts as that of the members from before the recovery")
		}
	})
}
