package judge

import (
	"slices"
	"time"
)

// ends returns when a credential's lease has surely ended, and when Leasehold has said that it is destroyed. Revocations that a restore
// may have lost by t do not count.
func (j *judge) ends(c *Credential, t Time) (ended, confirmed Time) {
	// The last acknowledged term replaces those that had settled before it, unless a restore may have lost it. The terms that count get one
	// more second, because a TTL is rounded down to seconds.
	last := c.lastTerm()
	kept := !j.mayBeLost(last.Call, Never)
	for _, term := range c.Terms {
		if replaced := kept && term.Settled < last.Sent; term.Outcome != Refused && !replaced {
			ended = max(ended, term.Settled+term.TTL+time.Second)
		}
	}

	// A lease also ends with its token. That is certain only in a run without rewinds, which can bring back a token that had ended.
	if len(j.rewinds) == 0 {
		ended = min(ended, max(j.tokenEnd(c), c.Issue.Got))
	}

	// An acknowledged revocation ends the lease if it was sent after the issuance.
	confirmed = Never
	for _, e := range j.Endings {
		if e.Outcome == OK && e.Sent >= c.Issue.Got && e.Covers(c) && !j.mayBeLost(e.Call, t) {
			ended = min(ended, e.Got)
			if e.Confirmed {
				confirmed = min(confirmed, e.Got)
			}
		}
	}
	return ended, confirmed
}

// tokenEnd returns when the token of a credential has surely been revoked or has expired, even if that was during the issuance (S17).
func (j *judge) tokenEnd(c *Credential) Time {
	end := Never
	for _, e := range j.Endings {
		if e.OfToken && e.Outcome == OK && e.Covers(c) {
			end = min(end, e.Got)
		}
	}

	for _, u := range j.TokenUses {
		if u.Token == c.Token {
			end = min(end, u.Created.Settled+u.TTL+time.Second+j.lag(u.Created.Sent, c.Issue.Got))
		}
	}
	return end
}

// checkDead is invariant 2 for a leased credential: it stops being usable when Leasehold says that it is destroyed, and otherwise soon
// after its lease has ended.
func (j *judge) checkDead(m *Mount, c *Credential) {
	// With the time 0, no revocation counts as lost. The exemptions below account for restores.
	ended, confirmed := j.ends(c, 0)
	for _, t := range j.samples(m, min(ended+promptly, confirmed), Never, c.User) {
		for _, node := range j.running(m, t) {
			f := c.finding(Dead, t)
			switch {
			case !j.usable(node, c.User, c.Hash, t):
			case j.excused(f, append(j.survival(m, c, node, t), lostLease.when(j.staysForgotten(m, c, t)))...):
			// After a confirmation, no delay is excused, unless a restore has brought the lease back.
			case t >= confirmed && !j.revived(m, c, node, t) && !j.remembered(c, confirmed, t):
				j.report(f, "is usable at %s, although Leasehold said at %s that it is destroyed", node, seconds(confirmed))

			case !j.excused(f, j.delay(m, c, node, t, ended)...):
				j.report(f, "is usable at %s, although its lease had ended by %s", node, seconds(ended))
			}
		}
	}
}

// staysForgotten reports whether a credential may be an orphan of a restore that no comparison has removed yet.
func (j *judge) staysForgotten(m *Mount, c *Credential, t Time) bool {
	if !j.mayBeUnknown(c, t) || j.reconciled(m, c, t) {
		return false
	}

	// Redis is compared all the time, without an operator. But that needs a time without faults, a mount that still exists, and in another
	// cluster a first comparison by an operator.
	return !m.Repairs || !j.calm(m, t) || j.mayAwaitReconcile(m, t-promptly) || j.mayBeDisconnected(m, 0, t)
}

// mayBeDisconnected reports whether a mount may have been deleted since a time, and has not shown by t that it works again by issuing a
// credential.
func (j *judge) mayBeDisconnected(m *Mount, since, t Time) bool {
	return j.did(Delete, m, "", since, t) && !slices.ContainsFunc(j.Credentials, func(c *Credential) bool {
		return c.Mount == m.Name && c.Issue.Got+promptly < t &&
			!j.did(Delete, m, "", c.Issue.Sent, t) && len(j.restored(c.Issue.Sent, t)) == 0
	})
}

// reconciled reports whether an operator's comparison must have destroyed an orphan by a time.
func (j *judge) reconciled(m *Mount, c *Credential, t Time) bool {
	since := max(c.Issue.Settled, j.lastRestore(c, t))
	var comparisons []Event
	for _, e := range j.Events {
		if e.concerns(Reconcile, m, "") && e.Outcome == OK && since <= e.Sent && e.Got <= t {
			comparisons = append(comparisons, e)
		}
	}

	// Not every target tells an account's age, so the leader counts it from the first comparison that sees the account. It takes a second
	// one, more than IntentDeadline later in log time, with no fault or deletion in between, and outside a hold or a freeze.
	for _, first := range comparisons {
		for _, second := range comparisons {
			from, until := first.Sent, second.Got
			if age := second.Sent - first.Got; age > j.IntentDeadline && !j.troubled(m, from, until) && !j.suspended(m, until) &&
				!j.did(Delete, m, "", from, until) && age > j.IntentDeadline+j.lag(from, until) {
				return true
			}
		}
	}
	return false
}

// mayAwaitReconcile reports whether a mount may come from another cluster, and not have been reconciled by a time.
func (j *judge) mayAwaitReconcile(m *Mount, t Time) bool {
	return slices.ContainsFunc(j.restored(0, t), func(r Restore) bool {
		reconciled := slices.ContainsFunc(j.Events, func(e Event) bool {
			return e.concerns(Reconcile, m, "") && e.Outcome == OK && r.Settled <= e.Sent && e.Got <= t
		})

		// The snapshot is another cluster's if any restore since it was saved, this one included, was foreign. A snapshot that was saved
		// while the mount awaited its comparison brings that state back too.
		foreign := slices.ContainsFunc(j.restored(r.Snapshot.Sent, r.Sent), func(since Restore) bool { return since.Foreign })
		return !reconciled && (foreign || j.mayAwaitReconcile(m, r.Snapshot.Sent))
	})
}

// lastRestore returns when the last restore between a credential's issuance and t has settled; 0 if there was none.
func (j *judge) lastRestore(c *Credential, t Time) (last Time) {
	for _, r := range j.restored(c.Issue.Sent, t) {
		last = max(last, r.Settled)
	}
	return last
}

// revived reports whether a restore has brought the lease back, and its user has returned from a file, in a failover or on request.
func (j *judge) revived(m *Mount, c *Credential, node string, t Time) bool {
	restores := j.rewound(c.Issue.Sent, t)
	if _, confirmed := j.ends(c, t); len(restores) == 0 || confirmed <= t {
		return false
	}

	turn, _ := j.turn(node, c.User, c.Hash, t)
	return j.since(turn.At) > c.Issue.Got && (!byLeasehold(turn) || j.did(Repair, m, "", restores[0].Sent, t))
}

// remembered reports whether a restore may have brought back a lease that Leasehold had reported as gone, at the time said, only because an
// earlier restore had lost it.
func (j *judge) remembered(c *Credential, said, t Time) bool {
	return j.mayBeForgotten(c, said) && len(j.rewound(said, t)) > 0
}

// survival returns the excuses for a credential that is usable although Leasehold takes it for destroyed.
func (j *judge) survival(m *Mount, c *Credential, node string, t Time) []excuse {
	// The credential has returned if the node got its password after the issuance. The comparison of Redis removes it again, unless a
	// fault, a hold or a freeze keeps it from doing so.
	turn, _ := j.turn(node, c.User, c.Hash, t)
	returned := j.works(node, c.User, c.Hash, t) && j.since(turn.At) > c.Issue.Got
	noRound := j.delayedAt(m, node, roundPause, t) || j.suspended(m, t)

	return []excuse{
		forced.when(slices.ContainsFunc(j.Endings, func(e Ending) bool {
			// Without a fault, the one attempt of a forced revocation destroys the credential.
			failed := j.troubled(m, e.Sent, e.Settled)
			return e.Forced && failed && e.Outcome != Refused && e.Sent <= t && e.Settled >= c.Issue.Sent && e.Covers(c)
		})),
		savedFile.when(returned && m.Repairs && !byLeasehold(turn) && noRound),
		roundsNotBegun.when(returned && m.Repairs && !byLeasehold(turn) && j.mayAwaitReconcile(m, t-promptly)),
		roundsEnded.when(returned && m.Repairs && j.mayBeDisconnected(m, c.Issue.Sent, t)),
		lateWrite.when(returned && m.Repairs && byLeasehold(turn) && j.faulty(m, j.since(turn.At)) && noRound),
		repairPending.when(returned && !byLeasehold(turn) && j.mayBeUnfixed(m, j.since(turn.At), t)),
		roundsEnded.when(returned && !m.Repairs && !byLeasehold(turn) && j.mayBeDisconnected(m, c.Issue.Sent, t)),
		// A new namespace with the same name may be another tenant's, so it does not get the history.
		roundsEnded.when(returned && !m.Repairs && !byLeasehold(turn) && j.did(DeleteNamespace, m, "", c.Issue.Sent, t)),
		forced.when(returned && !m.Repairs && !byLeasehold(turn) && j.mayBeForced(c, t)),
	}
}

// delay returns the excuses for a credential that is still usable after the end of its lease.
func (j *judge) delay(m *Mount, c *Credential, node string, t, ended Time) []excuse {
	endedAgain, _ := j.ends(c, t)
	grace := promptly + j.lag(c.Issue.Sent, t)
	return []excuse{
		held.when(j.maybeOn(HoldKey, t-promptly, t)),
		frozen.when(j.suspended(m, t)),
		retrying.when(j.delayedAt(m, node, destructionPause, t)),
		slowLogTime.when(t < ended+grace),
		lostRevocation.when(t < endedAgain+grace),
		// A snapshot from the middle of an issuance has only the intent, which is rolled back at its deadline.
		lostLease.when(j.savedDuring(c.Issue, t) && t < c.Issue.Got+j.IntentDeadline+grace),
		extended.when(t < j.extendedEnd(c.Issue.Sent, endedAgain, c.longestTerm(), t)+grace),
	}
}

// extendedEnd returns the latest end that a lease or a token may have at t, after restores that were released with -extend. end is its end
// without them, and term its longest term.
func (j *judge) extendedEnd(issued, end Time, term time.Duration, t Time) Time {
	for _, r := range j.rewound(issued, t) {
		// A release with -extend adds the time that has passed since the snapshot.
		most := time.Duration(0)
		for _, e := range j.Events {
			if e.Action != Extend || e.Outcome == Refused || e.Sent > t || e.Settled < r.Sent {
				continue
			}
			most = max(most, e.Settled-r.Snapshot.Sent)

			// After a lost majority, a lease that was still valid gets a whole new term.
			if r.LostMajority && end+j.lag(issued, r.Sent) > r.Snapshot.Sent {
				most = max(most, e.Settled+term-end)
			}
		}
		end, term = end+most, term+most
	}
	return end
}

// longestTerm returns the longest term that the lease may have had. It adds a second, because a TTL is rounded down to seconds.
func (c *Credential) longestTerm() (longest time.Duration) {
	for _, term := range c.Terms {
		longest = max(longest, term.TTL+time.Second)
	}
	return longest
}

// checkDisconnects is part of invariant 2: a connection cannot be deleted without force while a lease needs it, because the credential
// could then not be destroyed.
func (j *judge) checkDisconnects(m *Mount, c *Credential) {
	for _, e := range j.Events {
		// The lease must surely have existed during the whole call, and no restore may have lost it.
		if e.concerns(Disconnect, m, c.Role) && e.Outcome == OK && c.Issue.Got < e.Sent && e.Got < j.promised(c)-skew &&
			len(j.restored(c.Issue.Sent, e.Got)) == 0 {
			j.report(c.finding(Dead, e.Got), "has lost its connection, which was deleted without force")
		}
	}
}
