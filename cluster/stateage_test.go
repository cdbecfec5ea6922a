package cluster_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// freshAge is the most that the state of a node that keeps up may be old.
const freshAge = 1100 * time.Millisecond

func awaitFresh(c *clustertest.Cluster, n *cluster.Node) {
	c.Wait("a fresh state at "+n.ID(), func() bool { return n.StateAge() <= freshAge })
}

func TestS32_AnIdleClusterStaysFresh(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3, 5} {
		clustertest.Bubble(t, func(t *testing.T) {
			c := clustertest.Start(t, size, clustertest.Options{})
			if age := c.WaitLeader().StateAge(); age > freshAge {
				t.Errorf("%d nodes: the state of a new leader is %v old", size, age)
			}
			for range 60 {
				time.Sleep(330 * time.Millisecond)
				for _, n := range c.Nodes() {
					if age := n.StateAge(); age > freshAge {
						t.Fatalf("%d nodes: the state of %s is %v old, want at most %v", size, n.ID(), age, freshAge)
					}
				}
			}
		})
	}
}

// startWithFailingDisks starts three nodes. The appends of the node whose ID is stored in broken fail.
func startWithFailingDisks(t *testing.T) (c *clustertest.Cluster, broken *atomic.Value) {
	broken = new(atomic.Value)
	c = clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		cfg.WrapLogStore = func(log raft.LogStore) raft.LogStore {
			return hookedLog{log, func() error {
				if broken.Load() == cfg.NodeID {
					return errors.New("input/output error")
				}
				return nil
			}}
		}
	}})
	c.WaitLeader()
	waitOrigins(c)
	c.WaitApplied()
	return c, broken
}

func TestS32_AFollowerThatCannotStoreGrowsOld(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, broken := startWithFailingDisks(t)
		leader := c.WaitLeader()
		sick := c.Node(others(c, leader.ID())[0])
		awaitFresh(c, sick)

		broken.Store(sick.ID())
		mustPut(t, leader, "a", "missed")
		time.Sleep(30 * time.Second)
		if contact, _ := sick.LastContact(); contact > time.Second {
			t.Fatalf("the last heartbeat came %v ago, want that they go on", contact)
		}
		if age := sick.StateAge(); age < 30*time.Second || age > 30*time.Second+freshAge {
			t.Errorf("30 s after the write that it lacks: got an age of %v, want 30s to %v", age, 30*time.Second+freshAge)
		}

		broken.Store("")
		awaitFresh(c, sick)
	})
}

func TestS32_TheAgeIsUnknownAfterAStart(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, broken := startWithFailingDisks(t)
		leader := c.WaitLeader()
		id := others(c, leader.ID())[0]
		c.Stop(id)
		mustPut(t, leader, "a", "missed")
		broken.Store(id)
		back := c.Restart(id)
		c.Wait("the leader's heartbeat", func() bool { return back.LeaderID() != "" })
		time.Sleep(3 * time.Second)
		if age := back.StateAge(); age != cluster.UnknownAge {
			t.Errorf("before it has caught up: got an age of %v, want none", age)
		}
		broken.Store("")
		awaitFresh(c, back)
	})
}

// TestS32_WhoMayServeWithoutALeader: a node that was far behind knows too little about tokens, unlike one that missed the last write.
func TestS32_WhoMayServeWithoutALeader(t *testing.T) {
	t.Parallel()
	for behind, want := range map[time.Duration]bool{3 * time.Second: true, 15 * time.Second: false} {
		clustertest.Bubble(t, func(t *testing.T) {
			c, broken := startWithFailingDisks(t)
			leader := c.WaitLeader()
			sick := c.Node(others(c, leader.ID())[0])
			awaitFresh(c, sick)
			broken.Store(sick.ID())
			mustPut(t, leader, "a", "missed")
			time.Sleep(behind)
			c.Isolate(sick.ID())
			time.Sleep(time.Minute)
			if got := sick.UpToLog(); got != want {
				t.Errorf("%v behind when it lost the leader: UpToLog is %v, want %v", behind, got, want)
			}
		})
	}
}

// TestS32_ABusyFollowerDoesNotFlap: the follower never has the leader's latest index, but is never far behind.
func TestS32_ABusyFollowerDoesNotFlap(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const lag = 2 * time.Second
		var slow atomic.Value
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Applied = func(_ uint64, results []fsm.Result) {
				if slow.Load() == cfg.NodeID && len(results) > 0 {
					time.Sleep(time.Until(results[0].Now.Std().Add(lag)))
				}
			}
		}})
		leader := c.WaitLeader()
		busy := c.Node(others(c, leader.ID())[0])
		awaitFresh(c, busy)

		slow.Store(busy.ID())
		for i := range 300 {
			mustPut(t, leader, "a", fmt.Sprint(i))
			time.Sleep(100 * time.Millisecond)
			if age := busy.StateAge(); age > lag+freshAge {
				t.Fatalf("after %d writes: got an age of %v, want at most %v", i, age, lag+freshAge)
			}
		}
		if age := busy.StateAge(); age < lag/2 {
			t.Errorf("got an age of %v at a follower that is %v behind", age, lag)
		}

		slow.Store("")
		c.WaitApplied()
	})
}

// TestS32_APauseCounts: what has waited in a buffer during a pause says nothing about the present.
func TestS32_APauseCounts(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var clock pausable
		c, leader, _ := startFreezable(t, clock.configure)
		follower := c.Node(others(c, leader.ID())[0])
		awaitFresh(c, follower)
		c.Network.Delay(leader.ID(), follower.ID(), 20*time.Millisecond)
		read := make(chan error, 1)
		go func() { _, err := follower.ReadIndex(t.Context()); read <- err }()
		time.Sleep(10 * time.Millisecond) // the leader's response is on its way

		clock.pause(time.Minute)
		if age := leader.StateAge(); age < time.Minute {
			t.Errorf("the leader, which may have been replaced: got an age of %v after a pause of a minute", age)
		}
		if err := <-read; err != nil {
			t.Fatal(err)
		}
		if age := follower.StateAge(); age < time.Minute {
			t.Errorf("the follower, after an answer from before the pause: got an age of %v", age)
		}
		awaitFresh(c, leader)
		awaitFresh(c, follower)
	})
}

// TestS32_ADeposedLeaderRefreshesNobody: a leader whose disk hangs cannot step down. It keeps sending its commit index to the follower
// with which it is cut off.
func TestS32_ADeposedLeaderRefreshesNobody(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		appends := map[string]*valve{}
		c := clustertest.Start(t, 5, clustertest.Options{Configure: func(cfg *cluster.Config) {
			noWatchdog(cfg)
			v := new(valve)
			appends[cfg.NodeID] = v
			cfg.WrapLogStore = func(log raft.LogStore) raft.LogStore { return hookedLog{log, v.pass} }
		}})
		old := c.WaitLeader()
		waitOrigins(c)
		rest := others(c, old.ID())
		follower := c.Node(rest[0])
		awaitFresh(c, follower)

		freeze(t, appends[old.ID()])
		hangWrite(t, old)
		for _, far := range rest[1:] {
			for _, near := range []string{old.ID(), follower.ID()} {
				c.Cut(near, far)
				c.Cut(far, near)
			}
		}

		mustPut(t, c.WaitLeaderOtherThan(old.ID()), "a", "missed")
		time.Sleep(health.MaxStateAge)
		if !old.IsLeader() {
			t.Fatalf("%s knows that it was deposed, want that it still leads", old.ID())
		}
		if follower.LeaderID() != old.ID() {
			t.Fatalf("%s follows %q, want %s still", follower.ID(), follower.LeaderID(), old.ID())
		}

		for _, n := range []*cluster.Node{old, follower} {
			if age := n.StateAge(); age <= health.MaxStateAge {
				t.Errorf("%s: got an age of %v, want more than %v", n.ID(), age, health.MaxStateAge)
			}
		}
	})
}

// TestS32_AnOldStateIsAProblem: the node's disk works and it applies all that it gets, so only the age shows that it cannot serve.
func TestS32_AnOldStateIsAProblem(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		n := c.Node(others(c, c.WaitLeader().ID())[0])
		want := func(when string, old bool) {
			t.Helper()
			h := n.Health()
			if h.Healthy == old {
				t.Errorf("%s: got %+v, want healthy: %v", when, h, !old)
			}
			if hasProblem(h, health.StateTooOld) != old {
				t.Errorf("%s: got %+v, want a state that is too old: %v", when, h, old)
			}
		}

		awaitFresh(c, n)
		c.Isolate(n.ID())
		time.Sleep(health.MaxStateAge / 2)
		want("shortly after it was cut off", false)

		time.Sleep(health.MaxStateAge)
		want("long after it was cut off", true)

		c.Stop(n.ID())
		n = c.Restart(n.ID())
		want("after a start", true)

		c.Heal()
		awaitFresh(c, n)
		want("when it has caught up", false)
	})
}

func TestTheMetricShowsTheAgeOfTheState(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		metrics := map[string]*telemetry.Registry{}
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Metrics = telemetry.New("")
			metrics[cfg.NodeID] = cfg.Metrics
		}})
		id := others(c, c.WaitLeader().ID())[0]

		want := func(when string, least, most float64) {
			t.Helper()
			families, err := metrics[id].Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, family := range families {
				if family.GetName() == "leasehold_state_age_seconds" {
					if got := family.GetMetric()[0].GetGauge().GetValue(); got < least || got > most {
						t.Errorf("%s: got %v, want %v to %v", when, got, least, most)
					}
					return
				}
			}
			t.Errorf("%s: the metric is missing", when)
		}

		awaitFresh(c, c.Node(id))
		want("while it keeps up", 0, freshAge.Seconds())

		c.Isolate(id)
		time.Sleep(30 * time.Second)
		want("30 s after it was cut off", 29, 30+freshAge.Seconds())

		c.Stop(id)
		c.Restart(id)
		want("after a start", -1, -1)
	})
}
