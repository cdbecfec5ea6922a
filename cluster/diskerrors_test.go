package cluster_test

import (
	"bytes"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/fsm"
)

// unreliableLog fails appends after a deletion, and changes entries that it reads.
type unreliableLog struct {
	raft.LogStore
	deleted  atomic.Bool
	failures atomic.Int32 // that are left
	flips    atomic.Bool
}

func (l *unreliableLog) DeleteRange(first, last uint64) error {
	l.deleted.Store(true)
	return l.LogStore.DeleteRange(first, last)
}

func (l *unreliableLog) StoreLogs(entries []*raft.Log) error {
	if l.deleted.Load() && l.failures.Add(-1) >= 0 {
		return syscall.EIO
	}
	return l.LogStore.StoreLogs(entries)
}

func (l *unreliableLog) GetLog(index uint64, e *raft.Log) error {
	err := l.LogStore.GetLog(index, e)
	if err == nil && l.flips.Load() {
		e.Data = bytes.ReplaceAll(e.Data, []byte("sound"), []byte("round"))
	}
	return err
}

func startUnreliable(t *testing.T) (*clustertest.Cluster, map[string]*unreliableLog) {
	logs := map[string]*unreliableLog{"n1": {}, "n2": {}, "n3": {}}
	return clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		cfg.WrapLogStore = func(inner raft.LogStore) raft.LogStore {
			logs[cfg.NodeID].LogStore = inner
			return logs[cfg.NodeID]
		}
	}}), logs
}

// TestL9_AFailedAppendAfterAConflict: a leader that was cut off has to replace its last entry, and its disk fails once.
func TestL9_AFailedAppendAfterAConflict(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, logs := startUnreliable(t)
		c.WaitLeader()

		// There is no conflict if the write waited behind an entry that a follower had received before the cut. Then try again.
		for range 10 {
			old := c.WaitLeader()
			log := logs[old.ID()]
			log.failures.Store(1)
			c.Isolate(old.ID())
			if put(within(t, 3*time.Second), old, "p", "never committed") == nil {
				t.Fatal("a leader without a majority has committed")
			}

			mustPut(t, c.WaitLeaderOtherThan(old.ID()), "p", "text")
			c.Heal()
			c.WaitApplied()
			if !log.deleted.Load() {
				continue
			}

			if left := log.failures.Load(); left > 0 {
				t.Errorf("%d failures are left, want none", left)
			}
			if err := c.Fatal(old.ID()); err != nil {
				t.Errorf("the node has stopped with %v, want it to run", err)
			}
			return
		}
		t.Fatal("no leader had to replace an entry")
	})
}

// TestS22_DamageWhileANodeRuns: an entry changes on the disk after the check at the start. The node stops before it applies the entry,
// or sends it on.
func TestS22_DamageWhileANodeRuns(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, logs := startUnreliable(t)
		leader := c.WaitLeader()
		rest := others(c, leader.ID())
		applies, receives := rest[0], rest[1]
		mustPut(t, leader, "p", "first")
		c.WaitApplied()

		c.Stop(receives)
		for range 64 { // as many as the leader may have read already for the stopped node
			mustPut(t, leader, "q", "text")
		}
		mustPut(t, leader, "p", "sound")
		for range 20 { // more than the cache has
			mustPut(t, leader, "q", "text")
		}
		c.WaitApplied()

		stopsWithout := func(damaged, other string) {
			t.Helper()
			logs[damaged].flips.Store(true)
			c.Rejoin(other)
			c.Wait(damaged+" to stop", func() bool { return c.Fatal(damaged) != nil })
			if err := c.Fatal(damaged); !strings.Contains(err.Error(), "raft.db is damaged") {
				t.Errorf("%s stops with %v, want that raft.db is damaged", damaged, err)
			}
			if p := seenPolicy(c.Node(other), "p"); p == "round" {
				t.Errorf("%s has applied the damaged entry", other)
			}
		}

		restartAlone := func(id string) {
			c.Stop(id)
			c.Isolate(id)
			c.Restart(id)
		}

		restartAlone(applies)
		stopsWithout(applies, applies)

		c.Stop(applies)
		logs[applies].flips.Store(false)
		restartAlone(receives)
		stopsWithout(leader.ID(), receives) // only that node can be elected
	})
}

func seenPolicy(n *cluster.Node, name string) (text string) {
	n.State().Read(func(v *fsm.View) {
		if p := v.Policy("", name); p != nil {
			text = p.Text
		}
	})
	return text
}

// TestS22_ReceivedEntries: an entry is accepted only with the right checksum.
func TestS22_ReceivedEntries(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		stores, err := disk.Prepare(disk.Config{Now: time.Now, Log: clustertest.Logger(t)})
		if err != nil {
			t.Fatal(err)
		}

		without := raft.Log{Index: 1 << 30, Term: 1, Data: []byte("sound")}
		sound := without
		if err := stores.Log.StoreLog(&sound); err != nil {
			t.Fatal(err)
		}
		changed := sound
		changed.Data = []byte("round")

		n := clustertest.Start(t, 1, clustertest.Options{}).WaitLeader()
		for e, want := range map[*raft.Log]bool{&sound: true, &changed: false, &without: false} {
			if err := n.Inspect(e); (err == nil) != want {
				t.Errorf("%+v: got %v, want accepted: %v", e, err, want)
			}
		}
	})
}
