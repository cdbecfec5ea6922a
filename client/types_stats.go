package client

import "time"

// LeaseStats counts leases at and below a prefix.
type LeaseStats struct {
	Prefix string `json:"prefix"` // the prefix, with a slash at the end; "" is the whole namespace
	Node   string `json:"node"`   // the node that responded
	PathStats
	Expiring []ExpirySpan `json:"expiring"` // the active leases by the time that they have left

	// Children are the path segments below the prefix, sorted. Next is the "after" value for the next page, empty on
	// the last page.
	Children []ChildStats `json:"children"`
	Next     string       `json:"next,omitempty"`

	// Sweeping is the number of revocations of tokens or of search results that are still marking their leases. Leases not marked yet are
	// still counted as active.
	Sweeping int `json:"sweeping,omitempty"`

	// By and Groups are set if the leases were counted by a property, as by CountLeasesBy. Groups has the largest groups, the largest
	// first, and GroupCount is the number of all.
	By         string       `json:"by,omitempty"`
	Groups     []GroupStats `json:"groups,omitempty"`
	GroupCount int          `json:"group_count,omitempty"`

	// Counters are the totals of the node that responded. They cover all namespaces, and so are set only for the whole root namespace.
	Counters *LeaseCounters `json:"counters,omitempty"`

	// Mounts describes all mounts of the namespace, if "mounts" was requested.
	Mounts []MountStats `json:"mounts,omitempty"`

	Scope
}

// MountStats describes a mount with the number of its leases.
type MountStats struct {
	Path      string `json:"path"` // with a slash at the end; that of an auth method begins with "auth/"
	Type      string `json:"type"`
	Namespace string `json:"namespace,omitempty"` // as in FoundLease; only with WithChildNamespaces
	PathStats

	Counters   LeaseCounters `json:"counters"`
	RevokeRate int           `json:"revoke_rate,omitempty"` // the most revocations that start per second; 0: no limit
	Frozen     *Frozen       `json:"frozen,omitempty"`
	TargetDown *TargetDown   `json:"target_down,omitempty"`
	Target     *TargetStatus `json:"target,omitempty"` // the status of its target; nil if it has none
}

// PathStats counts the leases of one path by status.
type PathStats struct {
	Total       int        `json:"total"`
	Active      int        `json:"active"`
	Pending     int        `json:"pending"` // being issued
	Revoking    int        `json:"revoking"`
	Irrevocable int        `json:"irrevocable"`
	NextExpiry  *time.Time `json:"next_expiry"` // when the next active lease expires, rounded up to the second; nil: none expires
}

// ChildStats counts the leases of one path segment below a prefix.
type ChildStats struct {
	Key       string `json:"key"`                 // the segment, with a slash at the end
	Namespace string `json:"namespace,omitempty"` // as in FoundLease; only with WithChildNamespaces
	PathStats
}

// ExpirySpan counts the active leases that expire more than After and at most Before seconds from now; a nil Before
// means no upper limit.
type ExpirySpan struct {
	After  int64  `json:"after"`
	Before *int64 `json:"before"`
	Leases int    `json:"leases"`
}

// LeaseCounters count what one node has applied since it started. The difference between two responses of the same
// node gives a rate.
type LeaseCounters struct {
	Issued  uint64 `json:"issued"` // leases that became active, including those of tokens
	Renewed uint64 `json:"renewed"`
	Revoked uint64 `json:"revoked"` // leases that were revoked before their expiry
	Expired uint64 `json:"expired"` // leases that expired, or ended with a token that did
	Failed  uint64 `json:"failed"`  // failed attempts to destroy a secret at its target
}
