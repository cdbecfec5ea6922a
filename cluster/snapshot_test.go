package cluster_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestL9_ReturnedLeaderWithUncommittedEntriesCatchesUp: a leader that was cut off keeps entries that were never committed. When
// it returns, the others have a snapshot at the index of one of these. Without the repair, the term of that entry never matches,
// and the node gets the snapshot again and again (hashicorp/raft issue 697).
//
// The test writes these entries directly into the log of the stopped node, as many as it needs. A leader without a majority would
// do the same.
func TestL9_ReturnedLeaderWithUncommittedEntriesCatchesUp(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const tail = 50
		dirs := t.TempDir()
		installs := &installCounter{}
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.DataDir, cfg.Stores = filepath.Join(dirs, cfg.NodeID), nil
			cfg.TrailingLogs = 200 // more than the number of uncommitted entries, as the proposer's limit ensures
			if cfg.NodeID != installs.id() {
				cfg.TrailingLogs = 2
			}
			cfg.SnapshotThreshold = 1 << 30 // no automatic snapshots
		}})
		old := c.WaitLeader()
		mustPut(t, old, "p", "first")
		c.WaitApplied()
		term := old.Term()
		id := old.ID()
		c.Stop(id)
		installs.set(id)

		appendUncommitted(t, filepath.Join(dirs, id), term, tail)

		// The others continue, so that their snapshot has the index of one of the uncommitted entries, and their log begins after it.
		leader := c.WaitLeaderOtherThan(id)
		for i := range tail / 2 {
			mustPut(t, leader, "q", fmt.Sprint(i))
		}
		mustPut(t, leader, "p", "second")
		c.WaitApplied()
		for _, n := range c.Nodes() {
			_, body, err := n.Snapshot()
			if err != nil {
				t.Fatalf("snapshot of %s: %v", n.ID(), err)
			}
			body.Close()
		}
		mustPut(t, leader, "r", "after the snapshot")
		// This leader may hold a message for the node that is down, with the entries that it has deleted since.
		if err := leader.StepDown(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.WaitLeaderOtherThan(leader.ID())

		back := c.Restart(id)
		mustGet(t, back, "p", "second")
		mustGet(t, back, "r", "after the snapshot")
		checkHashes(t, c)
		if list := snapshotsOf(t, filepath.Join(dirs, id)); list != 1 {
			t.Errorf("the returned node has %d snapshots, want 1: it was sent more than one", list)
		}
	})
}

type installCounter struct{ returned string }

func (i *installCounter) id() string    { return i.returned }
func (i *installCounter) set(id string) { i.returned = id }

func snapshotsOf(t *testing.T, dir string) int {
	t.Helper()
	store, err := raft.NewFileSnapshotStore(dir, 2, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	list, err := store.List()
	if err != nil {
		t.Fatal(err)
	}
	return len(list)
}

// appendUncommitted adds entries of the given term to a stopped node's log.
func appendUncommitted(t *testing.T, dir string, term uint64, count int) {
	t.Helper()
	stores, err := disk.Open(dir, clustertest.Logger(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := stores.Close(); err != nil {
			t.Fatal(err)
		}
	}()

	last, err := stores.Log.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	framed, err := fsm.EncodeCommand(&command.PutPolicy{Name: "lost", Text: "never committed"})
	if err != nil {
		t.Fatal(err)
	}

	data := fsm.EncodeEntry(lease.At(time.Now()), [][]byte{framed})
	for i := range count {
		entry := &raft.Log{Index: last + 1 + uint64(i), Term: term, Type: raft.LogCommand, Data: data}
		if err := stores.Log.StoreLog(entry); err != nil {
			t.Fatal(err)
		}
	}
}

// TestL9_StartRepairsTheLog: if a node crashes after storing a snapshot and before repairing the log, the next start completes the
// repair.
func TestL9_StartRepairsTheLog(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		dirs := t.TempDir()
		c := clustertest.Start(t, 1, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.DataDir, cfg.Stores = filepath.Join(dirs, cfg.NodeID), nil
		}})
		mustPut(t, c.WaitLeader(), "p", "text")
		meta, body, err := c.Leader().Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		body.Close()
		c.Stop("n1")

		termAt := func(want uint64) {
			t.Helper()
			stores, err := disk.Open(filepath.Join(dirs, "n1"), clustertest.Logger(t))
			if err != nil {
				t.Fatal(err)
			}
			defer stores.Close()
			var entry raft.Log
			if err := stores.Log.GetLog(meta.Index, &entry); err != nil {
				t.Fatal(err)
			}
			if entry.Term != want {
				t.Fatalf("term of entry %d: got %d, want %d", meta.Index, entry.Term, want)
			}
			if want == meta.Term {
				entry.Term--
				if err := stores.Log.StoreLog(&entry); err != nil {
					t.Fatal(err)
				}
			}
		}
		termAt(meta.Term) // give the entry another term
		mustGet(t, c.Restart("n1"), "p", "text")
		c.Stop("n1")
		termAt(meta.Term)
	})
}

// TestL9_RestartAfterASnapshotWasInstalled: a node that received a snapshot has no entries from before it, and is able to
// restart.
func TestL9_RestartAfterASnapshotWasInstalled(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.TrailingLogs, cfg.SnapshotThreshold, cfg.SnapshotInterval = 4, 1<<20, time.Hour
		}})
		leader := c.WaitLeader()
		lagging := others(c, leader.ID())[0]
		for i := range 20 {
			mustPut(t, leader, fmt.Sprintf("p%d", i), "before")
		}
		c.WaitApplied()
		c.Stop(lagging)
		for i := range 20 {
			mustPut(t, leader, fmt.Sprintf("q%d", i), "meanwhile")
		}
		meta, body, err := leader.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		body.Close()
		mustGet(t, c.Restart(lagging), "q19", "meanwhile")
		mustPut(t, c.WaitLeader(), "r", "after the snapshot")
		c.WaitApplied()
		c.Stop(lagging)

		stores, err := disk.Open(filepath.Join(c.Dir(), lagging), clustertest.Logger(t))
		if err != nil {
			t.Fatal(err)
		}
		first, err := stores.Log.FirstIndex()
		if err != nil {
			t.Fatal(err)
		}
		if err := stores.Close(); err != nil {
			t.Fatal(err)
		}
		if first != meta.Index+1 {
			t.Fatalf("the log begins at %d, want it to begin after the snapshot at %d", first, meta.Index)
		}
		mustGet(t, c.Restart(lagging), "r", "after the snapshot")
		checkHashes(t, c)
	})
}
