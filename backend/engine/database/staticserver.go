package database

import (
	"context"
	"time"
)

// staticServer is what a server does for static roles.
type staticServer interface {
	// inspect reports whether an account can have two passwords at once. The error is errAbsent if it does not exist.
	inspect(ctx context.Context, username string) (twoPasswords bool, err error)
	// setPassword gives an account a password. It can be repeated.
	setPassword(ctx context.Context, change *passwordChange) error
	// discardOldPassword leaves an account that has two passwords with only the one in change. MySQL keeps its primary password,
	// so the one in change.current is made that first.
	discardOldPassword(ctx context.Context, change *passwordChange) error
	// endAccountSessions ends the sessions of an account whose password has been changed. The error may be *unattributed.
	endAccountSessions(ctx context.Context, username string) error
	// accepts logs in with a new connection. If the server refuses the password, the error is of the class login.
	accepts(ctx context.Context, c *connection, login credential) error
}

// passwordChange is a change of the password of a static role's account.
type passwordChange struct {
	credential
	secret string   // the password or its verifier, for statements
	steps  []string // the role's statements; none: the default
	// retain keeps the current password valid. MySQL keeps only its primary password, so the one in current is made that first.
	retain  bool
	current string
	// keepCurrent makes a discard fail if MySQL refuses to make current the primary password, instead of risking its loss.
	keepCurrent bool
	// commit is called before anything is changed, in a session that holds the account's lock at the server until the change is
	// done. It fails on a deposed leader, and the next leader needs the same lock. So no change can arrive after a later one.
	commit func() error

	// setPassword sets the following.
	effect effect
	advice []string // about what keeps an old password
}

// effect is what a change that the server has refused did to the account. MySQL and MariaDB do not roll statements back.
type effect int

const (
	noEffect effect = iota
	unknownEffect
	partlyChanged   // some hosts of the user have the new password, and others an old one
	passwordChanged // no host has the old one
)

func (e effect) changed() bool { return e == partlyChanged || e == passwordChanged }

// lockPatience is how long a server waits for a session that holds an account's lock and sends nothing, as that of a frozen leader.
const lockPatience = 10 * time.Second

// accountLock returns the name of an account's lock.
func accountLock(username string) string { return "static account " + username }

// loginName returns the name with which another account logs in, if the URL adds a suffix to names.
func loginName(d dialect, c *connection, username string) string {
	other := *c
	other.Username = username
	if name := d.user(&other); name != d.user(c) {
		return name
	}
	return username
}
