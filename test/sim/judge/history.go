// Package judge decides whether a run of whole servers kept Leasehold's promises. It compares what clients and operators were told
// with what the targets recorded, at every change and at least twice a second. Of the servers themselves it reads only log time and
// who leads.
//
// A call's outcome may be unknown, and calls overlap. So each rule asks what was surely promised, or what may have happened, whichever
// favours the product. Where the manual promises less than a rule, an Exemption cites it. The rules are the numbered invariants in
// docs/internals/reliability.md, "Simulation with real engines".
package judge

import (
	"time"

	"github.com/leasehold/leasehold/test/sim/target"
)

// Time is the time since the start of a run.
type Time = time.Duration

// Never is later than the end of every run.
const Never Time = 1 << 60

// Outcome is what a caller knows of its call.
type Outcome uint8

// These are the outcomes.
const (
	OK      Outcome = iota
	Refused         // it had no effect
	Unknown         // it may have had its effect, or a part of it
)

// Call is one call of the Go client, with its retries.
type Call struct {
	Sent, Got Time // when the call began, and when it returned
	Settled   Time // the time from which no attempt of it can take effect
	Outcome   Outcome
}

// Mount is a mount with a target of its own. Its name stays when it is moved, or disabled and enabled again.
type Mount struct {
	Name    string
	Nodes   []string                  // the nodes of its target
	IsOwn   func(account string) bool // reports whether an account is Leasehold's own
	Repairs bool                      // Leasehold compares the nodes with its state all the time, as for Redis
	Statics []Static

	Bystanders []string // accounts of other people and other clusters
}

// Static is a static role.
type Static struct {
	Name      string
	Accounts  []string // one account, or two that take turns
	FirstHash string   // the hash of the password that the accounts have at first
}

// Credential is a leased credential that a client has received.
type Credential struct {
	Mount, Role, Token string // the names of its mount, its role, and the token that asked for it
	LeaseID            string
	User, Hash         string // its account, and its password in the form of the ledger
	Issue              Call   // the issuance, which may span several calls with the same key
	Terms              []Term // the issuance, then the renewals
}

// Term is an issuance or a renewal. If its outcome is unknown, TTL is what was asked for.
type Term struct {
	Call
	TTL time.Duration
}

// Ending is a call that ends leases, or shows that they are gone.
type Ending struct {
	Call
	Covers    func(*Credential) bool // reports whether the call concerns a credential
	Confirmed bool                   // if it is OK, Leasehold says that the credentials are destroyed
	Observed  bool                   // the call ends nothing
	Forced    bool                   // it is a revocation by force
	OfToken   bool                   // it revokes a token, so it also covers what is issued while it runs
}

// Showing is a response with the password of a static role.
type Showing struct {
	Call
	Mount, Role string
	User, Hash  string        // the account that is shown, and its password in the form of the ledger
	TTL         time.Duration // the ttl in the response
	Warned      bool          // the response has a warning
}

// Action is a kind of call by which an operator changes what is promised.
type Action string

// These are the actions.
const (
	Rotate      Action = "rotate"       // a static role is rotated on request
	SkipOverlap Action = "skip overlap" // a static role is rotated without overlap, as after a leak
	Rewrite     Action = "rewrite"      // a static role's schedule or overlap is changed, or it is paused or resumed
	Create      Action = "create"       // a static role is created
	Delete      Action = "delete"       // a static role is deleted, also with its mount or namespace
	Disconnect  Action = "disconnect"   // the connection of a role is deleted, without force
	TakeOver    Action = "take over"    // a static role is created without a rotation
	RotateRoot  Action = "rotate root"  // a mount's own account is rotated
	Repair      Action = "repair"       // users of restored leases are put back
	Extend      Action = "extend"       // restored leases get the time since their snapshot
	Reconcile   Action = "reconcile"    // an operator compares a mount with its target
	Enable      Action = "enable"       // a mount is enabled
	Break       Action = "break"        // a lock is broken; Event.Role is its name

	DeleteNamespace Action = "delete namespace" // a mount's namespace is deleted; recorded in addition to Delete
)

// Event is a call that carries out an Action. An empty mount or role stands for all.
type Event struct {
	Call
	Action      Action
	Mount, Role string
}

// Restore is the restore of a snapshot.
type Restore struct {
	Call
	Snapshot Call // the call that saved the snapshot
	Foreign  bool // the snapshot was restored into another cluster

	// KeepsLeases means that nobody has asked for a rewind. It is one all the same if there was another since the snapshot.
	KeepsLeases  bool
	LostMajority bool // it is the recovery of a lost majority, and the snapshot stands for the log of the survivor
}

// Trouble is a time of faults, with the time that recovering from them may take. An empty mount stands for all.
type Trouble struct {
	Mount       string
	Host        string // the only host of the mount's target that is affected; empty if any may be
	From, Until Time   // when the faults began, and when the recovery from them must be over
	Ended       Time   // when the faults themselves ended
	Retried     bool   // recovering takes only a leader and the next attempt, so it may end before Until
}

// Access is a request that was granted, and the setting that had to allow it.
type Access struct {
	Call
	Token, Path string
	Mount       string                   // the mount whose target it has called; empty if it has called none
	Waited      bool                     // it may have waited in a queue, and was granted just before its response
	Allowed     func(policy string) bool // reports whether a policy allows the request
}

// TokenUse is a request that was granted to a token with a TTL.
type TokenUse struct {
	Call
	Token   string
	Created Call // the call that created the token
	TTL     time.Duration
}

// Holding is the time in which a client believed that it held a lock.
type Holding struct {
	Lock         string
	Limit        int // the number of the lock's slots
	Acquire      Call
	Until        Time // when the client stopped relying on the lock
	FencingToken uint64
}

// Reading is the leader's log time at a time.
type Reading struct {
	At, LogTime Time
	Steady      bool // the leader has led since the reading before, and no fault has touched it or its majority
}

// History is everything that is known of a run.
type History struct {
	Start time.Time // the moment from which each Time counts
	End   Time
	Clock []Reading // the readings of log time, oldest first

	IntentDeadline time.Duration // the age from which an orphan is destroyed

	Mounts      []Mount
	Credentials []*Credential
	Endings     []Ending
	Showings    []Showing
	Events      []Event
	Settings    []Setting
	Restores    []Restore
	Troubles    []Trouble
	Accesses    []Access
	TokenUses   []TokenUse
	Holdings    []Holding

	// These are the records of the targets' ledger and gate.
	Changes []target.Change
	Outages []target.Outage
	Calls   []target.Call

	Drills []string // the IP addresses of nodes that are drills
	Copies []string // the IP addresses of restored copies of the cluster that stay held, including the drills
}
