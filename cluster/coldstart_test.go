package cluster_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// wallClocks are the wall clocks of a cluster, each with an error that the test sets.
type wallClocks struct {
	mu  sync.Mutex // guards off
	off map[string]time.Duration
}

func (w *wallClocks) set(off time.Duration, ids ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.off == nil {
		w.off = make(map[string]time.Duration)
	}
	for _, id := range ids {
		w.off[id] = off
	}
}

func (w *wallClocks) configure(cfg *cluster.Config) {
	id := cfg.NodeID
	cfg.Wall = func() time.Time {
		w.mu.Lock()
		defer w.mu.Unlock()
		return time.Now().Round(0).Add(w.off[id])
	}
}

var three = []string{"n1", "n2", "n3"}

// logTime returns the log time of the newest entry.
func logTime(n *cluster.Node) (now lease.Time) {
	n.State().Read(func(v *fsm.View) { now = v.Now() })
	return now
}

func mustRemove(t *testing.T, path string) {
	t.Helper()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
}

// restartAll stops all nodes, calls down and starts them again.
func restartAll(c *clustertest.Cluster, down func()) {
	for _, id := range three {
		c.Stop(id)
	}
	down()
	for _, id := range three {
		c.Restart(id)
	}
}

// TestS2_AColdStartGoesOnByTheTimeThatPassed: each case sets the errors of the clocks before the first start, while the cluster
// is running, and while it is down. want is how far log time may advance over the restart, within a minute.
func TestS2_AColdStartGoesOnByTheTimeThatPassed(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	tests := []struct {
		name                 string
		first, running, down func(w *wallClocks)
		forget               bool // the data was written by a version without readings
		want                 time.Duration
	}{
		{
			name:    "the machines booted with slow clocks, which NTP repaired",
			first:   func(w *wallClocks) { w.set(-72*time.Hour, three...) },
			running: func(w *wallClocks) { w.set(0, three...) },
		},
		{
			name: "two clocks of three come back a month ahead",
			down: func(w *wallClocks) { w.set(month, "n1", "n2") },
		},
		{
			name: "one clock comes back a month ahead",
			down: func(w *wallClocks) { w.set(month, "n3") },
		},
		{
			name: "all were down for half an hour",
			down: func(w *wallClocks) { w.set(30*time.Minute, three...) },
			want: 30 * time.Minute,
		},
		{
			name: "all were down for three days, and agree",
			down: func(w *wallClocks) { w.set(72*time.Hour, three...) },
			want: 72 * time.Hour,
		},
		{
			name: "all were down for half an hour, and one clock comes back slow",
			down: func(w *wallClocks) { w.set(30*time.Minute, "n1", "n2"); w.set(-5*time.Hour, "n3") },
			want: 30 * time.Minute,
		},
		{
			name: "all clocks come back slow",
			down: func(w *wallClocks) { w.set(-5*time.Hour, three...) },
		},
		{
			name:   "the data is of a version that noted no clock",
			first:  func(w *wallClocks) { w.set(-5*time.Hour, three...) },
			down:   func(w *wallClocks) { w.set(0, three...) },
			forget: true,
		},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				var w wallClocks
				if tt.first != nil {
					tt.first(&w)
				}
				c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: w.configure})
				mustPut(t, c.WaitLeader(), "p", "kept")

				if tt.running != nil {
					tt.running(&w)
					time.Sleep(1500 * time.Millisecond) // each node saves a reading once a second
				}
				c.WaitApplied()
				before := logTime(c.WaitLeader())

				restartAll(c, func() {
					if tt.down != nil {
						tt.down(&w)
					}
					for _, id := range three {
						if tt.forget {
							mustRemove(t, filepath.Join(c.Dir(), id, "clock"))
						}
					}
				})

				mustPut(t, c.WaitLeader(), "p", "kept too")
				if went := logTime(c.WaitLeader()).Sub(before); (went - tt.want).Abs() > time.Minute {
					t.Errorf("log time advanced by %v over the restart, want %v", went, tt.want)
				}
			})
		})
	}
}

// TestS2_AColdStartWaitsForTheLastVoter: two nodes whose clocks are a day ahead after the restart do not decide before the third
// one had time to start.
func TestS2_AColdStartWaitsForTheLastVoter(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var w wallClocks
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: w.configure})
		mustPut(t, c.WaitLeader(), "p", "kept")
		c.WaitApplied()
		before := logTime(c.WaitLeader())

		for _, id := range three {
			c.Stop(id)
		}
		w.set(20*time.Hour, "n1", "n2")
		c.Restart("n1")
		c.Restart("n2")

		c.Wait("a leader of two", func() bool { return c.Node("n1").IsLeader() || c.Node("n2").IsLeader() })
		time.Sleep(2 * time.Second) // a leader that did not wait would be ready by then
		c.Restart("n3")

		mustPut(t, c.WaitLeader(), "p", "kept too")
		if went := logTime(c.WaitLeader()).Sub(before); went > time.Minute {
			t.Errorf("log time advanced by %v", went)
		}
	})
}

// TestS11_ColdStartWaitsForAClockThatDecides: all nodes were down, and one of the first two that return has a clock that is an
// hour behind. They cannot determine the downtime, so they wait for the third one. Otherwise leases would last longer by that
// hour.
func TestS11_ColdStartWaitsForAClockThatDecides(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const outage = 30 * time.Minute
		var passed time.Duration // time between the two starts, on all wall clocks
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			off := passed
			if passed > 0 && cfg.NodeID == "n1" {
				off -= time.Hour
			}
			cfg.Wall = func() time.Time { return time.Now().Add(off) }
		}})
		mustPut(t, c.WaitLeader(), "p", "kept")
		c.WaitApplied()

		for _, id := range []string{"n1", "n2", "n3"} {
			c.Stop(id)
		}
		passed = outage
		c.Restart("n1")
		c.Restart("n2")

		c.Wait("a leader of two", func() bool { return c.Node("n1").IsLeader() || c.Node("n2").IsLeader() })
		time.Sleep(1500 * time.Millisecond) // a leader that did not wait would be ready by then
		c.Restart("n3")

		leader := c.WaitLeader()
		mustPut(t, leader, "p", "kept too")
		if off := lease.At(time.Now().Add(outage)).Sub(logTime(leader)); off.Abs() > time.Minute {
			t.Errorf("log time is %v behind the clocks of the majority", off)
		}
	})
}

// TestS11_AnInterruptedColdStartLosesNoTime: after half an hour of downtime, the leader of two nodes waits for the third. Meanwhile
// the other one stops responding.
func TestS11_AnInterruptedColdStartLosesNoTime(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(c *clustertest.Cluster, leader string){
		"the leader is deposed": func(c *clustertest.Cluster, leader string) {
			time.Sleep(time.Second)
			c.Isolate(leader)
			c.Wait("no leader", func() bool { return !c.Node(leader).IsLeader() })
			time.Sleep(time.Second)
		},
		"the leader is stopped": func(c *clustertest.Cluster, leader string) {
			time.Sleep(time.Second)
			c.Stop(leader)
			c.Restart(leader)
		},
		"the last request gets no response": func(c *clustertest.Cluster, leader string) {
			time.Sleep(9800 * time.Millisecond)
			c.Isolate(leader)
			time.Sleep(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				const outage = 30 * time.Minute
				var w wallClocks
				c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: w.configure})
				mustPut(t, c.WaitLeader(), "p", "kept")
				c.WaitApplied()

				for _, id := range three {
					c.Stop(id)
				}
				w.set(outage, three...)
				c.Restart("n1")
				c.Restart("n2")

				c.Wait("a leader of two", func() bool { return c.Node("n1").IsLeader() || c.Node("n2").IsLeader() })
				leader := "n1"
				if !c.Node(leader).IsLeader() {
					leader = "n2"
				}
				interrupt(c, leader)

				c.Heal()
				c.Restart("n3")
				mustPut(t, c.WaitLeader(), "p", "kept too")
				if off := lease.At(time.Now().Add(outage)).Sub(logTime(c.WaitLeader())); off.Abs() > time.Second {
					t.Errorf("log time is %v behind the clocks", off)
				}
			})
		})
	}
}

// TestS11_AColdStartWhoseLeaderDiesAfterItsFirstEntryLosesNoTime: the next leader has that entry, but has never got a clock message.
func TestS11_AColdStartWhoseLeaderDiesAfterItsFirstEntryLosesNoTime(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const outage = 30 * time.Minute
		var (
			w     wallClocks
			c     *clustertest.Cluster
			after atomic.Uint64 // the first node that applies a later entry is killed; 0: none is
		)
		killed := make(chan string, 1)

		c = clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			w.configure(cfg)
			id := cfg.NodeID
			cfg.Applied = func(index uint64, _ []fsm.Result) {
				if last := after.Load(); last != 0 && index > last && after.CompareAndSwap(last, 0) {
					c.Network.Host(id).Kill()
					killed <- id
				}
			}
		}})

		mustPut(t, c.WaitLeader(), "p", "kept")
		state := c.WaitLeader().State()
		c.WaitApplied()

		for _, id := range three {
			c.Network.Host(id).Kill()
		}
		for _, id := range three {
			c.Stop(id)
		}

		after.Store(state.Applied())
		w.set(outage, three...)
		c.Restart("n1")
		c.Restart("n2")
		c.Stop(<-killed)

		time.Sleep(2 * time.Minute)
		c.Restart("n3")
		mustPut(t, c.WaitLeader(), "p", "kept too")
		if off := lease.At(time.Now().Add(outage)).Sub(logTime(c.WaitLeader())); off.Abs() > time.Second {
			t.Errorf("log time is %v behind the clocks", off)
		}
	})
}

// TestLogTimeFarOffIsTold: while log time is far from the clocks, both the log and the list of members show it.
func TestLogTimeFarOffIsTold(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var (
			w    wallClocks
			said lockedBuffer
		)
		c := clustertest.Start(t, 1, clustertest.Options{Configure: func(cfg *cluster.Config) {
			w.configure(cfg)
			cfg.Log = slog.New(slog.NewTextHandler(&said, nil))
		}})
		leader := c.WaitLeader()

		const far = "log time, which expires leases, is far from the voters' clocks"
		if strings.Contains(said.String(), far) {
			t.Fatal("a new cluster says that log time is far off")
		}

		w.set(3*time.Hour, "n1")
		c.Wait("a warning", func() bool { return strings.Contains(said.String(), far) })

		members, err := leader.AskMembers(within(t, 5*time.Second))
		switch {
		case err != nil:
			t.Errorf("ask the members: %v", err)
		case len(members) != 1:
			t.Errorf("members = %+v, want one", members)
		case (members[0].LogTimeOffset + 3*time.Hour).Abs() > time.Minute:
			t.Errorf("offset of log time = %v, want 3h behind", members[0].LogTimeOffset)
		}

		w.set(0, "n1")
		c.Wait("the end of it", func() bool { return strings.Contains(said.String(), "log time is near the voters' clocks again") })
		if got := strings.Count(said.String(), far); got != 1 {
			t.Errorf("it was said %d times, want once", got)
		}
	})
}

// TestALongJumpIsAWarning: clocks that are fast together at boot look like a long outage, and end leases early.
func TestALongJumpIsAWarning(t *testing.T) {
	t.Parallel()
	for jump, want := range map[time.Duration]string{
		10 * time.Minute: `level=INFO msg="cold start: log time advanced by the time that has passed"`,
		76 * time.Hour:   `level=WARN msg="cold start: log time advanced by more than an hour`,
	} {
		clustertest.Bubble(t, func(t *testing.T) {
			var (
				w    wallClocks
				said lockedBuffer
			)
			c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
				w.configure(cfg)
				cfg.Log = slog.New(slog.NewTextHandler(&said, nil))
			}})
			mustPut(t, c.WaitLeader(), "p", "kept")
			c.WaitApplied()

			restartAll(c, func() { w.set(jump, three...) })
			mustPut(t, c.WaitLeader(), "p", "kept too")
			if !strings.Contains(said.String(), want) {
				t.Errorf("after a jump of %v: got the log\n%s\nwant %s", jump, said.String(), want)
			}
		})
	}
}

// lockedBuffer is a buffer that several goroutines can write to.
type lockedBuffer struct {
	mu  sync.Mutex // guards buf
	buf strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// TestS11_ANodeThatWasDownAsksForLogTime: a node that was restarted and becomes the leader at once asks the others for log time.
// This is not a cold start, so their wall clocks, which are all half an hour ahead by then, do not count.
func TestS11_ANodeThatWasDownAsksForLogTime(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var off atomic.Int64
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Wall = func() time.Time { return time.Now().Add(time.Duration(off.Load())) }
		}})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		c.WaitApplied()

		off.Store(int64(30 * time.Minute))
		for _, n := range c.Nodes() {
			if n != leader {
				n.ForgetLogTime() // either may lead next; the present leader knows log time
			}
		}

		term := leader.Term()
		mustStepDown(t, leader)
		c.Wait("another leadership", func() bool { l := c.Leader(); return l != nil && l.Term() > term })

		mustPut(t, c.WaitLeader(), "p", "more")
		if ahead := logTime(c.WaitLeader()).Sub(lease.At(time.Now())); ahead.Abs() > time.Minute {
			t.Errorf("log time moved by %v with the wall clocks", ahead)
		}
	})
}
