package database

// Static roles
//
// A static role rotates the password of an account that already exists at a server. Clients read the password from static-creds/<name>,
// without a lease, and read again when the ttl in the response has run out. The server and the Raft log cannot be changed in one
// transaction, and the leader can die between any two steps. The code is built so that no password is lost all the same.
//
// # What is stored
//
// A role is one stored value (staticRole), so each step of a rotation is one entry in the log. It has up to three credentials:
//
//	Pending   a new password that the server may or may not have yet
//	Current   the password that is "shown", which means that static-creds returns it
//	Former    the password before Current, which keeps working during the "overlap", so that clients have time to switch
//
// A rotation moves a password down this list. Without an overlap, the old password ends with the rotation.
//
// # Phases
//
// No phase is stored. The five without brackets are derived from the stored role and the time (staticRole.phase), so any leader can go
// on where another has stopped. The two in brackets exist only within one call.
//
//	+------+  the date has come, and there is no Former   +-------------+   a password is chosen     +-----------+
//	|      | -------------------------------------------> |  rotating   | -------------------------> |           |
//	|      | <------------------------------------------- |             | <------------------------- |           |
//	|      |  Pending became Current, or was dropped      +-------------+   Pending stored and sent  |           |
//	|      |                                                                                         |           |
//	|      |  an operator writes rotate-role              +-------------+   any Former is ended      |           |
//	|      | -------------------------------------------> | (requested) | -------------------------> |           |
//	|      |                                              +-------------+                            | (sending) |
//	|      |  CheckAt has come                            +-------------+   Current is refused,      |           |
//	| idle | -------------------------------------------> |  checkDue   | -------------------------> |           |
//	|      | <------------------------------------------- |             |   and is not repaired      |           |
//	|      |  Current works, or its refusal is reported   +-------------+                            |           |
//	|      |                                                                                         |           |
//	|      |  a snapshot is restored (from any phase)     +-------------+   Current is refused, or   |           |
//	|      | -------------------------------------------> |  restored   | -------------------------> |           |
//	|      | <------------------------------------------- |             |   a rotation must go on    +-----------+
//	|      |  Current works; an overlap may begin         +-------------+
//	|      |                                                 |       ^
//	|      |                                                 +-------+  Current is refused, and a pause forbids replacing it:
//	|      |                                                            an error, until an operator writes a password,
//	|      |                                                            rotates the role or resumes it
//	|      |
//	|      |  Former.Until has come                       +-------------+
//	|      | -------------------------------------------> | overlapOver |
//	|      | <------------------------------------------- |             |
//	+------+  Former no longer works, and is forgotten    +-------------+
//
// A role is idle while its overlap runs. The usual cycle is rotating, sending, rotating again to judge the result, and then checkDue
// (a minute later) and overlapOver, each at its time. After an error the phase is derived anew, and the leader's loop retries with
// growing pauses. That loop does not run while the mount is frozen, or during the hold after a restore.
//
// # A paused role
//
// An operator can pause a role, and somebody else may then be setting its password. A pause stops:
//
//   - scheduled rotations, including the first one;
//   - a rotation that has begun, if Current stays valid meanwhile;
//   - the phase checkDue, and the repairs at Redis nodes (see enforced);
//   - after a restore, the replacement of a refused password, unless there is a Former or a rotation that must go on;
//   - after a restore, the overlap for a password that clients may have got since the snapshot, unless there is a Former or the role
//     rotates after all.
//
// A pause does not stop:
//
//   - rotate-role;
//   - a rotation that has begun, and may already have replaced Current (see mustFinishRotation);
//   - the end of an overlap, unless that could cost the role its current password (see discardSecondPassword);
//   - logins with Current that only confirm it or report its refusal: in the phase restored, and in staticpaused.go and serverstatic.go.
//
// # What is stored before each call to the server
//
//  1. Before the server gets a new password, it is stored as Pending. Otherwise a crash could leave the account with a password that
//     nobody knows. If the response is lost, the next attempt sends the same password again, which does no harm.
//  2. Before a login, nothing is stored, since it changes nothing. A login with Pending tests the change. Then one write makes Pending
//     the Current password, sets Former and CheckAt, and moves the schedule, so the ttl never runs ahead of the password.
//  3. Before any other change (ending an overlap, setting Current again), the role is stored once more, even if it is the same.
//     The end of an overlap forgets Former only after the server has confirmed it, so a crash makes the next leader repeat the call.
//     The task that repairs Redis nodes stores nothing, and uses a barrier instead (see repairRole).
//
// The writes of 1 and 3 are also the fence against a deposed leader. The dialect makes them (dialect.PasswordChange.Commit) while it
// holds a lock for the account at the server. A deposed leader cannot write to the log, so it sends nothing, and the next leader needs
// the same lock, so its change cannot be overtaken. Some servers, such as those of a Galera cluster, have no such lock, which is why the
// password is tried again in the phase checkDue. Redis has none either: its dialect has a guard of its own, and a task repairs its nodes
// (staticnodes.go).
//
// # One account or two
//
//	role                       a rotation                             the end of the overlap
//	one account, no overlap    replaces the only password: clients    (there is none)
//	                           fail to log in until they read again
//	one account with overlap   adds a second password to the          discards the old password; sessions stay open
//	(MySQL 8, Redis)           account
//	two accounts, which        sets the password of the idle          gives the former account a password that nobody
//	always have an overlap     account, and shows that account        is told, and ends its sessions
//
// This also decides what to do if the new password cannot be tested. With an overlap, clients still have a password that works, so the
// rotation waits or starts over. Without one, the old password is probably gone, so the new one is shown with a warning.
//
// At Redis nodes a new password is always added first (see strategy). Without an overlap, the old one is a Former that ends at once.
//
// # Files
//
//	staticrole.go           the stored role
//	staticphase.go          its phase, and when it is due
//	staticplan.go           plan, the pure function that chooses each step, and its rules for requested and checkDue
//	staticplanrotation.go   its rules for rotating and sending
//	staticplanrestore.go    its rules for restored
//	staticrun.go            the loop that carries the steps out, and the writes to the store
//	staticrotation.go       the steps that set a password
//	staticoverlap.go        the steps that end an overlap
//	staticleak.go           what a rotation after a leak does besides
//	staticapi.go            the routes, and rotate-role
//	staticwrite.go          creating and changing a role, and taking an account over
//	staticfields.go         the fields of a role, and their validation
//	staticaccounts.go       the rule that the account of a role is used by no other role and by no connection
//	staticcreds.go          static-creds: the ttl and the warnings
//	staticnodes.go          the task that sets passwords again at Redis nodes that have lost them
//	staticpaused.go         the task that reports a refused password of a paused role
//	serverstatic.go         finding out what an SQL server has lost in a restart or a failover
//
// The password of a connection's own account (rotate-root) is a separate matter: see rotate.go, candidates.go and sharers.go.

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
// other account. The assumption is wrong if an even number of rotations was lost (see staticplanrestore.go).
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
