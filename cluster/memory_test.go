package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestLeaderRefusesForTheSmallestVoter: all nodes have 1,000 MiB but one follower, which has 100.
func TestLeaderRefusesForTheSmallestVoter(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var used atomic.Uint64 // MiB, of each node
		var small atomic.Value
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			id := cfg.NodeID
			cfg.Memory = func() cluster.Memory {
				if small.Load() == id {
					return cluster.Memory{Used: used.Load() << 20, Limit: 100 << 20}
				}
				return cluster.Memory{Used: used.Load() << 20, Limit: 1000 << 20}
			}
		}})

		id := "n1"
		if c.WaitLeader().ID() == id {
			id = "n2"
		}
		small.Store(id)

		await := func(mib uint64, growth, reserve bool) {
			t.Helper()
			used.Store(mib)
			c.Wait("the leader's decision", func() bool {
				leader := c.WaitLeader()
				err := leader.AdmitGrowth(0)
				if err != nil && lease.CodeOf(err) != lease.Unavailable {
					t.Fatalf("got %v, want Unavailable", err)
				}
				if err != nil && !strings.Contains(err.Error(), `"`+id+`"`) {
					t.Fatalf("got %v, want %s named", err, id)
				}
				if e, ok := errors.AsType[*lease.Error](err); ok && e.ErrorCode != lease.CodeMemoryLow {
					t.Fatalf("got the error code %q, want %q", e.ErrorCode, lease.CodeMemoryLow)
				}
				return (err == nil) == growth && (leader.AdmitFromReserve(0) == nil) == reserve
			})
		}

		await(96, false, false)
		got := c.Node(id).Health()
		if !slices.ContainsFunc(got.Problems, func(p health.Problem) bool { return p.Kind == health.MemoryLow }) {
			t.Errorf("got %+v, want low memory among the problems", got)
		}
		await(83, false, true) // it was full, and is not yet far enough below
		await(70, true, true)

		t.Log("what was admitted counts until the voters have reported it")
		c.Wait("a refusal after a burst", func() bool {
			leader := c.WaitLeader()
			return leader.AdmitGrowth(20<<20) == nil && leader.AdmitGrowth(0) != nil
		})
		await(70, true, true)

		t.Log("a voter that is down will have the leader's state")
		await(90, false, true)
		c.Stop(id)
		await(50, true, true)
		c.Wait("a refusal for the missing voter", func() bool {
			used.Store(90)
			return c.WaitLeader().AdmitGrowth(1<<20) != nil
		})
	})
}

// TestSmallNodeReceivesASnapshot: it drops its own state first, and ends up with that of the others.
func TestSmallNodeReceivesASnapshot(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		old, sent := fsm.New(), fsm.New()
		for name, state := range map[string]*fsm.State{"old": old, "sent": sent} {
			cmd, err := fsm.EncodeCommand(&command.PutPolicy{Name: name, Text: "x"})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := state.Apply(uint64(len(name)), fsm.EncodeEntry(1, [][]byte{cmd})); err != nil {
				t.Fatal(err)
			}
		}

		appliedMeanwhile, err := cluster.RestoreWithMemory(old, sent, cluster.Memory{Used: 60 << 20, Limit: 100 << 20})
		if err != nil {
			t.Errorf("restore with little memory: %v", err)
		}
		if appliedMeanwhile != 0 {
			t.Errorf("with little memory: index during the restore = %d, want 0", appliedMeanwhile)
		}
		if old.Applied() != sent.Applied() {
			t.Errorf("with little memory: index after the restore = %d, want %d", old.Applied(), sent.Applied())
		}

		appliedMeanwhile, err = cluster.RestoreWithMemory(old, sent, cluster.Memory{Used: 60 << 20, Limit: 1000 << 20})
		if err != nil || appliedMeanwhile == 0 {
			t.Errorf("with much memory: got %v and index %d meanwhile, want the state kept", err, appliedMeanwhile)
		}
	})
}
