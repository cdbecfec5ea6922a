package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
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

// Raft tells the followers of a quiet cluster what is committed only after its commit timeout.
func TestAReadAfterAWriteWaitsForNoTimer(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const commitTimeout = time.Second
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) { cfg.CommitTimeout = commitTimeout }})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "first")
		c.WaitApplied()

		for _, id := range others(c, leader.ID()) {
			mustPut(t, leader, "p", id)
			written, begun := leader.State().Applied(), time.Now()
			if _, err := c.Node(id).ReadIndex(t.Context()); err != nil {
				t.Fatal(err)
			}

			if applied := c.Node(id).State().Applied(); applied < written {
				t.Errorf("%s: the read is at the index %d, before the write at %d", id, applied, written)
			}
			if took := time.Since(begun); took > commitTimeout/50 {
				t.Errorf("%s: the read took %v, want only the time of a few messages", id, took)
			}
		}
	})
}
