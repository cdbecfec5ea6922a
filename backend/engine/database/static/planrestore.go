package static

import (
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// A restore takes Leasehold back in time, but not the server. If a role was rotated after the snapshot, the stored password is an old
// one, while the server and the clients have a later one that Leasehold has lost. The rules of plan in this file have two aims: to show
// a password that works, and, if the role has an overlap, to let the lost password work for one overlap before it is ended. Such an
// overlap has a Former with unknownPassword.
//
// The second aim has a limit for a role with two accounts at an SQL server. A refused login does not tell how many rotations were lost,
// and the rules assume an odd number, which leaves clients on the other account. After an even number, clients are back on the
// snapshot's account. Its password is replaced all the same, so theirs ends at once, without an overlap. Redis nodes are not affected,
// since a new password is only added there. This limit and some others are listed under "Known defects" in
// docs/internals/reliability.md. docs/engines/static-roles.md tells operators what to do, under "After a restore".

// planRestored decides in the phase restored. A lost password normally gets its overlap whether or not the stored one
// works: from beginOverlap if it does, and from the rotation that replaces it if it does not.
func (r *staticRole) planRestored(o observation) step {
	firstEnd, inFirstRotation := r.firstOverlapEnd(o)
	pendingSinceRestore := r.Pending != nil && r.Pending.Lineage == o.lineage
	pausedAtRest := r.Schedule.Paused && !r.mustFinishRotation() && r.Former == nil
	mayHaveLostOverlap := r.mayHaveLostOverlap(o.now)

	// The refusal of a password that has never worked from here does not show that it was replaced.
	outdated := o.current.refused && !r.Unchecked

	switch {
	case !o.current.tried:
		return step{do: tryCurrent}

	case o.current.inconclusive():
		return step{do: stop, err: o.current.err}

	// An earlier pass through this phase has chosen the account, and its rotation was interrupted.
	case !r.knowsPassword() && pendingSinceRestore:
		return step{do: rotate, username: r.Pending.Username}

	case inFirstRotation && firstEnd > o.now:
		return step{do: stop, err: lease.Errorf(lease.Upstream, "clients may use either account of the restored static role %q, "+
			"which has no stored password: its rotation waits until %s", o.name, firstEnd.Std().Format(time.RFC3339))}

	// Somebody else may own the password of a paused role, and no rotation or overlap has to be completed.
	case outdated && pausedAtRest:
		return step{do: stop, err: lease.Errorf(lease.Upstream,
			"the server refuses the password of the paused static role %q: write one, or rotate it", o.name)}

	// With two accounts, an odd number of lost rotations has closed the current account, and clients use the other one. So the current
	// account gets the new password, and not the idle one as usual. After an even number, this replaces the password that clients hold.
	case outdated, inFirstRotation:
		return step{do: replaceRefused, username: r.Current.Username}

	// From here on, the stored password works, cannot be tried, or is unknown. If the snapshot was about to end a leaked password and that
	// still works, it must end now and not after a new overlap. confirmCurrent then leaves it to the phase overlapOver.
	case mayHaveLostOverlap && r.overlapSkipped() && !o.former.tried:
		return step{do: tryFormer}

	case mayHaveLostOverlap && !o.former.ok:
		return step{do: beginOverlap}

	case r.mustFinishRotation():
		return step{do: rotate, username: r.idleUsername()}
	}
	return step{do: confirmCurrent}
}

// planRestoredRequest decides about a rotate-role that comes before the leader's loop has checked the restored role. Without skip_overlap,
// it must not end a password that clients may have got since the snapshot. It takes the account that planRestored would take.
func (r *staticRole) planRestoredRequest(o observation) step {
	firstEnd, inFirstRotation := r.firstOverlapEnd(o)
	inFirstOverlap := inFirstRotation && firstEnd > o.requestedAt
	owesOverlap := !o.skipOverlap && (r.mayHaveLostOverlap(o.now) || inFirstOverlap)

	switch {
	// As in planRestored, no overlap is owed if a leaked password still works.
	case owesOverlap && !inFirstRotation && r.overlapSkipped() && !o.former.tried:
		return step{do: tryFormer}

	// The phase restored begins the overlap, after which planRequest refuses the request, or it rotates by itself.
	case owesOverlap && !o.former.ok:
		return step{do: checkRestored}

	// From here on, the role rotates now. Of two accounts, a login tells which one clients are less likely to use.
	case r.twoAccounts() && !o.current.tried:
		return step{do: tryCurrent}

	// A lost rotation has closed the current account, or would have by now. As in planRestored, that assumes an odd number of them.
	case o.current.refused, inFirstRotation && firstEnd <= o.now:
		return step{do: rotate, username: r.Current.Username}

	// A guess could end the clients' password. Only a leak justifies that.
	case o.current.inconclusive() && !o.skipOverlap:
		return step{do: stop, err: o.current.err}
	}
	return step{do: rotate, username: r.idleUsername()}
}

// firstOverlapEnd returns when the first rotation of a restored role would have closed its first account, which can safely get a new
// password from then on. That applies only to a role of two accounts that knows no password, and whose first rotation has begun or is due.
// No login can show whether that rotation took place, so clients may use either account.
func (r *staticRole) firstOverlapEnd(o observation) (end lease.Time, applies bool) {
	begunOrDue := r.Pending != nil || (r.everShown() && r.Schedule.IsDue(o.now))
	if !r.twoAccounts() || r.knowsPassword() || !begunOrDue {
		return never, false
	}

	// A paused role has not rotated by itself, and a rotation after a leak owes no overlap.
	if r.Schedule.Paused || r.skipsOverlap() {
		return never, false
	}

	switch {
	// A new password takes none away, so there is no need to wait.
	case o.server.addsPasswords:
		return o.now, true

	case r.Pending != nil:
		return r.Pending.Since.Add(r.Overlap), true
	}
	return r.Schedule.Next.Add(r.Overlap), true
}

// mayHaveLostOverlap reports whether clients of a restored role may hold a password from after the snapshot, which is valid beside the
// stored one and deserves an overlap.
func (r *staticRole) mayHaveLostOverlap(now lease.Time) bool {
	hasShownPassword := r.everShown() && r.knowsPassword()
	if !r.hasOverlap() || !hasShownPassword || r.skipsOverlap() {
		return false
	}

	// An overlap in the snapshot begins again, even if no rotation has followed it. The restore of an older snapshot may have shown the
	// former password as the current one again, so clients may hold it.
	if r.Former != nil {
		return true
	}

	// A role is taken not to have rotated since the snapshot if it was paused, or if it was only taken over and its first rotation has
	// neither begun nor become due. If an operator has rotated it all the same, the clients' password gets no overlap.
	awaitsFirstRotation := r.TakenOver && r.Pending == nil && !r.Schedule.IsDue(now)
	return !r.Schedule.Paused && !awaitsFirstRotation
}
