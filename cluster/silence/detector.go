package silence

import (
	"math"
	"time"
)

const (
	// Interval is the shortest time between two samples that Next asks for.
	Interval = 20 * time.Millisecond
	// harmlessGap is the longest silence that need not be noticed: gapFactor times it is still less than MinLimit.
	harmlessGap = 60 * time.Millisecond
	// restInterval replaces Interval on a starved machine, where samples decide nothing and take processor time from raft.
	restInterval = 400 * time.Millisecond
	// MinLimit is the shortest silence that counts as a failure. It is longer than the 200 ms after which TCP sends a lost packet
	// again.
	MinLimit = 250 * time.Millisecond

	// suspectAfter is the silence after which the leader is suspected. It is the longest pause between two heartbeats with the default
	// heartbeat timeout of 500 ms.
	suspectAfter = 100 * time.Millisecond
	// settling is the time after an election or an outage in which nodes catch up. Nothing is learned from it, and raft decides.
	settling = time.Second
	// warmUp is how long a new process must have watched normal operation before it decides anything.
	warmUp = time.Second
)

// The limit is a multiple of the longest recent gap between the leader's messages, or of the longest recent delay of a sample. Gaps are
// remembered for minutes, because their causes, such as snapshots, come back after minutes. Late samples are the early sign of a starved
// machine, where the leader may stall for much longer than this node has. They are frequent while that lasts, so they weigh more and are
// forgotten sooner.
const (
	gapFactor    = 4
	gapHalfLife  = 2 * time.Minute
	lateFactor   = 20
	lateHalfLife = 10 * time.Second
)

// Sample is what a node knows at one moment.
type Sample struct {
	At      time.Time
	Term    uint64
	Leader  string    // the ID of the leader; empty if none is known
	Leads   bool      // this node is the leader
	Contact time.Time // when it last heard from a leader, gave its vote, or stopped leading
}

// LeaderState is what a node thinks of its leader.
type LeaderState int

const (
	// Trusted means that there is nothing to do.
	Trusted LeaderState = iota
	// Suspected means that a heartbeat is missing. The caller asks the leader for a sign of life, and reports it with Answered.
	Suspected
	// Silent means that the leader has neither sent nor answered anything for longer than the limit.
	Silent
)

// Detector learns how long a working leader can be silent. It is not safe for concurrent use.
type Detector struct {
	timeout time.Duration // raft's heartbeat timeout

	last      Sample        // the latest sample
	settled   time.Time     // when the settling after the latest election or outage ends
	watched   time.Duration // how much normal operation it has seen
	gap, late float64       // the longest recent gap between messages, and delay of a sample, in nanoseconds
	suspected time.Time     // when the suspicion began; zero if the leader is not suspected
	answered  bool          // the leader has answered since the last contact
}

// New returns a detector for a node on which raft gives up after timeout.
func New(timeout time.Duration) *Detector { return &Detector{timeout: timeout} }

// Observe learns from a sample, and judges the leader. Samples may come earlier than Next says.
func (d *Detector) Observe(s Sample) LeaderState {
	d.learn(s)

	// Any new message ends the suspicion.
	if !s.Contact.Equal(d.last.Contact) {
		d.suspected, d.answered = time.Time{}, false
	}
	d.last = s

	// There is nothing to do on the leader itself, while the decision is left to raft, once the leader has answered, or before a heartbeat
	// is missing.
	limit := d.Limit()
	if s.Leads || limit >= d.timeout || d.answered || s.At.Sub(s.Contact) < suspectAfter {
		d.suspected = time.Time{}
		return Trusted
	}

	if d.suspected.IsZero() {
		d.suspected = s.At
	}

	// The silence must have lasted for the limit. If the suspicion began late, the leader still gets the usual time to answer.
	if s.At.Sub(s.Contact) < limit || s.At.Sub(d.suspected) < limit-suspectAfter-Interval {
		return Suspected
	}
	return Silent
}

// learn updates the longest gap and the longest delay from a sample. It must be called while d.last is the sample before.
func (d *Detector) learn(s Sample) {
	passed := s.At.Sub(d.last.At)
	late := passed - d.Next()

	// Estimate the gap between two messages of the leader.
	var gap time.Duration
	switch {
	// On the leader, it is the time since its last sample: if it has stalled, the others have heard nothing from it for so long.
	case d.last.Leads:
		gap = max(late+Interval, 0)

	// A starved node misses most messages between its rare samples, so only the present silence is known.
	case d.rests():
		gap = s.At.Sub(s.Contact)

	// After a pause longer than Interval, several messages may lie between the two contacts. The gap then counts only up to harmlessGap, or
	// more if this sample is late.
	case !s.Contact.Equal(d.last.Contact):
		gap = s.Contact.Sub(d.last.Contact)
		if d.Next() > Interval {
			gap = min(gap, max(harmlessGap, late+Interval))
		}
	}

	// An outage of this node or of its link says nothing about normal operation, and the node cannot tell what happened meanwhile. Raft
	// notices a gap only after one to three timeouts, so a gap of less than two is no outage: the leader can survive it.
	outage := late+Interval >= d.timeout || gap >= 2*d.timeout

	// A leader that stalls for MinLimit has failed. If it was not replaced for it, its followers have learned the gap.
	outage = outage || (d.last.Leads && gap >= MinLimit)

	// Nothing is learned from an outage, or while the cluster settles. A gap that spans an election is not learned either.
	elected := s.Leader == "" || s.Leader != d.last.Leader || s.Term != d.last.Term
	if !outage && !d.last.At.Before(d.settled) {
		d.late = max(fade(d.late, passed, lateHalfLife), float64(late))
		d.gap = fade(d.gap, passed, gapHalfLife)
		if !elected {
			d.gap = max(d.gap, float64(min(gap, d.timeout)))
			d.watched += gap
		}
	}

	if outage || elected {
		d.settled = s.At.Add(settling)
	}
}

// Next returns the time until the next sample is due. While all is well, a follower sleeps until a heartbeat could be missing, and so
// may overlook a shorter gap. It watches closely once it has seen one, or a stall of its own.
func (d *Detector) Next() time.Duration {
	switch quiet := d.last.At.Sub(d.last.Contact); {
	case d.rests():
		return restInterval
	case d.last.Leads, d.Limit() > MinLimit, quiet > harmlessGap:
		return Interval
	default:
		return suspectAfter - quiet
	}
}

// rests reports whether the machine is so starved that samples are taken only every restInterval. Because of the factor 2, a node that
// recovers watches closely for one half-life before its limit falls below raft's timeout again.
func (d *Detector) rests() bool { return time.Duration(lateFactor*d.late) > 2*d.timeout }

// fade returns what is left of a value that halves every halfLife.
func fade(value float64, passed, halfLife time.Duration) float64 {
	return value * math.Exp2(-float64(passed)/float64(halfLife))
}

// Answered records that the leader was alive in the silence that began at contact. It is trusted for the rest of that silence. If a later
// contact was observed meanwhile, the answer is ignored.
func (d *Detector) Answered(contact time.Time) {
	d.answered = d.answered || contact.Equal(d.last.Contact)
}

// Limit returns how long the leader may be silent. It is raft's time-out if the decision is left to raft.
func (d *Detector) Limit() time.Duration {
	if d.watched < warmUp || d.last.At.Before(d.settled) {
		return d.timeout
	}
	return min(max(MinLimit, time.Duration(gapFactor*d.gap), time.Duration(lateFactor*d.late)), d.timeout)
}
