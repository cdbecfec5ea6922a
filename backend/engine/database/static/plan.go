package static

import (
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// What a static role does in each phase is decided by plan, a pure function of the role, its phase and an observation. staticRun.follow
// calls it in a loop. The observation begins without any results. When plan needs one, it returns the action that gets it, such as
// tryCurrent. follow makes that call, adds the result to the observation, and asks plan again, until plan returns a last step.
//
// So each switch in these files is evaluated from the top several times, with more results each time. The first case that fits counts,
// and a case can rely on all cases above it being false.

// observation is all that plan knows apart from the role. It is never stored.
type observation struct {
	name    string // the name of the role
	lineage string // the lineage of the cluster's state (see backend.Request.Lineage)
	now     lease.Time
	server  *strategy // how the role's kind of server is treated

	// These are the results of logins with the role's three passwords.
	current, pending, former result

	// change is the result of setting the pending password, and effect is what that did to the account if it failed.
	change result
	effect dialect.Effect
	// repeated means that there was a pending password before this attempt, so an earlier attempt may have reached the server too.
	repeated bool
	// reset is the result of setting the current password again.
	reset result

	// serverChanged means that the server has restarted or failed over since the rotation. It is valid if askedIfChanged is set.
	askedIfChanged bool
	serverChanged  bool

	// These are for the phase requested.
	requestedAt lease.Time // when the operator asked; never after now
	skipOverlap bool       // the operator wants all older passwords to end at once
	preparation action     // checkRestored or cutOverlap, whichever ran last for the request
	cutErr      error      // the error of cutOverlap

	// These are for the phase sending.
	next             *pending // the password to send; never nil in that phase
	statementsRetain bool     // the role's own statements keep the old password, as with RETAIN CURRENT PASSWORD
}

// result is what came of a call to the server. The zero value means that the call has not been made. A login with an unknown password
// counts as tried, but has neither ok nor err.
type result struct {
	tried, ok bool         // the call was made; it has succeeded
	err       *lease.Error // the error of the call, for the caller of the API
	refused   bool         // err is a refused login
	absent    bool         // err says that the account does not exist
	final     bool         // err is a response that the server would give again, as opposed to a timeout or an overload
}

// inconclusive reports whether a login says nothing about its password, as at a server that is down or at its limit of connections.
func (r result) inconclusive() bool { return r.err != nil && !r.refused }

// step is a decision of plan, which staticRun.follow carries out.
type step struct {
	do action
	// username is the account that gets the new password, for rotate and replaceRefused.
	username string
	// keep is the password that the account retains, for addPassword. With unknownPassword, it retains its primary one.
	keep string
	// err is returned to the caller by stop, dropPending and confirmPending.
	err error
	// advice is a warning for the caller, with any action.
	advice string
}

// action is what a step does.
type action int

const (
	// These add a result to the observation, and plan is asked again.
	tryCurrent         action = iota // Log in with the current password.
	tryPending                       // Log in with the pending password.
	tryFormer                        // Log in with the former password.
	askIfServerChanged               // Find out whether the server has restarted or failed over since the rotation.
	resetCurrent                     // Set the current password again, to undo a change.
	repairCurrent                    // Set the current password again, because the server has lost it.
	checkRestored                    // Go through the phase restored. If that fails or rotates, it is the last step.
	cutOverlap                       // End the overlap now, by going through the phase overlapOver.

	// Each of these is the last step of a phase.
	stop             // Store nothing. After an error, the next attempt starts from what is stored.
	rotate           // Choose the next password, and go on with the phase sending.
	replaceRefused   // Like rotate, but forget Former, because Current is refused, or is unknown after a restore.
	replacePassword  // Store the next password as Pending and set it. The phase rotating then judges the result.
	addPassword      // Like replacePassword, but the account retains an older password.
	promotePending   // Make Pending the current password, and check it later.
	promoteUnchecked // Like promotePending, but without the check, since the account cannot log in from here.
	dropPending      // Give Pending up. The next attempt generates another password.
	confirmPending   // Record that the server has reported the change, and keep Pending.
	confirmCurrent   // Record that Current is in force.
	reportRefusal    // Record that Current is refused, and leave the rest to an operator.
	beginOverlap     // Like confirmCurrent, and begin an overlap for a password that a restore may have lost.
	closeAccount     // End the overlap of two accounts.
	discardPassword  // End the overlap of one account with two passwords.
)

// isLast reports whether an action ends its phase. It relies on the order of the constants.
func (a action) isLast() bool { return a >= stop }

// plan decides the next step. It changes nothing and calls nothing outside.
func (r *staticRole) plan(p phase, o observation) step {
	switch p {
	case restored:
		return r.planRestored(o)

	case rotating:
		return r.planRotation(o)

	case requested:
		if r.isRestored(o.lineage) {
			return r.planRestoredRequest(o)
		}
		return r.planRequest(o)

	case sending:
		return r.planSending(o)

	case overlapOver:
		if r.formerSharesAccount() {
			return step{do: discardPassword}
		}
		return step{do: closeAccount}

	case checkDue:
		return r.planCheck(o)
	}
	return step{do: stop}
}

// planRequest decides about rotate-role. Its handler has already refused a request during an overlap, unless that is to be skipped.
func (r *staticRole) planRequest(o observation) step {
	switch {
	// The role was restored when the request came, and its check has just begun an overlap, which the handler could not see.
	case o.preparation == checkRestored && r.inOverlap(o.requestedAt):
		return step{do: stop, err: errInOverlap(r.Former)}

	// The rotation will overwrite Former, so that password must stop working first.
	case o.preparation != cutOverlap && r.Former != nil:
		return step{do: cutOverlap}

	// After a leak, an overlap that could not be ended does not hold up the rotation, which takes that account's password and sessions too.
	case o.cutErr == nil, o.skipOverlap:
		return step{do: rotate, username: r.idleUsername()}
	}
	return step{do: stop, err: o.cutErr}
}

// planCheck decides in the phase checkDue, which tries the current password when CheckAt has come. If the server has lost the password,
// setting it again is better than replacing it: clients would not learn of another one before their ttl ends.
func (r *staticRole) planCheck(o observation) step {
	enforced := r.enforced(o.lineage)

	// The repair has failed for a reason that may pass, or because the server refuses the connection's own account.
	repairNeedsRetry := o.reset.err != nil && (!o.reset.final || o.reset.refused)

	switch {
	// At Redis nodes, checkStaticUsers tries and repairs the password every second anyway.
	case enforced && o.server.polled:
		return step{do: confirmCurrent}

	case repairNeedsRetry:
		return step{do: stop, err: o.reset.err}

	case !o.current.tried:
		return step{do: tryCurrent}

	// The password works, or there is none to try.
	case o.current.err == nil:
		return step{do: confirmCurrent}

	case o.current.inconclusive():
		return step{do: stop, err: o.current.err}

	// From here on, the server refuses the password. If it does so right after it was set again, it refuses the account itself. With no
	// other account to switch to, another password would do no better.
	case o.reset.ok && !r.twoAccounts():
		return step{do: stop, err: o.current.err}

	case enforced && !o.askedIfChanged:
		return step{do: askIfServerChanged}

	// A server that has restarted or failed over is not written to unasked. It may be in a recovery and about to replay its log, or an
	// administrator may have replaced the password on purpose.
	case o.serverChanged:
		return step{do: reportRefusal}

	// It is the same server, so a late call of a deposed leader may have replaced the password.
	case enforced && !o.reset.tried:
		return step{do: repairCurrent}
	}

	// The password must not be set here (it is from another connection, for example), the server rejects its reuse, or the repair did not
	// help and the other account can take over.
	return step{do: replaceRefused, username: r.idleUsername()}
}
