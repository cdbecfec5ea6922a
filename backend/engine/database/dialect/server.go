package dialect

import (
	"context"
	"strings"
	"time"
)

// Server is a limited pool of connections to the server of one Connection. Its methods are safe for concurrent use and end with
// their context. Their errors may contain secrets, which the engine removes. After an error other than *Unsent, a change may have
// been made.
type Server interface {
	Logins
	Accounts
	// Ping returns an error unless the server accepts the connection's account.
	Ping(ctx context.Context) error
	// Check returns what keeps the connection's account from creating, disabling and dropping logins and from ending their sessions, each
	// with its remedy. It changes no user, but a Server that implements Nodes may make the nodes save theirs.
	Check(ctx context.Context) (problems []string, err error)
	// CheckUsers is like Check for existing users, at a server where the right to manage a user depends on that user. Other servers return
	// nothing, and need not call users, which is costly. The account must be able to change the users in both lists, and to revoke the
	// rights of those in logins. Users that do not exist are skipped.
	CheckUsers(ctx context.Context, users func() (logins, accounts []string)) (problems []string, err error)
	// ServerAdvice returns a warning, with its remedy, for each setting that can do harm without keeping the account from its work, also
	// with an error. roles are those that issue logins at the connection. It changes nothing.
	ServerAdvice(ctx context.Context, roles []Role) ([]Advice, error)
	// Close closes all connections. It is called when no call is in progress, except perhaps SQLServer.CloseIdle.
	Close()
}

// Logins is what a Server does for leases. Each call can be repeated, and a Create that was abandoned must not take effect after a
// Drop that follows it, unless the server has no locks, as with Nodes or in a Galera cluster.
type Logins interface {
	// Create creates a login, or gives an existing one a new password and expiry. The warnings are for the caller of the API.
	Create(ctx context.Context, l *Login) (warnings []string, err error)
	// Renew moves the expiry of a login if it has one, and never to an earlier time. The error is ErrAbsent if it finds that the login does
	// not exist. With Traits.LocalRenewal, it does not look.
	Renew(ctx context.Context, l *Login) error
	// Drop disables a login, ends its sessions and drops it, with the statements of l if there are any. Those statements and
	// Login.KeepOwner can make the login stay, disabled. An absent login is success, unless a session is left that may be its own.
	Drop(ctx context.Context, l *Login) error
	// Names returns the names of logins that contain mark, sorted: at most limit of them, beginning after the name after. A server
	// without pages returns all of them at once, and none if after is set.
	Names(ctx context.Context, mark, after string, limit int) ([]string, error)
}

// Accounts is what a Server does for static roles, whose accounts it never creates or drops.
type Accounts interface {
	// Inspect reports whether an account can have two passwords at once. The error is ErrAbsent if it does not exist.
	Inspect(ctx context.Context, username string) (twoPasswords bool, err error)
	// SetPassword gives an account a password. It can be repeated. The error is ErrAbsent if the account does not exist.
	SetPassword(ctx context.Context, change *PasswordChange) error
	// DiscardOldPassword leaves an account with one password: with TwoPasswords the primary one, and with ManyPasswords the one in change.
	// With OnePassword it does nothing.
	DiscardOldPassword(ctx context.Context, change *PasswordChange) error
	// EndSessions ends the sessions of an account whose password has been changed. The error may be *Unattributed.
	EndSessions(ctx context.Context, username string) error
	// Accepts tries a credential with a new connection. If the server refuses the password, the error is of the class Login.
	Accepts(ctx context.Context, login Credential) error
	// AccountAdvice returns a warning if the default statements of a static role may leave an old password of this account valid. It
	// returns "" if there is none, and after an error.
	AccountAdvice(ctx context.Context, username string) string
}

// Login describes the login of a lease for one call.
type Login struct {
	Name     string
	Secret   string    // for Create: the password, or its verifier (see Statements.Verifier)
	Until    time.Time // when the login expires: the end of the lease, to which backend.ExpirySlack may be added
	Script   Script    // the role's statements for this call; may be nil
	Rollback Script    // for Create: the role's rollback statements
	// Living is for Create. It means that the lease is already active, so that the login only needs a new password. Script is then set only
	// for a Server that implements Nodes.
	Living bool

	Owner  string // for Drop: the role that gets what the login owns (see Traits.Reassigns); "" if reassign_owned_to is not set
	Orphan bool   // for Drop: the login belongs to no lease
	Faulty error  // for Drop: why the role's statements cannot be used; the login must be disabled all the same

	// KeepOwner makes Drop stop once the login is disabled and has no sessions, if it owns objects or its statements may delete data. Drop
	// then succeeds, and says in Kept why the login stays and how to remove it.
	KeepOwner bool
	Kept      string

	Warning string // Drop may set it to a warning about what the login leaves behind

	// These help to find the sessions of a login at a server that does not always tell a session's user. The lease keeps them.
	Mark  string        // the text in the names of this cluster's logins (see backend.Mark); may be ""
	Older OlderSessions // the sessions from before the creation; Create may set it, and Drop gets it back
}

// Values returns the values of the placeholders in statements, by name.
func (l *Login) Values() map[string]string {
	return map[string]string{"name": l.Name, "username": l.Name, "password": l.Secret, "expiration": l.Expiration()}
}

// Expiration returns the expiry of the login in Vault's format. It is rounded up to whole seconds, so that the login does not
// expire before its lease.
func (l *Login) Expiration() string {
	return l.Until.Add(time.Second - 1).UTC().Truncate(time.Second).Format("2006-01-02 15:04:05-0700")
}

// PlainName converts a name or a mark to the form for plain_usernames, which needs no quotes in SQL.
func PlainName(name string) string { return strings.ToLower(strings.ReplaceAll(name, "-", "_")) }

// Credential is an account with a password. Static roles store it.
type Credential struct {
	Username string `json:"username"`
	Password string `json:"password,omitempty"`
}

// PasswordChange is a change of the password of a static role's account.
type PasswordChange struct {
	Credential
	Secret string   // the password or its verifier, for statements
	Steps  []string // the role's statements, rendered; empty for the dialect's default

	// Retain keeps the old password valid: with TwoPasswords the primary one becomes the second. Without it, the account should be left
	// with only the new password (see Advice).
	Retain bool
	// Current, if set, is a password that must stay valid. With TwoPasswords it is made the primary one first, because it may be the second
	// one, which both SetPassword and DiscardOldPassword drop. A SetPassword with Steps ignores it.
	Current string
	// KeepCurrent makes a discard fail if the server refuses to make Current the primary password, instead of risking its loss.
	KeepCurrent bool

	// AfterLeak makes SetPassword also change the user's accounts at other hosts that are seen to have the same password. Leaked is that
	// password, if it is known.
	AfterLeak bool
	Leaked    string

	// Commit stores the static role. The dialect must call it before it changes anything, and must hold the account's lock at the server
	// from before that call until the change is done. If Commit fails, the dialect changes nothing and returns the error. It fails on a
	// deposed leader, and the next leader needs the same lock, so no change can arrive after a later one. A Server that implements Nodes
	// has no lock, and calls Commit again (see Nodes.SetPasswords). A Galera cluster has neither protection.
	Commit func() error

	// SetPassword may set the following.
	Effect Effect
	Advice []string // warnings about ways in which an old password still works
}

// Effect is what a change that the server has refused did to the account. Not every server rolls statements back.
type Effect int

// These are the effects.
const (
	NoEffect        Effect = iota // the account is as it was
	UnknownEffect                 // the account may have been changed
	PartlyChanged                 // some hosts of the user have the new password, and others an old one
	PasswordChanged               // no host of the user has the old password any more
)

// Changed reports whether the new password is known to be set somewhere.
func (e Effect) Changed() bool { return e == PartlyChanged || e == PasswordChanged }
