package cluster_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// TestS1_AnEmptiedDiskDoesNotVote: two nodes have acknowledged a write, so it is on both disks. Then one disk is emptied while
// the other node is away. The emptied node must not elect the third one, which never had the write. The cluster waits for the
// node that has it.
func TestS1_AnEmptiedDiskDoesNotVote(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		c.WaitApplied()
		rest := others(c, leader.ID())
		emptied, behind := rest[0], rest[1]
		c.Stop(behind)
		for i := range 20 {
			mustPut(t, leader, fmt.Sprintf("p%d", i), "acknowledged")
		}
		c.Kill(leader.ID())
		c.Kill(emptied)
		c.Wipe(emptied)
		c.Restart(behind)
		c.Restart(emptied)
		for deadline := time.Now().Add(4 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
			if l := c.Leader(); l != nil {
				t.Fatalf("%s leads by the vote of an emptied disk", l.ID())
			}
		}
		c.Restart(leader.ID())
		now := c.WaitLeader()
		for i := range 20 {
			mustGet(t, now, fmt.Sprintf("p%d", i), "acknowledged")
		}
		c.Wait("it to be let in", func() bool { v, _ := voter(t, c.WaitLeader(), emptied); return !v })
		c.Wait("the emptied node to vote again", func() bool { v, _ := voter(t, c.WaitLeader(), emptied); return v })
		checkHashes(t, c)

		// From now on its vote counts again, also after a restart.
		c.Stop(emptied)
		c.Restart(emptied)
		c.Stop(now.ID())
		mustPut(t, c.WaitLeaderOtherThan(now.ID()), "after", "text")
	})
}

// TestS1_AnEmptiedDiskAcknowledgesNothing: while only the leader and the emptied node are running, nothing is acknowledged,
// because only the leader would certainly have it.
func TestS1_AnEmptiedDiskAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "before")
		c.WaitApplied()
		rest := others(c, leader.ID())
		c.Stop(rest[1])
		c.Stop(rest[0])
		c.Wipe(rest[0])
		c.Restart(rest[0])
		if err := put(within(t, 3*time.Second), leader, "p", "alone"); err == nil {
			t.Fatal("a write was acknowledged by an emptied disk")
		}
		c.Restart(rest[1])
		mustPut(t, c.WaitLeader(), "p", "after")
		c.Wait("three voters", func() bool { return voters(t, c.WaitLeader()) == 3 })
		checkHashes(t, c)
	})
}

// TestAnEmptiedDiskOfTwo: in a cluster of two, neither node acknowledges anything alone. So the other one has everything that was
// on the emptied disk.
func TestAnEmptiedDiskOfTwo(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 2, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		id := others(c, leader.ID())[0]
		c.Stop(id)
		c.Wipe(id)
		c.Restart(id)
		mustGet(t, c.WaitLeader(), "p", "text")
		mustPut(t, c.WaitLeader(), "p", "after")
		mustGet(t, c.Node(id), "p", "after")
	})
}

// TestALostLogIsAnEmptiedDisk: a directory without raft's data counts as an emptied disk, whatever the other files contain.
func TestALostLogIsAnEmptiedDisk(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var log bytesLog
		founded := false
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
			if founded {
				cfg.Bootstrap = nil
			}
		}})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()

		founded = true
		id := others(c, leader.ID())[0]
		c.Stop(id)
		for _, lost := range []string{"raft.db", "snapshots"} {
			if err := os.RemoveAll(filepath.Join(c.Dir(), id, lost)); err != nil {
				t.Fatal(err)
			}
		}

		c.Restart(id)
		mustGet(t, c.Node(id), "p", "text")
		c.Wait("it to vote again", func() bool { v, _ := voter(t, c.WaitLeader(), id); return v })
		if !log.has("it loses its vote", id) {
			t.Error("its vote counted all the time")
		}
		if !log.has("this node has caught up") {
			t.Error("it was a full member before it had caught up")
		}
	})
}

// membershipHook is a log that calls a function once, before it stores the next membership.
type membershipHook struct {
	raft.LogStore
	next *atomic.Pointer[func()]
}

func (l membershipHook) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l membershipHook) StoreLogs(entries []*raft.Log) error {
	for _, e := range entries {
		if e.Type != raft.LogConfiguration {
			continue
		}
		if hook := l.next.Swap(nil); hook != nil {
			(*hook)()
		}
	}
	return l.LogStore.StoreLogs(entries)
}

// TestS1_AnUncommittedPairAdmitsNoEmptyDisk: a leader fails while it removes the third member. Its log says that it is one of two,
// but the other two have gone on without it. So it must not admit one of them with an empty disk, which would elect it.
func TestS1_AnUncommittedPairAdmitsNoEmptyDisk(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var next atomic.Pointer[func()]
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.WrapLogStore = func(inner raft.LogStore) raft.LogStore { return membershipHook{inner, &next} }
		}})
		waitOrigins(c)

		var old *cluster.Node
		c.Wait("a removal that only the leader stores", func() bool {
			leader := c.WaitLeader()
			next.Store(new(func() { c.Isolate(leader.ID()) }))
			_ = leader.RemovePeer(within(t, 10*time.Second), others(c, leader.ID())[1])
			old = leader
			return next.Swap(nil) == nil
		})

		rest := others(c, old.ID())
		emptied, third := rest[0], rest[1]
		c.Stop(old.ID())
		for _, id := range rest {
			c.Network.Reset(old.ID(), id)
		}
		mustPut(t, c.WaitLeaderOtherThan(old.ID()), "p", "acknowledged")

		c.Kill(emptied)
		c.Wipe(emptied)
		c.Heal()
		c.Isolate(third)
		old = c.Restart(old.ID())
		n := c.Restart(emptied)
		c.Wait("the old leader to trust its own disk", old.Votes)

		var admitted bool
		c.Wait("its answer", func() bool {
			var err error
			admitted, err = n.AskForAdmission(within(t, 5*time.Second), old)
			return err == nil
		})
		if admitted {
			t.Errorf("%s was admitted by %s, which lacks an acknowledged write", emptied, old.ID())
		}
		if n.Votes() {
			t.Errorf("%s votes after asking %s, which lacks an acknowledged write", emptied, old.ID())
		}
	})
}
