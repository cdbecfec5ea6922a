package cluster_test

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
)

// hookedLog is a log whose appends first pass a hook.
type hookedLog struct {
	raft.LogStore
	before func() error
}

func (l hookedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.before(); err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

func hasProblem(h cluster.Health, kind health.Kind) bool {
	return slices.ContainsFunc(h.Problems, func(p health.Problem) bool { return p.Kind == kind })
}

// awaitVerdict waits until autopilot and the list of members agree on a member, and returns what the list says.
func awaitVerdict(t *testing.T, c *clustertest.Cluster, id string, healthy bool, tolerance int) (found cluster.Health) {
	t.Helper()
	c.Wait("the leader's verdict on "+id, func() bool {
		leader := c.WaitLeader()
		state, err := leader.AutopilotState()
		members, _ := leader.AskMembers(t.Context())
		i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == id && m.Answered })
		if err != nil || i < 0 {
			return false
		}
		found = members[i].Health
		return found.Healthy == healthy && state.Healthy == healthy && state.FailureTolerance == tolerance
	})
	return found
}

// wantHealthySuccessor waits until the leader would hand over to the other follower, although the unhealthy one answers first.
func wantHealthySuccessor(c *clustertest.Cluster, unhealthy string) {
	leader := c.WaitLeader()
	for _, n := range c.Nodes() {
		if n != leader && n.ID() != unhealthy {
			c.Network.Delay(n.ID(), leader.ID(), 20*time.Millisecond)
			c.Wait("a healthy successor", func() bool { return leader.TransferTarget() == n.ID() || !leader.IsLeader() })
			c.Network.Delay(n.ID(), leader.ID(), 0)
		}
	}
}

// TestAFollowerThatMakesNoProgressIsUnhealthy: such a follower answers heartbeats, and on a quiet cluster it is only one entry behind.
func TestAFollowerThatMakesNoProgressIsUnhealthy(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		kind              health.Kind
		fails, inApplying bool
	}{
		"appends fail":   {kind: health.NotStoring, fails: true},
		"appends hang":   {kind: health.NotStoring},
		"applying hangs": {kind: health.NotApplying, inApplying: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				var victim atomic.Value
				c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
					id := cfg.NodeID
					strike := func() error {
						for victim.Load() == id && t.Context().Err() == nil {
							if fault.fails {
								return errors.New("input/output error")
							}
							time.Sleep(10 * time.Millisecond)
						}
						return nil
					}

					cfg.StallLimit = 2 * time.Second
					if fault.inApplying {
						cfg.Applied = func(uint64, []fsm.Result) { _ = strike() }
					} else {
						cfg.WrapLogStore = func(log raft.LogStore) raft.LogStore { return hookedLog{log, strike} }
					}
				}})

				awaitVerdict(t, c, "n1", true, 1)
				id := "n1"
				if c.WaitLeader().ID() == id {
					id = "n2"
				}

				victim.Store(id)
				c.Wait("a write", func() bool {
					_, err := c.WaitLeader().Propose(t.Context(), &command.PutPolicy{Name: "p", Text: "x"})
					return err == nil
				})
				c.Wait("the node's own verdict", func() bool {
					h := c.Node(id).Health()
					return !h.Healthy && hasProblem(h, fault.kind)
				})
				if found := awaitVerdict(t, c, id, false, 0); !hasProblem(found, fault.kind) {
					t.Errorf("the leader shows %+v, want the problem %s", found, fault.kind)
				}
				wantHealthySuccessor(c, id)

				victim.Store("")
				if found := awaitVerdict(t, c, id, true, 1); hasProblem(found, fault.kind) {
					t.Errorf("after the fault, the leader still shows %+v", found)
				}
			})
		})
	}
}

// TestAReplacedDiskVotesOnlyWhenItCounts: readiness probes rely on Votes, so the cluster must survive the loss of another node then.
func TestAReplacedDiskVotesOnlyWhenItCounts(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		awaitVerdict(t, c, "n3", true, 1)

		c.Stop("n3")
		c.Wipe("n3")
		c.WaitLeaderOtherThan("n3")
		replaced := c.Restart("n3")
		c.Wait("its vote", func() bool { return replaced.Health().Votes })
		found := replaced.Health()
		if !found.Healthy {
			t.Errorf("it votes and reports %+v, want it healthy", found)
		}
		if len(found.Problems) > 0 {
			t.Errorf("it votes and reports the problems %+v, want none", found.Problems)
		}

		other := "n1"
		if c.WaitLeader().ID() == other {
			other = "n2"
		}
		c.Stop(other)
		c.Wait("a write", func() bool {
			_, err := c.WaitLeader().Propose(t.Context(), &command.PutPolicy{Name: "p", Text: "x"})
			return err == nil
		})
	})
}

// TestHealthDoesNotWaitForTheState: otherwise a node could not report that an entry takes too long. The test uses real time, since
// virtual time stands still while a goroutine waits for a mutex.
func TestHealthDoesNotWaitForTheState(t *testing.T) {
	t.Parallel()
	n := clustertest.Start(t, 1, clustertest.Options{TCP: true}).WaitLeader()
	reported := make(chan cluster.Health, 1)
	n.State().Read(func(*fsm.View) {
		go n.State().Advance(0) // a writer that waits keeps further readers out
		time.Sleep(50 * time.Millisecond)
		go func() { reported <- n.Health() }()
		select {
		case h := <-reported:
			if h.FeatureLevel != feature.Current {
				t.Errorf("got level %d, want %d", h.FeatureLevel, feature.Current)
			}
		case <-time.After(clustertest.Patience):
			t.Error("Health waits for the state")
		}
	})
}

// TestAutopilotIgnoresAFollowerThatCannotForward: the node fails its clients, but still counts for the majority.
func TestAutopilotIgnoresAFollowerThatCannotForward(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, problems := startWithProblems(t, 3)
		leader, followers := settle(t, c)
		follower := followers[0]

		problems[follower.ID()].Report(health.LeaderUnreachable, "", errors.New("dropped"))
		time.Sleep(10 * time.Second)

		if follower.Health().Healthy {
			t.Error("the follower says that it is healthy")
		}
		if state, err := leader.AutopilotState(); err != nil || !state.Healthy {
			t.Errorf("autopilot's state = %+v (%v), want a healthy cluster", state, err)
		}
	})
}

// TestAReadNamesALeaderThatItCannotConnectTo: the API tells that apart from an election.
func TestAReadNamesALeaderThatItCannotConnectTo(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, _ := startWithProblems(t, 3)
		leader, followers := settle(t, c)
		follower := followers[0]

		c.Network.DropDials(follower.ID(), leader.ID())
		c.Network.Reset(follower.ID(), leader.ID())
		time.Sleep(5 * time.Second)

		if _, err := follower.ReadIndex(t.Context()); !errors.Is(err, lease.ErrUnreachable) {
			t.Errorf("the read failed with %v, want %v", err, lease.ErrUnreachable)
		}
	})
}

// TestALeaderThatCommitsNothingIsUnhealthy: the followers answer its heartbeats, so raft keeps it.
func TestALeaderThatCommitsNothingIsUnhealthy(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var failing sync.Map    // has the IDs of the nodes whose appends fail
		var paused atomic.Int64 // for how long all processes have been paused, in nanoseconds
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Problems = new(health.Problems)
			cfg.Now = func() time.Time { return time.Now().Add(time.Duration(paused.Load())) }
			id := cfg.NodeID
			cfg.WrapLogStore = func(log raft.LogStore) raft.LogStore {
				return hookedLog{log, func() error {
					if _, fails := failing.Load(id); fails {
						return errors.New("input/output error")
					}
					return nil
				}}
			}
		}})
		leader, followers := settle(t, c)
		wantCommitting := func(when string, want bool) {
			t.Helper()
			if h := leader.Health(); h.Healthy != want || hasProblem(h, health.NotCommitting) == want {
				t.Errorf("%s: the leader's health = %+v, want healthy: %v", when, h, want)
			}
		}

		failing.Store(followers[0].ID(), nil)
		mustPut(t, leader, "a", "with one follower")
		time.Sleep(2 * cluster.DefaultStallLimit)
		wantCommitting("with a majority", true)

		failing.Store(followers[1].ID(), nil)
		written := make(chan error, 1)
		go func() { written <- leader.SetAutopilot(t.Context(), fsm.Autopilot{MinQuorum: 3}) }()
		time.Sleep(cluster.DefaultStallLimit - time.Second)
		wantCommitting("before the limit", true)
		time.Sleep(2 * time.Second)
		wantCommitting("after the limit", false)

		failing.Clear()
		if err := <-written; err != nil {
			t.Fatal(err)
		}
		wantCommitting("after the repair", true)

		// An entry that waits when the process is paused has not waited for long when that goes on.
		failing.Store(followers[0].ID(), nil)
		failing.Store(followers[1].ID(), nil)
		go func() { written <- leader.SetAutopilot(t.Context(), fsm.Autopilot{MinQuorum: 3}) }()
		time.Sleep(cluster.DefaultStallLimit / 4)
		paused.Add(int64(time.Hour))
		if h := leader.Health(); hasProblem(h, health.NotCommitting) {
			t.Errorf("after a pause: the leader has the problems %+v, want none about commits", h.Problems)
		}

		failing.Clear()
		if err := <-written; err != nil {
			t.Fatal(err)
		}
	})
}

// startWithProblems starts a cluster whose nodes keep lists of problems, and returns those by ID.
func startWithProblems(t *testing.T, size int) (*clustertest.Cluster, map[string]*health.Problems) {
	problems := make(map[string]*health.Problems)
	return clustertest.Start(t, size, clustertest.Options{Configure: func(cfg *cluster.Config) {
		cfg.Problems = new(health.Problems)
		problems[cfg.NodeID] = cfg.Problems
	}}), problems
}

// settle waits until all nodes are healthy, and returns the leader and the others.
func settle(t *testing.T, c *clustertest.Cluster) (leader *cluster.Node, followers []*cluster.Node) {
	t.Helper()
	leader = c.WaitLeader()
	waitOrigins(c)
	for _, n := range c.Nodes() {
		c.Wait("the health of "+n.ID(), func() bool { return n.Health().Healthy })
		if n != leader {
			followers = append(followers, n)
		}
	}
	return leader, followers
}
