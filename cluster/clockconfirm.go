package cluster

// A cold start that is in doubt adds too little time (coldstart.go), and slewing takes a hundred days to make up for one day. An
// operator who knows that the wall clocks are right can close the gap at once:
//
//  1. report shows log time, and how far the voters' clocks are ahead of it.
//  2. confirm takes the log time that the operator saw, and a duration to add to it.
//
// The jump expires every lease that ends within it, and cannot be undone. So it needs both the operator and the clocks: log time goes
// no further than the operator asked, and no further than the clocks of a majority of the voters show.

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// clockStateLimit is how long the members have to respond.
	clockStateLimit = time.Second
	// maxConfirmAge is how far log time may have advanced since an operator read it.
	maxConfirmAge = 5 * time.Minute
)

// MemberClock is a member's wall clock.
type MemberClock struct {
	ID              string
	Voter, Answered bool          // it has a vote; it responded, so Ahead is valid
	Ahead           time.Duration // how far it is ahead of log time
}

// ClockState compares log time with the members' wall clocks.
type ClockState struct {
	LogTime lease.Time
	Members []MemberClock // sorted by ID
	Agreed  bool          // the clocks of a majority of all voters agree with each other
	// Unconfirmed is how far log time may move forward if an operator confirms it: the clocks of a majority of all voters are at least
	// this far ahead. It is 0 unless the clocks agree, and log time is more than warnOffset behind them.
	Unconfirmed time.Duration
}

// report compares log time with the members' wall clocks. It works on the leader only.
func (s *clockSync) report(ctx context.Context) (ClockState, error) {
	if !s.ready() {
		return ClockState{}, errNotLeader
	}

	round := s.askAll(ctx, clockStateLimit)
	state := ClockState{LogTime: s.clock.Now(), Members: round.members, Agreed: round.wallsAgree}
	slices.SortFunc(state.Members, func(a, b MemberClock) int { return cmp.Compare(a.ID, b.ID) })

	if round.wallsAgree {
		state.Unconfirmed = worthConfirming(round.majorityAhead())
	}
	return state, nil
}

// majorityAhead returns the largest duration by which the clocks of a majority of all voters are ahead of log time. It may only be
// called if the clocks agree, which implies that a majority has responded.
func (c clockRound) majorityAhead() time.Duration {
	var ahead []time.Duration
	for _, m := range c.members {
		if m.Voter && m.Answered {
			ahead = append(ahead, m.Ahead)
		}
	}
	slices.Sort(ahead)

	// Counted from the clock that is furthest ahead, this is the last one that a majority needs.
	majority := c.voters/2 + 1
	return ahead[len(ahead)-majority]
}

// worthConfirming returns ahead, or 0 if it is negative, or so small that slewing corrects it within hours.
func worthConfirming(ahead time.Duration) time.Duration {
	if ahead <= warnOffset {
		return 0
	}
	return ahead
}

// confirm moves log time forward to from + by, where from is a log time that an operator has read. Since the request names a point in
// log time, repeating it has no further effect. It works on the leader only. The error is Uncertain if the entry with the new time may
// have been committed.
func (s *clockSync) confirm(ctx context.Context, from lease.Time, by time.Duration) error {
	state, err := s.report(ctx)
	if err != nil {
		return err
	}

	// Log time has kept running since the operator read it, and has covered a part of the requested duration by itself.
	elapsed := state.LogTime.Sub(from)
	remaining := by - elapsed

	switch {
	case by <= 0:
		return lease.Errorf(lease.Invalid, "log time can only move forward: give a duration above 0, got %s", by)
	case elapsed < -maxConfirmAge:
		return lease.Errorf(lease.Conflict, "the request is not for this cluster: "+
			"it was made when log time was %s, but log time is now %s", from, state.LogTime)
	case elapsed >= by:
		// Log time is there already, as when a request is repeated. This comes before the check of the request's age, because the jump
		// itself makes it look old.
		return nil
	case elapsed > maxConfirmAge:
		return lease.Errorf(lease.Conflict, "the request is older than 5 minutes: check the clocks again, and send a new one")
	case !state.Agreed:
		return lease.Errorf(lease.Conflict, "no majority of the voters' clocks agree: synchronize them first")
	case state.Unconfirmed == 0:
		return lease.Errorf(lease.Conflict, "log time is not behind the clocks of a majority of the voters: there is nothing to confirm")
	case remaining > state.Unconfirmed+s.skew:
		return lease.Errorf(lease.Conflict, "log time cannot advance by %s: a majority of the voters' clocks is only %s ahead of it",
			by.Round(time.Second), state.Unconfirmed.Round(time.Second))
	}

	// A request that overshoots the clocks by no more than the skew is accepted, but cut down to what they show.
	jump := min(remaining, state.Unconfirmed)
	target := state.LogTime.Add(jump)

	// Locks must outlast the jump, so the state learns of it in an entry that still has the old time.
	if err := s.announceJump(ctx, target); err != nil {
		return err
	}

	s.log.Warn("log time advances: an operator confirmed that this time has passed", "by", jump, "from", state.LogTime)
	s.clock.advanceTo(target)

	// The jump takes effect with the next entry, whatever it contains. Write one, since a quiet cluster might not for minutes.
	if err := s.writeEntry(ctx); err != nil {
		return &lease.Error{
			Code: lease.Uncertain, Message: "it is not known whether log time has advanced: check the clocks again", Err: err,
		}
	}
	return nil
}

// advanceTo gives all further entries of this leadership at least the log time target. The clock itself follows only when the first
// of them is applied, since until then another leader may take over that does not know of the jump.
func (c *logClock) advanceTo(target lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.leads {
		c.confirmed = max(c.confirmed, target)
	}
}

// unconfirmed returns how far an operator may move log time forward, as this leader found when it last asked the voters; 0 on
// other nodes.
func (c *logClock) unconfirmed() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.leads {
		return 0
	}
	return worthConfirming(c.wallAhead)
}
