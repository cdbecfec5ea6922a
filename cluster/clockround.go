package cluster

// The leader exchanges clocks with the members in one call, peer.VerbClock. The request carries the leader's log time, by which the
// member sets its own. The response carries the member's wall clock and, for a cold start, what it knows about log time. All fields
// are big-endian 64-bit numbers:
//
//	request    term and flags | the leader's log time, 0 if it is cold
//	response   wall clock
//	       or  wall clock | log time
//	       or  wall clock | log time, 0 if unknown | log time of the reading | estimate from the reading

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/internal/lease"
)

// The flags of a request, which a cold leader sets. They are the two highest bits of the term, which no term is large enough to use.
const (
	// wantLogTime asks for the member's log time, if it is not cold itself.
	wantLogTime = 1 << 63
	// wantEstimate asks for the member's clockEstimate.
	wantEstimate = 1 << 62
)

// clockRound holds the responses to one round of requests for the members' clocks, and this node's own clock. Every duration in it
// says how far something is ahead of this node's log time.
type clockRound struct {
	voters       int           // the number of all voters, whether they responded or not
	responses    int           // the number of responses from members other than this node
	allResponded bool          // all other members responded, including those without a vote
	members      []MemberClock // each member's wall clock, for an operator

	wallAhead  time.Duration // the median of the voters' wall clocks
	wallsAgree bool          // a majority of all voters agrees on that median

	// The remaining fields are for a cold start (coldstart.go).

	logTimeKnown bool          // another voter is not cold
	logAhead     time.Duration // the latest log time that such a voter knows

	estimates         []clockEstimate // from this node and the other voters that have a reading
	nonVoterEstimates []time.Duration // from the non-voters that have a reading
	withoutReading    []time.Duration // the wall clocks of the members without one

	// provenAdvance is how far log time had advanced before the nodes stopped, by the readings of a majority of the voters. In a quiet
	// cluster that can be minutes past the last entry.
	provenAdvance time.Duration
}

// clockEstimate is what log time should be now, according to a member's wall clock and the reading from before its start.
type clockEstimate struct {
	readAt    lease.Time    // the log time of the reading
	ahead     time.Duration // how far the estimate is ahead of the asking node's log time
	wallAhead time.Duration // how far the member's wall clock is ahead of that log time
}

// clockResponse is a member's response to peer.VerbClock. Its durations say how far a clock is ahead of the asking node's log time.
type clockResponse struct {
	wallAhead    time.Duration  // the member's wall clock
	logTimeKnown bool           // the member is not cold, and has sent its log time
	logAhead     time.Duration  // its log time; only valid with logTimeKnown
	estimate     *clockEstimate // its estimate of log time; nil if it has no reading, or was not asked for it
}

// askAll asks all members for their clocks, and tells them log time unless this node is cold.
func (s *clockSync) askAll(ctx context.Context, timeout time.Duration) clockRound {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	type memberResponse struct {
		server raft.Server
		clocks *clockResponse // the member's response; nil if there was none
	}
	servers := s.servers()
	responses := make(chan memberResponse, len(servers))

	// This node reads its own clocks, and asks all others at the same time.
	var round clockRound
	var walls []time.Duration // the wall clocks of this node and of the voters that responded
	asked := 0
	for _, server := range servers {
		isVoter := server.Suffrage == raft.Voter
		if isVoter {
			round.voters++
		}

		if string(server.ID) == s.self {
			own := s.ownClocks()
			round.members = append(round.members, MemberClock{ID: s.self, Voter: isVoter, Answered: true, Ahead: own.wallAhead})
			round.addVoter(own)
			walls = append(walls, own.wallAhead)
			continue
		}

		asked++
		go func() {
			// Any failure counts as no response.
			clocks, _ := s.ask(ctx, addrOf(server))
			responses <- memberResponse{server, clocks}
		}()
	}

	for range asked {
		resp := <-responses
		member := MemberClock{ID: string(resp.server.ID), Voter: resp.server.Suffrage == raft.Voter}
		if resp.clocks == nil {
			round.members = append(round.members, member)
			continue
		}

		member.Answered = true
		member.Ahead = resp.clocks.wallAhead
		round.members = append(round.members, member)
		round.responses++

		if member.Voter {
			round.addVoter(resp.clocks)
			walls = append(walls, resp.clocks.wallAhead)
		} else {
			round.addNonVoter(resp.clocks)
		}
	}

	round.wallAhead, round.wallsAgree = agreement(walls, round.voters, s.skew)
	round.allResponded = round.responses == asked
	round.provenAdvance = max(round.lastReading().Sub(s.clock.Now()), 0)
	return round
}

// ownClocks returns this node's contribution to its own round.
func (s *clockSync) ownClocks() *clockResponse {
	wall := lease.At(s.wall())
	now := s.clock.Now()

	own := &clockResponse{wallAhead: wall.Sub(now)}
	if s.reading != nil {
		own.estimate = &clockEstimate{readAt: s.reading.LogTime, ahead: s.reading.At(wall).Sub(now), wallAhead: own.wallAhead}
	}
	return own
}

// addVoter records what a voter's response means for a cold start.
func (c *clockRound) addVoter(resp *clockResponse) {
	// A follower's log time lags behind its leader's, so the latest one is the best.
	isLatest := !c.logTimeKnown || resp.logAhead > c.logAhead
	if resp.logTimeKnown && isLatest {
		c.logTimeKnown = true
		c.logAhead = resp.logAhead
	}

	if resp.estimate != nil {
		c.estimates = append(c.estimates, *resp.estimate)
	} else {
		c.withoutReading = append(c.withoutReading, resp.wallAhead)
	}
}

// addNonVoter records what the response of a member without a vote means for a cold start. That may be one whose disk was emptied and that
// has not caught up yet. Its wall clock counts, but its log time is not used.
func (c *clockRound) addNonVoter(resp *clockResponse) {
	if resp.estimate != nil {
		c.nonVoterEstimates = append(c.nonVoterEstimates, resp.estimate.ahead)
	} else {
		c.withoutReading = append(c.withoutReading, resp.wallAhead)
	}
}

// agreement returns the median of the voters' offsets. The result is true if a majority of all voters lies within skew of each
// other and includes the median. Without an agreement, the median is still the best value for a clock that has no other.
func agreement(offsets []time.Duration, voters int, skew time.Duration) (time.Duration, bool) {
	if len(offsets) == 0 {
		return 0, false
	}

	// With an even number of clocks, take the lower median, by which leases end later.
	sorted := slices.Sorted(slices.Values(offsets))
	median := sorted[(len(sorted)-1)/2]

	// Try each run of neighbouring clocks that is large enough to be a majority.
	majority := voters/2 + 1
	for i := 0; i+majority <= len(sorted); i++ {
		low := sorted[i]
		high := sorted[i+majority-1]
		includesMedian := low <= median && median <= high
		if high-low <= skew && includesMedian {
			return median, true
		}
	}
	return median, false
}

// ask sends log time to a member and asks for its clocks. The response is nil if there is an error.
func (s *clockSync) ask(ctx context.Context, to peer.Addr) (*clockResponse, error) {
	sentAt := s.clock.Now()
	term := s.raft.CurrentTerm()

	// The log time of a cold leader is only a guess, which the member must not take over. The leader asks for the member's instead.
	announced := sentAt
	if s.clock.cold() {
		term |= wantLogTime | wantEstimate
		announced = 0
	}

	request := binary.BigEndian.AppendUint64(nil, term)
	request = binary.BigEndian.AppendUint64(request, uint64(announced))
	body, err := s.calls.Call(ctx, to, peer.VerbClock, request)
	if err != nil {
		return nil, err
	}

	// The response has one, two or four fields: see the top of this file.
	if len(body) != 8 && len(body) != 16 && len(body) != 32 {
		return nil, errShortCall
	}
	fields := make([]lease.Time, len(body)/8)
	for i := range fields {
		fields[i] = lease.Time(binary.BigEndian.Uint64(body[8*i:]))
	}

	// Assume that the member read its clocks halfway through the round trip.
	roundTrip := s.clock.Now().Sub(sentAt)
	halfway := sentAt.Add(roundTrip / 2)

	resp := &clockResponse{wallAhead: fields[0].Sub(halfway)}
	if len(fields) > 1 && fields[1] != 0 {
		resp.logTimeKnown = true
		resp.logAhead = fields[1].Sub(halfway)
	}
	if len(fields) > 2 {
		resp.estimate = &clockEstimate{readAt: fields[2], ahead: fields[3].Sub(halfway), wallAhead: resp.wallAhead}
	}
	return resp, nil
}

// serve responds to a leader's peer.VerbClock.
func (s *clockSync) serve(ctx context.Context, request []byte) ([]byte, error) {
	if len(request) != 16 {
		return nil, errShortCall
	}
	termAndFlags := binary.BigEndian.Uint64(request)
	term := termAndFlags &^ (wantLogTime | wantEstimate)
	announced := lease.Time(binary.BigEndian.Uint64(request[8:]))

	// Take over log time only from the current leader. A leader of an older term may have been paused for a long time before it sent
	// this request.
	if announced > 0 && term >= s.raft.CurrentTerm() && peer.CheckCaller(ctx, s.LeaderID()) == nil {
		s.clock.setFromLeader(announced)
	}

	wall := lease.At(s.wall())
	var logTime lease.Time
	if termAndFlags&wantLogTime != 0 && !s.clock.cold() {
		logTime = s.clock.known()
	}

	// The response has only as many fields as were asked for and are known: see the top of this file.
	resp := binary.BigEndian.AppendUint64(nil, uint64(wall))
	switch {
	case termAndFlags&wantEstimate != 0 && s.reading != nil:
		resp = binary.BigEndian.AppendUint64(resp, uint64(logTime))
		resp = binary.BigEndian.AppendUint64(resp, uint64(s.reading.LogTime))
		resp = binary.BigEndian.AppendUint64(resp, uint64(s.reading.At(wall)))
	case logTime != 0:
		resp = binary.BigEndian.AppendUint64(resp, uint64(logTime))
	}
	return resp, nil
}
