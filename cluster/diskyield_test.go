package cluster_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/disk"
)

// valve holds up one kind of write while it is shut. It is no mutex, because waiting for one stops virtual time.
type valve struct{ opened atomic.Pointer[chan struct{}] }

func (v *valve) pass() error {
	if opened := v.opened.Load(); opened != nil {
		<-*opened
	}
	return nil
}

// freezer is the disk of one node. Its appends and its other writes can be held up separately.
type freezer struct {
	appends, others valve
	probes          atomic.Int64 // writes other than appends that have begun
}

type frozenStable struct {
	raft.StableStore
	*freezer
}

func (s frozenStable) Set(key, value []byte) error {
	s.probes.Add(1)
	s.others.pass()
	return s.StableStore.Set(key, value)
}

// freeze holds up writes until thaw is called or the test ends.
func freeze(t *testing.T, writes ...*valve) (thaw func()) {
	opened := make(chan struct{})
	for _, w := range writes {
		w.opened.Store(&opened)
	}
	thaw = sync.OnceFunc(func() { close(opened) })
	t.Cleanup(thaw)
	return thaw
}

// startFreezable starts three nodes, and returns their leader once it writes nothing by itself.
func startFreezable(t *testing.T, configure func(*cluster.Config)) (*clustertest.Cluster, *cluster.Node, map[string]*freezer) {
	disks := map[string]*freezer{}
	c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		f := new(freezer)
		disks[cfg.NodeID] = f
		cfg.Stores.Stable = frozenStable{cfg.Stores.Stable, f}
		cfg.WrapLogStore = func(log raft.LogStore) raft.LogStore { return hookedLog{log, f.appends.pass} }
		configure(cfg)
	}})
	leader := c.WaitLeader()
	waitOrigins(c)
	mustPut(t, leader, "a", "before")
	c.WaitApplied()
	return c, leader, disks
}

func noWatchdog(cfg *cluster.Config) { cfg.StallLimit = time.Hour }

// yieldStep is the step of the watch of the disk with the default timeouts.
const yieldStep = cluster.DefaultHeartbeatTimeout / 2

// hangWrite starts a write that waits for the leader's disk.
func hangWrite(t *testing.T, leader *cluster.Node) <-chan error {
	done := make(chan error, 1)
	go func() { done <- put(t.Context(), leader, "a", "stuck") }()
	return done
}

func TestL8_ALeaderWhoseDiskHangsYieldsAndFollowsAgain(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, old, disks := startFreezable(t, noWatchdog)
		thaw := freeze(t, &disks[old.ID()].appends, &disks[old.ID()].others)
		stuck := hangWrite(t, old)

		next := c.WaitLeaderOtherThan(old.ID())
		mustPut(t, next, "a", "after")
		c.Wait("the former leader to name its successor", func() bool { return old.LeaderID() == next.ID() })
		if old.Ready() {
			t.Error("the node that has yielded is still ready")
		}
		if old.IsLeader() {
			t.Error("the node that has yielded still leads")
		}
		term := next.Term()

		thaw()
		if err := <-stuck; err == nil {
			t.Error("the write that hung was acknowledged")
		}
		c.WaitApplied()
		mustGet(t, old, "a", "after")
		if err := c.Fatal(old.ID()); err != nil {
			t.Errorf("after the disk is back: the node has stopped with %v", err)
		}
		if !old.Health().Healthy {
			t.Errorf("after the disk is back: health = %+v, want healthy", old.Health())
		}
		if next.Term() != term {
			t.Errorf("after the disk is back: term = %d, want %d still", next.Term(), term)
		}

		if err := old.Stand(); err != nil {
			t.Fatal(err)
		}
		mustPut(t, c.WaitLeaderOtherThan(next.ID()), "a", "again")
	})
}

func TestL8_ALeaderThatHasYieldedStillExits(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, old, disks := startFreezable(t, func(*cluster.Config) {})
		freeze(t, &disks[old.ID()].appends, &disks[old.ID()].others)
		hangWrite(t, old)
		c.Wait("the node to yield", func() bool { return !old.IsLeader() || c.Fatal(old.ID()) != nil })
		c.Wait("the watchdog", func() bool { return errors.Is(c.Fatal(old.ID()), disk.ErrStalled) })
	})
}

// TestL8_NoElectionThatWouldNotHelp: the leader's append hangs, for many times as long as it needs to yield.
func TestL8_NoElectionThatWouldNotHelp(t *testing.T) {
	t.Parallel()
	for name, frozen := range map[string]func(leader, second, third *freezer) []*valve{
		"its disk finishes other writes": func(l, _, _ *freezer) []*valve { return []*valve{&l.appends} },
		"all share the disk": func(l, s, t *freezer) []*valve {
			return []*valve{&l.appends, &l.others, &s.others, &t.others}
		},
		"only one other disk works": func(l, s, _ *freezer) []*valve { return []*valve{&l.appends, &l.others, &s.others} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				c, leader, disks := startFreezable(t, noWatchdog)
				order := []*freezer{disks[leader.ID()]}
				for _, n := range c.Nodes() {
					if n != leader {
						order = append(order, disks[n.ID()])
					}
				}

				term, probes := leader.Term(), order[0].probes.Load()
				thaw := freeze(t, frozen(order[0], order[1], order[2])...)
				stuck := hangWrite(t, leader)
				c.Wait("the leader's probe", func() bool { return order[0].probes.Load() > probes })
				time.Sleep(30 * yieldStep)

				thaw()
				if err := <-stuck; err != nil {
					t.Errorf("the write: %v, want it to succeed", err)
				}
				if leader.Term() != term {
					t.Errorf("term = %d, want %d still", leader.Term(), term)
				}
			})
		})
	}
}

// TestL8_ALeaderWhoseSuccessorNeverStandsServesAgain: otherwise raft would lead, and no node would serve.
func TestL8_ALeaderWhoseSuccessorNeverStandsServesAgain(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, leader, disks := startFreezable(t, func(cfg *cluster.Config) {
			noWatchdog(cfg)
			cfg.HeartbeatTimeout = 20 * time.Second // so that the node's own watch, which finds a real successor, comes too late
		})
		leader.YieldToNobodyEvery(yieldStep)
		term := leader.Term()
		thaw := freeze(t, &disks[leader.ID()].appends, &disks[leader.ID()].others)
		hangWrite(t, leader)
		c.Wait("the node to yield", func() bool { return !leader.IsLeader() })
		thaw()
		mustPut(t, c.WaitLeader(), "a", "after")
		if got := leader.Term(); got != term {
			t.Errorf("term %d, want %d still", got, term)
		}
	})
}
