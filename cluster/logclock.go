package cluster

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// slewShare limits how far log time may be moved towards the voters' wall clocks: 1 part in 100 of the time that has passed.
	slewShare = 100
	// slewLife is how long a measurement of the wall clocks is used.
	slewLife = 5 * time.Second
	// driftShare limits how much slower a leader's log time may be than a follower's monotonic time: 1 part in 50. Half of that
	// is for slewShare, the rest for differences between the machines' monotonic clocks.
	driftShare = slewShare / 2
	// maxJump is how far an entry's log time may be ahead of the leader's clock.
	maxJump = 10 * time.Second
	// maxAhead is how far a follower may be ahead of the leader, and wait for it to catch up.
	maxAhead = time.Second
)

// errClockJump ends a leadership whose clock no longer fits the log.
var errClockJump = errors.New("log time jumped ahead of the leader's clock")

// logClock computes log time on this node from a known log time and the monotonic time that has passed since. Wall clocks affect
// it in only two cases:
//
//   - On a cold start, when no clock message from a leader has arrived since the process started, the monotonic clock does not
//     show how long the node was down. Log time then advances by the time that passed on the voters' wall clocks (coldstart.go).
//   - While a majority's wall clocks agree, the leader slews log time towards them, by at most one part in 100 of the time that
//     has passed, so that log time does not drift away from UTC during long leaderships.
//
// A follower gets log time from the leader's regular clock messages and from the entries that it applies. Both arrive late, so a
// follower, which may become the leader, is rather behind than ahead: leases may last longer by that, but never end early (S2,
// S11). A message can be very late, since what was sent over a broken link arrives when the link works again. Reads use such a
// message, but a new leader does not start from it. It starts at least from the best message so far plus the monotonic time
// since, less the possible drift of the clocks.
//
// Log time never goes back (S10). Only a node's guess can: when a cold node first hears from a leader, and in setFromResponse.
type logClock struct {
	mono func() time.Time

	mu     sync.Mutex // guards the fields below
	now    lease.Time // log time at `at`
	at     time.Time
	sure   lease.Time // lower bound of log time at `at`, however late the last message came
	logged lease.Time // the highest log time applied
	shown  lease.Time // the highest value returned: later values may be equal, but not lower
	warm   bool       // a clock message from a leader has arrived, or this node leads
	leads  bool
	slew   time.Duration // correction that is still to be made, while leading
	slewed time.Time     // when slew was measured
	behind time.Duration // how far the agreed wall clocks were ahead when they were last asked
	jumped bool

	confirmed lease.Time // minimum log time of all further entries: see clockconfirm.go
}

func newLogClock(mono func() time.Time) *logClock {
	return &logClock{mono: mono, at: mono()}
}

// Now returns the current log time. It is exact on the leader. On other nodes it is behind by the time that the last clock
// message from the leader took to arrive.
func (c *logClock) Now() lease.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.show()
}

// show advances the clock to the present and returns a value that never decreases.
func (c *logClock) show() lease.Time {
	c.shown = max(c.advance(), c.shown)
	return c.shown
}

// advance advances the clock to the present.
func (c *logClock) advance() lease.Time {
	t := c.mono()
	passed := t.Sub(c.at)
	if passed <= 0 {
		return c.now
	}
	step := passed
	if c.leads && c.slew != 0 {
		if t.Sub(c.slewed) > slewLife {
			c.slew = 0
		}
		move := min(max(c.slew, -passed/slewShare), passed/slewShare)
		c.slew -= move
		step += move
	}
	c.at = t
	if c.now == 0 && !c.warm {
		return 0 // nothing is known yet, and the time since 1970 is not log time
	}
	c.now = c.now.Add(step)
	c.sure = max(c.sure.Add(passed-passed/driftShare), c.logged)
	return c.now
}

// applied records the log time of an entry or a snapshot, which is only a lower bound of the present log time. The entries in
// this node's log may be of any age, and so may those from a leader that was down for as long as the others. So this does not end
// a cold start.
func (c *logClock) applied(t lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.advance()
	if c.leads && t.Sub(now) > maxJump {
		c.jumped = c.jumped || t > c.confirmed
		c.slew, c.behind = 0, 0 // they were measured before the jump
	}
	c.logged = max(c.logged, t)
	c.now = max(now, t)
	c.sure = max(c.sure, t)
}

// setFromLeader records the log time that a leader has sent. It replaces this node's estimate, even if that was higher, but is
// never lower than the log time of applied entries.
func (c *logClock) setFromLeader(t lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.set(t, false)
}

// setFromResponse is setFromLeader for the response to a request, which is no older than that request. So it can show that this
// node is ahead, as after it ran on, cut off, while the others had a cold start that did not count their downtime. Followers ask
// as soon as they know of a new leader: see refreshAge.
func (c *logClock) setFromResponse(t lease.Time, asked time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()
	trip := c.at.Sub(asked)
	c.set(t, max(c.sure, c.shown) > t.Add(trip+trip/driftShare+maxAhead))
}

// setIfCold records the log time that a cold start has computed from Now. If a late response has set the clock in the meantime,
// that computation is wrong, and is not needed.
func (c *logClock) setIfCold(t lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.warm {
		c.set(t, false)
	}
}

// set takes over another node's log time. ahead says that this node's lower bounds are wrong too.
func (c *logClock) set(t lease.Time, ahead bool) {
	if c.leads {
		return
	}
	c.advance()
	if ahead || !c.warm { // a cold node may have waited for the others, and the cold start may not have counted that time
		c.sure, c.shown = 0, 0
	}
	c.now = max(t, c.logged)
	c.sure = max(c.sure, c.now)
	c.warm = true
}

// cold reports whether this node knows log time only from the log, which may be old.
func (c *logClock) cold() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.warm
}

// known returns the log time from which a new leader may start. It is only useful on a node that is not cold.
func (c *logClock) known() lease.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.advance(), c.logged, c.sure)
}

// lead starts a leadership. from is the log time that a cold start has determined; it is ignored otherwise.
func (c *logClock) lead(from lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.advance()
	if !c.warm {
		now = max(now, from)
	}
	c.now = max(now, c.logged, c.sure)
	c.warm, c.leads, c.slew, c.behind, c.jumped, c.confirmed = true, true, 0, 0, false, 0
}

// follow ends a leadership.
func (c *logClock) follow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sure = max(c.sure, c.advance()) // while it led, this node's log time was the right one
	c.leads, c.slew = false, 0
}

// stamp returns the log time for a new entry. It may only be used in the log.
func (c *logClock) stamp() (lease.Time, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.jumped {
		return 0, errClockJump
	}
	return max(c.show(), c.confirmed), nil
}

// slewTowards sets how far the voters' wall clocks are ahead of log time. ok is false if no majority of them agrees: then log
// time follows the monotonic clock alone.
func (c *logClock) slewTowards(ahead time.Duration, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()
	c.slew, c.behind, c.slewed = 0, 0, c.at
	if ok {
		c.slew, c.behind = ahead, ahead
	}
}

// agreement returns the median of the voters' offsets. The result is true if a majority of all voters lies within skew of each
// other and includes the median. Without an agreement, the median is still the best value for a clock that has no other.
func agreement(offsets []time.Duration, voters int, skew time.Duration) (time.Duration, bool) {
	if len(offsets) == 0 {
		return 0, false
	}
	need := voters/2 + 1
	sorted := slices.Sorted(slices.Values(offsets))
	// The lower median: with two clocks, this is the one by which leases end later.
	median := sorted[(len(sorted)-1)/2]
	for i := 0; i+need <= len(sorted); i++ {
		low, high := sorted[i], sorted[i+need-1]
		if high-low <= skew && low <= median && median <= high {
			return median, true
		}
	}
	return median, false
}
