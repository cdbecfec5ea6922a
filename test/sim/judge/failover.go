package judge

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/sim/target"
)

// identifyEvery is how often Leasehold asks a database whether it has changed.
const identifyEvery = 10 * time.Second

// roundBefore returns the time since which Leasehold has surely begun and finished a repair by t, unless something hindered it.
func (j *judge) roundBefore(t Time) Time {
	from := t - identifyEvery - promptly
	return from - j.lag(from, t)
}

// mayNotPutBack reports whether Leasehold may have had no chance by t to put back what a database has lost at a time.
func (j *judge) mayNotPutBack(m *Mount, lost, t Time) bool {
	from := j.roundBefore(t)
	return !m.Repairs && (lost >= from || j.troubled(m, from, t) || j.maybeOn(HoldKey, from, t) || j.mayAwaitReconcile(m, from))
}

// mayNotTakeAway is mayNotPutBack for a repair that also waits in a freeze.
func (j *judge) mayNotTakeAway(m *Mount, lost, t Time) bool {
	return j.mayNotPutBack(m, lost, t) || (!m.Repairs && j.maybeOn(FrozenKey(m.Name), j.roundBefore(t), t))
}

// awaitsExpiry reports whether the database itself was the last to change a credential's expiry, and the repair may be outstanding.
func (j *judge) awaitsExpiry(m *Mount, c *Credential, node string, t Time) bool {
	past := j.until(node, c.User, t)
	for i := len(past) - 1; i > 0; i-- {
		if !past[i].Until.Equal(past[i-1].Until) {
			lost := j.since(past[i].At)
			return !byLeasehold(past[i]) && !c.renewedBetween(lost, t) && j.mayNotPutBack(m, lost, t)
		}
	}
	return false
}

// mayBeForced reports whether a lease may have been revoked by force before a time.
func (j *judge) mayBeForced(c *Credential, t Time) bool {
	return slices.ContainsFunc(j.Endings, func(e Ending) bool {
		return e.Forced && e.Outcome != Refused && e.Sent <= t && e.Settled >= c.Issue.Sent && e.Covers(c)
	})
}

// afterFailover returns the excuses for wrong passwords at t, if a database has lost changes of the role's accounts since from.
func (r staticRole) afterFailover(wanted Showing, from, t Time) []excuse {
	lost, found := r.lastSetBack(t)
	if r.mount.Repairs || !found || lost < from {
		return nil
	}
	return []excuse{
		repairPending.when(r.mayNotPutBack(r.mount, lost, t)),
		warnedRestore.when(r.frozenSinceRestore(t)),
		notSetAgain.when(r.maybePaused(r.roundBefore(t), t) || r.takenOver(t)),
		deleted.when(r.forgot(wanted, from, t)),
	}
}

// endAwaitsThaw reports whether a database has lost changes of the role's accounts since from, and a freeze may keep an overlap from
// being ended again at t.
func (r staticRole) endAwaitsThaw(from, t Time) bool {
	return !r.mount.Repairs && r.setBack(from, t) && r.maybeOn(FrozenKey(r.mount.Name), r.roundBefore(t), t)
}

// setsLostPassword reports whether a change at a database gives an account a password that the database itself had taken away, and
// ends no session.
func (j *judge) setsLostPassword(c target.Change) bool {
	t := j.since(c.At)
	before := j.state(c.Node, c.Name, t-1)
	return c.Sessions >= before.Sessions && slices.ContainsFunc(c.Secrets, func(hash string) bool {
		turn, had := j.turn(c.Node, c.Name, hash, t-1)
		return had && !byLeasehold(turn) && !slices.Contains(before.Secrets, hash)
	})
}

// setBack reports whether a database has changed the role's passwords by itself between from and until.
func (r staticRole) setBack(from, until Time) bool {
	last, found := r.lastSetBack(until)
	return found && last >= from
}

// lastSetBack returns when a database last changed the role's passwords by itself.
func (r staticRole) lastSetBack(until Time) (last Time, found bool) {
	for _, node := range r.mount.Nodes {
		for _, name := range r.Accounts {
			past := r.until(node, name, until)
			for i := 1; i < len(past); i++ {
				if !byLeasehold(past[i]) && !slices.Equal(past[i].Secrets, past[i-1].Secrets) {
					last, found = max(last, r.since(past[i].At)), true
				}
			}
		}
	}
	return last, found
}
