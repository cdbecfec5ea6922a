package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
)

// LeaseQuota limits how many leases live at the same time.
type LeaseQuota struct {
	Type string `json:"type,omitempty"` // "lease-count"; only in responses
	Name string `json:"name,omitempty"` // only in responses

	Path        string `json:"path"`                  // the scope: "" is the whole cluster; else a namespace, a mount or a path below it
	Role        string `json:"role"`                  // limits the quota to logins with this role; Path is then the auth method
	Inheritable *bool  `json:"inheritable,omitempty"` // whether it also applies to the namespaces below; nil: yes for a new one

	MaxLeases int `json:"max_leases"`

	// IncludeSecrets makes a quota for a role also count and limit what is leased with the tokens of its logins.
	IncludeSecrets bool `json:"include_secrets"`

	Counter int `json:"counter"` // the number of leases that it counts now; ignored in requests
}

// RateQuota limits requests. Durations are in seconds.
type RateQuota struct {
	Type string `json:"type,omitempty"` // "rate-limit"; only in responses
	Name string `json:"name,omitempty"` // only in responses

	Path        string `json:"path"`                  // the scope, as in LeaseQuota; with a "*" at the end it is a prefix
	Role        string `json:"role"`                  // limits the quota to logins with this role; Path is then the auth method
	Inheritable *bool  `json:"inheritable,omitempty"` // whether it also applies to the namespaces below; nil: yes for a new one

	Rate          float64 `json:"rate"`           // requests in each interval
	Interval      int64   `json:"interval"`       // the length of an interval; 0 in a request means one second
	BlockInterval int64   `json:"block_interval"` // how long a refused client stays blocked; 0: until the interval is over

	// GroupBy says what has a count of its own: "ip" (the default), "token", "role" or "none". Vault's "entity_then_ip" and
	// "entity_then_none" are accepted too, with tokens in place of entities.
	GroupBy       string  `json:"group_by"`
	SecondaryRate float64 `json:"secondary_rate"` // the rate without a token or role, if GroupBy needs one; 0 means Rate

	Cluster  bool `json:"cluster"`  // the rate is that of all nodes together
	Additive bool `json:"additive"` // it applies in addition to the most specific rule, not in its place
}

// QuotaConfig holds the settings of all quotas.
type QuotaConfig struct {
	// AuditRefusals records the refusals of rate limits in the audit log, and ResponseHeaders adds the X-Ratelimit headers to responses.
	AuditRefusals   bool `json:"enable_rate_limit_audit_logging"`
	ResponseHeaders bool `json:"enable_rate_limit_response_headers"`

	ExemptPaths         []string `json:"rate_limit_exempt_paths"`          // paths without a rate limit, in any namespace
	AbsoluteExemptPaths []string `json:"absolute_rate_limit_exempt_paths"` // the same, but each begins with its namespace's path

	WarnAt int `json:"warn_at"` // warnings begin at this percentage of a lease quota
}

// QuotaConfigInput changes settings of all quotas. Those that are nil stay as they are.
type QuotaConfigInput struct {
	AuditRefusals       *bool    `json:"enable_rate_limit_audit_logging,omitempty"`
	ResponseHeaders     *bool    `json:"enable_rate_limit_response_headers,omitempty"`
	ExemptPaths         []string `json:"rate_limit_exempt_paths,omitzero"`
	AbsoluteExemptPaths []string `json:"absolute_rate_limit_exempt_paths,omitzero"`
	WarnAt              *int     `json:"warn_at,omitempty"`
}

// QuotaUsage lists the quotas of leases, the fullest first. LeftOut is the number of those beyond the limit.
type QuotaUsage struct {
	Quotas  []QuotaUse `json:"quotas"`
	LeftOut int        `json:"left_out,omitempty"`
}

// QuotaUse is a quota of leases with those who use it most.
type QuotaUse struct {
	LeaseQuota
	UsedRatio float64     `json:"used_ratio"`          // the share of MaxLeases that is used; 1 or more if the quota is full
	Users     []QuotaUser `json:"users"`               // the largest users, by display name and login
	Logins    []QuotaUser `json:"logins"`              // the same by login and namespace, and by name only if there is no role
	Estimated bool        `json:"estimated,omitempty"` // the numbers of Users and Logins are estimates
}

// QuotaUser is a group of requesters with the number of their leases in a quota. Auth and AuthRole are as in Requester.
type QuotaUser struct {
	DisplayName string `json:"display_name"`
	Auth        string `json:"auth,omitempty"`
	AuthRole    string `json:"auth_role,omitempty"`
	Leases      int    `json:"leases"`
	Namespace   string `json:"namespace,omitempty"` // path of the leases' namespace, in QuotaUse.Logins
}

// StorageQuota limits the data of a tenant: a namespace directly below the root with all below it, or the root namespace by itself.
type StorageQuota struct {
	MaxBytes int64 `json:"max_bytes"`
}

// StorageUsage lists what the tenants store, the largest first.
type StorageUsage struct {
	Tenants []TenantStorage `json:"tenants"`
}

// TenantStorage estimates how much of a node's memory the data of a tenant takes.
type TenantStorage struct {
	Name     string `json:"name"`      // the name of its namespace, or "root"
	Bytes    int64  `json:"bytes"`     // the sum of the three kinds below
	MaxBytes int64  `json:"max_bytes"` // the limit of its StorageQuota; 0 if it has none

	LeaseBytes  int64 `json:"lease_bytes"`  // leases, tokens, wrapped responses, and the waiters of locks
	MountBytes  int64 `json:"mount_bytes"`  // mounts with their secrets, roles and users, and namespaces
	PolicyBytes int64 `json:"policy_bytes"` // ACL policies and password policies
}

const (
	leaseQuotas = "sys/quotas/lease-count"
	rateQuotas  = "sys/quotas/rate-limit"
)

// LeaseQuotas lists the names of the quotas of leases. An empty list gives an *Error of code NotFound.
func (c *Client) LeaseQuotas(ctx context.Context) (*Envelope[KeyList], error) {
	return c.List(ctx, leaseQuotas, Page{})
}

// LeaseQuota reads a quota of leases, with the number of leases that it counts now.
func (c *Client) LeaseQuota(ctx context.Context, name string) (*Envelope[LeaseQuota], error) {
	return call[LeaseQuota](ctx, c, request{method: http.MethodGet, path: leaseQuotas + "/" + name})
}

// PutLeaseQuota creates or replaces a quota of leases.
func (c *Client) PutLeaseQuota(ctx context.Context, name string, q LeaseQuota) error {
	_, err := c.do(ctx, request{method: http.MethodPost, path: leaseQuotas + "/" + name, body: q})
	return err
}

// DeleteLeaseQuota deletes a quota of leases. It returns no error if the quota does not exist.
func (c *Client) DeleteLeaseQuota(ctx context.Context, name string) error {
	_, err := c.do(ctx, request{method: http.MethodDelete, path: leaseQuotas + "/" + name})
	return err
}

// RateQuotas lists the names of the quotas of requests. An empty list gives an *Error of code NotFound.
func (c *Client) RateQuotas(ctx context.Context) (*Envelope[KeyList], error) {
	return c.List(ctx, rateQuotas, Page{})
}

// RateQuota reads a quota of requests.
func (c *Client) RateQuota(ctx context.Context, name string) (*Envelope[RateQuota], error) {
	return call[RateQuota](ctx, c, request{method: http.MethodGet, path: rateQuotas + "/" + name})
}

// PutRateQuota creates or replaces a quota of requests. Its counts begin again at zero.
func (c *Client) PutRateQuota(ctx context.Context, name string, q RateQuota) error {
	_, err := c.do(ctx, request{method: http.MethodPost, path: rateQuotas + "/" + name, body: q})
	return err
}

// DeleteRateQuota deletes a quota of requests. It returns no error if the quota does not exist.
func (c *Client) DeleteRateQuota(ctx context.Context, name string) error {
	_, err := c.do(ctx, request{method: http.MethodDelete, path: rateQuotas + "/" + name})
	return err
}

// QuotaConfig reads the settings of all quotas.
func (c *Client) QuotaConfig(ctx context.Context) (*Envelope[QuotaConfig], error) {
	return call[QuotaConfig](ctx, c, request{method: http.MethodGet, path: "sys/quotas/config"})
}

// SetQuotaConfig changes the settings that in contains.
func (c *Client) SetQuotaConfig(ctx context.Context, in QuotaConfigInput) error {
	_, err := c.do(ctx, request{method: http.MethodPost, path: "sys/quotas/config", body: in})
	return err
}

// QuotaUsage returns the quotas of leases with their use, the fullest first, at most limit of them. The server returns no more than 100,
// which is also what 0 means.
func (c *Client) QuotaUsage(ctx context.Context, limit int) (*Envelope[QuotaUsage], error) {
	query := url.Values{}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return call[QuotaUsage](ctx, c, request{method: http.MethodGet, path: "sys/quotas/usage", query: query})
}

// StorageUsage returns an estimate of what each tenant stores, the largest first.
func (c *Client) StorageUsage(ctx context.Context) (*Envelope[StorageUsage], error) {
	return call[StorageUsage](ctx, c, request{method: http.MethodGet, path: "sys/quotas/storage"})
}
