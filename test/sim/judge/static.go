package judge

import (
	"cmp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/sim/target"
)

// staticRole judges one static role.
type staticRole struct {
	*judge
	Static
	mount *Mount
	shown []Showing // the role's responses, in the order of their arrival
}

// staticRole returns the judge of one of a mount's static roles.
func (j *judge) staticRole(m *Mount, s Static) staticRole {
	r := staticRole{judge: j, Static: s, mount: m}
	for _, one := range j.Showings {
		if one.Mount == m.Name && one.Role == s.Name {
			r.shown = append(r.shown, one)
		}
	}

	slices.SortStableFunc(r.shown, func(a, b Showing) int { return cmp.Compare(a.Got, b.Got) })
	return r
}

// finding returns a finding whose subject is the password in s.
func (r staticRole) finding(rule Rule, s Showing, at Time) finding {
	return finding{rule, "the password " + s.Hash[:6] + " of " + s.User + " (" + r.mount.Name + ", " + r.Name + ")", at, r.Accounts}
}

// happened reports whether an action on the role may have taken effect between from and until.
func (r staticRole) happened(a Action, from, until Time) bool {
	return r.did(a, r.mount, r.Name, from, until)
}

// takenOver reports whether the role may have been taken over and not have been rotated yet at a time.
func (r staticRole) takenOver(t Time) bool {
	// A rotation counts only if it was seen before all snapshots that were restored. A later one may be lost.
	known := t
	for _, x := range r.restored(0, t) {
		known = min(known, x.Snapshot.Sent)
	}

	rotated := slices.ContainsFunc(r.shown, func(s Showing) bool { return s.Got <= known && s.Hash != r.FirstHash })
	return r.happened(TakeOver, 0, t) && !rotated
}

// maybePaused reports whether the role may have been paused at some time between from and until.
func (r staticRole) maybePaused(from, until Time) bool {
	return r.maybeOn(PausedKey(r.mount.Name, r.Name), from, until)
}

// lostByTarget returns the excuses for a password that a node lacks, although Leasehold did not take it away.
func (r staticRole) lostByTarget(s Showing, node string, t Time) []excuse {
	turn, had := r.turn(node, s.User, s.Hash, t)
	lost, redis := had && !byLeasehold(turn), r.mount.Repairs
	return append(r.unwarnedLoss(s, t),
		oldFile.when(lost && redis && !r.canPutBack(r.mount, node, t)),
		warnedRestore.when(lost && redis && r.frozenSinceRestore(t)),
		notSetAgain.when(lost && redis && r.takenOver(t)),
		notReconciled.when(lost && redis && (r.mayAwaitReconcile(r.mount, t-promptly) || r.mayAwaitReconcile(r.mount, s.Sent))),
		deleted.when(lost && redis && r.forgot(s, s.Sent, t)),
		lostByBoth.when(lost && redis && r.lostByRestore(s, t)),
	)
}

// lostByRestore reports whether a snapshot that may be older than a password was restored between the password's read and t.
func (r staticRole) lostByRestore(s Showing, t Time) bool {
	return slices.ContainsFunc(r.restored(s.Sent, t), func(x Restore) bool { return x.Snapshot.Sent < r.firstSet(s) })
}

// frozenSinceRestore reports whether a freeze, a hold or faults may have lasted from a restore until t. Leasehold has then had no chance to
// find out whether the restored password is in force.
func (r staticRole) frozenSinceRestore(t Time) bool {
	return slices.ContainsFunc(r.restored(0, t), func(restore Restore) bool {
		return !slices.ContainsFunc(r.samples(r.mount, restore.Settled, t), func(at Time) bool { return r.calm(r.mount, at) })
	})
}

// firstSet returns when a password first reached the target; Never if it did not. What a database has lost before that rotation excuses
// nothing after it.
func (r staticRole) firstSet(s Showing) Time {
	first := Never
	for _, node := range r.mount.Nodes {
		past := r.timelines[accountAt{node, s.User}]
		if i := slices.IndexFunc(past, func(c target.Change) bool { return slices.Contains(c.Secrets, s.Hash) }); i >= 0 {
			first = min(first, r.since(past[i].At))
		}
	}
	return first
}

// checkShown is invariant 1 at the moment of a read: the password that is shown works.
func (r staticRole) checkShown() {
	for _, s := range r.shown {
		if s.Warned {
			continue
		}

		// It is enough if the password worked at some time during the call, since a rotation may overlap with it.
		for _, node := range r.running(r.mount, s.Got) {
			works := func(t Time) bool { return r.works(node, s.User, s.Hash, t) }
			if slices.ContainsFunc(r.samples(r.mount, s.Sent, s.Got+1, s.User), works) {
				continue
			}

			f := r.finding(Works, s, s.Got)
			if !r.excused(f, r.lostByTarget(s, node, s.Got)...) {
				r.report(f, "is shown without a warning, and does not work at %s", node)
			}
		}
	}
}

// checkWarnings is invariant 1 for reads with a warning. Such a read promises nothing, so the warning needs one of four reasons: the
// password was refused in a pause; a database has lost it in a failover; a rotation without overlap was interrupted; or a restored password
// has not been tried, or cannot be replaced because the role is paused.
func (r staticRole) checkWarnings() {
	for _, s := range r.shown {
		if !s.Warned || r.refusedInPause(s) || r.awaitsRotation(r.firstSet(s), s.Got) {
			continue
		}

		// The last two reasons need something that has kept Leasehold from clearing the doubt.
		set := r.firstSet(s)
		hindered := r.troubled(r.mount, s.Sent, s.Got) || r.heldWithin(s.Sent-promptly, s.Got)
		overlap, _ := r.overlaps(r.mount, r.Name, set, s.Got)
		interrupted := hindered && !r.mount.Repairs && len(r.Accounts) == 1 && r.mayBeRotating(s) &&
			(overlap == 0 || r.happened(SkipOverlap, set, s.Got))
		restored := r.mayBeUntried(s) && (hindered || r.maybePaused(s.Sent-promptly, s.Got))

		if f := r.finding(Works, s, s.Got); !r.excused(f, warned.when(interrupted), warnedRestore.when(restored)) {
			r.report(f, "is shown with a warning, for which there is no reason")
		}
	}
}

// mayBeRotating reports whether the replacement of a password may have begun: on request, by the schedule, or because it was lost.
func (r staticRole) mayBeRotating(s Showing) bool {
	set := r.firstSet(s)
	due := slices.ContainsFunc(r.possible(PeriodKey(r.mount.Name, r.Name), set, s.Got), func(text string) bool {
		period, _ := time.ParseDuration(text + "s")
		return period > 0 && set+period-skew <= s.Got
	})
	return due || r.happened(Rotate, r.lastUnwarned(s).Sent, s.Got) || r.setBack(set, s.Got) || len(r.restored(set, s.Got)) > 0
}

// mayBeUntried reports whether a restore may have brought a password back since the last response without a warning.
func (r staticRole) mayBeUntried(s Showing) bool {
	return len(r.restored(max(r.firstSet(s), r.lastUnwarned(s).Sent), s.Got)) > 0
}

// lastUnwarned returns the last response without a warning that arrived before s was sent; the zero value if there is none.
func (r staticRole) lastUnwarned(s Showing) (last Showing) {
	for _, earlier := range r.shown {
		if !earlier.Warned && earlier.Got <= s.Sent {
			last = earlier
		}
	}
	return last
}

// refusedInPause reports whether a role has been paused, and its password may have failed when Leasehold last tried it.
func (r staticRole) refusedInPause(s Showing) bool {
	// Find the earliest time of the last try. Redis is tried every second, and an SQL server every minute. After a fault, a hold or a
	// freeze, the last try may be as old as the password.
	set, from := r.firstSet(s), s.Sent-promptly
	if !r.mount.Repairs {
		from -= time.Minute
	}
	if from -= r.lag(from, s.Got); from < set || r.troubled(r.mount, from, s.Got) || r.heldWithin(from, s.Got) {
		from = set
	}

	fails := func(t Time) bool {
		return slices.ContainsFunc(r.mount.Nodes, func(node string) bool { return !r.works(node, s.User, s.Hash, t) })
	}
	return set <= s.Got && r.maybePaused(set, s.Got) && slices.ContainsFunc(r.samples(r.mount, from, s.Got+1, s.User), fails)
}

// checkOverlaps is invariant 1 after a read: the password works for one more overlap, and for its ttl unless an operator interferes.
func (r staticRole) checkOverlaps() {
	for i, s := range r.shown {
		if s.Warned {
			continue
		}

		// The next read of the same password promises at least as much, so the check of this one ends there.
		end, next := r.promisedTo(s), Never
		if k := slices.IndexFunc(r.shown[i+1:], func(later Showing) bool { return later.Hash == s.Hash && !later.Warned }); k >= 0 {
			next = r.shown[i+1+k].Got
		}

		for _, t := range r.samples(r.mount, s.Got, min(end, next), s.User) {
			for _, node := range r.running(r.mount, t) {
				if !r.works(node, s.User, s.Hash, t) {
					r.explainDeath(s, node, t, end)
				}
			}
		}

		for _, node := range r.mount.Nodes {
			for _, t := range r.sessionCuts(node, s.User, s.Hash, s.Got, min(end, next)) {
				r.explainCut(s, node, t, end)
			}
		}
	}
}

// promisedTo returns until when the reader of a password may use it: the earliest time at which its overlap may begin, plus the shortest
// overlap that the role may have.
func (r staticRole) promisedTo(s Showing) Time {
	_, longest := r.overlaps(r.mount, r.Name, s.Sent, Never)
	horizon := s.Got + s.TTL + longest

	// The overlap begins when the ttl ends, or earlier with a rotation on request, a change of the role or a restore.
	from := s.Sent + s.TTL
	for _, e := range r.Events {
		if e.Outcome != Refused && e.Settled >= s.Sent && (e.concerns(Rotate, r.mount, r.Name) || e.concerns(Rewrite, r.mount, r.Name)) {
			from = min(from, max(e.Sent, s.Sent))
		}
	}
	for _, restore := range r.restored(s.Sent, from) {
		from = min(from, max(restore.Sent, s.Sent))
	}

	// For the password that clients have at a restore, the overlap begins only with the release of the hold.
	shortest, _ := r.overlaps(r.mount, r.Name, s.Sent, horizon)
	if restore, last := r.lastBeforeRestore(s); last && shortest > 0 {
		from = r.release(restore)
		shortest, _ = r.overlaps(r.mount, r.Name, s.Sent, from+longest)
	}
	return from + shortest
}

// lastBeforeRestore returns the first restore after a read, and whether the password was surely still the current one then.
func (r staticRole) lastBeforeRestore(s Showing) (Restore, bool) {
	list := r.restored(s.Got, Never)
	if len(list) == 0 || list[0].Outcome != OK {
		return Restore{}, false
	}

	// Any change of the role's accounts since the read may have been a rotation.
	for _, node := range r.mount.Nodes {
		for _, name := range r.Accounts {
			if len(r.until(node, name, list[0].Got)) != len(r.until(node, name, s.Sent)) {
				return Restore{}, false
			}
		}
	}
	return list[0], s.Got <= list[0].Sent && list[0].Got < s.Sent+s.TTL
}

// explainDeath reports a password that does not work at a node at t, although it is promised until end, unless an exemption applies.
func (r staticRole) explainDeath(s Showing, node string, t, end Time) {
	f := r.finding(Works, s, t)
	turn, had := r.turn(node, s.User, s.Hash, t)
	lostInPause := had && !byLeasehold(turn) && r.maybePaused(t-promptly, t)
	excuses := append(r.lostByTarget(s, node, t), notSetAgain.when(lostInPause), repairPending.when(r.awaitsRotation(r.firstSet(s), t)))

	if !r.excused(f, append(excuses, r.endedEarly(s, r.since(turn.At), end)...)...) {
		r.report(f, "does not work at %s, although it was shown at %s and is promised until %s", node, seconds(s.Got), seconds(end))
	}
}

// explainCut reports that Leasehold has ended the sessions of a password before the promised time, unless an exemption applies.
func (r staticRole) explainCut(s Showing, node string, t, end Time) {
	f := r.finding(Works, s, t)
	if !r.excused(f, append(r.endedEarly(s, t, end), lateKill.when(r.mount.Repairs && r.faulty(r.mount, t)))...) {
		r.report(f, "loses its sessions at %s, although it was shown at %s and is promised until %s", node, seconds(s.Got), seconds(end))
	}
}

// endedEarly returns the excuses for a password, or its sessions, that Leasehold has ended before the promised time.
func (r staticRole) endedEarly(s Showing, died, end Time) []excuse {
	restores := r.restored(s.Sent, died)
	lost := r.mayBeLost(s.Call, died) && r.mayBeLost(r.firstShown(s).Call, died)
	return []excuse{
		clockSkew.when(died >= end-skew),
		leak.when(r.happened(SkipOverlap, s.Sent, died) || r.pendingLeak(s, died)),
		created.when(r.endedByCreation(s, died) || r.lostCreation(restores)),
		pausedRestore.when(r.restoredPaused(s, died)),
		takenOverRestore.when(lost && r.takenOver(died)),
		evenRotations.when(lost && !r.mount.Repairs && len(r.Accounts) == 2 && r.refusedAfter(restores, s, died)),
		onlyNewest.when(lost && len(r.Accounts) == 1 && !r.mount.Repairs && r.replaced(s, died)),
	}
}

// mayBeLost reports whether a restore may have undone a call by a time. Unlike leases, static roles go back in every restore.
func (r staticRole) mayBeLost(c Call, t Time) bool {
	return slices.ContainsFunc(r.restored(c.Sent, t), func(x Restore) bool { return x.Snapshot.Sent < c.Got })
}

// restoredPaused reports whether a restore happened after a password was set, and the role may have been paused before Leasehold could
// begin an overlap.
func (r staticRole) restoredPaused(s Showing, t Time) bool {
	return slices.ContainsFunc(r.restored(r.firstSet(s), t), func(x Restore) bool {
		// Leasehold has surely tried the restored password once the hold and all faults are over.
		tried := x.Settled
		for tried < t && !r.calm(r.mount, tried) {
			tried += sampleInterval
		}
		return r.maybePaused(min(x.Got, t), min(tried, t))
	})
}

// pendingLeak reports whether a rotation without overlap that failed may have been completed between a read and a time.
func (r staticRole) pendingLeak(s Showing, t Time) bool {
	return slices.ContainsFunc(r.Events, func(e Event) bool {
		if !e.concerns(SkipOverlap, r.mount, r.Name) || e.Outcome == Refused || e.Sent > t {
			return false
		}

		// A rotation of unknown outcome is retried, and ends the passwords from before it. A restore also repeats the rotation if its
		// snapshot was saved while that was in progress.
		older := slices.ContainsFunc(r.shown, func(first Showing) bool { return first.Hash == s.Hash && first.Sent <= e.Settled+promptly })
		return (e.Outcome == Unknown && older) || slices.ContainsFunc(r.restored(e.Sent, t), func(x Restore) bool {
			return x.Snapshot.Got >= e.Sent && (x.Snapshot.Sent <= e.Settled || e.Outcome == Unknown)
		})
	})
}

// refusedAfter reports whether a restore may have brought back another password of the same account as the current one.
func (r staticRole) refusedAfter(restores []Restore, s Showing, t Time) bool {
	// The snapshot has the password that was shown around it. If the responses before and after it differ, its password is not known.
	return slices.ContainsFunc(restores, func(x Restore) bool {
		before, after := r.around(x.Snapshot.Sent, x.Snapshot.Got)
		candidates := []Showing{before, after}
		if before.Hash == after.Hash {
			return before.User == s.User && before.Hash != s.Hash
		}
		return slices.ContainsFunc(candidates, func(c Showing) bool { return c.Hash != s.Hash })
	})
}

// around returns the last response that arrived by from, and the first that was asked for from until on. One that does not exist is the
// zero value.
func (r staticRole) around(from, until Time) (before, after Showing) {
	for _, s := range r.shown {
		if s.Got <= from {
			before = s
		}
		if s.Sent >= until {
			return before, s
		}
	}
	return before, after
}

// replaced reports whether the account got another password between a read and a time.
func (r staticRole) replaced(s Showing, t Time) bool {
	node := r.mount.Nodes[0]
	known := r.state(node, s.User, s.Sent).Secrets
	// The state just before t is used, because the change at t is the one that is being judged.
	return slices.ContainsFunc(r.state(node, s.User, t-time.Nanosecond).Secrets, func(h string) bool { return !slices.Contains(known, h) })
}
