package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/lease"
)

// cutOffOutage is an outage of n2 and n3, which n1 outlasts behind a partition.
type cutOffOutage struct {
	*clustertest.Cluster
	t     *testing.T
	files map[string]*cachedFile

	from  lease.Time // log time after the outage
	begun time.Time
}

const cutOffDowntime = 40 * time.Second

// playCutOffOutage ends with a leader among n2 and n3, while n1 is still cut off. If lost is set, they cannot confirm their downtime.
func playCutOffOutage(t *testing.T, lost bool) *cutOffOutage {
	o := &cutOffOutage{t: t, files: map[string]*cachedFile{"n1": {}, "n2": {}, "n3": {}}}
	o.Cluster = clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		cfg.Stores.Clock = o.files[cfg.NodeID]
	}})
	mustPut(t, o.WaitLeader(), "p", "before")
	o.WaitApplied()
	time.Sleep(2 * time.Second)
	o.Isolate("n1")
	o.Kill("n2")
	o.Kill("n3")
	if lost {
		o.files["n2"] = new(cachedFile)
	}
	time.Sleep(cutOffDowntime)
	o.Node("n1").Now() // as a scrape of its metrics does
	o.Restart("n2")
	o.Restart("n3")
	leader := o.WaitLeaderOtherThan("n1")
	mustPut(t, leader, "p", "after")
	time.Sleep(2 * time.Second)
	o.from, o.begun = leader.Now(), time.Now()
	if behind := lease.At(o.begun).Sub(o.from); behind > cutOffDowntime/2 != lost {
		t.Fatalf("log time is %v behind after the outage", behind)
	}
	return o
}

func (o *cutOffOutage) expectNoJump(n *cluster.Node) {
	o.t.Helper()
	if jump := n.Now().Sub(o.from) - time.Since(o.begun); jump.Abs() > 2*time.Second {
		o.t.Errorf("log time has jumped by %v at %s", jump, n.ID())
	}
}

func (o *cutOffOutage) elect(id string) *cluster.Node {
	for o.WaitLeader().ID() != id {
		o.WaitApplied()
		_ = o.Node(id).Stand() // it may lose, and then stands again
		time.Sleep(time.Second)
	}
	return o.Node(id)
}

// TestS11_ANodeThatRanThroughAnOutageMovesNoLogTime: if the others have not counted their downtime, its time would end the leases
// early that they have issued since.
func TestS11_ANodeThatRanThroughAnOutageMovesNoLogTime(t *testing.T) {
	t.Parallel()
	returns := map[string]func(*cutOffOutage){
		"it follows": func(o *cutOffOutage) {
			o.Heal()
			o.WaitApplied()
			time.Sleep(3 * time.Second)
			o.expectNoJump(o.Node("n1"))
		},
		"it is asked by a leader that has restarted": func(o *cutOffOutage) {
			o.Kill("n2")
			o.Kill("n3")
			o.Heal()
			o.Restart("n2")
			o.Restart("n3")
		},
		"it is the only one that a restarted leader can ask": func(o *cutOffOutage) {
			o.Kill("n2")
			o.Kill("n3")
			o.Heal()
			o.Restart("n3")
		},
	}
	for i := range 10 { // some of these are before the leader's next clock message
		returns[fmt.Sprint("it leads as soon as it has the log ", i)] = func(o *cutOffOutage) {
			time.Sleep(time.Duration(i) * 100 * time.Millisecond)
			leader := o.WaitLeaderOtherThan("n1")
			o.Heal()
			o.WaitApplied()
			o.Kill(leader.ID())
			_ = o.Node("n1").Stand()
			o.WaitLeader()
			o.Restart(leader.ID())
		}
	}
	for name, rejoin := range returns {
		for _, lost := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, downtime lost: %t", name, lost), func(t *testing.T) {
				t.Parallel()
				clustertest.Bubble(t, func(t *testing.T) {
					o := playCutOffOutage(t, lost)
					rejoin(o)
					o.expectNoJump(o.WaitLeader())
					o.expectNoJump(o.elect("n1"))
				})
			})
		}
	}
}
