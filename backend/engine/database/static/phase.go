package static

import (
	"fmt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/internal/lease"
)

// phase is what a static role needs next. The overview in doc.go has a diagram.
type phase int

const (
	// These are derived from the stored role and the time.
	idle        phase = iota // Nothing is due. An overlap may be running.
	restored                 // The role is from a snapshot, and the server may have later passwords.
	rotating                 // A new password is due, or is pending.
	overlapOver              // The former password must stop working.
	checkDue                 // The current password must be tried, for example after a rotation or a change of the connection.

	// These exist only within one call.
	requested // An operator waits for a rotation, whatever else is due.
	sending   // A rotation has chosen its password, and the server is about to get it.
)

// phase returns the most urgent thing that the role needs.
func (r *staticRole) phase(now lease.Time, lineage string) phase {
	switch {
	// Nothing that a snapshot says about the server can be relied on, so this comes first.
	case r.isRestored(lineage):
		return restored

	case r.mustFinishRotation():
		return rotating

	// A role has room for only one former password, so a scheduled rotation waits until the server has ended that.
	case r.Former == nil && r.Schedule.IsDue(now):
		return rotating

	// The end of an overlap is due even if the role is paused.
	case r.Former != nil && !r.inOverlap(now):
		return overlapOver

	// A check may set a password, and somebody else may own that of a paused role.
	case r.checkIsDue(now) && !r.Schedule.Paused:
		return checkDue
	}
	return idle
}

// mustFinishRotation reports whether a rotation has begun and must go on, whatever the schedule's date is.
func (r *staticRole) mustFinishRotation() bool {
	// The first rotation goes on even after its password was dropped, since there is no password to show until it succeeds.
	if r.Pending == nil {
		return !r.everShown() && !r.Schedule.Paused
	}

	// A pause holds a rotation up only if the current password is safe meanwhile. Otherwise the server may already have replaced it.
	// After a leak, a password that is added to the same account is followed by the removal of the current one.
	discardsCurrent := r.Pending.SkipOverlap && !r.pendingIsForOtherAccount()
	canWait := r.Schedule.Paused && r.Pending.KeepsCurrent && !discardsCurrent
	return !canWait
}

// nextRotation returns when a scheduled rotation may begin, or never. That is not before the end of an overlap.
func (r *staticRole) nextRotation(now lease.Time) lease.Time {
	at := r.Schedule.Begins(now)
	if at != never && r.Former != nil {
		return max(at, r.Former.Until)
	}
	return at
}

// due tells the leader's loop when the role leaves the phase idle (At), and from when it counts as overdue (Date).
func (r *staticRole) due(req *backend.Request) backend.Due {
	due := r.Schedule.Due(req.Now)
	due.Server = r.Connection

	// When an operator corrects one of these after a failure, the loop retries at once.
	due.Settings = fmt.Sprint(r.Connection, r.Schedule.Paused, r.Policy, r.Statements)

	// The end of an overlap comes before the next rotation. An old password that outlives its overlap is overdue like a rotation.
	if r.Former != nil {
		due.At = r.Former.Until
		due.Date = r.Former.Until
	}

	// A paused role does not enter the phase checkDue.
	if !r.Schedule.Paused {
		due.At = core.Earlier(due.At, r.CheckAt)
	}

	// An unfinished rotation and a restored role are due at once.
	if r.mustFinishRotation() {
		if r.Pending == nil {
			due.At = core.Earlier(due.At, req.Now)
		} else {
			due.At = core.Earlier(due.At, r.Pending.Since)
			due.Date = core.Earlier(due.Date, r.Pending.Since)
		}
	}
	if r.isRestored(req.Lineage()) {
		due.At = core.Earlier(due.At, core.Earlier(r.Rotated, req.Now))
	}
	return due
}
