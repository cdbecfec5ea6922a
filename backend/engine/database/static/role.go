package static

import (
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// never is the time of something that has not happened, or is not planned.
	never lease.Time = 0
	// unknownPassword stands for a password that clients may hold, but that Leasehold has not stored.
	unknownPassword = ""
)

// staticRoles are the stored static roles of a mount. The key of each is also its path in the API.
var staticRoles = stored.Collection[staticRole]{Prefix: "static-roles/", Noun: "static role"}

// staticRole has the settings of a static role, and the state of its rotation.
type staticRole struct {
	// Connection is the name of the connection that changes the passwords. It cannot change while there is a Pending or a Former.
	Connection string `json:"connection"`
	// Usernames are the role's one or two accounts, which never change. Current, Pending and Former each belong to one of them.
	Usernames []string `json:"usernames"`
	// Statements replace the dialect's default statement for setting a password.
	Statements []string `json:"statements,omitempty"`
	// Policy names the password policy. If it is empty, that of the connection applies.
	Policy string `json:"policy,omitempty"`
	// Schedule has the date of the next rotation, and whether the role is paused.
	Schedule rotation.Schedule `json:"schedule,omitzero"`
	// Overlap is how long the old password works after a rotation: 0, or at least MinOverlap and less than the time between two
	// rotations. A role with two accounts always has one.
	Overlap time.Duration `json:"overlap,omitempty"`

	// Current is what static-creds shows. Its password can be unknownPassword only before the first rotation.
	Current dialect.Credential `json:"current"`
	// Rotated is since when Current is shown, or never if nothing has been shown yet. Each change moves it into a later second.
	Rotated lease.Time `json:"rotated,omitempty"`
	// Postdated is how far Rotated lies after the real time of the change, in order to be in a later second. It is never negative.
	Postdated time.Duration `json:"ahead,omitempty"`
	// TakenOver means that Current came from an operator, and not from a rotation. Only a rotation clears it.
	TakenOver bool `json:"taken_over,omitempty"`
	// Moved means that the role was given another connection, where Current has not worked yet. CheckAt is set along with it.
	Moved bool `json:"moved,omitempty"`
	// Refused means that the server has refused Current, and that this is left to an operator: the role is paused, or the refusal was
	// found after a restart or a failover, or by lease reconcile. It is cleared when Current works again or is replaced.
	Refused bool `json:"refused,omitempty"`
	// Unchecked means that no login from Leasehold has ever worked with Current. The account may be limited to other hosts, so a
	// refusal says nothing about the password.
	Unchecked bool `json:"unchecked,omitempty"`
	// Pending is nil unless a rotation has begun.
	Pending *pending `json:"pending,omitempty"`
	// Former is nil unless an older password may still work.
	Former *former `json:"former,omitempty"`

	// Lineage is the cluster's lineage at the time when Current was last known to be in force. Each restore gives the cluster a new
	// lineage, so a role with another one comes from a snapshot.
	Lineage string `json:"lineage"`
	// CheckAt is when to try Current again, or never.
	CheckAt lease.Time `json:"check_at,omitempty"`
	// Revision changes with each save, so that a writer notices another one. It is empty while the role is not stored.
	Revision string `json:"revision"`
}

// pending is a new password that the server may have. It is stored before it is sent, and kept while the result is unknown.
type pending struct {
	dialect.Credential
	// Since is when the password was generated. Retries do not move it.
	Since lease.Time `json:"since"`
	// Lineage is the cluster's lineage at that time. A rotation does not send the password in another one, that is, after a restore.
	Lineage string `json:"lineage"`
	// KeepsCurrent means that Current stays valid when the server gets this password. That is always so if it is for the other account.
	KeepsCurrent bool `json:"beside,omitempty"`
	// SkipOverlap means that older passwords are to end at once, as after a leak. It stays set through all retries.
	SkipOverlap bool `json:"skip_overlap,omitempty"`
	// Confirmed means that the server has reported the change as done, although it refuses a login with this password.
	Confirmed bool `json:"confirmed,omitempty"`
}

// former is what static-creds showed before the last rotation. It is normally kept until the server has confirmed that it no longer works,
// and no scheduled rotation begins while there is one. Its password is unknownPassword if clients may hold one that is not stored.
type former struct {
	dialect.Credential
	// Until is the end of the overlap. If the overlap was skipped, it is not after the role's Rotated.
	Until lease.Time `json:"until"`
	// Restored means that Current is from a snapshot, and that this overlap is for a later password, which the restore has lost.
	Restored bool `json:"restored,omitempty"`
	// NoOthers means that this password is known, and that clients hold no other old one.
	NoOthers bool `json:"only,omitempty"`
}

func (r *staticRole) isStored() bool      { return r.Revision != "" }
func (r *staticRole) everShown() bool     { return r.Rotated != never }
func (r *staticRole) knowsPassword() bool { return r.Current.Password != unknownPassword }
func (r *staticRole) hasOverlap() bool    { return r.Overlap > 0 }
func (r *staticRole) twoAccounts() bool   { return len(r.Usernames) > 1 }

// twoPasswords reports whether the role's only account has two passwords during an overlap.
func (r *staticRole) twoPasswords() bool { return r.hasOverlap() && !r.twoAccounts() }

// isRestored reports whether the role is from a snapshot, and Current has not been confirmed or replaced since the restore.
func (r *staticRole) isRestored(lineage string) bool { return r.Lineage != lineage }

// pendingHasOverlap reports whether clients keep a working password when the server gets the pending one, which must exist. With two
// accounts that also holds if the pending password replaces Current: that happens after a restore, when clients are assumed to use the
// other account. The assumption is wrong if an even number of rotations was lost (see planrestore.go).
func (r *staticRole) pendingHasOverlap() bool { return r.Pending.KeepsCurrent || r.twoAccounts() }

// pendingIsForOtherAccount reports whether the pending password, which must exist, is for the account that is not shown.
func (r *staticRole) pendingIsForOtherAccount() bool { return r.Pending.Username != r.Current.Username }

// skipsOverlap reports whether a rotation is under way that is to end all older passwords at once.
func (r *staticRole) skipsOverlap() bool { return r.Pending != nil && r.Pending.SkipOverlap }

// overlapSkipped reports whether the last rotation was to end the former password at once, and the server has yet to confirm that.
func (r *staticRole) overlapSkipped() bool { return r.Former != nil && r.Former.Until <= r.Rotated }

// inOverlap reports whether clients are still entitled to use the former password.
func (r *staticRole) inOverlap(now lease.Time) bool { return r.Former != nil && now < r.Former.Until }

// knowsFormerPassword reports whether the password of Former, which must exist, is stored.
func (r *staticRole) knowsFormerPassword() bool { return r.Former.Password != unknownPassword }

// formerSharesAccount reports whether Former, which must exist, is a password of the account that is shown.
func (r *staticRole) formerSharesAccount() bool { return r.Former.Username == r.Current.Username }

// inTransition reports whether a rotation or its overlap is not complete.
func (r *staticRole) inTransition() bool { return r.Pending != nil || r.Former != nil }

func (r *staticRole) checkIsDue(now lease.Time) bool { return r.CheckAt != never && r.CheckAt <= now }

// awaitsCheckAfterMove reports whether Current is about to be tried at the role's new connection, and replaced if it is refused there.
func (r *staticRole) awaitsCheckAfterMove() bool { return r.Moved && !r.Schedule.Paused }

// enforced reports whether Leasehold may set Current again at a server that has lost it. planCheck has further conditions.
func (r *staticRole) enforced(lineage string) bool {
	// Somebody else may be setting the password of such a role.
	ownedByOthers := r.TakenOver || r.Schedule.Paused

	// A password from another server or from before a restore may have been replaced for a good reason.
	mayBeOutdated := r.Moved || r.isRestored(lineage)

	return r.knowsPassword() && !ownedByOthers && !mayBeOutdated
}

// idleUsername returns the account that normally gets the next password: the one that is not shown, or the only one.
func (r *staticRole) idleUsername() string { return r.otherUsername(r.Current.Username) }

// otherUsername returns the other one of two accounts, or the only one.
func (r *staticRole) otherUsername(username string) string {
	if username == r.Usernames[0] {
		return r.Usernames[len(r.Usernames)-1]
	}
	return r.Usernames[0]
}

// makeCurrent makes a credential the one that static-creds shows.
func (r *staticRole) makeCurrent(c dialect.Credential, req *backend.Request) {
	r.Current = c
	r.Pending = nil
	r.Lineage = req.Lineage()

	// The Vault Secrets Operator detects a rotation by comparing its time in whole seconds, so two changes must never share a second.
	nextSecond := lease.At(r.Rotated.Std().Truncate(time.Second).Add(time.Second))
	now := req.CurrentTime()
	r.Rotated = max(now, nextSecond)
	r.Postdated = max(nextSecond.Sub(now), 0)

	// These doubts were about the previous password.
	r.CheckAt = never
	r.Moved = false
	r.Refused = false
}

// lastChange returns the real time at which Current was set.
func (r *staticRole) lastChange() lease.Time { return r.Rotated.Add(-r.Postdated) }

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

// namedRole is a static role with its name.
type namedRole struct {
	name string
	*staticRole
}

// staticRolesByConnection returns the static roles of a mount, by the name of their connection. With an error, it returns those that were
// read before it.
func staticRolesByConnection(store backend.Store) (map[string][]namedRole, error) {
	names, listErr := staticRoles.Names(store)

	found := map[string][]namedRole{}
	for _, name := range names {
		r, err := staticRoles.Get(store, name)
		if err != nil {
			return found, err
		}
		if r != nil {
			found[r.Connection] = append(found[r.Connection], namedRole{name, r})
		}
	}
	return found, listErr
}
