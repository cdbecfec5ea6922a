package cluster_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// stopAsInACrash stops a node, and leaves its data as it was while the node ran with a journal.
func stopAsInACrash(t *testing.T, c *clustertest.Cluster, id string) (journal string) {
	t.Helper()
	dir, copied := filepath.Join(c.Dir(), id), filepath.Join(t.TempDir(), "image")
	c.Wait("a copy with a journal, during which the database did not change", func() bool {
		before, err := os.ReadFile(filepath.Join(dir, "raft.db"))
		if err != nil || !c.Node(id).Journals() || os.RemoveAll(copied) != nil || os.CopyFS(copied, os.DirFS(dir)) != nil {
			return false
		}
		after, err := os.ReadFile(filepath.Join(dir, "raft.db"))
		return err == nil && string(before) == string(after)
	})
	c.Kill(id)
	image(t, copied, dir)
	return filepath.Join(dir, "raft.journal")
}

// TestS22_ANodeWithoutItsJournalIsSetBack: the node knows it from its own disk, also after another restart, and votes again when the
// others have admitted it.
func TestS22_ANodeWithoutItsJournalIsSetBack(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var log bytesLog
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		}})
		leader := c.WaitLeader()
		id := others(c, leader.ID())[0]
		mustPut(t, leader, "p", "text")

		journal := stopAsInACrash(t, c, id)
		stores := filepath.Dir(journal)
		for _, lost := range []string{journal, filepath.Join(stores, "notes")} { // the notes might show the loss, too
			if err := os.Remove(lost); err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
		}

		c.Isolate(id)
		for range 2 {
			c.Stop(id)
			if !c.Restart(id).MustRejoin() {
				t.Fatal("the node trusts a disk without its journal")
			}
		}
		if !log.has("a file that may have contained acknowledged writes is missing", journal) {
			t.Error("the log does not name the file")
		}

		c.Heal()
		c.Wait("it to vote again", c.Node(id).Votes)
		mustGet(t, c.Node(id), "p", "text")

		c.Stop(id)
		c.Isolate(id)
		if c.Restart(id).MustRejoin() {
			t.Error("the node distrusts its disk after a clean stop")
		}
	})
}

// TestS22_ASingleNodeWithoutItsJournal goes on when an operator accepts the loss.
func TestS22_ASingleNodeWithoutItsJournal(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 1, clustertest.Options{Disk: true})
		mustPut(t, c.WaitLeader(), "p", "text")
		c.Stop("n1")
		c.Restart("n1")
		if err := os.Remove(stopAsInACrash(t, c, "n1")); err != nil {
			t.Fatal(err)
		}
		if !c.Restart("n1").MustRejoin() {
			t.Fatal("the node trusts a disk without its journal")
		}
		c.Stop("n1")
		startAlone(t, c, "n1")
		mustGet(t, c.WaitLeader(), "p", "text")
	})
}
