package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// withSnapshots returns the directory of a stopped node that has two snapshots and a log reaching back to the older one.
func withSnapshots(t *testing.T) (*clustertest.Cluster, string) {
	t.Helper()
	c := clustertest.Start(t, 1, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
		cfg.TrailingLogs, cfg.SnapshotThreshold, cfg.SnapshotInterval = 2, 1<<20, time.Hour
	}})
	for round := range 3 {
		for i := range 20 {
			mustPut(t, c.WaitLeader(), fmt.Sprintf("p%d", i), fmt.Sprint(round))
		}
		if round == 2 {
			break
		}
		_, body, err := c.Leader().Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		body.Close()
	}
	c.Stop("n1")
	return c, filepath.Join(c.Dir(), "n1")
}

func newestState(t *testing.T, dir string) string {
	t.Helper()
	states, err := filepath.Glob(filepath.Join(dir, "snapshots", "*", "state.bin"))
	if err != nil || len(states) != 2 {
		t.Fatalf("snapshots: got %v, %v, want two", states, err)
	}
	return slices.MaxFunc(states, func(a, b string) int {
		one, _ := os.Stat(a)
		other, _ := os.Stat(b)
		return one.ModTime().Compare(other.ModTime())
	})
}

// TestS22_ADamagedSnapshot: if the newer snapshot is damaged, the node uses the older one and the log since then.
func TestS22_ADamagedSnapshot(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, dir := withSnapshots(t)
		if err := os.Truncate(newestState(t, dir), 10); err != nil {
			t.Fatal(err)
		}
		c.Restart("n1")
		mustGet(t, c.WaitLeader(), "p19", "2")
	})
}

// TestS22_DamageThatIsNotRepairedHere: if a node cannot start with the data that is left, its error names the file, and explains
// how to recover the node without deleting anything.
func TestS22_DamageThatIsNotRepairedHere(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, file string
		damage     func(dir string) error
	}{
		{"no snapshots", "snapshots", func(dir string) error { return os.RemoveAll(filepath.Join(dir, "snapshots")) }},
		{"a truncated log", "raft.db", func(dir string) error {
			info, err := os.Stat(filepath.Join(dir, "raft.db"))
			if err != nil {
				return err
			}
			return os.Truncate(filepath.Join(dir, "raft.db"), info.Size()/4)
		}},
		{"overwritten pages", "raft.db", func(dir string) error {
			f, err := os.OpenFile(filepath.Join(dir, "raft.db"), os.O_RDWR, 0)
			if err != nil {
				return err
			}
			defer f.Close()
			info, err := f.Stat()
			if err != nil {
				return err
			}
			page := int64(os.Getpagesize())
			_, err = f.WriteAt([]byte(strings.Repeat("damage", int(info.Size()-2*page)/6)), 2*page)
			return err
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				_, dir := withSnapshots(t)
				if err := tt.damage(dir); err != nil {
					t.Fatal(err)
				}

				n, err := cluster.Open(cluster.Config{NodeID: "n1", DataDir: dir, PeerBind: "127.0.0.1:0",
					Network: lonelyHost(), FeatureLevel: feature.Current, Now: time.Now, Log: clustertest.Logger(t), State: fsm.New()})
				if err == nil {
					n.Close()
					t.Fatal("the node started")
				}

				for _, want := range []string{filepath.Join(dir, tt.file), "is damaged", "move " + dir + " away, keep it"} {
					if !strings.Contains(err.Error(), want) {
						t.Errorf("got %q, want %q in it", err, want)
					}
				}
			})
		})
	}
}

// TestDataOfAClusterOfOneIsNotThatOfThree: a node that created a cluster alone by mistake cannot take part in creating one with
// others.
func TestDataOfAClusterOfOneIsNotThatOfThree(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		dir, host := t.TempDir(), lonelyHost()
		open := func(expect int) (*cluster.Node, error) {
			return cluster.Open(cluster.Config{NodeID: "n1", DataDir: dir, PeerBind: "127.0.0.1:0",
				Network: host, PeerAdvertise: "127.0.0.1:1", BootstrapExpect: expect,
				GossipBind: gossipAddr(0), GossipNetwork: clustertest.Gossip(host), Dialer: dialtest.New(t),
				FeatureLevel: feature.Current, Now: time.Now, Log: clustertest.Logger(t), State: fsm.New()})
		}

		alone, err := open(1)
		if err != nil {
			t.Fatal(err)
		}
		clustertest.Wait(t, "it to lead", alone.Ready)
		mustPut(t, alone, "p", "text")
		if err := alone.Close(); err != nil {
			t.Fatal(err)
		}

		n, err := open(3)
		if err == nil {
			n.Close()
			t.Fatal("it started as one of three")
		}
		if want := "formed alone: use an empty directory"; !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %q in it", err, want)
		}

		if n, err = open(1); err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		clustertest.Wait(t, "it to lead", n.Ready)
		mustGet(t, n, "p", "text")
	})
}
