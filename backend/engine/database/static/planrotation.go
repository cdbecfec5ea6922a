package static

import (
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// These are the rules of plan for a rotation, in the order in which it passes them: planRotation begins it, planPending chooses the
// password, and planSending decides how the server gets that. Then planRotation judges the result, and leaves the two hard cases to
// planRefusedChange and planFailedLogin.

// planRotation decides in the phase rotating.
func (r *staticRole) planRotation(o observation) step {
	changeFailed := !o.change.ok

	switch {
	// Nothing has been sent in this attempt. If there is a pending password, rotate goes on with it where it can.
	case !o.change.tried:
		return step{do: rotate, username: r.idleUsername()}

	// Nobody knows whether the server has made the change, so Pending stays, and the next attempt sends the same password.
	case changeFailed && !o.change.final:
		return step{do: stop, err: o.change.err}

	// The server has rejected the only attempt as a whole, so it is certain not to have the password.
	case changeFailed && o.effect == dialect.NoEffect && !o.repeated:
		return step{do: dropPending, err: o.change.err}

	// The server has the password, or may have it. A login with it comes before any decision.
	case !o.pending.tried:
		return step{do: tryPending}

	case changeFailed:
		return r.planRefusedChange(o)

	case !o.pending.ok:
		return r.planFailedLogin(o)
	}
	return step{do: promotePending}
}

// planPending returns the password to send: the pending one if possible, or else a new one for username, whose text the caller must
// generate. pendingFits says that there is a pending password, and that the role's statements, as they are now, can send it.
func (r *staticRole) planPending(o observation, username string, pendingFits bool) (next pending, needsPassword bool) {
	// After a leak, no stored password can be trusted. One from before a restore may have been shown and replaced since.
	reusable := pendingFits && !o.skipOverlap && r.Pending.Lineage == o.lineage
	if reusable {
		return *r.Pending, false
	}

	next = pending{Credential: dialect.Credential{Username: username}, Since: o.now, Lineage: o.lineage}
	next.SkipOverlap = o.skipOverlap || r.skipsOverlap()

	// The current password stays valid if the new one is for the other account, or is added beside it.
	forOtherAccount := username != r.Current.Username
	asSecondPassword := r.twoPasswords() && !next.SkipOverlap
	next.KeepsCurrent = forOtherAccount || asSecondPassword || o.server.addsPasswords
	return next, true
}

// planSending decides whether the next password replaces the account's password or is added to it.
func (r *staticRole) planSending(o observation) step {
	// The account that clients use is to have the next password and the current one at the same time.
	needsBoth := o.next.KeepsCurrent && o.next.Username == r.Current.Username

	// The operator's own statements may retain the old password without an overlap, but not one that has leaked.
	retainedByStatements := o.statementsRetain && !o.next.SkipOverlap

	switch {
	case !needsBoth && !retainedByStatements:
		return step{do: replacePassword}

	case !needsBoth:
		return step{do: addPassword}

	// An account at Redis nodes can have any number of passwords, so adding one never costs another.
	case o.server.addsPasswords:
		return step{do: addPassword}
	}
	return r.planSecondPassword(o)
}

// planSecondPassword decides how to add the next password to an account with room for exactly two, as in MySQL. Adding a password there
// makes the primary one the second, and pushes the second one out. The password that clients hold must survive that, also in a retry.
func (r *staticRole) planSecondPassword(o observation) step {
	neverSent := r.Pending == nil || o.next.Password != r.Pending.Password
	didNotArrive := o.pending.refused && !o.next.Confirmed

	switch {
	case r.knowsPassword() && !o.current.tried:
		return step{do: tryCurrent}

	// With keep, the current password is made the primary one first, so the change is safe however often it is repeated.
	case r.knowsPassword() && !o.current.refused:
		return step{do: addPassword, keep: r.Current.Password}

	// From here on, Leasehold does not know the password that clients hold. The server retains it only if the next password is added
	// exactly once, so that is sent only if the server is sure not to have it.
	case neverSent, didNotArrive:
		return step{do: addPassword}

	case !o.pending.tried:
		return step{do: tryPending}

	// An earlier attempt has arrived.
	case o.pending.ok:
		return step{do: promotePending}
	}
	return step{do: stop, err: o.pending.err}
}

// planRefusedChange decides about a pending password that may be in force although the server has rejected the change: from an earlier
// attempt, or from statements that were not rolled back. The password has been tried. A refused login does not show that the server
// lacks it, since the account may not be allowed to log in from here.
func (r *staticRole) planRefusedChange(o observation) step {
	err := o.change.err

	// No attempt to set the current password again has failed, or a retry would fail in the same way.
	resetSettled := o.reset.err == nil || o.reset.final

	// The server's password hashes show the change at all hosts of the user, or at some while the old password no longer works.
	changedAtAllHosts := o.effect == dialect.PasswordChanged
	changedAtThisHost := o.effect == dialect.PartlyChanged && o.current.refused
	replacedAtServer := changedAtAllHosts || changedAtThisHost

	switch {
	case o.pending.ok:
		return step{do: promotePending, advice: "the new password is active, but there was an error: " + err.Message}

	// The login has failed for a reason that may pass, which proves nothing. Both passwords are kept.
	case !o.pending.final && !o.pending.refused:
		return step{do: stop, err: err}

	// No client uses the idle account, so it does not matter which password that is left with.
	case r.pendingIsForOtherAccount():
		return step{do: dropPending, err: err}

	case !o.current.tried:
		return step{do: tryCurrent}

	// The old password works from here, so the change took effect at another host of the user (MySQL). Running the same statements with
	// the old password undoes it, since they get just as far again.
	case o.current.ok && o.effect.Changed() && !o.reset.tried:
		return step{do: resetCurrent}

	// The old password works, and a retry would undo nothing more.
	case o.current.ok && resetSettled:
		return step{do: dropPending, err: err}

	// Clients have a password that works, so the decision can wait for a retry.
	case o.current.ok, r.pendingHasOverlap():
		return step{do: stop, err: err}

	case replacedAtServer:
		advice := "the new password is set, but could not be verified, and there was an error: " + err.Message
		return step{do: promoteUnchecked, advice: advice}
	}

	// Neither password works, and nothing tells which one the server has. Both are kept.
	return step{do: stop, err: err}
}

// planFailedLogin decides about a pending password that does not log in, although the server has reported the change as done.
//
// If clients keep a working password anyway, that is decided at once. Otherwise it takes up to three rounds: the old password is tried;
// if that still works, it is set again, which undoes the change; and then the result of that is judged.
func (r *staticRole) planFailedLogin(o observation) step {
	err := failedLoginError(o)
	undoAttempted := o.reset.ok || o.reset.err != nil

	// An overlap is no reason to keep a password whose change has been undone.
	keptForOverlap := r.pendingHasOverlap() && !o.reset.ok

	switch {
	// Clients must not be sent to an account that cannot log in. They stay with the current one.
	case o.pending.refused && r.pendingIsForOtherAccount():
		return step{do: dropPending, err: err}

	case keptForOverlap:
		return r.planRetryWithOverlap(o, err)

	// From here on, the role has one account with one password.
	case !undoAttempted:
		return planOldPassword(o, err)
	}
	return planAfterUndo(o, err)
}

// planRetryWithOverlap decides about a failed login while clients may have a password that works. They are not given one that may not, so
// both are kept for a retry.
func (r *staticRole) planRetryWithOverlap(o observation, err *lease.Error) step {
	// The retry must not take this refusal to mean that the password never arrived, and add it twice (see planSecondPassword).
	if o.pending.refused && !r.Pending.Confirmed {
		return step{do: confirmPending, err: err}
	}
	return step{do: stop, err: err}
}

// planOldPassword decides about a failed login of an account with one password, as long as nothing has been undone. If the new password was
// refused, it finds out whether the old one still works, and decides by that.
func planOldPassword(o observation, err *lease.Error) step {
	unverified := "the new password is set, but could not be verified: " + err.Message

	switch {
	// The server has refused the new password, so it may still want the old one.
	case o.pending.refused && !o.current.tried:
		return step{do: tryCurrent}

	// That login has proved nothing. Clients may have a password that works, so both are kept for a retry.
	case o.current.inconclusive():
		return step{do: stop, err: err}

	// The old password works, so the change had no effect on logins. But if they go through a pooler with its own list of passwords, it
	// had one on the server behind that, and must be undone. planAfterUndo goes on from there.
	case o.current.ok:
		return step{do: resetCurrent}

	// From here on, the old password is refused, or is taken to be gone because the server has reported the change. The account may just
	// not be allowed to log in from here, and a later check would fail in the same way.
	case o.pending.final:
		return step{do: promoteUnchecked, advice: unverified}
	}

	// The login has failed for a reason that may pass. A server that fails right after a change is the likeliest to lose it, so the later
	// check is kept.
	return step{do: promotePending, advice: unverified}
}

// planAfterUndo decides about a failed login after the attempt to set the old password again. If that has worked, the new one is dropped.
func planAfterUndo(o observation, err *lease.Error) step {
	if o.reset.ok {
		return step{do: dropPending, err: err}
	}

	// The server may still have the new password, so both are kept for a retry.
	return step{do: stop, err: err}
}

// failedLoginError returns the error of the login with the pending password, with a hint if the old password is known to work.
func failedLoginError(o observation) *lease.Error {
	err := *o.pending.err
	if o.current.ok {
		err.Message += "; the old one still works: check rotation_statements, and that a pooler asks the server for passwords"
	}
	return &err
}
