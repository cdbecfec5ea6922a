package cluster_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestNoRemovalTakesTheMajorityAway: one of three voters is down. Without another one, nothing could be committed, not even its
// removal. So that removal is refused at once, at every node. The voter that is down can be removed.
func TestNoRemovalTakesTheMajorityAway(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		ids := others(c, leader.ID())
		dead, well := ids[0], ids[1]
		c.Kill(dead)
		refused := func(what string, remove func(ctx context.Context) error) {
			t.Helper()
			begin := time.Now()
			err := remove(within(t, 10*time.Second))
			if code(err) != lease.Conflict {
				t.Errorf("%s: got %v, want a conflict", what, err)
			} else if !strings.Contains(err.Error(), "Start "+dead+" again") {
				t.Errorf("%s: got %q, want it to name %s", what, err, dead)
			}
			if took := time.Since(begin); took > 3*time.Second {
				t.Errorf("%s was refused after %v", what, took)
			}
		}
		refused("the removal of a healthy voter", func(ctx context.Context) error { return leader.RemovePeer(ctx, well) })
		refused("the removal of the leader", func(ctx context.Context) error { return leader.RemovePeer(ctx, leader.ID()) })
		mustPut(t, leader, "p", "still served")

		if err := leader.RemovePeer(within(t, 5*time.Second), dead); err != nil {
			t.Fatalf("the removal of the voter that is down: %v", err)
		}
		if err := leader.RemovePeer(within(t, 5*time.Second), well); err != nil {
			t.Fatalf("the removal of one of two healthy voters: %v", err)
		}
		mustPut(t, leader, "p", "served alone")

		if err := leader.RemovePeer(within(t, 5*time.Second), leader.ID()); code(err) != lease.Conflict {
			t.Errorf("removal of the last voter: got %v, want a conflict", err)
		} else if !strings.Contains(err.Error(), "last voter") {
			t.Errorf("removal of the last voter: got %q, want it to say that it is the last", err)
		}
		mustPut(t, leader, "p", "served still")
		if got := leader.APIAddr(leader.ID()); got == "" {
			t.Error("the last voter's address is forgotten")
		}
	})
}
