package cluster_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// changeBytes changes bits in a file, away from its empty parts.
func changeBytes(t *testing.T, path string, rng *rand.Rand, count int) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var used []int
	for at, b := range bytes.TrimRight(text, "\x00") {
		if b != 0 {
			used = append(used, at)
		}
	}
	for i := 0; i < count && len(used) > 0; i++ {
		text[used[rng.IntN(len(used))]] ^= 1 << rng.IntN(8)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestS22_ChangedBytesInEveryFile: a node that has crashed gets its data back again and again, each time with other damage in one
// file. It has the same state as the others then, or refuses to start and names the file and the way to rejoin.
func TestS22_ChangedBytesInEveryFile(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.TrailingLogs, cfg.SnapshotThreshold, cfg.SnapshotInterval = 2, 1<<20, time.Hour
		}})
		id := others(c, c.WaitLeader().ID())[0]
		c.Wait("the journal", c.Node(id).Journals)

		for round := range 3 {
			for i := range 10 {
				mustPut(t, c.WaitLeader(), fmt.Sprint("p", i), fmt.Sprint(round))
			}
			c.WaitApplied()
			if round < 2 {
				_, body, err := c.Node(id).Snapshot()
				if err != nil {
					t.Fatal(err)
				}
				body.Close()
			}
		}

		dir, kept := filepath.Dir(stopAsInACrash(t, c, id)), filepath.Join(t.TempDir(), "image")
		if err := os.Truncate(filepath.Join(dir, "ballast"), 0); err != nil { // nothing reads it
			t.Fatal(err)
		}
		image(t, dir, kept)

		rng, started, refused := rand.New(rand.NewPCG(26, 1)), 0, 0
		err := fs.WalkDir(os.DirFS(kept), ".", func(name string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || name == "ballast" {
				return err
			}

			for _, count := range []int{1, 30} {
				image(t, kept, dir)
				changeBytes(t, filepath.Join(dir, name), rng, count)
				if _, err := c.TryRestart(id); err != nil {
					refused++
					for _, want := range []string{filepath.Join(dir, name) + " is damaged", "start this node with an empty directory"} {
						if !strings.Contains(err.Error(), want) {
							t.Errorf("%d bytes of %s: got %q, want %q in it", count, name, err, want)
						}
					}
					continue
				}

				started++
				mustPut(t, c.WaitLeader(), "q", name)
				checkHashes(t, c)
				c.Stop(id)
			}
			return nil
		})
		if err != nil {
			t.Errorf("walk the files: %v", err)
		}
		if started < 8 {
			t.Errorf("the node started %d times, want at least 8", started)
		}
		if refused < 3 {
			t.Errorf("the node refused to start %d times, want at least 3", refused)
		}
	})
}

// TestL9_ALeaderReplacesItsDamagedSnapshot: it finds the damage when a new member needs the snapshot.
func TestL9_ALeaderReplacesItsDamagedSnapshot(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, dir := withSnapshots(t)
		c.Restart("n1")
		want := c.WaitLeader().AppliedIndex()

		damaged := newestState(t, dir)
		if err := os.Truncate(damaged, 10); err != nil {
			t.Fatal(err)
		}

		if err := c.Join().State().WaitApplied(within(t, clustertest.Patience), want); err != nil {
			t.Fatalf("the new member does not catch up: %v", err)
		}

		c.Wait("the snapshot to be set aside", func() bool {
			info, err := os.Stat(filepath.Join(dir, "snapshot.damaged", "state.bin"))
			return err == nil && info.Size() == 10
		})
		if newestState(t, dir) == damaged {
			t.Error("the damaged snapshot is still the newest")
		}
	})
}
