package cluster

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

const (
	clockStateLimit = time.Second // for the members' responses
	// confirmLife is how far log time may have advanced since an operator read it.
	confirmLife = 5 * time.Minute
)

// MemberClock is a member's wall clock.
type MemberClock struct {
	ID              string
	Voter, Answered bool
	Ahead           time.Duration // of log time
}

// ClockState compares log time with the members' wall clocks.
type ClockState struct {
	LogTime lease.Time
	Members []MemberClock // by ID
	Agreed  bool          // a majority of all voters' clocks agrees
	// Unconfirmed is how far log time may move forward if an operator confirms it: the least by which the clocks of a majority of
	// all voters are ahead. It is 0 while log time is close to them.
	Unconfirmed time.Duration
}

// report compares log time with the members' wall clocks. It works on the leader only.
func (s *clockSync) report(ctx context.Context) (ClockState, error) {
	if !s.ready() {
		return ClockState{}, errNotLeader
	}
	round := s.askAll(ctx, clockStateLimit)
	state := ClockState{LogTime: s.clock.Now(), Members: round.members, Agreed: round.agree}
	slices.SortFunc(state.Members, func(a, b MemberClock) int { return cmp.Compare(a.ID, b.ID) })
	if round.agree {
		state.Unconfirmed = worthConfirming(round.shown())
	}
	return state, nil
}

// shown returns the least by which the clocks of a majority of all voters are ahead of log time. The clocks must agree.
func (c clockRound) shown() time.Duration {
	var ahead []time.Duration
	for _, m := range c.members {
		if m.Voter && m.Answered {
			ahead = append(ahead, m.Ahead)
		}
	}
	slices.Sort(ahead)
	return ahead[len(ahead)-(c.voters/2+1)]
}

// worthConfirming returns 0 for a difference that slewing corrects within hours.
func worthConfirming(ahead time.Duration) time.Duration {
	if ahead <= warnOffset {
		return 0
	}
	return ahead
}

// confirm moves log time forward by a duration, counted from a log time that an operator has read. It never goes back, and goes
// no further than the clocks of a majority of the voters show. Since the request contains a point in log time, repeating it has
// no further effect, and one that is delayed by more than five minutes is refused. It works on the leader only. The error is
// Uncertain if the entry with the new time may have been committed.
func (s *clockSync) confirm(ctx context.Context, from lease.Time, by time.Duration) error {
	state, err := s.report(ctx)
	if err != nil {
		return err
	}
	since := state.LogTime.Sub(from)
	switch {
	case by <= 0:
		return lease.Errorf(lease.Invalid, "log time can only move forward: give a duration above 0, got %s", by)
	case since < -confirmLife:
		return lease.Errorf(lease.Conflict, "the request is not for this cluster: "+
			"it was made when log time was %s, but log time is now %s", from, state.LogTime)
	case since >= by:
		return nil // it was already executed
	case since > confirmLife:
		return lease.Errorf(lease.Conflict, "the request is older than 5 minutes: check the clocks again, and send a new one")
	case !state.Agreed:
		return lease.Errorf(lease.Conflict, "no majority of the voters' clocks agree: synchronize them first")
	case state.Unconfirmed == 0:
		return lease.Errorf(lease.Conflict, "log time is not behind the clocks of a majority of the voters: there is nothing to confirm")
	case by-since > state.Unconfirmed+s.skew:
		return lease.Errorf(lease.Conflict, "log time cannot advance by %s: a majority of the voters' clocks is only %s ahead of it",
			by.Round(time.Second), state.Unconfirmed.Round(time.Second))
	}
	by = min(by-since, state.Unconfirmed)
	if err := s.announceJump(ctx, state.LogTime.Add(by)); err != nil {
		return err
	}
	s.log.Warn("log time advances: an operator confirmed that this time has passed", "by", by, "from", state.LogTime)
	s.clock.advanceTo(state.LogTime.Add(by))
	// Every entry carries log time. This one changes nothing else.
	if err := s.writeEntry(ctx); err != nil {
		return &lease.Error{
			Code: lease.Uncertain, Message: "it is not known whether log time has advanced: check the clocks again", Err: err,
		}
	}
	return nil
}

// advanceTo gives all further entries at least the log time to. The clock itself follows when the first of them is applied, since
// until then another leader may take over that does not know of the change.
func (c *logClock) advanceTo(to lease.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leads {
		c.confirmed = max(c.confirmed, to)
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
	return worthConfirming(c.behind)
}
