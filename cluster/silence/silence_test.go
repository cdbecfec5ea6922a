package silence_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/silence"
)

const (
	ms      = time.Millisecond
	timeout = 500 * ms
)

// node feeds a detector as a follower does.
type node struct {
	*silence.Detector
	now     silence.Sample
	verdict silence.LeaderState
}

func newNode() *node {
	start := time.Unix(1e9, 0)
	return &node{Detector: silence.New(timeout), now: silence.Sample{At: start, Contact: start, Term: 1, Leader: "n1"}}
}

// step takes a sample after d, in which the leader was heard or not.
func (n *node) step(d time.Duration, heard bool) {
	n.now.At = n.now.At.Add(d)
	if heard {
		n.now.Contact = n.now.At
	}
	n.verdict = n.Observe(n.now)
}

func (n *node) pass(d time.Duration, heard bool) {
	for ; d > 0; d -= silence.Interval {
		n.step(silence.Interval, heard)
	}
}

func (n *node) hear(d time.Duration) { n.pass(d, true) }

func (n *node) gap(d time.Duration) {
	n.pass(d-silence.Interval, false)
	n.hear(silence.Interval)
}

func (n *node) elect(leader string) {
	n.now.Term, n.now.Leader, n.now.Leads = n.now.Term+1, leader, leader == "self"
}

func (n *node) leadWithStall(d time.Duration) {
	n.elect("self")
	n.hear(5 * time.Second)
	n.step(d, false)
	n.elect("n2")
}

// freeze returns after which silence the verdict is Silent, or 0 if raft gives up first.
func (n *node) freeze() time.Duration {
	for n.now.At.Sub(n.now.Contact) < timeout {
		n.step(silence.Interval, false)
		if n.verdict == silence.Silent {
			return n.now.At.Sub(n.now.Contact)
		}
	}
	return 0
}

func TestWhenALeaderCountsAsSilent(t *testing.T) {
	const soon, never = 260 * ms, 0

	for _, c := range []struct {
		name   string
		before func(n *node)
		want   time.Duration
	}{
		{"good links", func(*node) {}, soon},
		{"a process that has just started", func(n *node) { *n = *newNode(); n.hear(1200 * ms) }, never},
		{"a leader that was just elected", func(n *node) { n.elect("n2"); n.hear(200 * ms) }, never},
		{"no leader", func(n *node) { n.elect(""); n.hear(time.Minute) }, never},
		{"the leader itself", func(n *node) { n.elect("self"); n.hear(time.Minute) }, never},
		{"a gap of 100 ms", func(n *node) { n.gap(100 * ms) }, 400 * ms},
		{"a lost packet a minute ago", func(n *node) { n.gap(220 * ms); n.hear(time.Minute) }, never},
		{"a lost packet five minutes ago", func(n *node) { n.gap(220 * ms); n.hear(5 * time.Minute) }, soon},
		{"a lost packet under the leader before", func(n *node) { n.gap(220 * ms); n.elect("n2"); n.hear(5 * time.Second) }, never},
		{"a gap that raft has not noticed", func(n *node) { n.gap(700 * ms); n.hear(time.Minute) }, never},
		{"a sample that was 30 ms late", func(n *node) { n.step(n.Next()+30*ms, true) }, never},
		{"the same half a minute ago", func(n *node) { n.step(n.Next()+30*ms, true); n.hear(30 * time.Second) }, soon},
		{"a node that stalls during the silence", func(n *node) { n.step(300*ms, false) }, never},
		{"a node that has just woken up", func(n *node) { n.step(time.Minute, true) }, never},
		{"a node that woke up some seconds ago", func(n *node) { n.step(time.Minute, true); n.hear(2 * time.Second) }, soon},
		{"a link that was cut for a while", func(n *node) { n.gap(5 * time.Second); n.hear(2 * time.Second) }, soon},
		{"the silence of a leader that was replaced", func(n *node) { n.freeze(); n.elect("n2"); n.hear(2 * time.Second) }, soon},
		{"a former leader that had a short stall", func(n *node) { n.leadWithStall(200 * ms); n.hear(time.Minute) }, never},
		{"a former leader that was frozen", func(n *node) { n.leadWithStall(300 * ms); n.hear(2 * time.Second) }, soon},
		{"a leader that answers a call", func(n *node) { n.pass(120*ms, false); n.Answered(n.now.Contact) }, never},
		{"an answer from an earlier silence", func(n *node) { n.Answered(n.now.Contact.Add(-time.Second)) }, soon},
	} {
		n := newNode()
		n.hear(5 * time.Second)
		c.before(n)
		if got := n.freeze(); got != c.want {
			t.Errorf("%s: silent after %v, want %v (0: left to raft)", c.name, got, c.want)
		}
	}
}

// TestPatienceShowsThatRaftDecides: operators read it as a metric.
func TestPatienceShowsThatRaftDecides(t *testing.T) {
	n := newNode()
	n.hear(5 * time.Second)
	n.elect("n2")
	n.hear(200 * ms)
	if n.Limit() != timeout {
		t.Errorf("just after an election the limit is %v, want %v", n.Limit(), timeout)
	}
	n.hear(time.Second)
	if n.Limit() != silence.MinLimit {
		t.Errorf("a second later it is %v, want %v", n.Limit(), silence.MinLimit)
	}
}

func TestAStarvedNodeRestsAndRecovers(t *testing.T) {
	n := newNode()
	n.hear(5 * time.Second)
	usual := n.Next()

	n.step(usual+60*ms, true)
	if n.Next() <= usual {
		t.Errorf("after a stall, the next sample is due in %v, want a rest", n.Next())
	}

	for end := n.now.At.Add(2 * time.Minute); n.now.At.Before(end); {
		n.step(n.Next(), true)
	}
	if n.Next() != usual {
		t.Errorf("two minutes later: the next sample is due in %v, want %v as at first", n.Next(), usual)
	}
	if n.Limit() != silence.MinLimit {
		t.Errorf("two minutes later: limit = %v, want %v as at first", n.Limit(), silence.MinLimit)
	}
}

func TestAnIdleFollowerTakesFewSamplesAndDecidesAsSoon(t *testing.T) {
	for seed := range uint64(20) {
		n, rng := newNode(), rand.New(rand.NewPCG(seed, 0))
		n.hear(5 * time.Second)
		samples, message := 0, n.now.At
		for end := n.now.At.Add(time.Minute); n.now.At.Before(end); samples++ {
			wait := n.Next() + time.Duration(rng.Int64N(int64(5*ms)))
			for !message.After(n.now.At.Add(wait)) { // raft sends one every 20 to 40 ms
				n.now.Contact, message = message, message.Add(20*ms+time.Duration(rng.Int64N(int64(20*ms))))
			}
			n.step(wait, false)
		}

		for n.verdict != silence.Silent && n.now.At.Sub(n.now.Contact) < timeout {
			n.step(n.Next(), false)
		}

		if samples > 15*60 {
			t.Errorf("seed %d: %d samples a second, want at most 15", seed, samples/60)
		}
		if after := n.now.At.Sub(n.now.Contact); after > silence.MinLimit+silence.Interval {
			t.Errorf("seed %d: silent after %v, want at most 270ms", seed, after)
		}
	}
}

// TestAWorkingLeaderIsNeverSilent plays ten minutes from the start of a process, with a leader that never answers a call, so that
// only what was learned protects it.
func TestAWorkingLeaderIsNeverSilent(t *testing.T) {
	upTo := func(rng *rand.Rand, d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }

	for name, play := range map[string]func(*rand.Rand) (gap, late time.Duration){
		"a delay of 200 ms": func(rng *rand.Rand) (gap, late time.Duration) { return 140*ms + upTo(rng, 160*ms), 0 },
		"a loss of 30 %": func(rng *rand.Rand) (gap, late time.Duration) {
			gap = 20*ms + upTo(rng, 20*ms)
			for again := 200 * ms; rng.Float64() < 0.3 && gap < time.Second; again *= 2 {
				gap += again
			}
			return gap, 0
		},
		"a starved machine, where the leader stalls for longer than this node": func(rng *rand.Rand) (gap, late time.Duration) {
			if rng.IntN(200) == 0 {
				gap = upTo(rng, timeout)
			}
			return gap, upTo(rng, 40*ms)
		},
	} {
		for seed := range uint64(20) {
			n, rng := newNode(), rand.New(rand.NewPCG(seed, 0))
			for end := n.now.At.Add(10 * time.Minute); n.now.At.Before(end); {
				gap, late := play(rng)
				for heard := false; !heard; {
					heard = n.now.At.Sub(n.now.Contact)+n.Next()+late >= gap
					n.step(n.Next()+late, heard)
					if n.verdict == silence.Silent {
						t.Fatalf("%s, seed %d: silent %v before the end, with a limit of %v", name, seed, end.Sub(n.now.At), n.Limit())
					}
				}
			}
		}
	}
}
