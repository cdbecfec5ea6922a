package cluster_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/health"
)

// pausable is a monotonic clock that can jump, which is all that a process sees of a pause.
type pausable struct{ paused atomic.Int64 }

func (p *pausable) now() time.Time                { return time.Now().Add(time.Duration(p.paused.Load())) }
func (p *pausable) pause(d time.Duration)         { p.paused.Add(int64(d)) }
func (p *pausable) configure(cfg *cluster.Config) { cfg.Now = p.now }

func TestL16_APauseDuringAnAppendIsNotTheDisksFault(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var clock pausable
		c, leader, disks := startFreezable(t, clock.configure)
		thaw := freeze(t, &disks[leader.ID()].appends)
		written := hangWrite(t, leader)
		time.Sleep(10 * time.Millisecond)
		before := leader.Now()

		clock.pause(time.Minute)
		if h := leader.Health(); hasProblem(h, health.NotStoring) {
			t.Errorf("after the pause: got %+v, want that the disk is not blamed", h)
		}
		if passed := leader.Now().Sub(before); passed < time.Minute {
			t.Errorf("log time advanced by %v, want the whole pause", passed)
		}
		time.Sleep(2 * time.Second) // longer than the watchdog needs to look and to exit
		thaw()
		if err := <-written; err != nil {
			t.Errorf("the write: %v", err)
		}
		if err := c.Fatal(leader.ID()); err != nil {
			t.Errorf("the leader has exited: %v", err)
		}
	})
}

func TestL8_TheWatchdogLooksAgainBeforeItExits(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, leader, disks := startFreezable(t, func(*cluster.Config) {})
		thaw := freeze(t, &disks[leader.ID()].appends)
		hangWrite(t, leader)
		time.Sleep(cluster.DefaultStallLimit + 700*time.Millisecond) // after the verdict, before the exit
		thaw()
		time.Sleep(time.Minute)
		if err := c.Fatal(leader.ID()); err != nil {
			t.Fatalf("the leader has exited although its append had ended: %v", err)
		}

		freeze(t, &disks[leader.ID()].appends)
		hangWrite(t, leader)
		time.Sleep(cluster.DefaultStallLimit + 1600*time.Millisecond)
		if err := c.Fatal(leader.ID()); !errors.Is(err, disk.ErrStalled) {
			t.Errorf("when the disk hangs for good: got %v, want %v", err, disk.ErrStalled)
		}
	})
}

func TestL16_APauseDuringAnEntryIsNoProblem(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var clock pausable
		var applying valve
		c := clustertest.Start(t, 1, clustertest.Options{Configure: func(cfg *cluster.Config) {
			clock.configure(cfg)
			cfg.Applied = func(uint64, []fsm.Result) { applying.pass() }
		}})
		leader := c.WaitLeader()

		freeze(t, &applying)
		hangWrite(t, leader)
		time.Sleep(10 * time.Millisecond)

		clock.pause(time.Minute)
		if h := leader.Health(); hasProblem(h, health.NotApplying) {
			t.Errorf("after the pause: got %+v, want that the entry is not blamed", h)
		}

		time.Sleep(cluster.DefaultStallLimit)
		h := leader.Health()
		if h.Healthy {
			t.Errorf("when the entry hangs: got %+v, want the node unhealthy", h)
		}
		if !hasProblem(h, health.NotApplying) {
			t.Errorf("when the entry hangs: got %+v, want the problem %s", h, health.NotApplying)
		}
	})
}

// TestL16_APauseMakesNoMemberDead: all nodes are paused, as with their host, while one of them restarts.
func TestL16_APauseMakesNoMemberDead(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var clock pausable
		c := clustertest.Start(t, 3, clustertest.Options{Configure: clock.configure})
		setAutopilot(t, c, fsm.Autopilot{CleanupDeadServers: true, DeadServerLastContact: time.Minute, Stabilization: 24 * time.Hour})
		leader := c.WaitLeader()
		away := c.Join().ID()
		c.Wait("the non-voter", func() bool { _, member := voter(t, leader, away); return member })
		time.Sleep(5 * time.Second)
		c.Kill(away)
		time.Sleep(time.Second)
		clock.pause(time.Hour)
		time.Sleep(30 * time.Second)
		if _, member := voter(t, leader, away); !member {
			t.Fatal("a member was removed for the time in which the leader did not run")
		}
		c.Wait("the dead member to be removed", func() bool { _, member := voter(t, leader, away); return !member })
	})
}

func TestL16_DutiesCanNoticeAPause(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var clock pausable
		var noticed atomic.Bool
		c := clustertest.Start(t, 1, clustertest.Options{Configure: clock.configure})
		c.WaitLeader().Register(func(ctx context.Context) error {
			watch := awake.Start(ctx)
			clock.pause(time.Minute)
			noticed.Store(watch.MostlyPaused())
			<-ctx.Done()
			return nil
		})
		c.Wait("the duty to notice the pause", noticed.Load)
	})
}
