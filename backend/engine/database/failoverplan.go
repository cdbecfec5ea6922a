package database

import "github.com/leasehold/leasehold/internal/lease"

// doubt is what a change of server may have lost of a static role. Each includes the lower ones, and they are resolved from the highest
// down. The values are stored.
type doubt int

const (
	noDoubt      doubt = iota
	doubtOverlap       // the end of the last overlap
	doubtFormer        // the former password, during its overlap
	doubtCurrent       // the current password
)

// movedPasswords says which passwords of a role date from another address of its connection. They are never set: the accounts at the
// new one may be somebody else's. The values are stored.
type movedPasswords int

const (
	noneMoved   movedPasswords = iota
	formerMoved                // the current one has worked at this address, or was set there by a rotation
	bothMoved
)

// verdict is what a login says about the password in doubt.
type verdict int

const (
	untried  verdict = iota
	accepted         // it logs in
	disabled         // the account is turned off, which the role's statements might undo
	rejected         // it is wrong, or the server does not say, as for an account that may not log in from here
)

// repairFacts is all that planRepair knows beside the role and its check.
type repairFacts struct {
	lineage string
	now     lease.Time
	frozen  bool
	login   verdict
}

type repairAction int

const (
	// These leave the doubt.
	wait          repairAction = iota
	reportRefusal              // static-creds warns and a problem is raised
	tryPassword
	endOverlapFirst

	// These resolve it, if they succeed. Nothing else does.
	confirmPassword
	setPasswordAgain
	endOverlapAgain
	dismiss // the role has no such password or overlap
)

func (a repairAction) resolves() bool { return a >= confirmPassword }

// planRepair decides the next step. It changes nothing and calls nothing outside. The first row that fits counts.
func (r *staticRole) planRepair(c *roleCheck, f repairFacts) repairAction {
	switch {
	case c.Doubt == noDoubt, !r.knowsPassword():
		return wait
	case r.Pending != nil && (c.Doubt != doubtCurrent || r.Pending.Username == r.Current.Username): // that account is being rotated
		return wait
	case c.Moved == bothMoved:
		return r.planUntrusted(f)
	case !r.enforced(f.lineage):
		return wait
	case c.Doubt == doubtCurrent && r.Refused && !c.SetFailed: // refused in a pause: somebody may have replaced it after a leak
		return r.planUntrusted(f)

	case c.Doubt == doubtOverlap && (!r.hasOverlap() || r.inOverlap(f.now)):
		return dismiss
	case c.Doubt == doubtOverlap && f.frozen:
		return wait
	case c.Doubt == doubtOverlap: // the former password is forgotten, so no login shows whether the end was lost
		return endOverlapAgain

	case c.Doubt == doubtFormer && (!r.owesFormerPassword(f.now) || c.Moved == formerMoved || r.Refused):
		return dismiss
	case f.login == untried:
		return tryPassword
	case f.login != rejected:
		return confirmPassword
	case r.Former != nil && r.formerSharesAccount() && !r.inOverlap(f.now) && !f.frozen: // the expired password would be set too
		return endOverlapFirst
	}
	return setPasswordAgain
}

// planUntrusted changes nothing at the server. Only a current password that works there proves that the accounts are the role's.
func (r *staticRole) planUntrusted(f repairFacts) repairAction {
	switch {
	case r.Schedule.Paused && r.Unchecked:
		return wait
	case f.login == untried:
		return tryPassword
	case f.login == accepted:
		return confirmPassword
	}
	return reportRefusal
}

// owesFormerPassword reports whether the former password is valid, and can be set without pushing out one that clients may hold.
func (r *staticRole) owesFormerPassword(now lease.Time) bool {
	return r.inOverlap(now) && r.knowsFormerPassword() && (!r.formerSharesAccount() || r.Former.Only)
}
