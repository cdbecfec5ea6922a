package cluster

// These tests are inside the package, because the clock is not part of its API, and its rules are easier to test separately.

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// manualClock is a monotonic clock that the test advances.
type manualClock struct{ t time.Time }

func newManualClock() *manualClock          { return &manualClock{time.Unix(5_000, 0)} }
func (h *manualClock) now() time.Time       { return h.t }
func (h *manualClock) pass(d time.Duration) { h.t = h.t.Add(d) }
func (h *manualClock) clock() *logClock     { return newLogClock(h.now) }
func at(d time.Duration) lease.Time         { return lease.Time(1e18).Add(d) }
func wantNow(t *testing.T, c *logClock, want lease.Time) {
	t.Helper()
	if got := c.Now(); got != want {
		t.Errorf("log time: got %v, want %v (off by %v)", got, want, got.Sub(want))
	}
}

// TestS11_NewLeaderGoesOnFromTheLog: a new leader continues from the last entry that it has applied and its own monotonic time
// since then. The wall clock, which is wrong by an hour, does not matter.
func TestS11_NewLeaderGoesOnFromTheLog(t *testing.T) {
	for _, wall := range []time.Duration{-time.Hour, time.Hour} {
		h := newManualClock()
		c := h.clock()
		c.setFromLeader(at(0))
		c.applied(at(0))
		h.pass(3 * time.Second)
		c.lead(at(wall))
		wantNow(t, c, at(3*time.Second))
	}
}

// TestColdStartGoesOnFromWhatTheVotersSay: after all nodes were down, log time continues from the time that the voters' clocks
// give, since leases may have ended in the meantime.
func TestColdStartGoesOnFromWhatTheVotersSay(t *testing.T) {
	h := newManualClock()
	c := h.clock()
	c.applied(at(0)) // from the log, so it may be old
	h.pass(time.Second)
	if !c.cold() {
		t.Fatal("an old log made the clock warm")
	}
	c.lead(at(time.Hour))
	wantNow(t, c, at(time.Hour))
}

// TestS10_ColdStartNeverGoesBack: clocks that show a time before the last log entry do not set log time back.
func TestS10_ColdStartNeverGoesBack(t *testing.T) {
	t.Parallel()
	h := newManualClock()
	c := h.clock()
	c.applied(at(0))
	c.lead(at(-time.Hour))
	wantNow(t, c, at(0))
}

func TestFollowerHearsTheLeader(t *testing.T) {
	t.Parallel()
	h := newManualClock()
	c := h.clock()
	c.applied(at(-24 * time.Hour))
	c.setFromLeader(at(0))
	if c.cold() {
		t.Error("a word from a live leader left the clock cold")
	}
	h.pass(time.Second)
	wantNow(t, c, at(time.Second))
	c.lead(at(time.Hour))
	wantNow(t, c, at(time.Second))
}

// TestS10_HearingLessStandsStill: the leader's time may be behind a follower's estimate. Then the follower's log time stands
// still until the leader's time has caught up.
func TestS10_HearingLessStandsStill(t *testing.T) {
	h := newManualClock()
	c := h.clock()
	c.setFromLeader(at(0))
	h.pass(time.Second)
	wantNow(t, c, at(time.Second))
	c.setFromLeader(at(900 * time.Millisecond))
	wantNow(t, c, at(time.Second))
	h.pass(50 * time.Millisecond)
	wantNow(t, c, at(time.Second))
	h.pass(100 * time.Millisecond)
	wantNow(t, c, at(1050*time.Millisecond))
}

// TestS11_ANewLeaderDoesNotStartFromALateWord: a message over a broken link arrives when the link works again. If a leader
// started from it, leases would last longer by the time for which the link was broken.
func TestS11_ANewLeaderDoesNotStartFromALateWord(t *testing.T) {
	t.Parallel()
	h := newManualClock()
	c := h.clock()
	c.setFromLeader(at(0))
	h.pass(10 * time.Second)
	c.setFromLeader(at(100 * time.Millisecond))
	h.pass(time.Second)
	c.lead(0)
	wantNow(t, c, at(11*time.Second-11*time.Second/driftDivisor))
}

// TestS11_ADeposedLeaderKeepsItsTime: a leader that becomes a follower and leads again continues from its own log time.
func TestS11_ADeposedLeaderKeepsItsTime(t *testing.T) {
	h := newManualClock()
	c := h.clock()
	c.setFromLeader(at(0))
	c.applied(at(0))
	c.lead(0)
	h.pass(time.Minute)
	c.follow()
	c.setFromLeader(at(0))
	c.lead(0)
	wantNow(t, c, at(time.Minute))
}

// TestS10_HearingLessThanTheLog: log time is never lower than that of the log, whatever a leader sends.
func TestS10_HearingLessThanTheLog(t *testing.T) {
	h := newManualClock()
	c := h.clock()
	c.applied(at(0))
	c.setFromLeader(at(-time.Minute))
	c.lead(0)
	if now, err := c.stamp(); err != nil || now != at(0) {
		t.Errorf("stamp: got %v, %v, want %v", now, err, at(0))
	}
}

func TestSlewIsOnePartInAHundred(t *testing.T) {
	tests := []struct {
		name  string
		ahead time.Duration
		ok    bool
		pass  time.Duration
		want  time.Duration
	}{
		{"forward", time.Hour, true, time.Second, 1010 * time.Millisecond},
		{"backward", -time.Hour, true, time.Second, 990 * time.Millisecond},
		{"a small difference is made up and no more", 5 * time.Millisecond, true, time.Second, 1005 * time.Millisecond},
		{"the clocks do not agree", time.Hour, false, time.Second, time.Second},
		{"an old measurement is not followed", time.Hour, true, maxSlewAge + time.Second, maxSlewAge + time.Second},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := newManualClock()
			c := h.clock()
			c.setFromLeader(at(0))
			c.applied(at(0))
			c.lead(0)

			c.slewTowards(tt.ahead, tt.ok)
			h.pass(tt.pass)
			wantNow(t, c, at(tt.want))
		})
	}
}

// TestSlewEndsWithLeadership: a follower does not slew its clock, since it uses the leader's time.
func TestSlewEndsWithLeadership(t *testing.T) {
	h := newManualClock()
	c := h.clock()
	c.setFromLeader(at(0))
	c.applied(at(0))
	c.lead(0)
	c.slewTowards(time.Hour, true)
	c.follow()
	h.pass(time.Second)
	wantNow(t, c, at(time.Second))
}

// TestJumpEndsTheLeadership: an entry far ahead of the leader's clock does not come from this leader. The leadership ends, and
// the next one starts from the log's time.
func TestJumpEndsTheLeadership(t *testing.T) {
	h := newManualClock()
	c := h.clock()
	c.setFromLeader(at(0))
	c.applied(at(0))
	c.lead(0)
	c.applied(at(maxJump))
	if _, err := c.stamp(); err != nil {
		t.Errorf("jump of %v: got %v, want no error", maxJump, err)
	}
	c.applied(at(2*maxJump + 1))
	if _, err := c.stamp(); err != errClockJump {
		t.Errorf("jump over %v: got %v, want %v", maxJump, err, errClockJump)
	}
	c.follow()
	c.lead(0)
	if now, err := c.stamp(); err != nil || now != at(2*maxJump+1) {
		t.Errorf("the next leadership: got %v, %v, want %v", now, err, at(2*maxJump+1))
	}
}

func TestAgreement(t *testing.T) {
	const s = time.Second
	tests := []struct {
		name    string
		offsets []time.Duration
		voters  int
		want    time.Duration
		ok      bool
	}{
		{"one node", []time.Duration{5 * s}, 1, 5 * s, true},
		{"three alike", []time.Duration{0, s, 2 * s}, 3, s, true},
		{"one an hour ahead", []time.Duration{0, 3600 * s, s}, 3, s, true},
		{"one an hour behind", []time.Duration{0, -3600 * s, s}, 3, 0, true},
		{"all apart", []time.Duration{0, 100 * s, 200 * s}, 3, 100 * s, false},
		{"two of three answer and agree: the earlier", []time.Duration{0, s}, 3, 0, true},
		{"two of three answer and differ: the earlier", []time.Duration{3600 * s, 0}, 3, 0, false},
		{"one of three answers", []time.Duration{5 * s}, 3, 5 * s, false},
		{"nobody answers", nil, 3, 0, false},
	}

	for _, tt := range tests {
		got, ok := agreement(tt.offsets, tt.voters, 2*s)
		if got != tt.want {
			t.Errorf("%s: offset = %v, want %v", tt.name, got, tt.want)
		}
		if ok != tt.ok {
			t.Errorf("%s: agreed = %v, want %v", tt.name, ok, tt.ok)
		}
	}
}

// TestS11_OnlyAResponseSetsAFollowerBack: a message that is far behind may just be late, but a response is no older than its request.
func TestS11_OnlyAResponseSetsAFollowerBack(t *testing.T) {
	t.Parallel()
	h := newManualClock()
	c := h.clock()
	c.setFromLeader(at(0))
	asked := h.now()
	h.pass(time.Hour)
	wantNow(t, c, at(time.Hour))
	c.setFromLeader(at(time.Minute))
	c.setFromResponse(at(0), asked)
	wantNow(t, c, at(time.Hour))
	c.setFromResponse(at(time.Minute), h.now())
	wantNow(t, c, at(time.Minute))
	c.lead(0)
	wantNow(t, c, at(time.Minute))
}

// TestS11_AResponseDuringAColdStartCountsOnce: the former leader's response arrives after the voters have said how far behind this
// node is.
func TestS11_AResponseDuringAColdStartCountsOnce(t *testing.T) {
	t.Parallel()
	h := newManualClock()
	c := h.clock()
	c.applied(at(0))
	c.setFromResponse(at(time.Minute), h.now())
	c.setIfCold(c.Now().Add(time.Minute))
	c.lead(0)
	wantNow(t, c, at(time.Minute))
}
