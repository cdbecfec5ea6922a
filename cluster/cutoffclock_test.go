package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/lease"
)

// outlastOutage cuts n1 off, lets the others write without it, and kills them for a while. If lost is set, they will not be able to
// confirm their downtime.
func outlastOutage(t *testing.T, downtime time.Duration, lost bool) *clustertest.Cluster {
	files := map[string]*cachedFile{"n1": {}, "n2": {}, "n3": {}}
	c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		cfg.Stores.Clock = files[cfg.NodeID]
	}})
	mustPut(t, c.WaitLeader(), "p", "by three")
	c.WaitApplied()
	time.Sleep(2 * time.Second)
	c.Isolate("n1")
	mustPut(t, c.WaitLeaderOtherThan("n1"), "p", "by two")
	c.Kill("n2")
	c.Kill("n3")
	if lost {
		files["n2"] = new(cachedFile)
	}
	time.Sleep(downtime)
	c.Node("n1").Now() // as a scrape of its metrics does
	return c
}

// TestS11_ANodeThatRanThroughAnOutageTakesTheOthersTime: if they have not counted their downtime, its own time would end the leases
// early that they have issued since.
func TestS11_ANodeThatRanThroughAnOutageTakesTheOthersTime(t *testing.T) {
	t.Parallel()
	const downtime, skew = 40 * time.Second, 2 * time.Second
	for _, lost := range []bool{true, false} {
		t.Run(fmt.Sprint("downtime lost: ", lost), func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				c := outlastOutage(t, downtime, lost)
				c.Restart("n2")
				c.Restart("n3")
				from, begun := c.WaitLeaderOtherThan("n1").Now(), time.Now()
				if behind := lease.At(begun).Sub(from); (behind > downtime/2) != lost {
					t.Fatalf("log time is %v behind after the outage", behind)
				}

				c.Heal()
				c.WaitApplied()
				time.Sleep(5 * time.Second)
				if jump := c.Node("n1").Now().Sub(from) - time.Since(begun); jump.Abs() > skew {
					t.Errorf("as a follower, it is %v ahead", jump)
				}
				fullOutage{}.checkSuccessors(t, c, skew)
			})
		})
	}
}

// TestS11_ANodeThatRanThroughAnOutageKnowsItsLength: it does so even if it has missed an election.
func TestS11_ANodeThatRanThroughAnOutageKnowsItsLength(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := outlastOutage(t, 90*time.Second, true)
		c.Heal()

		begun := time.Now()
		c.Restart("n2")
		behind := -c.WaitLeader().Now().Sub(lease.At(time.Now()))
		took := time.Since(begun)
		if behind.Abs() > 3*time.Second {
			t.Errorf("log time is %v behind, want at most 3s", behind)
		}
		if took > 5*time.Second {
			t.Errorf("the cluster was back after %v, want at most 5s", took)
		}
	})
}
