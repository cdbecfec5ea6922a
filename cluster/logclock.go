package cluster

import (
	"errors"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// slewDivisor limits how fast log time is moved towards the voters' wall clocks: by 1 part in 100 of the time that passes.
	slewDivisor = 100
	// maxSlewAge is how long a measurement of the wall clocks is used for slewing.
	maxSlewAge = 5 * time.Second
	// driftDivisor limits how much slower a leader's log time may run than a follower's monotonic clock: by 1 part in 50. Half of that
	// is for slewing, the rest for differences between the machines' monotonic clocks.
	driftDivisor = slewDivisor / 2
	// maxJump is how far an entry's log time may be ahead of the leader's clock without ending the leadership.
	maxJump = 10 * time.Second
	// maxAhead is how far a follower may be ahead of the leader and just wait for it to catch up. Beyond that, it sets its clock back.
	maxAhead = time.Second
)

// errClockJump ends a leadership whose clock no longer fits the log.
var errClockJump = errors.New("log time jumped ahead of the leader's clock")

// logClock computes log time on this node from a known log time and the monotonic time that has passed since. It is in one of three
// states:
//
//   - Cold, from the start of the process. It knows only the log time of its entries, and not how long the node was down, so it may be
//     behind by any amount. It becomes warm when it gets log time from another node or begins to lead, and is never cold again.
//   - Following. It gets log time from the leader's regular clock messages, from responses to reads, and from the entries that it
//     applies. All of these arrive late, so a follower, which may become the leader, is rather behind than ahead. That delay
//     can make leases last longer, but not end early (S2, S11).
//   - Leading. Its time is log time by definition, and is stamped on every entry.
//
// Wall clocks affect log time in only three ways, all of them on the leader:
//
//   - Log time starts from them in a new cluster, and advances by what has passed on them after all nodes were down (coldstart.go).
//   - While a majority's wall clocks agree, log time is slewed towards them: it runs up to 1 % faster or slower, so that it does not
//     drift away from UTC during long leaderships (clocksync.go).
//   - An operator may confirm that the wall clocks are right, and log time jumps forward to them (clockconfirm.go).
//
// Log time never goes back (S10). Only a node's guess of it can: when a cold node first gets log time from another node, and in
// setFromResponse. A follower that is ahead, and begins to lead before it is corrected there, does end leases early: see "Known defects" in
// docs/internals/reliability.md.
type logClock struct {
	mono func() time.Time // reads the monotonic clock

	mu sync.Mutex // guards the fields below

	// now is the log time at the monotonic time at. On a follower, each message from the leader replaces it, even with a lower value.
	now lease.Time
	at  time.Time
	// lowerBound is what log time must at least have been at the time at: the best message so far plus the monotonic time since, less
	// the possible drift of the clocks. It is needed because a message can be very late: what was sent over a broken link arrives when
	// the link works again. Reads use such a message, but a new leader must not start from it.
	lowerBound lease.Time
	logged     lease.Time // the highest log time of an applied entry
	shown      lease.Time // the highest value returned: later values are not lower, unless set resets it

	warm  bool // the clock is not cold
	leads bool // this node leads, so its time is log time

	// The remaining fields matter only while the node leads.

	wallAhead  time.Duration // how far the voters' wall clocks were ahead when they were last asked; 0 if they did not agree
	measuredAt time.Time     // when that was
	slew       time.Duration // the part of wallAhead that is not corrected yet
	jumped     bool          // an entry was unexpectedly far ahead of the clock, so the leadership must end
	confirmed  lease.Time    // the minimum log time of all further entries: see advanceTo
}

func newLogClock(mono func() time.Time) *logClock {
	return &logClock{mono: mono, at: mono()}
}

// Now returns the current log time. It is exact on the leader. On a follower it is behind by the time that the leader's last message took
// to arrive, and on a cold node by any amount.
func (c *logClock) Now() lease.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.show()
}

// show advances the clock to the present and returns a value that never decreases. The caller holds mu.
func (c *logClock) show() lease.Time {
	now := c.advance()
	c.shown = max(now, c.shown)
	return c.shown
}

// advance adds the monotonic time that has passed since the last call, and returns the new log time. The caller holds mu.
func (c *logClock) advance() lease.Time {
	mono := c.mono()
	passed := mono.Sub(c.at)
	if passed <= 0 {
		return c.now
	}
	c.at = mono

	// A leader runs a little faster or slower until it has reached the wall clocks, or its measurement of them is too old.
	var correction time.Duration
	if c.leads && c.slew != 0 {
		if mono.Sub(c.measuredAt) > maxSlewAge {
			c.slew = 0
		}
		limit := passed / slewDivisor
		correction = min(max(c.slew, -limit), limit)
		c.slew -= correction
	}

	// A node that knows no log time at all stays at zero. Counting up from 1970 would not give log time.
	if c.now == 0 && !c.warm {
		return 0
	}

	c.now = c.now.Add(passed + correction)

	// The lower bound advances a little more slowly, since the leader's clock may.
	possibleDrift := passed / driftDivisor
	c.lowerBound = max(c.lowerBound.Add(passed-possibleDrift), c.logged)
	return c.now
}

// applied records the log time of an entry or a snapshot, which is only a lower bound of the present log time. A cold clock stays
// cold: the entries in this node's log may be of any age, and so may those from a leader that was down for as long as the others.
func (c *logClock) applied(t lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.advance()

	// A leader stamps its own entries, so one that is far ahead comes from a restore or from an operator's confirmation. Only the
	// confirmed jump lets the leadership go on. Either way, the wall clocks were measured against the time before the jump.
	if c.leads && t.Sub(now) > maxJump {
		if t > c.confirmed {
			c.jumped = true
		}
		c.slew = 0
		c.wallAhead = 0
	}

	c.logged = max(c.logged, t)
	c.now = max(now, t)
	c.lowerBound = max(c.lowerBound, t)
}

// setFromLeader records the log time that a leader has sent in a clock message, which may have been under way for any length of time.
func (c *logClock) setFromLeader(t lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.set(t, false)
}

// setFromResponse records the log time in the leader's response to a request that was sent at the monotonic time asked.
//
// Unlike a clock message, a response is no older than its request, so it can prove that this node is ahead of the leader. That happens
// if the node ran on, cut off, while the others had a cold start that did not count their downtime. As a leader, it would then end
// their leases early. So followers ask as soon as they know of a new leader: see refreshAge.
func (c *logClock) setFromResponse(t lease.Time, asked time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()

	// Since it responded, the leader's clock cannot have advanced by more than the round trip and the drift during it.
	roundTrip := c.at.Sub(asked)
	tolerated := t.Add(roundTrip + roundTrip/driftDivisor + maxAhead)
	isAhead := max(c.lowerBound, c.shown) > tolerated

	c.set(t, isAhead)
}

// setIfCold records the log time that a cold start has learned from another voter, as an offset from Now. If a late response has set
// the clock in the meantime, that offset is wrong, and is not needed.
func (c *logClock) setIfCold(t lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.warm {
		c.set(t, false)
	}
}

// set takes over another node's log time, even if this node's own was higher, but never goes below the applied entries. isAhead says
// that this node is known to be ahead of the leader. A leader ignores the call. The caller holds mu.
func (c *logClock) set(t lease.Time, isAhead bool) {
	if c.leads {
		return
	}
	c.advance()

	// Drop what would keep the clock from going back. A cold node may be ahead too: its clock ran while it waited for the others to
	// start, and the cold start may not have counted that time.
	if isAhead || !c.warm {
		c.lowerBound = 0
		c.shown = 0
	}

	c.now = max(t, c.logged)
	c.lowerBound = max(c.lowerBound, c.now)
	c.warm = true
}

// cold reports whether this node knows log time only from the log, which may be old.
func (c *logClock) cold() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.warm
}

// lastLogged returns the highest log time of an applied entry, zero in a new cluster.
func (c *logClock) lastLogged() lease.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.logged
}

// known returns the log time from which a new leader may start. It is only useful on a node that is not cold.
func (c *logClock) known() lease.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.advance()
	return max(now, c.logged, c.lowerBound)
}

// lead starts a leadership. from is the log time that a cold start has determined; a clock that is not cold ignores it.
func (c *logClock) lead(from lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.advance()
	if !c.warm {
		now = max(now, from)
	}

	// Start from the best that is known: the last message from the former leader may have been very late.
	c.now = max(now, c.logged, c.lowerBound)
	c.warm = true
	c.leads = true

	// Nothing carries over from an earlier leadership of this node.
	c.slew = 0
	c.wallAhead = 0
	c.jumped = false
	c.confirmed = 0
}

// follow ends a leadership.
func (c *logClock) follow() {
	c.mu.Lock()
	defer c.mu.Unlock()

	// While this node led, its log time was the right one, so the bound needs no allowance for drift up to here.
	now := c.advance()
	c.lowerBound = max(c.lowerBound, now)

	c.leads = false
	c.slew = 0
}

// stamp returns the log time for a new entry. It may only be used in the log, since it includes a confirmed jump that is not
// committed yet.
func (c *logClock) stamp() (lease.Time, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.jumped {
		return 0, errClockJump
	}
	return max(c.show(), c.confirmed), nil
}

// slewTowards records how far the voters' wall clocks are ahead of log time. If no majority of them has agreed, log time follows the
// monotonic clock alone.
func (c *logClock) slewTowards(wallAhead time.Duration, agreed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// The time up to now is still slewed by the previous measurement.
	c.advance()

	if !agreed {
		wallAhead = 0
	}
	c.wallAhead = wallAhead
	c.slew = wallAhead
	c.measuredAt = c.at
}
