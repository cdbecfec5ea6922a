package dialect

import (
	"context"
	"io"
)

// Validator is a Dialect that refuses or warns of settings beyond those that Parse and Adopt refuse. Its texts are for callers of
// the API, and begin with the field that is at fault, if there is one.
type Validator interface {
	// CheckConnection returns an error for a connection that cannot work.
	CheckConnection(c *Connection) error
	// CheckRole checks the creation statements of a role that is being written. If its connection does not exist yet, they may be those of
	// another dialect.
	CheckRole(creation []string) (advice []string, err error)
	// CheckIssue returns an error if a role must not create logins at c. The engine puts the name of the role before the error's text.
	CheckIssue(c *Connection, creation []string) error
	// CheckAccount returns an error if a static role must not have an account at c. It is called at each write of the role, and at a write
	// that changes the connection's server or account.
	CheckAccount(c *Connection, username string) error
	// CheckNewAccounts checks the accounts of a static role that is new at c.
	CheckNewAccounts(c *Connection, usernames []string) (advice []string, err error)
}

// PasswordChecker is a Dialect that cannot take every password. The scripts that its methods get come from its own Parse, or are nil.
type PasswordChecker interface {
	// CheckAlphabet returns an error if a password of these characters might be read as part of a statement, in the scripts or in the
	// dialect's own statements, or might not work for a login.
	CheckAlphabet(c *Connection, alphabet string, scripts []Script) error
	// CheckPassword returns an error unless a password that has passed CheckAlphabet reaches the server unchanged. It is not called if
	// verifiers are sent.
	CheckPassword(password string, scripts []Script) error
}

// NodeUser is a Dialect whose connections can use something of the node that they run on.
type NodeUser interface {
	// TakesFromNode returns the credentials, files, sockets and variables of the node that c would use, except its CA files. If c is
	// invalid, the list may be incomplete.
	TakesFromNode(c *Connection) []Borrowed
}

// Borrowed is something that a connection takes from the node that it runs on.
type Borrowed struct {
	What, Which, Instead string // the texts for the fields of the same names in backend.NodeUse
	// Completes means that it can supply the server, the account or the database, which the URL then does not show.
	Completes bool
	// Harmless means that a tenant needs no grant for it, since the URL could name any other value.
	Harmless bool
}

// DefaultCertificate is the Borrowed.What of the client certificate that Connection.NoDefaultCertificate withholds.
const DefaultCertificate = "the nodes' default client certificate"

// Hasher is a Dialect that takes password_authentication=scram-sha-256.
type Hasher interface {
	// Verifier returns what is sent instead of a password, so that the server's logs do not contain that.
	Verifier(random io.Reader, password string) (string, error)
}

// Reassigner is a Dialect that takes reassign_owned_to: its Drop gives what a login owns to Login.Owner.
type Reassigner interface {
	// CheckOwner returns an error if a role must not name this owner in that field. account is as in Role.
	CheckOwner(owner, account string) error
}

// RoleAdviser is a Dialect that warns of statements which it accepts, but which are likely to fail or to do harm.
type RoleAdviser interface {
	// RoleAdvice returns a warning for each such fault, with its remedy. If the role's connection does not exist yet, the statements may be
	// those of another dialect.
	RoleAdvice(role Role) []string
}

// Role has the settings of a role or a static role that advice depends on.
type Role struct {
	Name    string
	Account string             // the name of the connection's account; "" if the connection does not exist yet
	Owner   string             // the field reassign_owned_to
	Scripts map[Purpose]Script // the statements, as the dialect that gives the advice has parsed them
}

// Retainer is a Dialect whose rotation statements can keep the old password.
type Retainer interface {
	// Retains reports whether these statements keep it. A rotation then sets PasswordChange.Retain, unless it skips the overlap.
	Retains(statements []string) bool
}

// AccountAdviser is a Server at which the default statements of a static role may leave an old password valid.
type AccountAdviser interface {
	// AccountAdvice returns a warning about what those statements do to this account. It returns "" if there is none, and after an error.
	AccountAdvice(ctx context.Context, username string) string
}

// ServerAdviser is a Server whose settings can do harm without keeping the account from its work.
type ServerAdviser interface {
	// ServerAdvice returns a warning for each such setting, with its remedy, also with an error. roles are those that issue logins at the
	// connection. It changes nothing.
	ServerAdvice(ctx context.Context, roles []Role) ([]Advice, error)
}

// Advice is a warning of a connection's check.
type Advice struct {
	Text  string
	Roles []string // the names of the roles that it is about; none if it is about the server
}

// UserChecker is a Server at which the right to manage a user depends on that user.
type UserChecker interface {
	// CheckUsers returns what keeps the connection's account from managing existing users, like Server.Check. It must be able to change the
	// users in both lists, and to revoke the rights of those in logins. Users that do not exist are skipped.
	CheckUsers(ctx context.Context, logins, accounts []string) (problems []string, err error)
}

// UserManager is a Session whose account can change its own password without the right to manage users.
type UserManager interface {
	// LacksToManageUsers returns the name of the privilege that the account lacks for that, or "".
	LacksToManageUsers(ctx context.Context) (string, error)
}

// Disabler is a Server that can take the first steps of Drop for many logins at once.
type Disabler interface {
	// LockOut disables the logins with exactly these names and ends their sessions. It returns how many are disabled now, also with an
	// error. Drop follows for each, so it skips those that are absent or that it cannot change at once. It may run during or after a Drop
	// of the same login, and must not make that Drop fail.
	LockOut(ctx context.Context, names []string) (int, error)
}

// BulkDropper is a Disabler that can also take the last step of Drop for many logins at once.
type BulkDropper interface {
	Disabler
	// DropUnused drops those of the logins with exactly these names for which a Drop without statements would have nothing else to do: they
	// are disabled, leave nothing behind, and provably have no session, at the replicas too. It returns how many it has dropped, also with
	// an error. Drop follows for each, and takes an absent login for success, so DropUnused skips any login about which it has a doubt. It
	// may run during or after a Drop of the same login, like another Drop.
	DropUnused(ctx context.Context, names []string) (int, error)
}

// ReplicaVisitor is a Server that ends sessions at replicas too.
type ReplicaVisitor interface {
	// StayAtReplicas keeps a connection open to each replica that it can reach, so that sessions can be ended even at a replica that is
	// full. It changes nothing.
	StayAtReplicas(ctx context.Context)
}

// OlderSessions are the sessions that a server had before a login was created there. The zero value rules out none.
// Leases store it.
type OlderSessions struct {
	Server string `json:"server"`  // identifies the server until it restarts
	LastID uint64 `json:"last_id"` // the ID of the newest of those sessions
}
