package cluster_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestForwardedConnections: what a follower sends over DialPeer arrives at the leader's PeerListener, which accepts only
// connections to the peer port.
func TestForwardedConnections(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		go func() {
			for {
				conn, err := leader.PeerListener().Accept()
				if err != nil {
					return
				}
				go func() {
					defer conn.Close()
					io.Copy(conn, conn)
				}()
			}
		}()

		for _, n := range c.Nodes() {
			c.Wait("the leader to be known", func() bool { return n.LeaderID() == leader.ID() })
			conn, err := n.DialPeer(within(t, 5*time.Second), n.LeaderID())
			if err != nil {
				t.Fatalf("dial from %s: %v", n.ID(), err)
			}

			want := "hello from " + n.ID()
			fmt.Fprint(conn, want)
			got := make([]byte, len(want))
			if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
				t.Errorf("echo to %s: got %q, %v, want %q", n.ID(), got, err, want)
			}
			conn.Close()
		}

		if _, err := leader.DialPeer(within(t, time.Second), "nobody"); code(err) != lease.NotFound {
			t.Errorf("dial a stranger: got %v, want %v", err, lease.NotFound)
		}
	})
}

// TestForwardedRequestsLeaveRoomOnThePeerPort: requests that wait at the leader keep their connections. However many there are, a
// returning node still finds room for the connections of raft and reads (L7).
func TestForwardedRequestsLeaveRoomOnThePeerPort(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		mustPut(t, leader, "a", "1")
		c.WaitApplied() // so that both other nodes know the leader
		go func() {
			for {
				if _, err := leader.PeerListener().Accept(); err != nil {
					return
				}
			}
		}()

		var others []string
		for _, n := range c.Nodes() {
			if n.ID() != leader.ID() {
				others = append(others, n.ID())
			}
		}
		c.Stop(others[1])

		for i := range 1100 {
			if _, err := c.Node(others[0]).DialPeer(within(t, 5*time.Second), leader.ID()); err != nil {
				t.Fatalf("connection %d: %v", i, err)
			}
		}

		back := c.Restart(others[1])
		c.Wait("the node that came back to read", func() bool {
			_, err := back.ReadIndex(within(t, time.Second))
			return err == nil
		})
	})
}

// TestPeerPortCutsStrangers: a connection with an unknown protocol is closed, and others are not affected.
func TestPeerPortCutsStrangers(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 1, clustertest.Options{})
		leader := c.WaitLeader()

		for _, words := range []string{
			"GET / HTTP/1.1\r\n\r\n", "\x00", "C\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff",
			"C\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00",
		} {
			conn, err := dialPeerPort(t, c, leader)
			if err != nil {
				t.Fatal(err)
			}

			fmt.Fprint(conn, words)
			conn.SetReadDeadline(time.Now().Add(5 * time.Second))
			if n, err := conn.Read(make([]byte, 1)); err == nil {
				t.Errorf("after %q: got %d bytes, want to be cut off", words, n)
			} else if e, ok := err.(net.Error); ok && e.Timeout() {
				t.Errorf("after %q: still connected", words)
			}
			conn.Close()
		}

		mustPut(t, leader, "p", "served")
	})
}

// TestT22_AnIntroductionHasADeadline: a connection is closed if it names a protocol and then sends nothing, or stops in the
// middle of an introduction.
func TestT22_AnIntroductionHasADeadline(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 1, clustertest.Options{})
		leader := c.WaitLeader()
		for _, words := range []string{"C", "C\x00\x00"} {
			conn, err := dialPeerPort(t, c, leader)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			fmt.Fprint(conn, words)
			conn.SetReadDeadline(time.Now().Add(clustertest.Patience))
			if _, err := conn.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
				t.Errorf("after %q: got %v, want to be cut off", words, err)
			}
		}
	})
}

// TestCloseCutsIdleConnections: Close closes connections that are not being read, and does not wait for them.
func TestCloseCutsIdleConnections(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 1, clustertest.Options{})
		leader := c.WaitLeader()
		var conns []net.Conn
		for _, first := range []string{"", "R", "C", "H"} {
			conn, err := dialPeerPort(t, c, leader)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprint(conn, first)
			conns = append(conns, conn)
		}

		start := time.Now()
		c.Stop("n1")
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("close took %v with idle connections, want at most 3 s", took)
		}

		// The deadline comes before the 5 s after which even an open port drops a silent connection.
		for i, conn := range conns {
			conn.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("connection %d is still open", i)
			}
			conn.Close()
		}
	})
}

// TestUnspecifiedAddressIsNotAdvertised: an address that others cannot use is refused at the start.
func TestUnspecifiedAddressIsNotAdvertised(t *testing.T) {
	cfg := cluster.Config{NodeID: "n", PeerBind: "0.0.0.0:0", Now: time.Now, Log: clustertest.Logger(t), State: fsm.New()}
	if n, err := cluster.Open(cfg); err == nil {
		n.Close()
		t.Error("0.0.0.0 was advertised")
	}
	cfg.PeerAdvertise = "localhost:1"
	n, err := cluster.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	n.Close()
}

// TestConfigFaults: all errors of a configuration are reported at once.
func TestConfigFaults(t *testing.T) {
	_, err := cluster.Open(cluster.Config{GossipKeys: [][]byte{[]byte("short")}, RetryJoin: []string{"x"}, BootstrapExpect: 3})
	if err == nil {
		t.Fatal("an empty configuration was accepted")
	}
	for _, want := range []string{"node ID", "peer address", "clock", "logger", "state", "gossip key", "retry_join", "bootstrap_expect"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("faults %q do not name %q", err, want)
		}
	}
}

// TestS11_OneWallClockIsOff: the wall clock of one node is wrong by an hour, or jumps while the node leads. Log time follows the
// other clocks, also when leadership changes to that node and back.
func TestS11_OneWallClockIsOff(t *testing.T) {
	t.Parallel()
	for _, off := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(off.String(), func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
					if cfg.NodeID == "n1" {
						cfg.Wall = func() time.Time { return time.Now().Add(off) }
					}
				}})
				c.WaitLeader()

				led := map[string]bool{}
				var last lease.Time
				for i := 0; len(led) < 3 && i < 30; i++ {
					leader := c.WaitLeader()
					led[leader.ID()] = true
					mustPut(t, leader, "p", "text")

					var now lease.Time
					leader.State().Read(func(v *fsm.View) { now = v.Now() })
					if now < last {
						t.Fatalf("log time went from %v back to %v", last, now)
					}
					last = now

					// The first leader may have reached only its own clock and n1's, and uses the earlier of the two. Later leaders
					// never move log time by more than the time that has passed.
					if d := now.Sub(lease.At(time.Now())); d > time.Minute {
						t.Fatalf("log time is %v ahead of the majority's clocks", d)
					}

					term := leader.Term()
					leader.StepDown(within(t, 5*time.Second))
					c.Wait("another leadership", func() bool { l := c.Leader(); return l != nil && l.Term() > term })
				}

				if !led["n1"] {
					t.Error("n1 never led: the run shows nothing")
				}
			})
		})
	}
}

// TestFollowersKnowLogTime: followers know log time even if nothing is written.
func TestFollowersKnowLogTime(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		for _, n := range c.Nodes() {
			c.Wait("log time on "+n.ID(), func() bool {
				behind := leader.Now().Sub(n.Now())
				return behind > -100*time.Millisecond && behind < 500*time.Millisecond
			})
			now, err := clustertest.ReadIndex(within(t, 5*time.Second), n)
			if err != nil {
				t.Fatal(err)
			}
			if behind := leader.Now().Sub(now); behind < 0 || behind > time.Second {
				t.Errorf("log time of a read on %s is %v behind the leader's, want 0 to 1s", n.ID(), behind)
			}
		}
	})
}
