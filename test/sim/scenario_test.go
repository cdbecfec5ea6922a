package sim

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A scenario is a series of faults that chance would rarely put in that order. It begins in a whole cluster, no other fault happens
// meanwhile, and the cluster must be whole again afterwards: otherwise the next restart would hide that a node is stuck.

// scenario makes a fault of play, which gets the leader and the other nodes in random order.
func scenario(name string, play func(n *nemesis, leader *life, rest []*life)) fault {
	return fault{name, false, func(_ context.Context, n *nemesis) func() {
		if n.overlapping || n.s.damaged() || !n.expectWhole("before "+name) {
			return nil
		}

		leader, rest := n.s.leader(), []*life(nil)
		for _, l := range n.s.up() {
			if l != leader {
				rest = append(rest, l)
			}
		}
		if leader == nil || len(rest) != len(n.s.hosts)-1 {
			return nil
		}

		n.rng.Shuffle(len(rest), func(i, k int) { rest[i], rest[k] = rest[k], rest[i] })
		n.s.note(event{Action: "scenario: " + name, At: n.s.since()})
		play(n, leader, rest)
		n.expectWhole("after " + name)
		n.s.fragile = n.s.damaged()
		return func() {}
	}}
}

// expect waits until lacking returns "", and reports whether it did. If not, that breaks a guarantee, and no more faults follow.
func (n *nemesis) expect(guarantee, when string, limit time.Duration, lacking func() string) bool {
	why := ""
	if n.stuck || await(limit, 100*time.Millisecond, func() bool { n.s.tend(false); why = lacking(); return why == "" }) {
		return !n.stuck
	}
	n.stuck = true
	n.s.note(event{Action: stuck, Name: guarantee, At: n.s.since(), Err: when + ", for " + limit.String() + ": " + why})
	return false
}

func (n *nemesis) expectWhole(when string) bool {
	return n.expect("L9", when, leadLimit+levelLimit, func() string {
		n.s.tend(true)
		return n.s.lacking()
	})
}

func (n *nemesis) expectService(when string) bool {
	return n.expect("L1", when, leadLimit, func() string {
		if !n.s.serves() {
			return "no write is acknowledged"
		}
		return ""
	})
}

// wait lets time pass, also after the time for faults has ended.
func (n *nemesis) wait(least, most time.Duration) { n.sleep(context.Background(), least, most) }

// stop kills the node of a host, which stays down until it is started or the scenario ends.
func (n *nemesis) stop(h *host) {
	if l := n.s.at(h.id); l != nil {
		n.s.crash(l, false, 0)
	}
	n.s.mu.Lock()
	defer n.s.mu.Unlock()
	h.back = 0 // it may have stopped by itself
}

func (n *nemesis) start(h *host) { n.s.recordError(n.s.startHost(h)) }

// promote transfers leadership until a host has it, or gives up.
func (n *nemesis) promote(h *host) {
	for range 12 {
		if l := n.s.leader(); l != nil && l.host == h {
			return
		}
		transfer(context.Background(), n)
		n.wait(200*time.Millisecond, 400*time.Millisecond)
	}
}

// cutBefore cuts the leader off just before it stores the first entry that is picked, so that this entry is never committed. The
// function that it returns reports whether that has happened.
func (n *nemesis) cutBefore(leader *life, pick func(*raft.Log) bool) (done func() bool) {
	var cut atomic.Bool
	others := n.others(leader.id)
	leader.disk.fault(func() {
		leader.disk.storing = func(e *raft.Log) {
			if pick(e) && !cut.Swap(true) {
				for _, other := range others {
					n.s.net.Cut(leader.id, other)
					n.s.net.Cut(other, leader.id)
				}
			}
		}
	})
	return cut.Load
}

// overwriteFails lets the one append fail that follows when a former leader has deleted its uncommitted entries.
func overwriteFails(n *nemesis, leader *life, _ []*life) {
	leader.disk.fault(func() { leader.disk.failsOverwrite = true })
	n.cutBefore(leader, func(*raft.Log) bool { return true })
	n.wait(2*time.Second, 3*time.Second)
	n.s.net.Heal()
}

// awayWhileReplaced keeps a voter down while all others are replaced, one by one.
func awayWhileReplaced(n *nemesis, leader *life, rest []*life) {
	away := rest[0].host
	n.stop(away)
	for _, old := range append(rest[1:], leader) {
		added := n.join()
		n.expect("L9", "while a member is replaced", levelLimit, func() string {
			if l := n.s.leader(); l == nil || !l.votes(added) {
				return added.id + " does not vote"
			}
			old.host.leaving.Store(true)
			if !old.host.removed.Load() {
				return old.id + " is not removed"
			}
			return ""
		})
	}
	n.s.tend(false)
}

// neededAfterSetBack sets a disk back by several starts. When it has been admitted again, the cluster needs it for its majority
// after an ordinary restart.
func neededAfterSetBack(n *nemesis, leader *life, rest []*life) {
	h := rest[0].host
	n.stop(h)
	old := h.disk.image()
	for range 2 + n.rng.IntN(2) {
		n.stop(h)
		n.start(h)
		n.wait(200*time.Millisecond, 400*time.Millisecond)
	}

	n.wait(reportsLimit, reportsLimit+time.Second)
	n.stop(h)
	h.disk = old
	if !n.expectWhole("after a disk was set back") {
		return
	}

	n.wait(time.Second, reportsLimit)
	for _, l := range append(rest[1:], leader)[:(len(n.s.hosts)-1)/2] {
		n.stop(l.host)
	}

	n.stop(h)
	n.start(h)
	n.wait(time.Second, 2*time.Second)
	n.expectService("with a majority that has all its data")
}

// removalInterrupted kills the leader while only it knows that a member is to be removed. The others go on. Then one of them loses
// its disk, and the old leader returns while the member that it wanted to remove is cut off.
func removalInterrupted(n *nemesis, leader *life, rest []*life) {
	emptied, unwanted := rest[0].host, rest[1].host
	cut := n.cutBefore(leader, func(e *raft.Log) bool { return e.Type == raft.LogConfiguration })
	leader.remove(unwanted.id)
	n.stop(leader.host)
	n.s.net.Heal()
	if !cut() || !n.expectService("without the leader") {
		return
	}
	n.wait(time.Second, 2*time.Second)
	n.stop(emptied)
	n.s.replaceDisk(emptied)
	n.cuts(unwanted.id, true, true, true)
	n.start(leader.host)
	n.start(emptied)
	n.wait(3*time.Second, 6*time.Second)
	n.s.net.Heal()
}

// leadsAfterSnapshot leaves an uncommitted entry in a leader's log, which then gets a snapshot and leads again. Another node needs
// exactly the entries up to that one, which raft sends in one message.
func leadsAfterSnapshot(n *nemesis, leader *life, rest []*life) {
	const message = 64 // entries
	behind := rest[0].host
	old := rest[0].disk.image()
	last := old.last()

	cut := n.cutBefore(leader, func(e *raft.Log) bool { return e.Index >= last+message })
	await(leadLimit, 50*time.Millisecond, cut)
	n.wait(50*time.Millisecond, 100*time.Millisecond)
	n.stop(leader.host)
	n.s.net.Heal()

	n.wait(4*time.Second, 5*time.Second)
	for _, l := range n.s.up() {
		n.snapshotTwice(l)
	}
	transfer(context.Background(), n) // the leader holds a message for the node that is down, from before its snapshots
	if !n.expectWhole("after a leader returned") {
		return
	}

	n.promote(leader.host)
	n.wait(time.Second, 2*time.Second)
	n.stop(behind)
	behind.disk = old
}

// snapshotTwice makes a node delete its old entries, which it keeps back to its older snapshot.
func (n *nemesis) snapshotTwice(l *life) {
	for range 2 {
		l.snapshot()
		n.wait(100*time.Millisecond, 300*time.Millisecond)
	}
}
