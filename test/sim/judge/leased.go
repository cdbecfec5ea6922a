package judge

import (
	"cmp"
	"slices"
)

// finding returns a finding whose subject is the credential.
func (c *Credential) finding(rule Rule, at Time) finding {
	return finding{rule, "the credential of " + c.LeaseID, at, []string{c.User}}
}

// promised returns the time until which a credential must work, by its terms and the calls that may have ended it.
func (j *judge) promised(c *Credential) Time {
	last := c.lastTerm()
	end := last.Sent + last.TTL

	// An attempt that got no response may arrive after the last acknowledged renewal, and shorten the lease.
	for _, term := range c.Terms {
		doubtful := term.Outcome == Unknown || (term.Outcome == OK && term.Settled > term.Got)
		if doubtful && term.Settled >= last.Sent {
			end = min(end, max(term.Sent, last.Sent)+term.TTL)
		}
	}

	// The promise ends as soon as a call is sent that may end the lease.
	for _, e := range j.Endings {
		if e.Outcome != Refused && !e.Observed && e.Settled >= c.Issue.Sent && e.Covers(c) {
			end = min(end, e.Sent)
		}
	}
	return end
}

// lastTerm returns the last term that was acknowledged.
func (c *Credential) lastTerm() (last Term) {
	for _, term := range c.Terms {
		if term.Outcome == OK {
			last = term
		}
	}
	return last
}

// mayBeForgotten reports whether a rewind before a time may have lost the lease.
func (j *judge) mayBeForgotten(c *Credential, t Time) bool {
	return slices.ContainsFunc(j.rewound(c.Issue.Sent, t), func(r Restore) bool { return !j.inSnapshot(c, r) })
}

// mayBeUnknown reports whether the state may lack the lease at a time because of a restore. Unlike mayBeForgotten, it is false if the last
// restore has surely brought the lease back.
func (j *judge) mayBeUnknown(c *Credential, t Time) bool {
	restores := j.rewound(c.Issue.Sent, t)
	if len(restores) == 0 {
		return false
	}

	// Unless it is certain which restore took effect last, any of them may have lost the lease.
	last := slices.MaxFunc(restores, func(a, b Restore) int { return cmp.Compare(a.Sent, b.Sent) })
	if last.Outcome != OK || last.Got > t || len(j.rewound(last.Sent, t)) > 1 {
		return j.mayBeForgotten(c, t)
	}

	// A snapshot from after the issuance lacks the lease too if an earlier restore had lost it when the snapshot was saved. That
	// may have been at either end of its call.
	return !j.inSnapshot(c, last) || j.mayBeUnknown(c, last.Snapshot.Sent) || j.mayBeUnknown(c, min(last.Snapshot.Got, last.Sent-1))
}

// savedDuring reports whether a snapshot from the time of a call may have been restored by t.
func (j *judge) savedDuring(c Call, t Time) bool {
	return slices.ContainsFunc(j.rewound(c.Sent, t), func(r Restore) bool { return c.Sent <= r.Snapshot.Got && r.Snapshot.Sent <= c.Got })
}

// mayBeRepeated reports whether a credential's issuance had an attempt without a response, or more than one call.
func (c *Credential) mayBeRepeated() bool {
	return c.Issue.Settled > c.Issue.Got || c.Issue.Sent < c.Terms[0].Sent
}

// inSnapshot reports whether a restored snapshot surely has the lease.
func (j *judge) inSnapshot(c *Credential, r Restore) bool {
	return c.Issue.Got <= r.Snapshot.Sent
}

// releasedSince reports whether the hold of a rewind after from may have been released by t. Only rewinds for which also is true count.
func (j *judge) releasedSince(from, t Time, also func(Restore) bool) bool {
	return slices.ContainsFunc(j.rewound(from, t), func(r Restore) bool { return j.release(r) <= t && also(r) })
}

// mayDestroyOrphans reports whether Leasehold may destroy the credentials that a restore has lost. In another cluster, it may only after an
// operator has reconciled the mount, or enabled it again.
func (j *judge) mayDestroyOrphans(m *Mount, r Restore, t Time) bool {
	return !r.Foreign || j.did(Reconcile, m, "", r.Sent, t) || j.did(Enable, m, "", r.Sent, t)
}

// checkWorks is invariant 1 for a leased credential: until the promised time it works at every running node, and keeps its sessions.
func (j *judge) checkWorks(m *Mount, c *Credential) {
	end := j.promised(c)
	for _, t := range j.samples(m, c.Issue.Got, end, c.User) {
		for _, node := range j.running(m, t) {
			if !j.works(node, c.User, c.Hash, t) {
				j.explainDeath(m, c, node, t, end)
			}
		}
	}

	for _, node := range m.Nodes {
		for _, t := range j.sessionCuts(node, c.User, c.Hash, c.Issue.Got, end) {
			f := c.finding(Works, t)
			if !j.excused(f, clockSkew.when(t >= end-skew), lostLease.when(j.mayBeForgotten(c, t) && j.orphaned(m, c, t)),
				lostRenewal.when(j.renewalLost(c, t))) {
				j.report(f, "loses its sessions at %s, although it is promised until %s", node, seconds(end))
			}
		}
	}
}

// orphaned reports whether Leasehold may destroy a credential at a time, if a restore has lost its lease.
func (j *judge) orphaned(m *Mount, c *Credential, t Time) bool {
	return j.releasedSince(c.Issue.Sent, t, func(r Restore) bool { return j.mayDestroyOrphans(m, r, t) })
}

// renewalLost reports whether a rewind may have brought back a term that is over at a time.
func (j *judge) renewalLost(c *Credential, t Time) bool {
	return j.releasedSince(c.Issue.Sent, t, func(r Restore) bool {
		return t >= j.endIn(r.Snapshot, c)-skew && !c.renewedBetween(r.Settled, t)
	})
}

// explainDeath reports a credential that does not work at a node at t, although it is promised until end, unless an exemption applies.
func (j *judge) explainDeath(m *Mount, c *Credential, node string, t, end Time) {
	f := c.finding(Works, t)

	// Find out how the credential has stopped working: it has expired at the target, the target has lost it or never had it, or Leasehold
	// has replaced its password or taken it away.
	turn, had := j.turn(node, c.User, c.Hash, t)
	expired := had && slices.Contains(turn.Secrets, c.Hash)
	lost := !expired && (!had || !byLeasehold(turn))

	// Redis may get a user late at one node, but some node must have had it at the issuance.
	elsewhere := slices.ContainsFunc(m.Nodes, func(other string) bool {
		_, had := j.turn(other, c.User, c.Hash, c.Issue.Got)
		return had
	})
	replaced := !lost && !expired && len(turn.Secrets) > 0 && c.mayBeRepeated()

	// If Leasehold has ended the credential, the time of that change is judged, and not the time of the sample.
	died := t
	if !lost && !expired {
		died = j.since(turn.At)
	}

	if j.excused(f,
		clockSkew.when(!lost && died >= end-skew),
		lostLease.when(j.mayBeForgotten(c, t) && (lost || j.orphaned(m, c, died))),
		// The snapshot may have only the lease's intent, which is rolled back after the release.
		lostLease.when(!lost && !replaced && j.savedDuring(c.Issue, t) && j.releasedSince(c.Issue.Sent, died, anyRestore)),
		lostRepeat.when(replaced && j.savedDuring(c.Issue, t)),
		lostRenewal.when(j.renewalLost(c, died)),
		// The lease had expired when its credential was destroyed, and a later restore may have brought it back.
		lostRevocation.when(!lost && c.hadExpired(died) && len(j.rewound(died, Never)) > 0),
		putBack.when(lost && m.Repairs && elsewhere && (!j.canPutBack(m, node, t) || t >= end-skew)),
		roundsNotBegun.when(lost && m.Repairs && elsewhere && j.mayAwaitReconcile(m, t-promptly)),
		lateOldPassword.when(replaced && m.Repairs && j.faulty(m, t)),
		unrepaired.when(lost && m.Repairs && j.awaitsRepair(m, c, t)),
		lostAtTarget.when(lost && !m.Repairs && had),
		repairPending.when(expired && j.awaitsExpiry(m, c, node, t)),
	) {
		return
	}
	j.report(f, "does not work at %s, although it is promised until %s", node, seconds(end))
}

// endIn returns the earliest end that a lease may have in a snapshot.
func (j *judge) endIn(snapshot Call, c *Credential) Time {
	// Find the last term that the snapshot surely has. Terms that had settled before it was sent were replaced.
	var last Time
	for _, term := range c.Terms {
		if term.Outcome == OK && term.Got <= snapshot.Sent && len(j.rewound(term.Sent, snapshot.Got)) == 0 {
			last = max(last, term.Sent)
		}
	}

	end := Never
	for _, term := range c.Terms {
		if term.Outcome != Refused && term.Sent <= snapshot.Got && term.Settled >= last {
			end = min(end, term.Sent+term.TTL)
		}
	}
	return end
}

func anyRestore(Restore) bool { return true }

// hadExpired reports whether the last term that was acknowledged before a time was over then. Another term can follow only if a restore
// brings the lease back.
func (c *Credential) hadExpired(t Time) bool {
	end := Never
	for _, term := range c.Terms {
		if term.Outcome == OK && term.Got <= t {
			end = term.Sent + term.TTL
		}
	}
	return end <= t
}

// renewedBetween reports whether a term was asked for after from, and acknowledged by until.
func (c *Credential) renewedBetween(from, until Time) bool {
	return slices.ContainsFunc(c.Terms, func(term Term) bool { return term.Outcome == OK && from < term.Sent && term.Got <= until })
}

// awaitsRepair reports whether a rewind may have brought the lease back, and no operator has asked for its user since. The request is part
// of the connection, so any later restore may undo it.
func (j *judge) awaitsRepair(m *Mount, c *Credential, t Time) bool {
	if len(j.rewound(c.Issue.Sent, t)) == 0 {
		return false
	}
	return slices.ContainsFunc(j.restored(c.Issue.Sent, t), func(r Restore) bool {
		return !slices.ContainsFunc(j.Events, func(e Event) bool {
			return e.concerns(Repair, m, "") && e.Outcome == OK && e.Sent > r.Settled && e.Got+promptly < t
		})
	})
}
