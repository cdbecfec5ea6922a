//go:build !race

// These tests measure hundreds of clusters. Other tests take single clusters through the same faults with the race detector.

package cluster_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// These tests assert the times in docs/internals/guarantees.md, with the timeouts of production. Raft draws its timeouts at random, so each
// fault is played on many clusters.

// leaderFault is a fault of the leader of a cluster.
type leaderFault func(t *testing.T, c *clustertest.Cluster, leader string, disk *freezer)

// outages plays a fault on each of count clusters, and returns for how long each acknowledged no write, shortest first.
func outages(t *testing.T, count int, fault leaderFault) []time.Duration {
	var found []time.Duration
	for i := range count {
		clustertest.Bubble(t, func(t *testing.T) {
			found = append(found, outage(t, time.Duration(i)*37*time.Millisecond%time.Second, fault))
		})
	}
	slices.Sort(found)
	t.Logf("median %v, longest %v", found[count/2], found[count-1])
	return found
}

// outage returns the longest time between two acknowledged writes from before a fault until another leader has acknowledged one.
// phase shifts the fault against the nodes' periodic work.
func outage(t *testing.T, phase time.Duration, fault leaderFault) (longest time.Duration) {
	const pause = 10 * time.Millisecond
	c, old, disks := startFreezable(t, func(*cluster.Config) {})
	time.Sleep(2*time.Second + phase) // the detector of a silent leader first learns how regular the heartbeats are

	acknowledged := make(chan *cluster.Node)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, n := range c.Nodes() {
		go func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				if put(ctx, n, "p", "text") != nil {
					continue
				}
				select {
				case acknowledged <- n:
				case <-ctx.Done():
				}
			}
		}()
	}

	<-acknowledged
	last := time.Now()
	fault(t, c, old.ID(), disks[old.ID()])
	for n := old; n == old; last = time.Now() {
		select {
		case n = <-acknowledged:
			longest = max(longest, time.Since(last))
		case <-time.After(clustertest.Patience):
			t.Fatal("no other leader acknowledges writes")
		}
	}

	return longest
}

func TestL1_ADeadLeaderIsReplacedInTime(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]leaderFault{
		"its process is killed": func(_ *testing.T, c *clustertest.Cluster, id string, _ *freezer) { c.Network.Host(id).Kill() },
		"its power is cut":      func(_ *testing.T, c *clustertest.Cluster, id string, _ *freezer) { c.Network.Host(id).PowerOff() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runs := testsize.Pick(20, 100)
			found := outages(t, runs, fault)

			median, p99 := found[runs/2], found[runs-2]
			if median > time.Second {
				t.Errorf("no writes for %v (median), want at most 1 s", median)
			}
			if p99 > 2500*time.Millisecond {
				t.Errorf("no writes for %v (p99), want at most 2.5 s", p99)
			}
		})
	}
}

func TestL2_AGracefulStopIsHardlyNoticed(t *testing.T) {
	t.Parallel()
	found := outages(t, 20, func(t *testing.T, c *clustertest.Cluster, id string, _ *freezer) {
		stopped := make(chan struct{})
		t.Cleanup(func() { <-stopped })
		go func() {
			defer close(stopped)
			c.Stop(id)
		}()
	})
	if longest := slices.Max(found); longest > 200*time.Millisecond {
		t.Errorf("no writes for %v, want at most 0.2 s", longest)
	}
}

func TestL8_ALeaderWhoseDiskHangsIsReplacedInTime(t *testing.T) {
	t.Parallel()
	found := outages(t, 21, func(t *testing.T, _ *clustertest.Cluster, _ string, disk *freezer) {
		freeze(t, &disk.appends, &disk.others)
	})
	if median := found[10]; median > 2*time.Second {
		t.Errorf("no writes for %v (median), want at most 2 s", median)
	}
}
