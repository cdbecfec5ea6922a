package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	coldClockLimit = 300 * time.Millisecond
	coldClockWait  = 10 * time.Second // for voters that do not answer yet
	// shortDowntime is the longest downtime for which the responses of a majority are enough. For a longer one, the leader waits for
	// the other voters.
	shortDowntime = time.Minute
	// longDowntime is the longest downtime that log time accepts without the agreement of all voters. It covers a weekend or a holiday
	// without power, after which machines seldom start together.
	longDowntime = 14 * 24 * time.Hour
	// downDriftShare is how far hardware clocks may drift apart during such a downtime, and still agree: 1 part in 1,000.
	downDriftShare = 1000
	// readingAge is how much older than the last log entries the newest reading may be. After a power cut, readings that were not
	// written yet are missing. An earlier build, which takes no readings, leaves old ones behind, and the clock may have been set
	// since.
	readingAge = 2 * time.Minute
)

// clockEstimate is log time as computed from a voter's clock and the reading from before its start.
type clockEstimate struct {
	read  lease.Time    // log time of the reading
	ahead time.Duration // ahead of the caller's log time
	wall  time.Duration // voter's wall clock, ahead of the caller's log time
}

// downtime is how much time passed while no node was running, according to the voters' clocks.
type downtime struct {
	passed time.Duration // log time may advance by this
	doubt  time.Duration // additional time that may have passed
	reason string        // for the doubt
	agreed bool          // a majority agrees
}

// judge determines how much time has passed since logged, the newest log time. A lease that ended too early cannot be restored,
// so the clock with the smallest difference counts. A clock is certainly wrong only if it shows less time than must have passed;
// it is ignored as long as a majority of clocks is left. A member without a vote, or without a reading because its disk is new,
// can at least show whether its clock agrees with the others now. That relies on their readings, so a majority must have one.
func (c clockRound) judge(logged lease.Time, skew time.Duration) downtime {
	var ahead []time.Duration
	count := func(by time.Duration) {
		if by >= c.ran-skew {
			ahead = append(ahead, max(by, c.ran))
		}
	}
	fresh := false
	for _, r := range c.estimates {
		fresh = fresh || logged.Sub(r.read) <= readingAge
		count(r.ahead)
	}
	withReading := len(ahead)
	for _, by := range c.nonVoterEstimates {
		count(by)
	}
	for _, wall := range c.withoutReading {
		if len(c.estimates) > 0 {
			count(wall + c.offset())
		}
	}
	switch {
	case !fresh:
		return downtime{passed: c.ran, doubt: max(c.ahead-c.ran, 0), reason: "no node recorded its clock before it stopped"}
	case len(ahead) <= c.voters/2, len(c.estimates)+len(c.nonVoterEstimates) <= c.voters/2:
		most := slices.Max(append(ahead, c.ahead, c.ran))
		return downtime{passed: c.ran, doubt: most - c.ran, reason: "too few voters have a usable clock reading"}
	}
	slices.Sort(ahead)
	least, most, median := ahead[0], ahead[len(ahead)-1], ahead[c.voters/2] // as if the missing clocks showed more
	switch {
	case least > longDowntime && (withReading < c.voters || most-least > skew+least/downDriftShare):
		return downtime{passed: c.ran, doubt: median - c.ran, reason: "more than 14 days, and not all voters agree on it"}
	case median-least > skew:
		return downtime{passed: least, doubt: median - least, reason: "the voters' clocks do not agree"}
	}
	return downtime{passed: least, agreed: true}
}

// lastReading returns the log time that the readings of a majority of the voters have reached, zero if too few have one.
func (c clockRound) lastReading() lease.Time {
	var read []lease.Time
	for _, r := range c.estimates {
		read = append(read, r.read)
	}
	if len(read) <= c.voters/2 {
		return 0
	}
	slices.Sort(read)
	return read[len(read)-1-c.voters/2]
}

// offset returns by how much log time was ahead of the wall clocks before the start, using the reading with the smallest
// difference. With it, log time can be estimated from a clock without a reading of its own, provided that this clock agreed with
// the others then.
func (c clockRound) offset() (least time.Duration) {
	for i, r := range c.estimates {
		if by := r.ahead - r.wall; i == 0 || by < least {
			least = by
		}
	}
	return least
}

// coldStart returns the log time from which a leadership starts after all nodes were down, zero if they were not. It asks the
// voters. If one of them has heard from a leader since its start, it knows log time, and only this node was down. Otherwise log
// time advances by the time that passed on the voters' clocks. It is not set to what the clocks show, because a clock may have
// been wrong before, or be wrong now, and leases that end because of a jump of log time cannot be restored.
//
// It fails if ctx ends. The node must stay cold then: the next leader would take over whatever it had concluded from too few responses.
func (s *clockSync) coldStart(ctx context.Context) (lease.Time, error) {
	if !s.clock.cold() {
		return 0, nil
	}
	s.clock.mu.Lock()
	logged := s.clock.logged
	s.clock.mu.Unlock()
	round := s.askAll(ctx, coldClockLimit)
	for end := s.now().Add(coldClockWait); s.mayLearn(round, logged) && ctx.Err() == nil && s.now().Before(end); {
		sleep.For(ctx, askedPause)
		if next := s.askAll(ctx, coldClockLimit); next.known || next.heard >= round.heard { // a voter may miss one round
			round = next
		}
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if round.known {
		s.clock.setIfCold(s.clock.Now().Add(round.logAhead))
		return 0, nil
	}
	if logged == 0 { // a new cluster: log time starts with the clocks
		if !round.agree {
			s.log.Warn("a new cluster: the voters' clocks do not agree", "max_clock_skew", s.skew)
		}
		return s.clock.Now().Add(round.ahead), nil
	}
	down := round.judge(logged, s.skew)
	s.logDowntime(down, round.voters)
	return s.clock.Now().Add(down.passed), nil
}

// mayLearn reports whether more responses could improve the result of a cold start.
func (s *clockSync) mayLearn(round clockRound, logged lease.Time) bool {
	if round.known || round.all {
		return false
	}
	if logged == 0 {
		return !round.agree
	}
	down := round.judge(logged, s.skew)
	return !down.agreed || down.passed-round.ran > shortDowntime
}

// logDowntime logs the result of a cold start.
func (s *clockSync) logDowntime(down downtime, voters int) {
	if down.doubt > s.skew {
		s.log.Warn("cold start: more time may have passed than was added to log time, so leases may end late",
			"passed", down.passed, "in_doubt", down.doubt, "reason", down.reason, "if_the_clocks_are_right", confirmCommand)
		return
	}
	if voters == 1 && down.passed > longDowntime {
		s.log.Warn("cold start: log time advanced by more than 14 days, according to the clock of the only voter", "passed", down.passed)
		return
	}
	s.log.Info("cold start: log time advanced by the time that has passed", "passed", down.passed)
}
