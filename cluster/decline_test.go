package cluster_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest"
)

func TestAStoppingNodeTakesOverOnlyIfNoOtherCan(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		stepDown := func() (from, to string) {
			time.Sleep(5 * time.Second)
			old := c.WaitLeader()
			if err := old.StepDown(within(t, 5*time.Second)); err != nil {
				t.Fatal(err)
			}
			return old.ID(), c.WaitLeaderOtherThan(old.ID()).ID()
		}

		stopping := c.WaitLeader()
		stopping.DeclineLeadership()
		var follower, leader string
		for range 8 {
			if follower, leader = stepDown(); leader == stopping.ID() {
				t.Fatal("the stopping node has taken over")
			}
		}

		c.Kill(follower)
		if _, leader = stepDown(); leader != stopping.ID() {
			t.Errorf("%s leads, want the only other node", leader)
		}
	})
}
