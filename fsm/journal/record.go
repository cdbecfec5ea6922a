package journal

import (
	"crypto/sha256"

	"github.com/leasehold/leasehold/internal/lease"
)

// Kind says what happened to a lease, a mount, a quota or a password.
type Kind uint8

// The kinds of records. Their numbers are stored in snapshots and never change.
const (
	Issued       Kind = iota + 1 // the lease became active
	Renewed                      // it was renewed; Expires is the new end
	Revoking                     // the lease has ended, and its credential or its token's dependants remain
	Revoked                      // the lease is gone, and so is its credential
	RevokeFailed                 // an attempt to destroy the credential failed; there will be another
	Irrevocable                  // an attempt failed and made the lease irrevocable; further attempts are rare
	Forgotten                    // the lease was dropped by force after a failed attempt: its credential may still exist
	Frozen                       // a mount was frozen; ID is the mount's path
	Thawed                       // it was thawed
	Quota                        // a quota is nearly or entirely used up; ID is its name
	Rotated                      // a static role or a connection has a new password; ID is its path
	RotateFailed                 // an attempt to rotate such a password failed
)

// kinds holds the names that String returns.
var kinds = [...]string{Issued: "issued", Renewed: "renewed", Revoking: "revoking", Revoked: "revoked",
	RevokeFailed: "revoke_failed", Irrevocable: "irrevocable", Forgotten: "forgotten", Frozen: "frozen", Thawed: "thawed",
	Quota: "quota", Rotated: "rotated", RotateFailed: "rotate_failed"}

// IsOfLease reports whether the ID of such a record is that of a lease.
func (k Kind) IsOfLease() bool { return k <= Forgotten }

func (k Kind) String() string {
	if int(k) < len(kinds) && k > 0 {
		return kinds[k]
	}
	return "unknown"
}

// Record describes a lease at the time when something happened to it. The kinds that are not about a lease use only some of the fields.
type Record struct {
	Number uint64     // position in the journal: consecutive, from 1 on
	Seq    uint64     // number of the command that caused it
	Time   lease.Time // the log time of that command
	Kind   Kind

	ID        string // the ID of the lease, unless Kind says otherwise
	Namespace string // the ID of the namespace
	Mount     string // the path of the mount
	Role      string
	From      lease.Origin // who requested the lease, and from where
	Plain     bool         // it is a lease.Plain: a secret without a credential at a target
	Token     bool         // it is the lease of a token
	Username  string       // the credential's name at its target; only in the history
	Name      NameDigest   // the digest of that name, which older records have in its place

	Issued      lease.Time
	Expires     lease.Time // when the lease expires; zero if it never does
	LastRenewal lease.Time // when it was last renewed; zero if it never was
	Renewals    uint32

	Cause    lease.Cause // why it ended, or why a password was rotated
	Ended    lease.Time  // when it ended, which may be long before it was gone
	Attempts uint32      // failed attempts to destroy its credential
	Error    string      // the error of the last failed attempt; the reason of a freeze, or the use of a quota
	Warned   bool        // Error is the warning of the attempt that succeeded
}

// NameDigest is a short hash of a lease's external name.
type NameDigest [8]byte

// DigestOf returns the digest of an external name.
func DigestOf(name string) NameDigest {
	sum := sha256.Sum256([]byte(name))
	return NameDigest(sum[:])
}
