package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

// clockSync keeps log time close to the voters' wall clocks, and the members' log time close to the leader's.
type clockSync struct {
	*peers
	clock     *logClock
	before    *disk.ClockReading // of this node's clock, from before the start; nil: unknown
	now, wall func() time.Time
	skew      time.Duration // maximum difference between wall clocks that agree
	ready     func() bool   // reports whether this node serves as the leader
	// writeEntry writes an entry that changes nothing but log time.
	writeEntry func(context.Context) error
	// announceJump tells the state that log time is about to jump, so that locks outlast that.
	announceJump func(ctx context.Context, to lease.Time) error
	log          *slog.Logger
	problems     *health.Problems
}

// run is the leader's duty to send its log time to the other nodes, and to slew it towards the wall time on which a majority of
// the voters agrees.
func (s *clockSync) run(ctx context.Context) error {
	tick := time.NewTicker(clockInterval)
	defer tick.Stop()
	var warned time.Time // when the last warning about log time was logged; zero: it is close to the clocks
	defer s.problems.Report(health.LogTimeOff, "", nil)
	for {
		clocks := s.askAll(ctx, clockInterval/2)
		s.clock.slewTowards(clocks.ahead, clocks.agree)
		if clocks.agree {
			warned = s.logOffset(clocks.ahead, warned)
			s.problems.Report(health.LogTimeOff, "", checkOffset(clocks.ahead))
		}
		if err := sleep.UntilTick(ctx, tick); err != nil {
			return err
		}
	}
}

const (
	warnOffset      = time.Minute // difference between log time and the voters' clocks that is worth a warning
	warnOffsetAgain = time.Hour   // between two warnings
	// confirmCommand is the command that moves log time forward at once.
	confirmCommand = "leasehold operator clock confirm"
)

func checkOffset(ahead time.Duration) error {
	switch {
	case ahead > warnOffset:
		return fmt.Errorf("it is %v behind the voters' clocks", ahead.Round(time.Second))
	case ahead < -warnOffset:
		return fmt.Errorf("it is %v ahead of the voters' clocks", -ahead.Round(time.Second))
	}
	return nil
}

// logOffset logs a warning while the clocks on which the voters agree are far from log time. It returns the time of the last
// warning.
func (s *clockSync) logOffset(ahead time.Duration, warned time.Time) time.Time {
	now := s.now()
	switch {
	case ahead.Abs() <= warnOffset && warned.IsZero():
		return warned
	case ahead.Abs() <= warnOffset:
		s.log.Info("log time is near the voters' clocks again", "clocks_ahead", ahead)
		return time.Time{}
	case !warned.IsZero() && now.Sub(warned) < warnOffsetAgain:
		return warned
	}
	facts := []any{"clocks_ahead", ahead}
	if ahead > 0 {
		facts = append(facts, "if_the_clocks_are_right", confirmCommand)
	}
	s.log.Warn("log time, which expires leases, is far from the voters' clocks, and is being corrected by one part in a hundred", facts...)
	return now
}

// watchForJump ends the leadership if the log time of an entry was far ahead of the leader's clock, as after a restore. The next
// leadership starts from the log's time.
func (s *clockSync) watchForJump(ctx context.Context) error {
	tick := time.NewTicker(clockInterval / 10)
	defer tick.Stop()
	for {
		if _, err := s.clock.stamp(); err != nil {
			return err
		}
		if err := sleep.UntilTick(ctx, tick); err != nil {
			return err
		}
	}
}

// clockRound holds the voters' responses about the time. All differences are relative to this node's log time.
type clockRound struct {
	ahead time.Duration // of the median of their wall clocks
	agree bool          // a majority of all voters agrees on it
	all   bool          // all members answered
	heard int           // how many others did

	members []MemberClock

	known    bool          // at least one voter knows log time
	logAhead time.Duration // of the latest log time that a voter knows

	voters            int
	estimates         []clockEstimate // from voters with a reading from before their start
	nonVoterEstimates []time.Duration // log time according to the readings of members without a vote
	withoutReading    []time.Duration // wall clocks of the other members

	// ran is how far log time had advanced before the nodes stopped. In a quiet cluster that is minutes past the last entry.
	ran time.Duration
}

// askAll asks all members for their clocks.
func (s *clockSync) askAll(ctx context.Context, limit time.Duration) (round clockRound) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	servers := s.servers()
	type memberResponse struct {
		*clockResponse // nil: no response
		id             string
		voter          bool
	}
	responses := make(chan memberResponse, len(servers))
	asked := 0
	var offsets []time.Duration
	for _, server := range servers {
		if server.Suffrage == raft.Voter {
			round.voters++
		}
		if string(server.ID) == s.self {
			wall, now := lease.At(s.wall()), s.clock.Now()
			offsets = append(offsets, wall.Sub(now))
			round.members = append(round.members, MemberClock{s.self, server.Suffrage == raft.Voter, true, wall.Sub(now)})
			if s.before != nil {
				round.estimates = append(round.estimates, clockEstimate{s.before.LogTime, s.before.At(wall).Sub(now), wall.Sub(now)})
			} else {
				round.withoutReading = append(round.withoutReading, wall.Sub(now))
			}
			continue
		}
		asked++
		go func() {
			resp, err := s.ask(ctx, addrOf(server))
			if err != nil {
				resp = nil
			}
			responses <- memberResponse{resp, string(server.ID), server.Suffrage == raft.Voter}
		}()
	}
	for range asked {
		resp := <-responses
		member := MemberClock{ID: resp.id, Voter: resp.voter, Answered: resp.clockResponse != nil}
		if member.Answered {
			member.Ahead = resp.wall
		}
		round.members = append(round.members, member)
		if !member.Answered {
			continue
		}
		round.heard++
		switch { // a member whose disk was emptied has no vote until it has caught up
		case !resp.voter && resp.estimate != nil:
			round.nonVoterEstimates = append(round.nonVoterEstimates, resp.estimate.ahead)
			continue
		case !resp.voter:
			round.withoutReading = append(round.withoutReading, resp.wall)
			continue
		}
		offsets = append(offsets, resp.wall)
		if resp.known && (!round.known || resp.log > round.logAhead) {
			round.known, round.logAhead = true, resp.log
		}
		if resp.estimate != nil {
			resp.estimate.wall = resp.wall
			round.estimates = append(round.estimates, *resp.estimate)
		} else {
			round.withoutReading = append(round.withoutReading, resp.wall)
		}
	}
	round.ahead, round.agree = agreement(offsets, round.voters, s.skew)
	round.all = round.heard == asked
	round.ran = max(round.lastReading().Sub(s.clock.Now()), 0)
	return round
}

// The two highest bits beside the term in a peer.VerbClock request. No term is large enough to use them.
const (
	// wantLogTime is set by a leader that does not know log time.
	wantLogTime = 1 << 63
	// wantEstimate is set if the leader also wants to know what log time would be by the reading from before the start. Earlier
	// builds ignore it.
	wantEstimate = 1 << 62
)

// clockResponse is a node's response to peer.VerbClock: how far its wall clock, and its log time if known, are ahead of the caller's
// log time.
type clockResponse struct {
	wall, log time.Duration
	known     bool
	estimate  *clockEstimate // nil: it has no reading
}

// ask sends log time to a node and asks for its clocks. It assumes that half of the round trip was the way to the node. A leader
// on a cold start does not know log time, so it sends none and asks for it.
func (s *clockSync) ask(ctx context.Context, to peer.Addr) (*clockResponse, error) {
	before := s.clock.Now()
	term, warm := s.raft.CurrentTerm(), before
	if s.clock.cold() {
		term, warm = term|wantLogTime|wantEstimate, 0
	}
	body := binary.BigEndian.AppendUint64(nil, term)
	body = binary.BigEndian.AppendUint64(body, uint64(warm))
	resp, err := s.calls.Call(ctx, to, peer.VerbClock, body)
	if err != nil {
		return nil, err
	}
	times := make([]lease.Time, len(resp)/8)
	if len(resp) != 8 && len(resp) != 16 && len(resp) != 32 {
		return nil, errShortCall
	}
	for i := range times {
		times[i] = lease.Time(binary.BigEndian.Uint64(resp[8*i:]))
	}
	middle := before.Add(s.clock.Now().Sub(before) / 2)
	found := &clockResponse{wall: times[0].Sub(middle)}
	if len(times) > 1 && times[1] != 0 {
		found.known, found.log = true, times[1].Sub(middle)
	}
	if len(times) > 2 {
		found.estimate = &clockEstimate{read: times[2], ahead: times[3].Sub(middle)}
	}
	return found, nil
}

// serve answers a leader's peer.VerbClock. The response contains the wall clock, then log time, which is zero if it was not
// requested or is not known here, and the reading from before the start if it was requested and exists.
func (s *clockSync) serve(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) != 16 {
		return nil, errShortCall
	}
	term := binary.BigEndian.Uint64(body)
	logTime, estimate := term&wantLogTime != 0, term&wantEstimate != 0
	term &^= wantLogTime | wantEstimate
	now := lease.Time(binary.BigEndian.Uint64(body[8:]))
	// A leader of an older term may have been paused for a long time before it sent this request. Log time from a node that does
	// not lead is ignored too.
	if now > 0 && term >= s.raft.CurrentTerm() && peer.CheckCaller(ctx, s.LeaderID()) == nil {
		s.clock.setFromLeader(now)
	}
	wall, log := lease.At(s.wall()), lease.Time(0)
	if logTime && !s.clock.cold() {
		log = s.clock.known()
	}
	resp := binary.BigEndian.AppendUint64(nil, uint64(wall))
	if estimate && s.before != nil {
		resp = binary.BigEndian.AppendUint64(resp, uint64(log))
		resp = binary.BigEndian.AppendUint64(resp, uint64(s.before.LogTime))
		return binary.BigEndian.AppendUint64(resp, uint64(s.before.At(wall))), nil
	}
	if log != 0 {
		resp = binary.BigEndian.AppendUint64(resp, uint64(log))
	}
	return resp, nil
}
