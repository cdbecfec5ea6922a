package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
)

// onQuietCluster calls play with a cluster that has worked without faults for some seconds. Time is virtual, so play may measure it.
func onQuietCluster(t *testing.T, opts options, play func(t *testing.T, n *nemesis, leader *life, rest []*life)) {
	synctest.Test(t, func(t *testing.T) {
		s, err := newSim(1, opts)
		if err != nil {
			t.Fatal(err)
		}
		defer s.close()
		if err := s.bootstrap(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		n, leader := &nemesis{s: s}, s.leader()
		var rest []*life
		for _, id := range n.others(leader.id) {
			rest = append(rest, s.at(id))
		}
		play(t, n, leader, rest)
	})
}

// TestL1_ASilentLeaderIsReplacedEarly: it takes one election, and a read that waits for the frozen leader goes on at once.
func TestL1_ASilentLeaderIsReplacedEarly(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		onQuietCluster(t, options{nodes: nodes}, func(t *testing.T, n *nemesis, leader *life, rest []*life) {
			term, begin, follower := leader.node.Term(), time.Now(), rest[len(rest)-1].node
			pauseNode(t.Context(), n)
			wantStatus(t, 200, "GET", "sys/mounts", rest[len(rest)-1])

			if took := time.Since(begin); took > 380*time.Millisecond {
				t.Errorf("%d nodes: a read after %v, want at most 380 ms", nodes, took)
			}
			if follower.Term() != term+1 {
				t.Errorf("%d nodes: %d elections, want one", nodes, follower.Term()-term)
			}
			if !follower.IsSilent(leader.id) {
				t.Errorf("%d nodes: the former leader does not count as silent", nodes)
			}
			if follower.IsSilent(follower.LeaderID()) {
				t.Errorf("%d nodes: the new leader counts as silent", nodes)
			}
		})
	}
}

// Docker removes the address of a killed container, which then no longer refuses connections.
func TestL1_AKilledLeaderWhoseAddressVanishes(t *testing.T) {
	onQuietCluster(t, options{nodes: 3, fixedTimeouts: []string{"n1", "n2", "n3"}}, func(t *testing.T, n *nemesis, old *life, _ []*life) {
		n.s.crash(old, false, 0)
		time.Sleep(60 * time.Millisecond)
		n.cuts(old.id, true, true, true)
		time.Sleep(320 * time.Millisecond) // both followers have had a turn
		if n.s.leader() == nil {
			t.Error("the followers wait for raft's timeout")
		}
	})
}

// TestL8_ALeaderWhoseDiskHangsFollowsAnySuccessor: a short outage of the network leaves its network disk hanging. Raft cannot notice
// that the others have elected another leader meanwhile.
func TestL8_ALeaderWhoseDiskHangsFollowsAnySuccessor(t *testing.T) {
	for name, outage := range map[string]time.Duration{"it hands over": 0, "it was replaced": 450 * time.Millisecond} {
		onQuietCluster(t, options{nodes: 3}, func(t *testing.T, n *nemesis, old *life, _ []*life) {
			term := old.node.Term()
			old.disk.fault(func() { stall(old.disk) })
			defer old.disk.heal()
			go old.node.Propose(old.ended, &command.Tick{})

			n.cuts(old.id, true, true, true)
			time.Sleep(outage)
			n.cuts(old.id, true, true, false)
			time.Sleep(2*time.Second - outage)

			next := n.s.leader()
			if next == nil {
				t.Fatalf("%s: there is no leader", name)
			}
			if next.node.Term() != term+1 {
				t.Fatalf("%s: a leader after %d elections, want one", name, next.node.Term()-term)
			}
			if got := old.node.LeaderID(); got != next.id {
				t.Errorf("%s: the former leader follows %q, want %s", name, got, next.id)
			}
			if old.node.Ready() {
				t.Errorf("%s: the former leader is still ready", name)
			}
		})
	}
}

// TestNoEarlyElectionInDoubt has faults that are over before raft's time-outs, or that leave the leader a majority.
func TestNoEarlyElectionInDoubt(t *testing.T) {
	const short = 360 * time.Millisecond
	cutOff := func(n *nemesis, l *life, d time.Duration) {
		n.cuts(l.id, true, true, true)
		time.Sleep(d)
		n.cuts(l.id, true, true, false)
	}

	for name, c := range map[string]struct {
		fixed []string
		play  func(n *nemesis, leader *life, rest []*life)
	}{
		"only one follower misses the leader": {play: func(n *nemesis, leader *life, rest []*life) {
			n.s.net.Cut(leader.id, rest[0].id)
			n.s.net.Cut(rest[0].id, leader.id)
		}},
		"the disks of all followers stall": {play: func(n *nemesis, leader *life, rest []*life) {
			for _, l := range rest {
				l.disk.fault(func() { stall(l.disk) })
				time.AfterFunc(short, l.disk.heal)
			}
			_, _ = leader.node.Propose(leader.ended, &command.Tick{}) // only to make them write
		}},
		"the followers could not vote, since their disks stall": {play: func(n *nemesis, leader *life, rest []*life) {
			for _, l := range rest {
				l.disk.fault(func() { stall(l.disk) })
				time.AfterFunc(short, l.disk.heal)
			}
			go leader.node.Propose(leader.ended, &command.Tick{})
			time.Sleep(30 * time.Millisecond) // for the entry to reach them
			cutOff(n, leader, short-30*time.Millisecond)
		}},
		"the links had a gap before": {play: func(n *nemesis, leader *life, _ []*life) {
			cutOff(n, leader, 150*time.Millisecond)
			time.Sleep(2 * time.Second)
			cutOff(n, leader, short)
		}},
		"an operator has set the time-outs, on at least one follower": {fixed: []string{"n1", "n2"},
			play: func(n *nemesis, leader *life, _ []*life) { cutOff(n, leader, short) }},
	} {

		t.Run(name, func(t *testing.T) {
			onQuietCluster(t, options{nodes: 3, fixedTimeouts: c.fixed}, func(t *testing.T, n *nemesis, leader *life, rest []*life) {
				term := leader.node.Term()

				c.play(n, leader, rest)
				time.Sleep(time.Second)

				got := rest[1].node
				if got.Term() != term {
					t.Errorf("got term %d, want %d still", got.Term(), term)
				}
				if got.IsSilent(leader.id) {
					t.Error("the leader counts as silent, want it trusted")
				}
			})
		})
	}
}
