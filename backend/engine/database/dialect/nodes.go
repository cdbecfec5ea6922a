package dialect

import (
	"context"

	"github.com/leasehold/leasehold/internal/dial"
)

// Distributed is a Dialect whose servers consist of nodes that do not replicate their users, and may forget them at a restart. Its
// accounts must have ManyPasswords.
type Distributed interface {
	Dialect

	// Open returns the nodes of c. It does not connect yet.
	Open(dialer dial.Dialer, c *Connection) (Nodes, error)
	// KeepsNodes reports whether c still leads to the nodes to which it led before, although its address may differ.
	KeepsNodes(before, c *Connection) bool
	// SavesUsers reports whether the nodes of c save their users after each change.
	SavesUsers(c *Connection) bool
	// ReplaceSavedPassword makes password the only one of the account of c, also in the files that its nodes write without being asked by
	// Leasehold. It does nothing if they write none.
	ReplaceSavedPassword(ctx context.Context, dialer dial.Dialer, c *Connection, password string) error
}

// Nodes is the Server of a Distributed dialect. About once a second the engine compares the nodes with its leases and static roles, and
// repairs what differs. That also undoes calls for leases that arrive late, and SetPasswords keeps its own late calls from doing harm. So
// the nodes need no locks. The errors of Nodes and Listing may leave out nodes that are marked as gone.
type Nodes interface {
	Server

	// Hash returns a password in the form of User.Hash. Leases store it.
	Hash(password string) string
	// CheckUser returns an error for the operator if the user of an active lease harms the nodes.
	CheckUser(u *User, leaseID string) error
	// List asks the nodes for the users whose names contain one of the marks. The connection's account is never among them.
	List(ctx context.Context, marks ...string) Listing
	// Announced returns the sorted addresses of the nodes that were last discovered; none for a fixed list.
	Announced() []string
	// Unusable returns an error if a node was announced that cannot be reached by its address.
	Unusable() error

	// Refusals tries credentials at all nodes. For each credential it returns the error of a node that refuses it, or nil. err is set if
	// some node could not be asked.
	Refusals(ctx context.Context, list []Credential) (refusals []error, err error)
	// Unsettled returns those of the accounts that may have further passwords at a node that responds. That is so unless this Server has
	// last set their passwords with Passwords.Only, and has seen no sign since that the node has loaded its saved users. It also returns
	// those whose sessions EndSessions has failed to end at such a node since then.
	Unsettled(ctx context.Context, usernames []string) map[string]bool
	// SetPasswords changes an account on all nodes that respond and have it. It fails if any node was left out. It calls leads before the
	// change takes effect at a node, one call at a time. leads must fail on a deposed leader, whose late change must not replace that of a
	// later one.
	SetPasswords(ctx context.Context, p Passwords, leads func() error) error
	// SetPasswordsByLogin is like SetPasswords, but first tries login at each node. The nodes that accept it get the passwords in accepted,
	// and those that refuse it the ones in refused.
	SetPasswordsByLogin(ctx context.Context, login Credential, accepted, refused Passwords, leads func() error) error
}

// Listing has the users of each node at one time.
type Listing interface {
	// Err returns an error if some node is missing from the listing.
	Err() error
	// Empty reports whether none of the nodes has responded.
	Empty() bool
	// Names returns the names of the users that at least one node has, in a new map.
	Names() map[string]bool
	// Lacks reports whether some node of the listing does not have a user.
	Lacks(name string) bool
	// Meets reports whether the nodes of the listing already match a goal, so that there is nothing to repair.
	Meets(goal *Goal) bool
	// Repair brings the nodes of the listing in line with a goal, and never undoes a Drop of the same Server. It stops once allowed returns
	// an error. Just before it writes a user, it asks wanted whether to do so. Both functions may be called concurrently.
	Repair(ctx context.Context, goal *Goal, allowed func() error, wanted func(*User) bool) error
	// Save saves the users of those nodes of the listing that have unsaved changes.
	Save(ctx context.Context) error

	// MayHaveReverted reports whether some node has shown a sign, since it was last put right, that it has returned to a former password of
	// the connection's own account, as after a restart. It calls no node.
	MayHaveReverted() bool
	// RestoreAccount makes current the only password of the account at those of these nodes that refuse it and accept one of former. A
	// node with a password that is neither stays as it is. leads is as in Nodes.SetPasswords.
	RestoreAccount(ctx context.Context, current string, former []string, leads func() error) error
}

// Goal is the users that the nodes should have. It is derived from the leases as they were after the nodes had been listed.
type Goal struct {
	Present map[string]*User // the users that each node must have, by name
	Absent  map[string]bool  // the names of the users that no node may have
	// OnlyAdd means that the repair takes nothing away, as in a freeze. A user keeps its other passwords until a later goal without
	// OnlyAdd, and Absent is empty.
	OnlyAdd bool
}

// User is the login of a lease as it must be on each node.
type User struct {
	Name  string
	Hash  string   // the hash of its password
	Rules []string // its creation statements, rendered without values
	// Replaced means that the user may have had another password before, which a node may still have.
	Replaced bool
}

// Passwords are the passwords that an existing account must have. Its rights stay as they are.
type Passwords struct {
	Username string
	List     []string // the passwords that the account gets
	Only     bool     // the account loses all passwords that are not in List
	Without  string   // a password that the account loses, if it has it; "" for none
}
