package lease

import (
	"net/netip"
	"slices"
	"time"
)

// Status is the state of a lease (see the package comment).
type Status uint8

// The statuses, in order. A lease never returns from a later status to an earlier one.
const (
	Pending     Status = iota + 1 // an intent: its credential is being created, and clients do not see it yet
	Active                        // issued, and not marked as ended
	Revoking                      // ended, and waiting for its credential to be destroyed or its token to be removed
	Irrevocable                   // attempts to destroy its credential have failed permanently or too often
)

func (s Status) String() string {
	switch s {
	case Pending:
		return "pending"
	case Active:
		return "active"
	case Revoking:
		return "revoking"
	case Irrevocable:
		return "irrevocable"
	}
	return "unknown"
}

// Kind determines what has to be done to end a lease.
type Kind uint8

const (
	// Plain leases have no credential at a backend, so nothing has to be destroyed before they are removed.
	Plain Kind = iota + 1
	// Target leases have a credential at a backend, which must be destroyed first.
	Target
	// OfToken is the lease of a service token. Its end revokes the token and everything that was created with it.
	OfToken
)

// Cause is the reason why a lease ends, or why a job was opened.
type Cause string

// The causes, as jobs, logs and metrics show them.
const (
	CauseExpired      Cause = "expired"
	CauseRevoked      Cause = "revoked"
	CausePrefix       Cause = "revoke-prefix"
	CauseForce        Cause = "revoke-force"
	CauseSearch       Cause = "revoke-search"
	CauseTokenRevoked Cause = "token-revoked"
	CauseTokenExpired Cause = "token-expired"
	CauseTokenSpent   Cause = "token-spent" // the token's last use was taken
	CauseDisabled     Cause = "mount-disabled"
	CauseAbandoned    Cause = "abandoned" // the issuance was not completed
	CauseRenamed      Cause = "renamed"   // holds the credential's former name after an interrupted issuance was resumed under a new one
	CauseTidy         Cause = "tidy"
	CauseMoved        Cause = "mount-moved"
	CauseOrphan       Cause = "orphan" // a credential without a lease was found at a target; only the server's log shows this cause
	CauseNamespace    Cause = "namespace-deleted"
	CauseUnwrapped    Cause = "unwrapped"
	CauseLockBroken   Cause = "lock-broken"
	CauseRestored     Cause = "restored" // it was newer than a snapshot that was restored
)

// Unfinished reports whether the cause ends an issuance, whose credential may never have been created.
func (c Cause) Unfinished() bool { return c == CauseAbandoned || c == CauseRenamed }

// Lease is the right to use something until a certain time. Stored values are immutable.
type Lease struct {
	ID        string // "<mount><path>/<random>"; in a child namespace it ends in ".<namespace id>"
	*Source          // never nil
	*Request         // never nil
	Status    Status // as stored; a job that covers the lease may already have ended it (fsm.View.EffectiveStatus)
	Renewable bool
	pathLen   uint16 // the length of the path, if the ID begins with it; otherwise 0
	// Generation is the number of renewals, including a last one that the target has refused. Conditional commands compare it.
	Generation uint32

	IssueTime   Time
	ExpireTime  Time // when the lease expires; zero for never. For a Pending lease, the deadline of the intent
	LastRenewal Time // when the lease was last renewed; zero if it never was

	Seq   uint64 // sequence number of the command that created it; jobs cover older leases
	Fence Fence  // the fencing index of its last change, such as a renewal. Invariant: at least Seq, and never decreases

	Data    string   // sealed: the data that it was issued with, if that is kept for its owner
	details *Details // the details that had to be stored; nil if there are none

	Ending *Ending // the state of its revocation; nil until the lease is marked as ended
}

// Source is what the leases of a mount's role have in common. Millions of leases may share one. It never changes: a renewal under other
// limits gives the lease another Source.
type Source struct {
	Namespace string // namespace ID; "" is the root namespace
	MountID   string // UUID of the mount
	Role      string
	Kind      Kind
	MaxTTL    time.Duration // the limit of the role or token, counted from IssueTime, or for a lock from each renewal; 0 for none
	Period    time.Duration // what each renewal grants to a periodic token; 0 if it is not periodic. Locks set it too: see IsLock

	// Connection is the key of the settings, in the mount's store, with which the credential was created. It is "" if the engine
	// does not tell its targets apart, or the lease was issued below feature.Connections.
	Connection string
}

// Request says who asked for a lease, from where and for how long. Most leases of one token have that in common. It never changes.
type Request struct {
	// Owner is the hash of the token that requested the lease. For Kind OfToken it is the token's own hash.
	Owner   string
	Address *netip.Addr   // the client's address, nil if unknown. Leases of one token share the value
	TTL     time.Duration // what a renewal without an increment grants; 0 for the mount's default
}

// Ending is the part of a lease that exists only while it is being revoked.
type Ending struct {
	Cause Cause
	Since Time // when the lease was marked as ended
	Force bool // remove the lease after one attempt, whatever the backend returns
	Paced bool // a job's pause or rate has set NextAttempt; a NextAttempt of 0 then means that a pause holds it
	// StillValid means that the target cannot end the credential, so that the lease stays listed until it expires. Error has the remedy.
	StillValid bool
	Waits      int32 // how many of the Attempts only had to wait; they do not count towards becoming irrevocable

	// The revocation jobs that cover the lease count it in their totals.
	Job       uint64   // the ID of the job that counts it; 0 if there is none
	OtherJobs []uint64 // the IDs of further jobs that count it

	Attempts    int    // the number of failed attempts so far
	NextAttempt Time   // when the next attempt is due; zero if none is scheduled
	Claim       uint64 // the fencing index of the running attempt; 0 if none is running
	Error       string // the error of the last failed attempt, at most MaxErrorText characters

	// Requester describes the owner, whose token may be gone before the lease. It is nil if nothing was recorded: the token, if it still
	// exists, then has the description.
	Requester *Requester
}

// CountedBy reports whether a revocation job counts the lease.
func (e *Ending) CountedBy(job uint64) bool {
	return e.Job == job || slices.Contains(e.OtherJobs, job)
}

// Warning is what a target could not confirm about a credential that it has destroyed. The zero value is no warning.
type Warning struct {
	Text string
	// Minor means that nothing points to a problem. Such a warning does not change the status of a response.
	Minor bool
	// StillValid means that the target cannot end the credential, which works until the lease's ExpireTime. Text has the remedy.
	StillValid bool
}

// MaxErrorText is the maximum length, in characters, of the error text that a lease keeps.
const MaxErrorText = 240

// CutError shortens text to MaxErrorText characters. An empty text becomes "unknown".
func CutError(text string) string {
	if text == "" {
		return "unknown"
	}
	if r := []rune(text); len(r) > MaxErrorText {
		return string(r[:MaxErrorText])
	}
	return text
}

// Due returns when the leader next has to act on the lease: at its end, or at its next attempt. Zero means that nothing is scheduled.
func (l *Lease) Due() Time {
	if l.Ending != nil {
		return l.Ending.NextAttempt
	}
	return l.ExpireTime
}

// Expired reports whether the lease has reached its expire time at now.
func (l *Lease) Expired(now Time) bool { return l.ExpireTime != 0 && l.ExpireTime <= now }

// AwaitsExpiry reports whether the lease has ended, and is listed at now only because its credential works until it expires.
func (l *Lease) AwaitsExpiry(now Time) bool {
	return l.Ending != nil && l.Ending.StillValid && !l.Expired(now)
}

// Remaining returns the time from now to the expiry. It is negative after the expiry, and zero if the lease never expires.
func (l *Lease) Remaining(now Time) time.Duration {
	if l.ExpireTime == 0 {
		return 0
	}
	return l.ExpireTime.Sub(now)
}
