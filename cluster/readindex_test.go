package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestS6_VotersOfALaterTermDoNotConfirm: a voter in a later term does not confirm a leader, although it answers. Over the
// network, a deposed leader learns the new term from raft at once. This test asks as if it had not.
func TestS6_VotersOfALaterTermDoNotConfirm(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text") // so that the others know its term
		c.WaitApplied()
		term := leader.Term()
		if err := leader.Confirm(within(t, 5*time.Second), term); err != nil {
			t.Errorf("term %d: got %v, want it confirmed", term, err)
		}
		if got := code(leader.Confirm(within(t, 5*time.Second), term-1)); got != lease.Unavailable {
			t.Errorf("term %d, when the voters are in %d: got %v, want %v", term-1, term, got, lease.Unavailable)
		}
	})
}

// TestAReadSaysWhetherTheNextLeaderCouldHelp: the API holds a read only after lease.ErrNotLeader.
func TestAReadSaysWhetherTheNextLeaderCouldHelp(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()
		follower := c.Node(others(c, leader.ID())[0])
		check := func(ctx context.Context, what string, want bool) {
			t.Helper()
			_, err := follower.ReadIndex(ctx)
			if code(err) != lease.Unavailable {
				t.Errorf("%s: got %v, want it to be unavailable", what, err)
			}
			if errors.Is(err, lease.ErrNotLeader) != want {
				t.Errorf("%s: got %v, want ErrNotLeader: %t", what, err, want)
			}
		}

		c.Isolate(follower.ID())
		check(within(t, time.Millisecond), "the caller leaves", false)
		check(t.Context(), "the leader does not answer", true)

		c.Wait("the follower to forget its leader", func() bool { return follower.LeaderID() == "" })
		check(t.Context(), "there is no leader", true)

		c.Stop(follower.ID())
		check(t.Context(), "the node has stopped", false)
	})
}
