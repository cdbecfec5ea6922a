package client

import "time"

// Requester tells who requested a lease. Fields are empty where nothing is known. The lease of a token is described by
// that token itself.
type Requester struct {
	Accessor    string `json:"accessor,omitempty"`     // the accessor of the requester's token
	DisplayName string `json:"display_name,omitempty"` // the display name of that token

	// Holder is the display name of the person or service that the lease belongs to: that of the login which the token, or the creator of
	// an orphan, descends from. A token without a login is its own holder.
	Holder string `json:"holder,omitempty"`
	// Creator is set if the token is an orphan or descends from one, and so does not end with the holder who has created that.
	Creator *Creator `json:"creator,omitempty"`

	// Auth is the path of the auth method, such as "auth/kubernetes/", whose login the token descends from, and AuthRole
	// the role of that login.
	Auth     string `json:"auth,omitempty"`
	AuthRole string `json:"auth_role,omitempty"`

	// AuthNamespace is the namespace of that login, such as "payments/" or "root". It tells people of the same name apart.
	AuthNamespace string `json:"auth_namespace,omitempty"`

	Address string `json:"address,omitempty"` // IP address of the client
}

// Creator is the holder who has created an orphan token, or the login that a token had when it became one. The fields are as in Requester.
type Creator struct {
	DisplayName   string `json:"display_name,omitempty"`
	Auth          string `json:"auth,omitempty"`
	AuthRole      string `json:"auth_role,omitempty"`
	AuthNamespace string `json:"auth_namespace,omitempty"`
}

// Search selects the leases that match all fields that are set. An empty field matches every lease.
type Search struct {
	Prefix      string `json:"prefix,omitempty"`       // a prefix of the lease IDs, matched by whole segments
	Mount       string `json:"mount,omitempty"`        // the path or the accessor of the mount that issued the leases
	Role        string `json:"role,omitempty"`         // the role that issued them
	Accessor    string `json:"accessor,omitempty"`     // the accessor of the token that requested them
	DisplayName string `json:"display_name,omitempty"` // the display name of their holder, or of that token

	// Auth is the auth method by which the holder logged in, such as "kubernetes", or method and role, such as "kubernetes/builds". It may
	// begin with the namespace of the method: "root/auth/kubernetes", "shop/auth/kubernetes/builds".
	Auth string `json:"auth,omitempty"`

	Address string `json:"address,omitempty"` // IP address of the requester, or a network such as "10.1.0.0/16"
	Label   string `json:"label,omitempty"`   // "key:value"

	// IncludeOrphans makes a revocation by DisplayName or Auth, and its preview, include the holder's orphan tokens with their leases. A
	// search lists them in any case.
	IncludeOrphans bool `json:"include_orphans,omitempty"`
}

// SearchOptions narrow, order and page the results of a search. A time is written as in RFC 3339, in seconds since 1970,
// or relative to the time of the server: "+1h", "-2h", "now".
type SearchOptions struct {
	Username string // the name of a leased user at its target, which may be cut short
	Status   string // "pending", StatusActive, StatusRevoking, StatusIrrevocable, or "ended" for the last two; "" for all

	ExpiresBefore string
	ExpiresAfter  string
	IssuedBefore  string
	IssuedAfter   string

	Sort   string   // "id", "issue_time" or "expire_time", with "-" before it for the opposite order; "": by ID
	Fields []string // JSON names of the fields of FoundLease, or of Requester; nil for all up to LimitedBy
	Page
}

// FoundLease is a lease that a search found. Its JSON leaves out empty fields, and those that SearchOptions.Fields does not name.
type FoundLease struct {
	ID     string `json:"id,omitempty"`
	Mount  string `json:"mount,omitempty"` // the path of the mount that issued it
	Role   string `json:"role,omitempty"`
	Status string `json:"status,omitempty"` // the status that is in effect now

	IssueTime   *time.Time `json:"issue_time,omitempty"`
	ExpireTime  *time.Time `json:"expire_time,omitempty"` // nil if it never expires
	TTL         int64      `json:"ttl,omitempty"`         // whole seconds left, as in LeaseLookup
	Renewable   bool       `json:"renewable,omitempty"`
	Renewals    int        `json:"renewals,omitempty"` // the number of its renewals so far
	LastRenewal *time.Time `json:"last_renewal,omitempty"`

	Labels    map[string]string `json:"labels,omitempty"`
	Requester *Requester        `json:"requester,omitempty"`

	Cause       string     `json:"cause,omitempty"`    // why it is being revoked
	Attempts    int        `json:"attempts,omitempty"` // failed attempts to revoke it
	NextAttempt *time.Time `json:"next_attempt,omitempty"`
	RevokeError string     `json:"revoke_error,omitempty"`

	// These fields are as in a LeaseLookup. A search sets them only if the lease ends with its token before ExpireTime.
	MaxExpireTime *time.Time `json:"max_expire_time,omitempty"`
	LimitedBy     string     `json:"limited_by,omitempty"`

	// The fields below are set only if SearchOptions.Fields names them, Namespace also by a search with WithChildNamespaces, and
	// Username also by OwnLeases.
	Namespace string     `json:"namespace,omitempty"` // its full path, or "root"
	Engine    string     `json:"engine,omitempty"`    // the type of its mount, such as "database"
	Username  string     `json:"username,omitempty"`  // the name of its credential at the target
	EndTime   *time.Time `json:"end_time,omitempty"`  // when it has ended, or ends unless it or its token is renewed; nil for never
}

// FoundLeases is one page of the results of a search. Next is the "after" value for the next page, empty on the last
// one. A page may have few leases, or none, and still a Next, if the search has to look at many leases.
type FoundLeases struct {
	Leases   []FoundLease `json:"leases"`
	Next     string       `json:"next,omitempty"`
	Username string       `json:"username,omitempty"` // the username that was searched for, if any
	Scope
}

// LeaseTable is one page of the results of a search, as cells for a spreadsheet. A cell that would begin like a formula has an apostrophe
// before it.
type LeaseTable struct {
	Columns []string   // the names of the fields
	Rows    [][]string // one for each lease
	Next    string     // as in FoundLeases
}

// NextHeader is the response header with FoundLeases.Next, for formats that have no place for it.
const NextHeader = "X-Leasehold-Next"

// GroupStats counts the leases that have something in common.
type GroupStats struct {
	Key   string `json:"key"`             // the display name, login, role, mount or label value; "": none is known
	Mount string `json:"mount,omitempty"` // the mount that has the role, if Key is a role

	// These tell namesakes apart, and are as in Requester. A display name has both, and a login in statistics has the second.
	Auth          string `json:"auth,omitempty"`
	AuthNamespace string `json:"auth_namespace,omitempty"`

	// Namespace is where a mount, role or orphan of a preview is, relative to the request's namespace. It is "" for that namespace itself,
	// and for one that the caller may not see. In statistics with WithChildNamespaces it is as in FoundLease.
	Namespace string `json:"namespace,omitempty"`

	Total       int `json:"total"`
	Active      int `json:"active"`
	Pending     int `json:"pending"` // being issued
	Revoking    int `json:"revoking"`
	Irrevocable int `json:"irrevocable"`
}
