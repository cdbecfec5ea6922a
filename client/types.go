package client

import (
	"encoding/json"
	"time"
)

// This file and the other files types_*.go declare most types of the HTTP API, for both the client and the server. JSON
// fields keep the order of the struct fields. A duration that is a number is in whole seconds, unless its name says otherwise.

// Envelope wraps the JSON of most successful responses under /v1/. The types that are sent without an envelope say so. T is the type of
// the data that the caller expects, or any if there is none.
type Envelope[T any] struct {
	RequestID     string    `json:"request_id"`
	LeaseID       string    `json:"lease_id"`
	Renewable     bool      `json:"renewable"`
	LeaseDuration int64     `json:"lease_duration"` // seconds
	Data          T         `json:"data"`
	WrapInfo      *WrapInfo `json:"wrap_info"`
	Warnings      []string  `json:"warnings"`
	Auth          *Auth     `json:"auth"`
	MountType     string    `json:"mount_type"`

	// TokenTTL is set if the lease ends early with its token, or the token with its parent. It is the number of seconds that this token or
	// parent can live at most.
	TokenTTL *int64 `json:"token_ttl,omitempty"`

	// TokenExpiresIn is set for a new lease whose token, or a token above that, expires within minutes unless it is renewed. It is the
	// number of seconds until then.
	TokenExpiresIn *int64 `json:"token_expires_in,omitempty"`

	// The client sets the fields below. They are not part of the response.
	received time.Time // when the response was received, if it has a lease or a token
	raw      []byte    // the body of the response as it was received
	job      string    // the value of the response's JobHeader
	path     string    // the path of the request, if the response has a lease
	issuer   *string   // the namespace of the request, if the response has a lease or a token

	// These are set only in a Secret that stands for a look-up (attending.go, keeperlimit.go).
	belowExpiringToken bool         // the life of the token is limited by a token above it
	lookup             *LeaseLookup // the look-up of the lease
}

// Raw returns the response as the server sent it, for fields that this type does not have.
func (e *Envelope[T]) Raw() []byte { return e.raw }

// Job returns the ID of the revocation job that the call has started, or "" if it started none.
func (e *Envelope[T]) Job() string { return e.job }

// Secret is a response whose data has no fixed type: an issued secret, a read, a list.
type Secret = Envelope[map[string]any]

// WrapInfo describes a response that was wrapped under a single-use token.
type WrapInfo struct {
	Token    string `json:"token"`
	Accessor string `json:"accessor"`
	TTL      int64  `json:"ttl"` // seconds

	CreationTime    time.Time `json:"creation_time"`
	CreationPath    string    `json:"creation_path"`              // the path of the request whose response is wrapped
	WrappedAccessor string    `json:"wrapped_accessor,omitempty"` // the accessor of the token in that response, if it has one
}

// Auth describes a token that was created or renewed.
type Auth struct {
	ClientToken      string            `json:"client_token"`
	Accessor         string            `json:"accessor"`
	Policies         []string          `json:"policies"`
	TokenPolicies    []string          `json:"token_policies"`
	IdentityPolicies []string          `json:"identity_policies,omitempty"`
	Metadata         map[string]string `json:"metadata"`
	LeaseDuration    int64             `json:"lease_duration"` // seconds
	Renewable        bool              `json:"renewable"`
	EntityID         string            `json:"entity_id"`
	TokenType        string            `json:"token_type"`
	Orphan           bool              `json:"orphan"`
	MFARequirement   json.RawMessage   `json:"mfa_requirement"` // always null from Leasehold
	NumUses          int               `json:"num_uses"`        // how many requests the token allows; 0 for any number
}

// ErrorBody is the body of a response that reports an error. Errors is never null. A few responses with a status of 400 and above have
// another body, such as that of sys/health.
type ErrorBody struct {
	Errors []string `json:"errors"`
	// Hint repeats HintHeader for people who do not see headers. A 404 below /v1/ never has it.
	Hint string `json:"hint,omitempty"`

	// Data and Warnings are what a call that spans connections or mounts could find, although some of them have failed.
	Data     any      `json:"data,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// LeaseRequest is the body of lookup, renew and revoke, as this client sends it. The server also accepts other forms
// of durations and numbers.
type LeaseRequest struct {
	Increment *int64 `json:"increment,omitempty"` // seconds; renew only
	LeaseID   string `json:"lease_id,omitempty"`
	Sync      *bool  `json:"sync,omitempty"` // revoke and revoke-prefix only
}

// Values of LeaseLookup.Status.
const (
	StatusActive      = "active"
	StatusRevoking    = "revoking"
	StatusIrrevocable = "irrevocable"
)

// LeaseLookup describes one lease. A nil ExpireTime means that it never expires.
type LeaseLookup struct {
	ID              string     `json:"id"`
	IssueTime       time.Time  `json:"issue_time"`
	ExpireTime      *time.Time `json:"expire_time"`
	LastRenewal     *time.Time `json:"last_renewal"`
	LastRenewalTime *time.Time `json:"last_renewal_time"` // the same value, under the name in Vault's documentation
	TTL             int64      `json:"ttl"`               // whole seconds left; 0 or less after its end, and 0 if it never expires

	TokenExpireTime *time.Time `json:"token_expire_time,omitempty"` // the latest end of its token, if that is before ExpireTime
	TokenTTL        int64      `json:"token_ttl,omitempty"`         // whole seconds until TokenExpireTime

	// EndTime is when the lease ends with its token unless that is renewed, if that is before ExpireTime and TokenExpireTime.
	EndTime       *time.Time `json:"end_time,omitempty"`
	MaxExpireTime *time.Time `json:"max_expire_time,omitempty"` // the latest end that renewals can give an active lease, if any
	LimitedBy     string     `json:"limited_by,omitempty"`      // what decides MaxExpireTime, such as LimitRole

	// TokenMaxExpireTime is the latest end that renewals can give the token of an active lease, if it has one.
	TokenMaxExpireTime *time.Time `json:"token_max_expire_time,omitempty"`

	Renewable     bool              `json:"renewable"`
	Path          string            `json:"path"`
	Status        string            `json:"status"` // StatusActive, StatusRevoking or StatusIrrevocable
	NamespacePath string            `json:"namespace_path,omitempty"`
	Role          string            `json:"role,omitempty"`
	Username      string            `json:"username,omitempty"` // the name of its credential at the target
	Labels        map[string]string `json:"labels,omitempty"`
	Requester     *Requester        `json:"requester,omitempty"`
	Data          map[string]any    `json:"data,omitempty"` // only for the owner, and only if it was stored

	// The fields below are set once the revocation of the lease has begun.
	Cause       string      `json:"cause,omitempty"`    // why the lease has ended, such as "expired"
	Attempts    int         `json:"attempts,omitempty"` // failed attempts to revoke it
	NextAttempt *time.Time  `json:"next_attempt,omitempty"`
	RevokeError string      `json:"revoke_error,omitempty"` // the error of the last attempt
	Frozen      *Frozen     `json:"frozen,omitempty"`       // the freeze of the mount, while the lease is being revoked
	TargetDown  *TargetDown `json:"target_down,omitempty"`  // the failure of the target, while the lease is being revoked
	Throttled   bool        `json:"throttled,omitempty"`    // the revocation waits because the target limits its rate
	StillValid  bool        `json:"still_valid,omitempty"`  // the credential cannot be ended, and works until the lease expires
}

// KeyList is one page of a list. Next is the "after" value for the next page, empty on the last page.
type KeyList struct {
	Keys []string `json:"keys"`
	Next string   `json:"next,omitempty"`
}

// LeaseList is one page of a list of leases. KeyInfo is set if "details" were requested.
type LeaseList struct {
	KeyList
	KeyInfo map[string]LeaseInfo `json:"key_info,omitempty"` // by key, for keys that are leases
}

// LeaseInfo describes a lease in a list.
type LeaseInfo struct {
	Status     string     `json:"status"`
	IssueTime  time.Time  `json:"issue_time"`
	ExpireTime *time.Time `json:"expire_time"` // nil if it never expires
	TTL        int64      `json:"ttl"`         // whole seconds left, as in LeaseLookup
	Renewable  bool       `json:"renewable"`
	Requester  *Requester `json:"requester,omitempty"`
	Username   string     `json:"username,omitempty"` // the name of its credential at the target
}

// LeaseCount counts irrevocable leases. The fields LeaseCount and TotalCount both have their total, and Counts has the number for each
// mount, by its accessor.
type LeaseCount struct {
	LeaseCount int            `json:"lease_count"`
	TotalCount int            `json:"total_count"`
	Counts     map[string]int `json:"counts"`
	Scope
}

// IrrevocableList lists leases that could not be revoked, by expiry, then by ID. LeaseCount is the number of listed
// leases, TotalCount the number of all.
type IrrevocableList struct {
	LeaseCount int                `json:"lease_count"`
	TotalCount int                `json:"total_count"`
	Leases     []IrrevocableLease `json:"leases"`
	Next       string             `json:"next,omitempty"` // not set by Leasehold, which does not page this list

	// Mounts has the listed mounts that are frozen or whose targets do not respond, by accessor.
	Mounts map[string]MountHealth `json:"mounts,omitempty"`
	Scope
}

// MountHealth says why the leased secrets of a mount cannot be destroyed at the moment.
type MountHealth struct {
	Path       string      `json:"path"`
	Namespace  string      `json:"namespace,omitempty"` // where the mount is, as in GroupStats.Namespace
	Frozen     *Frozen     `json:"frozen,omitempty"`
	TargetDown *TargetDown `json:"target_down,omitempty"`
}

// IrrevocableLease is one entry of an IrrevocableList. MountID is the accessor of the mount.
type IrrevocableLease struct {
	LeaseID   string     `json:"lease_id"`
	MountID   string     `json:"mount_id"`
	Namespace string     `json:"namespace,omitempty"` // where the lease is, as in GroupStats.Namespace
	Error     string     `json:"error"`
	Requester *Requester `json:"requester,omitempty"`
	Username  string     `json:"username,omitempty"` // the name of its credential at the target

	// Reason is the error with "…" in place of the lease's own names, so that it is the same for all leases that fail
	// for the same reason.
	Reason string `json:"reason"`
}

// Values of Job.State.
const (
	JobSweeping = "sweeping" // leases are being found and marked; Total grows
	JobRevoking = "revoking" // their secrets are being destroyed
	JobFinished = "finished" // all are revoked
)

// Job is a revocation of many leases, with its progress.
type Job struct {
	ID       string `json:"id"`
	Selector string `json:"selector"` // which leases it covers, such as "prefix:database"
	Cause    string `json:"cause"`    // why they are revoked, such as "revoke-prefix"
	State    string `json:"state"`    // JobSweeping, JobRevoking or JobFinished

	Total  int `json:"total"`  // the number of leases found so far
	Done   int `json:"done"`   // those of them that are gone
	Failed int `json:"failed"` // those that are not gone, and whose last attempt has failed
	Left   int `json:"left"`   // those that are not gone: Total less Done

	Paused bool `json:"paused"`         // no credentials are destroyed; the leases have ended in any case
	Rate   int  `json:"rate,omitempty"` // the most attempts a second to destroy credentials; 0: no limit

	Started  time.Time  `json:"started"`
	Finished *time.Time `json:"finished"` // nil until the job is finished
}

// JobList lists revocation jobs, newest first.
type JobList struct {
	Jobs []Job `json:"jobs"`
}

// TypedBlanksHeader is a request header. With "true" it says that the empty texts of a write were typed by a person or a script, and not
// filled in by a library. The server then refuses them, except for texts that restrict nothing.
const TypedBlanksHeader = "X-Leasehold-Typed-Blanks"

// Response headers.
const (
	WarningHeader   = "X-Leasehold-Warning"    // a warning, as in a response that has no body for it
	HintHeader      = "X-Leasehold-Hint"       // what to do about an error
	RevokedHeader   = "X-Leasehold-Revoked"    // the number of leases that a revocation covers
	UnchangedHeader = "X-Leasehold-Unchanged"  // "true": there was nothing to delete, disable, thaw or release
	JobHeader       = "X-Leasehold-Job"        // the ID of the job that carries a revocation out
	UseSpentHeader  = "X-Leasehold-Use-Spent"  // "true": the request has spent one of the token's num_uses
	RequestIDHeader = "X-Leasehold-Request-Id" // identifies the request in the nodes' logs and audit devices

	// OtherNamespaceHeader has the full path of a namespace, or "root", if the request has found nothing because the prefix, mount,
	// lease or token that it names belongs there. WarningHeader says what to send instead.
	OtherNamespaceHeader = "X-Leasehold-Other-Namespace"
	// MissedHeader says, for people, that a request has ended nothing because what it names is wrong, such as a prefix of no mount. Its
	// status is that of a success, for the sake of Vault's clients.
	MissedHeader = "X-Leasehold-Missed"
	// NotCoveredHeader says, for people, what a result does not cover, such as the namespaces below. It may be repeated.
	NotCoveredHeader = "X-Leasehold-Not-Covered"
)

// TokenCreateRequest requests a token. Durations are in Go's form ("1h0m0s").
type TokenCreateRequest struct {
	ID              string            `json:"id,omitempty"`
	Policies        []string          `json:"policies,omitempty"`
	Metadata        map[string]string `json:"meta,omitempty"`
	TTL             string            `json:"ttl,omitempty"`
	ExplicitMaxTTL  string            `json:"explicit_max_ttl,omitempty"`
	Period          string            `json:"period,omitempty"`
	NoParent        bool              `json:"no_parent,omitempty"`
	NoDefaultPolicy bool              `json:"no_default_policy,omitempty"`
	DisplayName     string            `json:"display_name"`
	NumUses         int               `json:"num_uses"`
	Renewable       *bool             `json:"renewable,omitempty"`
	Type            string            `json:"type,omitempty"`
	EntityAlias     string            `json:"entity_alias"`
}

// TokenRequest is the body of token lookup, renew and revoke, and of the calls about a wrapping token.
type TokenRequest struct {
	Accessor  string `json:"accessor,omitempty"`
	Increment *int64 `json:"increment,omitempty"` // seconds
	Token     string `json:"token,omitempty"`
}

// TokenLookup describes one token.
type TokenLookup struct {
	Accessor        string            `json:"accessor"`
	BoundCIDRs      []string          `json:"bound_cidrs,omitempty"` // the networks from which it can be used; empty: all
	CreationTime    int64             `json:"creation_time"`         // Unix seconds
	CreationTTL     int64             `json:"creation_ttl"`          // seconds
	DisplayName     string            `json:"display_name"`
	EntityID        string            `json:"entity_id"`
	ExpireTime      *time.Time        `json:"expire_time"`      // nil if it never expires
	ExplicitMaxTTL  int64             `json:"explicit_max_ttl"` // seconds
	ID              string            `json:"id"`               // the token itself; "" in a lookup by accessor
	IssueTime       time.Time         `json:"issue_time"`
	LastRenewal     *time.Time        `json:"last_renewal,omitempty"`
	LastRenewalTime int64             `json:"last_renewal_time,omitempty"` // Unix seconds
	LimitedBy       string            `json:"limited_by,omitempty"`        // what decides MaxExpireTime, such as LimitRole
	MaxExpireTime   *time.Time        `json:"max_expire_time,omitempty"`   // the latest end that renewals can give it; nil: there is none
	Meta            map[string]string `json:"meta"`
	NamespacePath   string            `json:"namespace_path,omitempty"`
	NumUses         int               `json:"num_uses"` // the number of uses that are left; 0 if there is no limit or none is left
	Orphan          bool              `json:"orphan"`
	Path            string            `json:"path"`             // the path at which it was created
	Period          int64             `json:"period,omitempty"` // seconds
	Policies        []string          `json:"policies"`
	Renewable       bool              `json:"renewable"`
	Role            string            `json:"role,omitempty"`
	TTL             int64             `json:"ttl"` // whole seconds left; 0 if it never expires, and in its last second
	Type            string            `json:"type"`
}

// Policy is the text of one policy. Rules is the same text under the field name of the older path sys/policy.
type Policy struct {
	Name   string `json:"name"`
	Policy string `json:"policy,omitempty"`
	Rules  string `json:"rules,omitempty"`

	// These fields say whether the values of templates may contain "/", and "*" or "+".
	AllowSlashes   bool `json:"allow_slashes_in_identity_templates,omitempty"`
	AllowWildcards bool `json:"allow_wildcards_in_identity_templates,omitempty"`
}

// The values of LimitedBy: what decides how long a lease or token can be renewed at most. Later versions may add others.
const (
	LimitRole         = "role"             // the role's maximum TTL, as of the last renewal
	LimitMount        = "mount"            // the mount's max_lease_ttl
	LimitExplicit     = "explicit_max_ttl" // a token's explicit_max_ttl, or the max_ttl with which a plain lease was taken
	LimitToken        = "token"            // the token that took it, or one above that
	LimitNotRenewable = "not_renewable"    // it cannot be renewed, and ends when it expires
)
