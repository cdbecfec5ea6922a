package backend

import "context"

// LostChanges is for an engine whose target can lose changes that it has confirmed, as an SQL database does when it fails over or is
// restored. Only an operator can tell such a loss from a change that an administrator made on purpose, or from a recovery that is half
// done. So the engine only reports what it finds, and repairs it on request.
type LostChanges interface {
	// KnownDifferences returns what the engine has found at the target of a mount and has stored. It contacts nothing. One Difference
	// may stand for many accounts.
	KnownDifferences(req *Request) ([]Difference, error)
	// Reconcile compares the target now, for an operator, and updates what is known. With fix, it also repairs the accounts of leases.
	Reconcile(ctx context.Context, r *Round, fix bool) (*Reconciled, error)
}

// Reconciled is the result of LostChanges.Reconcile.
type Reconciled struct {
	Differences []Difference
	Warnings    []string // about parts of the target that could not be compared
}

// DifferenceKind names a kind of Difference. The API shows these names, so they never change.
type DifferenceKind string

// The kinds of differences.
const (
	EndedLogin       DifferenceKind = "ended_login"       // its lease has ended, and the login is not kept on purpose
	IrrevocableLogin DifferenceKind = "irrevocable_login" // its lease is irrevocable, and it is not disabled or has a session
	EarlyExpiry      DifferenceKind = "early_expiry"      // the login will expire before its lease
	PassedExpiry     DifferenceKind = "passed_expiry"     // the login has expired before its lease
	RefusedPassword  DifferenceKind = "refused_password"  // the target refuses the password of a static role
	RecentOverlap    DifferenceKind = "recent_overlap"    // an overlap has ended recently, and the target may have lost its end
	RootPassword     DifferenceKind = "root_password"     // the engine's own account has another password than the last one
)

// Difference is a way in which a target does not match Leasehold's state.
type Difference struct {
	Kind    DifferenceKind
	Account string // its name at the target; "" if there are several
	LeaseID string // the lease of the account; "" if it belongs to none
	Text    string // says what is wrong, without secrets
	// Commands are the alternatives that fix it, each as the arguments of the program leasehold.
	Commands []string

	Fixed bool  // this call of Reconcile has fixed it
	Kept  bool  // it is fixed, but the account was only disabled; Text says why
	Err   error // why this call could not fix it
}
