package client

import "time"

// The types of events. Others may be added.
const (
	EventIssued       = "issued"        // a lease or a token was created
	EventRenewed      = "renewed"       // a lease was renewed; sent only if the filter names this type or "all"
	EventExpiring     = "expiring"      // the lease ends soon, unless it is renewed
	EventRevoking     = "revoking"      // the lease has ended, and its credential is being destroyed
	EventRevoked      = "revoked"       // the lease is gone, and so is its credential
	EventRevokeFailed = "revoke_failed" // an attempt to destroy the credential has failed, and will be repeated
	EventIrrevocable  = "irrevocable"   // destroying the credential failed too often or permanently, so it is tried rarely
	EventForgotten    = "forgotten"     // the lease was dropped by force, and its credential may still exist
	EventFrozen       = "frozen"        // a mount was frozen
	EventThawed       = "thawed"        // a mount was thawed
	EventQuota        = "quota"         // a quota is nearly or entirely used up
	EventRotated      = "rotated"       // a static role or a connection has a new password
	EventRotateFailed = "rotate_failed" // an attempt to change such a password has failed
	EventGap          = "gap"           // events are missing before the next one
)

// LeaseEvent is something that happened to a lease, a mount, a quota or a stored password. Fields are empty where nothing is known.
type LeaseEvent struct {
	ID   string    `json:"id,omitempty"` // opaque: EventFilter.After takes it, to go on after this event
	Type string    `json:"type"`
	Time time.Time `json:"time"` // when it happened, by the cluster's clock

	Namespace string `json:"namespace,omitempty"` // as in FoundLease; from HistoryAt, LeaseHistory, or with WithChildNamespaces

	LeaseID string `json:"lease_id,omitempty"`
	Mount   string `json:"mount,omitempty"`
	Role    string `json:"role,omitempty"`
	Quota   string `json:"quota,omitempty"` // the name of the quota
	Path    string `json:"path,omitempty"`  // the path of the static role or connection, for a rotation

	Username string `json:"username,omitempty"` // the name of the credential at its target; only in the history

	Requester  *Requester `json:"requester,omitempty"`
	IssueTime  *time.Time `json:"issue_time,omitempty"`
	ExpireTime *time.Time `json:"expire_time,omitempty"`

	// LastRenewal is the time of the lease's last renewal before the event, and Renewals the number of its renewals until then.
	LastRenewal *time.Time `json:"last_renewal,omitempty"`
	Renewals    int        `json:"renewals,omitempty"`

	Cause       string     `json:"cause,omitempty"`        // why the lease ended, or the password was rotated
	EndTime     *time.Time `json:"end_time,omitempty"`     // when it ended, which may be long before it was gone
	Attempts    int        `json:"attempts,omitempty"`     // failed attempts to destroy its credential
	RevokeError string     `json:"revoke_error,omitempty"` // the error of the last of those attempts

	// Reason is the reason for a freeze, a quota event, a failed rotation or a gap, or the warning of a revocation.
	Reason  string `json:"reason,omitempty"`
	Missing uint64 `json:"missing,omitempty"` // for a gap, the number of events that are missing; 0 if it is not known
}

// LeaseHistory tells what is known of one lease. Its Type is the lease's status while Living, and EventRevoked or EventForgotten
// afterwards.
type LeaseHistory struct {
	LeaseEvent
	Living bool         `json:"living"` // the lease is not gone yet, although it may have ended
	Events []LeaseEvent `json:"events"` // the latest events that are still known, the oldest first
}

// HistoryPage is one page of leases that are gone, the latest first. Next is the "after" value for the next page, empty on the last
// one. A page may be short, or empty, and have a next one.
type HistoryPage struct {
	Leases    []LeaseEvent `json:"leases"`
	Next      string       `json:"next,omitempty"`
	Username  string       `json:"username,omitempty"`   // the username that was searched for, if any
	ExistedAt *time.Time   `json:"existed_at,omitempty"` // the time that was asked for, if any
	Scope
}

// HistoryConfig limits the history of leases that are gone.
type HistoryConfig struct {
	Duration int64 `json:"duration"`  // how long a lease stays in the history, in seconds
	MaxBytes int64 `json:"max_bytes"` // the most memory that the history may take on each node
	Bytes    int64 `json:"bytes"`     // the memory that it takes now
	Leases   int64 `json:"leases"`    // the number of leases in it
}
