package judge

import (
	"slices"
	"time"
)

// lookEvery is how often Leasehold asks a database whether it has changed.
const lookEvery = 10 * time.Second

// mayBeUnnoticed reports whether Leasehold may have had no chance by t to notice what a database has lost at the time lost.
func (j *judge) mayBeUnnoticed(m *Mount, lost, t Time) bool {
	// The last check of the server was at from or later, unless something has kept it from running.
	from := t - lookEvery - promptly
	from -= j.lag(from, t)

	suspended := j.maybeOn(HoldKey, from, t) || j.maybeOn(FrozenKey(m.Name), from, t)
	return lost >= from || suspended || j.troubled(m, from, t) || j.mayAwaitReconcile(m, from)
}

// mayBeUnfixed reports whether the logins that a database has lost at the time lost may still be unrepaired at t, because no operator has
// reconciled the mount without a fault since. It is false for Redis, which needs no operator.
func (j *judge) mayBeUnfixed(m *Mount, lost, t Time) bool {
	return !m.Repairs && !slices.ContainsFunc(j.Events, func(e Event) bool {
		inTime := lost < e.Sent && e.Got <= t
		return e.concerns(Reconcile, m, "") && e.Outcome == OK && inTime && !j.troubled(m, e.Sent, e.Got)
	})
}

// awaitsExpiry reports whether the database itself was the last to change a credential's expiry, as in a failover, and neither a renewal
// nor an operator's comparison has corrected it. The comparison counts only if it came before the expiry passed.
func (j *judge) awaitsExpiry(m *Mount, c *Credential, node string, t Time) bool {
	past := j.until(node, c.User, t)
	for i := len(past) - 1; i > 0; i-- {
		if !past[i].Until.Equal(past[i-1].Until) {
			lost, passed := j.since(past[i].At), j.since(past[i].Until)
			return !byLeasehold(past[i]) && !c.renewedBetween(lost, t) && j.mayBeUnfixed(m, lost, min(t, passed))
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

// awaitsRotation reports whether a database has lost changes of the role's passwords between from and t. Only a rotation repairs that. It
// is false for Redis, where Leasehold sets the passwords again.
func (r staticRole) awaitsRotation(from, t Time) bool {
	return !r.mount.Repairs && r.setBack(from, t)
}

// unwarnedLoss returns the excuses for a read at t that has no warning, although a database has lost its password.
func (r staticRole) unwarnedLoss(s Showing, t Time) []excuse {
	lost, found := r.lastSetBack(t)
	if r.mount.Repairs || !found || lost < r.firstSet(s) {
		return nil
	}
	return []excuse{
		lossUnnoticed.when(r.mayBeUnnoticed(r.mount, lost, t)),
		warnedRestore.when(r.frozenSinceRestore(t)),
		notSetAgain.when(r.takenOver(t)),
	}
}

// setBack reports whether the role's passwords have changed without a call from Leasehold between from and until, as in a failover.
func (r staticRole) setBack(from, until Time) bool {
	last, found := r.lastSetBack(until)
	return found && last >= from
}

// lastSetBack returns when the role's passwords last changed without a call from Leasehold, up to the time until.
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
