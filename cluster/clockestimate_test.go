package cluster

// These tests are inside the package, because the rules for judging the clocks are easier to test separately.

import (
	"testing"
	"time"
)

// TestS2_TheLeastOfTheVotersClocksCounts: the voters' clocks determine how much time has passed while no node was running.
func TestS2_TheLeastOfTheVotersClocksCounts(t *testing.T) {
	const (
		s, h, day = time.Second, time.Hour, 24 * time.Hour
		none      = time.Duration(-1 << 62) // this voter has no reading
	)
	tests := []struct {
		name          string
		voters        int
		ahead         []time.Duration
		passed, doubt time.Duration
	}{
		{"all agree", 3, []time.Duration{h, h + s, h}, h, 0},
		{"all agree on a week", 3, []time.Duration{7 * day, 7*day + s, 7 * day}, 7 * day, 0},
		{"two of three agree on a weekend", 3, []time.Duration{60 * h, 60*h + s}, 60 * h, 0},
		{"two of three agree on 14 days", 3, []time.Duration{14 * day, 14 * day}, 14 * day, 0},
		{"two of three differ, and the shorter time counts", 3, []time.Duration{10 * day, 2 * day}, 2 * day, 8 * day},
		{"all agree on 15 days", 3, []time.Duration{15 * day, 15*day + s, 15 * day}, 15 * day, 0},
		{"two of three agree on 15 days", 3, []time.Duration{15 * day, 15 * day}, 0, 15 * day},
		{"one of three puts 15 days at 30", 3, []time.Duration{15 * day, 15 * day, 30 * day}, 0, 15 * day},
		{"two clocks a month ahead", 3, []time.Duration{30 * day, 5 * s, 30 * day}, 5 * s, 30*day - 5*s},
		{"one clock a month ahead", 3, []time.Duration{5 * s, 6 * s, 30 * day}, 5 * s, 0},
		{"one clock set back", 3, []time.Duration{h, -day, h}, h, 0},
		{"one clock set back, one away", 3, []time.Duration{h, -day}, 0, 9 * h},
		{"one clock set back, one away, a longer outage", 3, []time.Duration{10 * h, -day}, 0, 10 * h},
		{"one clock slow, one away", 3, []time.Duration{h, 5 * s}, 5 * s, h - 5*s},
		{"one clock slow, two of five away", 5, []time.Duration{h, h, 5 * s}, 5 * s, h - 5*s},
		{"all set back", 3, []time.Duration{-h, -h, -h}, 0, 9 * h},
		{"a breath less than the log holds", 3, []time.Duration{-s, s, 0}, 0, 0},
		{"one of three took readings", 3, []time.Duration{h, none, none}, 0, 9 * h},
		{"nobody took readings", 3, []time.Duration{none, none, none}, 0, 9 * h},
		{"one node, a month", 1, []time.Duration{30 * day}, 30 * day, 0},
		{"one node, set back", 1, []time.Duration{-h}, 0, 9 * h},
	}

	for _, tt := range tests {
		round := clockRound{voters: tt.voters, wallAhead: 9 * h}
		for _, ahead := range tt.ahead {
			if ahead != none {
				round.estimates = append(round.estimates, clockEstimate{readAt: at(-s), ahead: ahead, wallAhead: ahead})
			}
		}

		got := round.estimateDowntime(at(0), 2*s)
		if got.passed != tt.passed {
			t.Errorf("%s: passed = %v, want %v", tt.name, got.passed, tt.passed)
		}
		if got.doubt != tt.doubt {
			t.Errorf("%s: in doubt = %v (%q), want %v", tt.name, got.doubt, got.reason, tt.doubt)
		}
		if (got.doubt > 0) != (got.reason != "") {
			t.Errorf("%s: reason = %q with %v in doubt, want a reason exactly if there is doubt", tt.name, got.reason, got.doubt)
		}
	}
}

// TestS2_ReadingsOlderThanTheLogDoNotCount: while an earlier build was running, it took no readings. The clocks may have been set
// since the readings on disk.
func TestS2_ReadingsOlderThanTheLogDoNotCount(t *testing.T) {
	t.Parallel()
	// The disk of one voter is new, so it has no reading, but its clock is the only right one.
	leapt := clockEstimate{readAt: at(-time.Second), ahead: time.Hour, wallAhead: time.Hour}
	round := clockRound{voters: 3, estimates: []clockEstimate{leapt, leapt}, withoutReading: []time.Duration{time.Second}}
	switch got := round.estimateDowntime(at(0), 2*time.Second); {
	case got.passed != time.Second:
		t.Errorf("with a third clock that shows no hour more: passed = %v, want a second", got.passed)
	case got.doubt != time.Hour-time.Second:
		t.Errorf("with a third clock that shows no hour more: in doubt = %v, want the rest of the hour", got.doubt)
	}

	// That clock counts together with another one, if the third clock was set back.
	right := clockEstimate{readAt: at(-time.Second), ahead: 9 * time.Second, wallAhead: 9 * time.Second}
	setBack := clockEstimate{readAt: at(-time.Second), ahead: -time.Hour, wallAhead: -time.Hour}
	round = clockRound{voters: 3, estimates: []clockEstimate{right, setBack}, withoutReading: []time.Duration{9 * time.Second}}
	switch got := round.estimateDowntime(at(0), 2*time.Second); {
	case got.passed != 9*time.Second:
		t.Errorf("with a new disk and a clock that was set back: passed = %v, want 9 seconds", got.passed)
	case got.doubt != 0:
		t.Errorf("with a new disk and a clock that was set back: in doubt = %v (%q), want 0", got.doubt, got.reason)
	}

	// A member without a vote has its own reading. The error of a voter's clock, which was half an hour ahead, does not affect
	// it.
	fast := clockEstimate{readAt: at(-time.Second), ahead: time.Hour, wallAhead: 90 * time.Minute}
	round = clockRound{voters: 2, estimates: []clockEstimate{leapt, fast}, nonVoterEstimates: []time.Duration{time.Second}}
	if got := round.estimateDowntime(at(0), 2*time.Second); got.passed != time.Second {
		t.Errorf("with a member without a vote whose clock shows a second: got %+v", got)
	}

	old := clockEstimate{readAt: at(-maxReadingAge - 1), ahead: time.Hour}
	round = clockRound{voters: 3, estimates: []clockEstimate{old, old, old}}
	if got := round.estimateDowntime(at(0), time.Second); got.passed != 0 {
		t.Errorf("by old readings: got %v, want 0", got.passed)
	}

	round.estimates[0].readAt = at(0) // the others were down for longer
	if got := round.estimateDowntime(at(0), time.Second); got.passed != time.Hour {
		t.Errorf("by a fresh reading and two old ones: got %v, want %v", got.passed, time.Hour)
	}
}

// TestS2_OneReadingThatIsAheadDoesNotCount: a node that ran through an outage which the others could not confirm is ahead of them.
func TestS2_OneReadingThatIsAheadDoesNotCount(t *testing.T) {
	t.Parallel()
	round := clockRound{voters: 3, estimates: []clockEstimate{{readAt: at(time.Hour)}}}
	if got := round.lastReading(); got != 0 {
		t.Errorf("of one voter: got %v, want none", got)
	}
	for _, read := range []time.Duration{time.Second, 0} {
		round.estimates = append(round.estimates, clockEstimate{readAt: at(read)})
		if got := round.lastReading(); got != at(time.Second) {
			t.Errorf("of %d voters: got %v, want %v", len(round.estimates), got, at(time.Second))
		}
	}
}
