package database

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	never           lease.Time = 0  // the time of what has not happened, or is not planned
	unknownPassword            = "" // stands for one that clients may hold, and that is not stored
)

// staticRoles have the same path in a mount as in its store.
var staticRoles = stored.Collection[staticRole]{Prefix: "static-roles/", Noun: "static role"}

// staticRole keeps one or two existing accounts, and replaces their passwords. Its settings and the state of its rotation are one
// value, so each step of a rotation is one entry of the log (see staticplan.go).
type staticRole struct {
	Connection string            `json:"connection"` // does not change while there is a Pending or a Former
	Usernames  []string          `json:"usernames"`  // one or two, which never change; two need an Overlap
	Statements []string          `json:"statements,omitempty"`
	Policy     string            `json:"policy,omitempty"` // for passwords; "": the connection's
	Schedule   rotation.Schedule `json:"schedule,omitzero"`
	Overlap    time.Duration     `json:"overlap,omitempty"` // none, or at least MinOverlap and less than the time between rotations

	// Current is what static-creds shows. Its account is one of Usernames. Its password is unknown only before the first rotation.
	Current   dialect.Credential `json:"current"`
	Rotated   lease.Time         `json:"rotated,omitempty"`    // since when it is shown, each time in a later second; at first never
	Ahead     time.Duration      `json:"ahead,omitempty"`      // Rotated minus the real time of the change; never negative
	TakenOver bool               `json:"taken_over,omitempty"` // Current is from an operator; only a rotation clears it
	Moved     bool               `json:"moved,omitempty"`      // Current has not worked at this connection yet; implies a CheckAt
	Refused   bool               `json:"refused,omitempty"`    // Current was refused in a pause or at a look, and has not worked since
	Unchecked bool               `json:"unchecked,omitempty"`  // Current has never logged in from here, so a refusal says nothing
	Pending   *pending           `json:"pending,omitempty"`    // nil unless a rotation has begun; for one of Usernames
	Former    *former            `json:"former,omitempty"`     // nil unless an older password may work; for one of Usernames

	Lineage  string     `json:"lineage"`            // of the state in which Current was last known to be in force
	CheckAt  lease.Time `json:"check_at,omitempty"` // when to try Current again, or never
	Revision string     `json:"revision"`           // changes with each save; "" while the role is not stored
}

// pending is a new password that the server may have. It is committed before it is sent, and kept while the outcome is unknown.
type pending struct {
	dialect.Credential
	Since       lease.Time `json:"since"`                  // when it was drawn; retries do not move it
	Lineage     string     `json:"lineage"`                // of the state in which it was drawn; it is sent in no other
	Beside      bool       `json:"beside,omitempty"`       // Current stays valid beside it; always so for another account
	SkipOverlap bool       `json:"skip_overlap,omitempty"` // older passwords end at once; retries keep it set
	Confirmed   bool       `json:"confirmed,omitempty"`    // the server has reported the change, but refuses the login
}

// former is what static-creds showed before the last rotation, until the server has confirmed that it no longer works. Its password
// is unknown if clients may hold one that is not stored. No scheduled rotation begins while there is one.
type former struct {
	dialect.Credential
	Until    lease.Time `json:"until"`              // the end of the overlap; not after Rotated if that was skipped
	Restored bool       `json:"restored,omitempty"` // Current is from a snapshot, and the overlap is for a later password
	Only     bool       `json:"only,omitempty"`     // clients hold no other old password; implies that this one is known
}

func (r *staticRole) isStored() bool                 { return r.Revision != "" }
func (r *staticRole) everShown() bool                { return r.Rotated != never }
func (r *staticRole) knowsPassword() bool            { return r.Current.Password != unknownPassword }
func (r *staticRole) knowsFormerPassword() bool      { return r.Former.Password != unknownPassword }
func (r *staticRole) isRestored(lineage string) bool { return r.Lineage != lineage }
func (r *staticRole) hasOverlap() bool               { return r.Overlap > 0 }
func (r *staticRole) twoAccounts() bool              { return len(r.Usernames) > 1 }
func (r *staticRole) twoPasswords() bool             { return r.hasOverlap() && !r.twoAccounts() }
func (r *staticRole) pendingHasOverlap() bool        { return r.Pending.Beside || r.twoAccounts() }
func (r *staticRole) formerSharesAccount() bool      { return r.Former.Username == r.Current.Username }
func (r *staticRole) skipsOverlap() bool             { return r.Pending != nil && r.Pending.SkipOverlap }
func (r *staticRole) overlapSkipped() bool           { return r.Former != nil && r.Former.Until <= r.Rotated }
func (r *staticRole) inOverlap(now lease.Time) bool  { return r.Former != nil && now < r.Former.Until }
func (r *staticRole) checkIsDue(now lease.Time) bool { return r.CheckAt != never && r.CheckAt <= now }

// enforced reports whether the server is brought in line with the role: not while somebody else may be setting the password, and not
// with a password from another server or from before a restore, which may have been replaced for good reason.
func (r *staticRole) enforced(lineage string) bool {
	return !r.TakenOver && !r.Moved && !r.Schedule.Paused && r.knowsPassword() && !r.isRestored(lineage)
}

// idleUsername returns the account that gets the next password.
func (r *staticRole) idleUsername() string { return r.otherUsername(r.Current.Username) }

// otherUsername returns the other one of two accounts, or the only one.
func (r *staticRole) otherUsername(username string) string {
	if username == r.Usernames[0] {
		return r.Usernames[len(r.Usernames)-1]
	}
	return r.Usernames[0]
}

// show makes a password the current one. The Secrets Operator compares whole seconds, so two changes never share one.
func (r *staticRole) show(c dialect.Credential, req *backend.Request) {
	nextSecond := lease.At(r.Rotated.Std().Truncate(time.Second).Add(time.Second))
	now := req.CurrentTime()
	r.Current, r.Rotated, r.Ahead = c, max(now, nextSecond), max(nextSecond.Sub(now), 0)
	r.Pending, r.Lineage, r.CheckAt, r.Moved, r.Refused = nil, req.Lineage(), never, false, false
}

// unfinished reports whether a rotation has begun and must go on. A pause holds it up only while the current password is safe.
// The first one goes on even after a refusal, since there is no password to show until then.
func (r *staticRole) unfinished() bool {
	if r.Pending == nil {
		return !r.everShown() && !r.Schedule.Paused
	}
	return !(r.Schedule.Paused && r.Pending.Beside)
}

// nextRotation returns when a scheduled rotation may begin, or never. It waits for the end of an overlap.
func (r *staticRole) nextRotation(now lease.Time) lease.Time {
	at := r.Schedule.Begins(now)
	if at != never && r.Former != nil {
		return max(at, r.Former.Until)
	}
	return at
}

// due returns when the role leaves the phase idle. An old password that outlives its overlap is overdue like a rotation.
func (r *staticRole) due(req *backend.Request) backend.Due {
	due := r.Schedule.Due(req.Now)
	due.Server, due.Settings = r.Connection, fmt.Sprint(r.Connection, r.Schedule.Paused, r.Policy, r.Statements)
	if r.Former != nil {
		due.At, due.Date = r.Former.Until, r.Former.Until
	}
	if !r.Schedule.Paused {
		due.At = earlier(due.At, r.CheckAt)
	}
	if r.unfinished() && r.Pending == nil {
		due.At = earlier(due.At, req.Now)
	} else if r.unfinished() {
		due.At, due.Date = earlier(due.At, r.Pending.Since), earlier(due.Date, r.Pending.Since)
	}
	if r.isRestored(req.Lineage()) {
		due.At = earlier(due.At, earlier(r.Rotated, req.Now))
	}
	return due
}

// earlier returns the earlier of two times, either of which may be never.
func earlier(a, b lease.Time) lease.Time { return cmp.Or(min(a, b), a, b) }

// secrets returns the passwords that no error may contain.
func (r *staticRole) secrets() []string {
	list := []string{r.Current.Password}
	if r.Pending != nil {
		list = append(list, r.Pending.Password)
	}
	if r.Former != nil {
		list = append(list, r.Former.Password)
	}
	return list
}

type namedRole struct {
	name string
	*staticRole
}

// staticRolesByConnection returns the static roles of a mount; after an error, those that were read before it.
func staticRolesByConnection(store backend.Store) (map[string][]namedRole, error) {
	names, err := staticRoles.Names(store)
	found := map[string][]namedRole{}
	for _, name := range names {
		if r, err := staticRoles.Get(store, name); err != nil {
			return found, err
		} else if r != nil {
			found[r.Connection] = append(found[r.Connection], namedRole{name, r})
		}
	}
	return found, err
}
