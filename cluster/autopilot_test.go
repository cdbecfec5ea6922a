package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

func setAutopilot(t *testing.T, c *clustertest.Cluster, a fsm.Autopilot) {
	t.Helper()
	if err := c.WaitLeader().SetAutopilot(within(t, 5*time.Second), a); err != nil {
		t.Fatalf("set autopilot: %v", err)
	}
}

func voters(t *testing.T, n *cluster.Node) (count int) {
	t.Helper()
	cfg, err := n.Members()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range cfg.Servers {
		if s.Voter {
			count++
		}
	}
	return count
}

// voterCounts returns the numbers of voters that the configurations in a log go through.
func voterCounts(t *testing.T, log raft.LogStore) (counts []int) {
	t.Helper()
	last, err := log.LastIndex()
	if err != nil {
		t.Fatal(err)
	}

	for index := uint64(1); index <= last; index++ {
		var entry raft.Log
		if err := log.GetLog(index, &entry); err != nil {
			t.Fatal(err)
		}
		if entry.Type != raft.LogConfiguration {
			continue
		}

		count := 0
		for _, server := range raft.DecodeConfiguration(entry.Data).Servers {
			if server.Suffrage == raft.Voter {
				count++
			}
		}
		counts = append(counts, count)
	}

	return slices.Compact(counts)
}

// TestDeadMembersAreKeptByDefault: removing dead members during a partition could destroy the cluster.
func TestDeadMembersAreKeptByDefault(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 4, clustertest.Options{})
		setAutopilot(t, c, fsm.Autopilot{DeadServerLastContact: 300 * time.Millisecond, MinQuorum: 3})
		leader := c.WaitLeader()
		id := others(c, leader.ID())[0]
		c.Kill(id)
		time.Sleep(1500 * time.Millisecond) // long enough for a wrong removal
		if _, member := voter(t, c.WaitLeader(), id); !member {
			t.Errorf("%s was removed although nobody asked for it", id)
		}
	})
}

// TestDeadMemberIsReplaced: a dead voter is removed when enough others are healthy voters, and not before.
func TestDeadMemberIsReplaced(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		logs := map[string]raft.LogStore{}
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) { logs[cfg.NodeID] = cfg.Stores.Log }})
		setAutopilot(t, c, fsm.Autopilot{CleanupDeadServers: true, DeadServerLastContact: 500 * time.Millisecond, MinQuorum: 3})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")

		dead := others(c, leader.ID())[0]
		c.Kill(dead)
		time.Sleep(2 * time.Second) // long enough for a wrong removal
		if _, member := voter(t, c.WaitLeader(), dead); !member {
			t.Fatal("the dead voter was removed before another took its place")
		}

		n4 := c.Join()
		c.Wait("the dead voter to be removed", func() bool {
			_, member := voter(t, c.WaitLeader(), dead)
			return !member
		})

		// The promotion and the removal may follow each other at once, so only the log shows their order reliably.
		if got, want := voterCounts(t, logs[c.WaitLeader().ID()]), []int{3, 4, 3}; !slices.Equal(got, want) {
			t.Errorf("the number of voters went through %v, want %v", got, want)
		}
		mustGet(t, n4, "p", "text")

		c.Restart(dead) // it starts with its old data, and learns that it was removed
		c.Wait("the removed node to stop", func() bool { return c.Fatal(dead) != nil })
	})
}

// TestDeadMembersLeaveAQuorum: however many members are silent, a dead voter is removed only if at least the minimum quorum of
// healthy voters is left. Dead non-voters are removed without this condition.
func TestDeadMembersLeaveAQuorum(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 5, clustertest.Options{})
		setAutopilot(t, c, fsm.Autopilot{CleanupDeadServers: true, DeadServerLastContact: 500 * time.Millisecond, MinQuorum: 4,
			Stabilization: time.Hour}) // no new member becomes a voter

		leader := c.WaitLeader()
		newcomer := c.Join()
		c.Wait("the non-voter", func() bool { _, member := voter(t, c.WaitLeader(), newcomer.ID()); return member })
		c.Kill(newcomer.ID())

		dead := others(c, leader.ID())[:2]
		for _, id := range dead {
			c.Kill(id)
		}

		c.Wait("the dead non-voter to go", func() bool {
			_, member := voter(t, c.WaitLeader(), newcomer.ID())
			return !member
		})

		time.Sleep(1500 * time.Millisecond) // long enough for a wrong removal
		for _, id := range dead {
			if _, member := voter(t, c.WaitLeader(), id); !member {
				t.Errorf("%s was removed although only three voters are healthy", id)
			}
		}

		setAutopilot(t, c, fsm.Autopilot{CleanupDeadServers: true, DeadServerLastContact: 500 * time.Millisecond, MinQuorum: 3})
		c.Wait("both to go", func() bool { return voters(t, c.WaitLeader()) == 3 })
	})
}

// TestAutopilotState: the reported state matches the members.
func TestAutopilotState(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		id := others(c, leader.ID())[0]
		c.Wait("a healthy state", func() bool {
			state, err := c.WaitLeader().AutopilotState()
			return err == nil && state.Healthy && state.FailureTolerance == 1 && len(state.Servers) == 3
		})

		c.Kill(id)
		c.Wait("an unhealthy state", func() bool {
			state, err := c.WaitLeader().AutopilotState()
			return err == nil && !state.Healthy && state.FailureTolerance == 0
		})

		follower := c.Node(others(c, c.WaitLeader().ID())[0])
		if follower == nil {
			follower = c.Node(others(c, c.WaitLeader().ID())[1])
		}
		if _, err := follower.AutopilotState(); code(err) != lease.Unavailable {
			t.Errorf("on a follower: got %v, want %v", err, lease.Unavailable)
		}
	})
}

// TestMembersTellHowTheyAre: the leader asks all members, and reports what it knows about those that do not answer.
func TestMembersTellHowTheyAre(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		silent := others(c, leader.ID())[0]
		n4 := c.Join()
		mustPut(t, leader, "p", "text")
		mustGet(t, n4, "p", "text")
		c.WaitApplied()

		find := func(id string) cluster.Member {
			t.Helper()
			members, err := c.WaitLeader().AskMembers(within(t, 5*time.Second))
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range members {
				if m.ID == id {
					return m
				}
			}
			t.Fatalf("%s is not among the members", id)
			return cluster.Member{}
		}

		for _, id := range []string{"n1", "n2", "n3", "n4"} {
			want := cluster.RoleVoter
			switch id {
			case leader.ID():
				want = cluster.RoleLeader
			case "n4":
				want = "" // depends on how long the member has been running
			}

			var m cluster.Member
			c.Wait(id+" to be known and to answer", func() bool { m = find(id); return m.APIAddr != "" && m.Answered })
			if want != "" && m.Role != want {
				t.Errorf("role of %s = %q, want %q", id, m.Role, want)
			}
			if m.Term != leader.Term() {
				t.Errorf("term of %s = %d, want %d", id, m.Term, leader.Term())
			}
			if m.Applied == 0 {
				t.Errorf("applied index of %s = 0, want more", id)
			}
			if !m.EverHeard {
				t.Errorf("%s was never heard: %+v", id, m)
			}
			if m.Version != "test" {
				t.Errorf("version of %s = %q, want test", id, m.Version)
			}
			if m.APIAddr != "http://"+id+".test" {
				t.Errorf("API address of %s = %q, want http://%s.test", id, m.APIAddr, id)
			}
		}

		c.Isolate(silent)
		for i := range 20 {
			mustPut(t, c.WaitLeaderOtherThan(silent), "p", string(rune('a'+i)))
		}
		c.Wait("its silence", func() bool {
			m := find(silent)
			return !m.Answered && m.Version == "test"
		})

		c.Rejoin(silent)
		c.Wait("its return", func() bool { m := find(silent); return m.Answered && m.Lag == 0 })

		if _, err := c.Node("n4").AskMembers(within(t, time.Second)); code(err) != lease.Unavailable {
			t.Errorf("on a follower: got %v, want %v", err, lease.Unavailable)
		}
	})
}
