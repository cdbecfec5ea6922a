package database

import (
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// phase is what a static role needs next. It is derived from what is stored, so wherever work stops, any leader can go on.
// The usual cycle is idle, rotating, then checkDue and overlapOver, each at its time and with idle in between.
type phase int

const (
	idle        phase = iota // nothing is due; an overlap may be running
	restored                 // the role is from a snapshot, and the server may have later passwords
	rotating                 // a new password is due, or is pending
	overlapOver              // the former password must stop working
	checkDue                 // the current password must be tried, after a rotation or a change of the connection
	requested                // not stored: an operator waits for a rotation, whatever else is due
	sending                  // not stored: a rotation has chosen its password, and the server is about to get it
)

func (r *staticRole) phase(now lease.Time, lineage string) phase {
	switch {
	case r.isRestored(lineage):
		return restored
	case r.unfinished(), r.Former == nil && r.Schedule.IsDue(now):
		return rotating
	case r.Former != nil && !r.inOverlap(now):
		return overlapOver
	case r.checkIsDue(now) && !r.Schedule.Paused:
		return checkDue
	}
	return idle
}

// observation is all that plan knows beside the role. The results begin untried, and plan asks for those that it needs.
type observation struct {
	name, lineage string // of the role; of the cluster's state
	now           lease.Time
	server        *strategy // nil only in the phase idle

	current, pending, former result // of logins with these passwords

	change   result         // of setting the pending password
	effect   dialect.Effect // of that change, if it failed
	repeated bool           // an earlier attempt may have set a pending password too
	reset    result         // of setting the current password again

	askedForRun bool // the server was asked whether it has changed since the rotation
	changed     bool // it has

	requestedAt lease.Time // when the operator asked; never after now
	skipOverlap bool       // the operator wants all older passwords to end at once
	preparation action     // checkRestored or cutOverlap, whichever ran last for the request
	cutErr      error      // of cutOverlap

	next             *pending // what is to be sent; never nil in the phase sending
	statementsRetain bool     // the role's own statements keep the old password
}

// result is the outcome of a call to the server. A login without a known password is tried, but has neither ok nor err.
type result struct {
	tried, ok bool
	err       *lease.Error // nil if ok
	refused   bool         // err is a refused login
	absent    bool         // err says that the account does not exist
	final     bool         // err is a response that the server would give again
}

// inconclusive reports whether a login says nothing about its password, as at a server that is down or at its limit of connections.
func (r result) inconclusive() bool { return r.err != nil && !r.refused }

// step is a decision of plan, which staticRun.follow carries out.
type step struct {
	do       action
	username string // for rotate and replaceRefused
	keep     string // for addPassword: the one to retain; if unknownPassword, the primary one
	err      error  // for the caller, with stop, dropPending and confirmPending
	advice   string // for the caller, with any action
}

type action int

const (
	// These add a result to the observation, and plan is asked again.
	tryCurrent action = iota
	tryPending
	tryFormer
	askForRun
	resetCurrent  // set the current password again, to undo a change
	repairCurrent // set it again because the server has lost it
	checkRestored // go through the phase restored; the last step if that fails or rotates
	cutOverlap    // end the overlap now

	// These are the last step.
	stop
	rotate          // choose the next password, and go on with the phase sending
	replaceRefused  // rotate, and forget the overlap: its end would set the refused password, or close the account that clients use
	replacePassword // commit the next password as pending and set it; the phase rotating then decides about the outcome
	addPassword     // the same, and the account retains an older one
	showPending     // make the pending password the current one, and check it later
	showUnchecked   // the same without the check, since the account cannot log in from here
	dropPending
	confirmPending  // record that the server has reported the change
	confirmCurrent  // record that the current password is in force
	reportRefusal   // record that it is refused, and leave the rest to an operator
	beginOverlap    // for a password that a restore may have lost
	closeAccount    // end the overlap of two accounts
	discardPassword // end that of one account with two passwords
)

// plan decides the next step. It changes nothing and calls nothing outside. In each switch below, the first row that fits counts.
func (r *staticRole) plan(p phase, o observation) step {
	switch {
	case p == restored:
		return r.planRestored(o)
	case p == rotating:
		return r.planRotation(o)
	case p == requested && r.isRestored(o.lineage):
		return r.planRestoredRequest(o)
	case p == requested:
		return r.planRequest(o)
	case p == sending:
		return r.planSending(o)
	case p == overlapOver && r.formerSharesAccount():
		return step{do: discardPassword}
	case p == overlapOver:
		return step{do: closeAccount}
	case p == checkDue:
		return r.planCheck(o)
	}
	return step{do: stop}
}

// planRequest ends an overlap first. After a leak, nothing that fails there holds up the rotation.
func (r *staticRole) planRequest(o observation) step {
	switch {
	case o.preparation == checkRestored && r.inOverlap(o.requestedAt):
		return step{do: stop, err: errInOverlap(r.Former)}
	case o.preparation != cutOverlap && r.Former != nil:
		return step{do: cutOverlap}
	case o.cutErr == nil:
		return step{do: rotate, username: r.idleUsername()}
	case o.skipOverlap:
		return step{do: rotate, username: r.idleUsername(),
			advice: "sessions that used the password before the previous one may still be open: " + messageOf(o.cutErr)}
	}
	return step{do: stop, err: o.cutErr}
}

// planPending keeps the pending password if it can. One from before a restore may have been shown and replaced since, one that does
// not fit the statements as they are now could never be sent, and after a leak none that is stored can be trusted.
func (r *staticRole) planPending(o observation, username string, pendingFits bool) (next pending, needsPassword bool) {
	if pendingFits && !o.skipOverlap && r.Pending.Lineage == o.lineage {
		return *r.Pending, false
	}
	next = pending{Credential: dialect.Credential{Username: username}, Since: o.now, Lineage: o.lineage}
	next.SkipOverlap = o.skipOverlap || r.skipsOverlap()
	next.Beside = username != r.Current.Username || (r.twoPasswords() && !next.SkipOverlap) || o.server.addsPasswords
	return next, true
}

// planSending takes care that an account with room for two passwords retains the one that clients hold.
func (r *staticRole) planSending(o observation) step {
	switch second := o.next.Beside && o.next.Username == r.Current.Username; {
	case !second && (!o.statementsRetain || o.next.SkipOverlap):
		return step{do: replacePassword}
	case !second, o.server.addsPasswords:
		return step{do: addPassword}
	case r.knowsPassword() && !o.current.tried:
		return step{do: tryCurrent}
	case r.knowsPassword() && !o.current.refused:
		return step{do: addPassword, keep: r.Current.Password}
	case r.Pending == nil, o.next.Password != r.Pending.Password, o.pending.refused && !o.next.Confirmed: // the server does not have it
		return step{do: addPassword}
	case !o.pending.tried: // adding it twice would push out the password that clients hold
		return step{do: tryPending}
	case o.pending.ok:
		return step{do: showPending}
	}
	return step{do: stop, err: o.pending.err}
}

func (r *staticRole) planRotation(o observation) step {
	switch {
	case !o.change.tried:
		return step{do: rotate, username: r.idleUsername()}
	case !o.change.ok && !o.change.final: // the outcome is unknown, so the next attempt sends the same password
		return step{do: stop, err: o.change.err}
	case !o.change.ok && o.effect == dialect.NoEffect && !o.repeated:
		return step{do: dropPending, err: o.change.err}
	case !o.pending.tried:
		return step{do: tryPending}
	case !o.change.ok:
		return r.planRefusedChange(o)
	case !o.pending.ok:
		return r.planFailedLogin(o)
	}
	return step{do: showPending}
}

// planRefusedChange is for a password that may be in force all the same: from an earlier attempt, or from statements that were not
// rolled back. A refused login does not disprove that, since the account may not be allowed to log in from here.
func (r *staticRole) planRefusedChange(o observation) step {
	err := o.change.err
	switch {
	case o.pending.ok:
		return step{do: showPending, advice: "the new password is active, but there was an error: " + err.Message}
	case !o.pending.final && !o.pending.refused:
		return step{do: stop, err: err}
	case r.Pending.Username != r.Current.Username:
		return step{do: dropPending, err: err}
	case !o.current.tried:
		return step{do: tryCurrent}
	case o.current.ok && o.effect.Changed() && !o.reset.tried: // at another host of the user; the same statements get as far again
		return step{do: resetCurrent}
	case o.current.ok && (o.reset.err == nil || o.reset.final):
		return step{do: dropPending, err: err}
	case o.current.ok, r.pendingHasOverlap(): // clients have a password that works
		return step{do: stop, err: err}
	case o.effect == dialect.PasswordChanged, o.effect == dialect.PartlyChanged && o.current.refused:
		return step{do: showUnchecked, advice: "the new password is set, but could not be verified, and there was an error: " + err.Message}
	}
	return step{do: stop, err: err}
}

// planFailedLogin is for a password that does not log in, although the server has reported the change.
func (r *staticRole) planFailedLogin(o observation) step {
	err := *o.pending.err
	if o.current.ok {
		err.Message += "; the old one still works: check rotation_statements, and that a pooler asks the server for passwords"
	}
	unverified := "the new password is set, but could not be verified: " + err.Message
	switch {
	case o.pending.refused && r.Pending.Username != r.Current.Username, o.reset.ok:
		return step{do: dropPending, err: &err}
	case o.pending.refused && r.pendingHasOverlap() && !r.Pending.Confirmed:
		return step{do: confirmPending, err: &err}
	case r.pendingHasOverlap(), o.current.inconclusive(), o.reset.err != nil: // clients may have a password that works
		return step{do: stop, err: &err}
	case o.pending.refused && !o.current.tried:
		return step{do: tryCurrent}
	case o.current.ok: // the change had no effect on logins, but behind a pooler it had one on the server
		return step{do: resetCurrent}
	case o.pending.final: // the old password is gone, and the account may just not be allowed to log in from here
		return step{do: showUnchecked, advice: unverified}
	}
	return step{do: showPending, advice: unverified} // a server that has just failed is the likeliest to lose it
}

// planCheck prefers setting a lost password again to replacing it: clients would not learn of another one before their ttl ends.
func (r *staticRole) planCheck(o observation) step {
	switch {
	case r.enforced(o.lineage) && o.server.polled:
		return step{do: confirmCurrent}
	case o.reset.err != nil && (!o.reset.final || o.reset.refused):
		return step{do: stop, err: o.reset.err}
	case !o.current.tried:
		return step{do: tryCurrent}
	case o.current.err == nil:
		return step{do: confirmCurrent}
	case o.current.inconclusive(), o.reset.ok && !r.twoAccounts(): // another password would do no better
		return step{do: stop, err: o.current.err}
	case r.enforced(o.lineage) && !o.askedForRun:
		return step{do: askForRun}
	case o.changed: // a replay may be about to begin, or an administrator has replaced the password
		return step{do: reportRefusal}
	case r.enforced(o.lineage) && !o.reset.tried:
		return step{do: repairCurrent}
	}
	return step{do: replaceRefused, username: r.idleUsername()}
}

// planRestored gives an overlap to a password that clients may have got after the snapshot, whether or not the stored one works.
func (r *staticRole) planRestored(o observation) step {
	firstEnd, inFirstRotation := r.firstOverlapEnd(o)
	switch {
	case !o.current.tried:
		return step{do: tryCurrent}
	case o.current.inconclusive():
		return step{do: stop, err: o.current.err}
	case !r.knowsPassword() && r.Pending != nil && r.Pending.Lineage == o.lineage: // it has begun since the restore
		return step{do: rotate, username: r.Pending.Username}
	case inFirstRotation && firstEnd > o.now:
		return step{do: stop, err: lease.Errorf(lease.Upstream, "clients may use either account of the restored static role %q, "+
			"which has no stored password: its rotation waits until %s", o.name, firstEnd.Std().Format(time.RFC3339))}
	case o.current.refused && r.Schedule.Paused && !r.unfinished() && r.Former == nil:
		return step{do: stop, err: lease.Errorf(lease.Upstream,
			"the server refuses the password of the paused static role %q: write one, or rotate it", o.name)}
	case o.current.refused, inFirstRotation: // a lost rotation has closed this account, and clients use the other one
		return step{do: replaceRefused, username: r.Current.Username}
	case r.mayHaveLostOverlap(o.now) && r.overlapSkipped() && !o.former.tried: // if that password works, it must end now
		return step{do: tryFormer}
	case r.mayHaveLostOverlap(o.now) && !o.former.ok:
		return step{do: beginOverlap}
	case r.unfinished():
		return step{do: rotate, username: r.idleUsername()}
	}
	return step{do: confirmCurrent}
}

// planRestoredRequest spares a password that clients may have got since the snapshot, and takes the account that planRestored would.
func (r *staticRole) planRestoredRequest(o observation) step {
	firstEnd, inFirstRotation := r.firstOverlapEnd(o)
	switch owesOverlap := !o.skipOverlap && (r.mayHaveLostOverlap(o.now) || (inFirstRotation && firstEnd > o.requestedAt)); {
	case owesOverlap && !inFirstRotation && r.overlapSkipped() && !o.former.tried:
		return step{do: tryFormer}
	case owesOverlap && !o.former.ok:
		return step{do: checkRestored}
	case r.twoAccounts() && !o.current.tried:
		return step{do: tryCurrent}
	case o.current.refused, inFirstRotation && firstEnd <= o.now:
		return step{do: rotate, username: r.Current.Username}
	case o.current.inconclusive() && !o.skipOverlap:
		return step{do: stop, err: o.current.err}
	}
	return step{do: rotate, username: r.idleUsername()}
}

// firstOverlapEnd applies to a restored role of two accounts that knows no password, and whose first rotation has begun or is due.
// No login shows whether that took place, so clients may use the first account until the rotation would have closed it.
func (r *staticRole) firstOverlapEnd(o observation) (end lease.Time, applies bool) {
	begunOrDue := r.Pending != nil || (r.everShown() && r.Schedule.IsDue(o.now))
	switch {
	case !r.twoAccounts(), r.knowsPassword(), r.Schedule.Paused, r.skipsOverlap(), !begunOrDue:
		return never, false
	case o.server.addsPasswords: // a new password takes none away, so there is no need to wait
		return o.now, true
	case r.Pending != nil:
		return r.Pending.Since.Add(r.Overlap), true
	}
	return r.Schedule.Next.Add(r.Overlap), true
}

// mayHaveLostOverlap reports whether clients may hold a password from after the snapshot beside the stored one.
func (r *staticRole) mayHaveLostOverlap(now lease.Time) bool {
	switch {
	case !r.hasOverlap(), !r.everShown(), !r.knowsPassword(), r.skipsOverlap():
		return false
	case r.Former != nil: // even if no rotation has followed: the restore of an older snapshot may have shown the former password again
		return true
	}
	return !r.Schedule.Paused && (!r.TakenOver || r.Pending != nil || r.Schedule.IsDue(now))
}
