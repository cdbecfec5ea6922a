package cluster_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/internal/lease"
)

// faultyDisk is a log store whose appends can be made to hang or fail.
type faultyDisk struct {
	raft.LogStore
	mu   sync.Mutex // guards the fields below
	hang chan struct{}
	only string // if not empty, only appends of entries that contain it hang
	err  error
	held int // number of appends that hung
}

func (d *faultyDisk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

func (d *faultyDisk) StoreLogs(l []*raft.Log) error {
	d.mu.Lock()
	hang, err := d.hang, d.err
	if !slices.ContainsFunc(l, func(e *raft.Log) bool { return bytes.Contains(e.Data, []byte(d.only)) }) {
		hang = nil
	}
	if hang != nil {
		d.held++
	}
	d.mu.Unlock()
	if hang != nil {
		<-hang
	}
	if err != nil {
		return err
	}
	return d.LogStore.StoreLogs(l)
}

func (d *faultyDisk) appends() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.held
}

func (d *faultyDisk) set(hang chan struct{}, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hang, d.err = hang, err
}

// startFaulty starts three nodes with faulty disks.
func startFaulty(t *testing.T) (*clustertest.Cluster, map[string]*faultyDisk) {
	disks := map[string]*faultyDisk{}
	c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		cfg.StallLimit = 300 * time.Millisecond
		cfg.WrapLogStore = func(inner raft.LogStore) raft.LogStore {
			d := &faultyDisk{LogStore: inner}
			disks[cfg.NodeID] = d
			return d
		}
	}})
	return c, disks
}

// TestL8_HangingDiskEndsTheLeader: a leader whose disk hangs continues to send heartbeats, so no other node takes over until the
// watchdog ends the leader.
func TestL8_HangingDiskEndsTheLeader(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, disks := startFaulty(t)
		old := c.WaitLeader()
		hang := make(chan struct{})
		release := sync.OnceFunc(func() {
			disks[old.ID()].set(nil, nil)
			close(hang)
		})
		t.Cleanup(release)
		disks[old.ID()].set(hang, nil)
		done := make(chan error, 1)
		go func() { done <- put(within(t, time.Second), old, "p", "stuck") }()

		c.Wait("the watchdog", func() bool { return c.Fatal(old.ID()) != nil })
		if got := c.Fatal(old.ID()); !errors.Is(got, disk.ErrStalled) {
			t.Errorf("reason: got %q, want %q", got, disk.ErrStalled)
		} else if !strings.Contains(got.Error(), "disk") {
			t.Errorf("reason: got %q, want it to name the disk", got)
		}

		c.Isolate(old.ID()) // as if its process had ended
		next := c.WaitLeaderOtherThan(old.ID())
		mustPut(t, next, "q", "served")
		if got := code(<-done); got != lease.Uncertain {
			t.Errorf("the write that hung: got %v, want %v", got, lease.Uncertain)
		}
	})
}

// TestCloseDoesNotWaitForAHangingDisk: a node whose disk hangs can be closed, and Close returns what it could not wait for.
func TestCloseDoesNotWaitForAHangingDisk(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		disk := &faultyDisk{only: "stuck"} // one of the leader's own entries would hang before raft gets the write
		c := clustertest.Start(t, 1, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.StallLimit = time.Hour
			cfg.StopLimit = 200 * time.Millisecond
			cfg.WrapLogStore = func(inner raft.LogStore) raft.LogStore {
				disk.LogStore = inner
				return disk
			}
		}})
		leader := c.WaitLeader()

		hang := make(chan struct{})
		t.Cleanup(func() { close(hang) })
		disk.set(hang, nil)
		done := make(chan error, 1)
		go func() { done <- put(within(t, 10*time.Second), leader, "p", "stuck") }()
		c.Wait("the append to hang", func() bool { return disk.appends() > 0 })

		if err := leader.Close(); err == nil || !strings.Contains(err.Error(), "raft did not stop") {
			t.Errorf("close: got %v, want that raft did not stop", err)
		}
		if got := code(<-done); got != lease.Uncertain {
			t.Errorf("the write that hung: got %v, want %v", got, lease.Uncertain)
		}

		c.Forget("n1")
	})
}

// TestL11_FailingDiskGivesUpLeadership: a leader whose disk fails steps down. The outcome of the write that failed is uncertain.
func TestL11_FailingDiskGivesUpLeadership(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, disks := startFaulty(t)
		old := c.WaitLeader()
		disks[old.ID()].set(nil, errors.New("no space left on device"))
		if got := code(put(within(t, 5*time.Second), old, "p", "lost")); got != lease.Uncertain {
			t.Errorf("write: got %v, want %v", got, lease.Uncertain)
		}
		c.Wait("another leader", func() bool {
			l := c.Leader()
			return l != nil && l.ID() != old.ID()
		})
		mustPut(t, c.Leader(), "q", "served")
		disks[old.ID()].set(nil, nil)
		mustGet(t, old, "q", "served")
	})
}
