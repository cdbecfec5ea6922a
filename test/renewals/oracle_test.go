package renewals

import (
	"testing"
	"time"
)

// avoidable is the oracle. The loss of a lease was avoidable if, between two thirds and nine tenths of its last term, some node, the leader
// and its target were all well for one renewal and half a second more, and if the rate limit admits all leases in that time. A
// renewal includes its wait behind all others at the target. No client is asked to renew earlier, so all are judged alike.
func (s *scenario) avoidable(l *lease) bool {
	cost := 2*s.Network + s.Commit
	if l.target >= 0 {
		atOnce := s.Targets * s.Capacity
		cost += s.Target * time.Duration((s.Leases+atOnce-1)/atOnce)
	}
	if s.RatePerItem && l.id != "" && s.Rate*int((l.ttl*7/30-cost)/time.Second) < s.Leases {
		return false
	}
	began, needs := max(l.known-cost, l.issued), cost+time.Second/2
	for from := began + l.ttl*2/3; from+needs <= began+l.ttl*9/10; from += l.ttl / 300 {
		if s.couldRenew(l, from, from+needs) {
			return true
		}
	}
	return false
}

// tooLong is the oracle for a Keeper's time without a credential. That was too long if the cluster and the target were well for longer
// than a Keeper may pause, and for one call more. It may pause for a third of the time since the expiry, and for half a minute at most.
func (s *scenario) tooLong(g gap) bool {
	const (
		longestPause = 30 * time.Second
		retryTime    = 2 * time.Second // a call may just have begun to wait for its own retry
	)
	call := retryTime + 6*s.Network + s.Commit + s.Target

	for from := g.from; from < g.to; from += 100 * time.Millisecond {
		to := from + min((from-g.from)/3, longestPause) + call
		if to < g.to && s.couldRenew(g.after, from, to) {
			return true
		}
	}
	return false
}

func (s *scenario) couldRenew(l *lease, from, to time.Duration) bool {
	targetFails := l.target >= 0 && (s.during(from, to, l.target, hung, down) != nil || s.during(from, to, l.number, stuck) != nil)
	if targetFails || s.during(from, to, 0, leaderless, dropped) != nil {
		return false
	}
	for node := range nodes {
		if s.during(from, to, node, dead, frozen, cutOff) == nil {
			return true
		}
	}
	return false
}

func TestTheOracle(t *testing.T) {
	until := func(kind faultKind, of int, seconds time.Duration) []fault {
		return []fault{{kind, of, 0, seconds * time.Second}}
	}

	for name, test := range map[string]struct {
		scenario
		want bool
	}{
		"one node is frozen":           {scenario{Faults: until(frozen, 0, 99)}, true},
		"a leader is elected in time":  {scenario{Faults: until(leaderless, 0, 53)}, true},
		"a leader is elected too late": {scenario{Faults: until(leaderless, 0, 54)}, false},
		"its target hangs":             {scenario{Faults: until(hung, 0, 99)}, false},
		"another target hangs":         {scenario{Faults: until(hung, 1, 99)}, true},
		"its target is too slow":       {scenario{Target: time.Second}, false},
		"the rate limit is too low":    {scenario{RatePerItem: true, Rate: 5}, false},
	} {
		test.Leases, test.Targets, test.Capacity = 100, 2, 1
		if got := test.avoidable(&lease{id: "a", ttl: time.Minute}); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}

func TestTheOracleOfGaps(t *testing.T) {
	for name, test := range map[string]struct {
		outage, gap time.Duration // both begin at the expiry
		want        bool
	}{
		"the target is down all the time":        {time.Minute, time.Minute, false},
		"a short outage, and a short pause":      {3 * time.Second, 5 * time.Second, false},
		"a short outage, and a long pause":       {3 * time.Second, 10 * time.Second, true},
		"a long outage, and half a minute more":  {10 * time.Minute, 10*time.Minute + 30*time.Second, false},
		"a long outage, and a whole minute more": {10 * time.Minute, 11 * time.Minute, true},
	} {
		s := scenario{Faults: []fault{{down, 0, 0, test.outage}}}
		if got := s.tooLong(gap{after: &lease{}, to: test.gap}); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}
