package client

import "time"

// TokenRoleInput creates or changes a token role. Durations are in Go's form ("10m"). Fields that are nil or "" stay
// unchanged.
type TokenRoleInput struct {
	AllowedPolicies        []string `json:"allowed_policies,omitzero"`
	AllowedPoliciesGlob    []string `json:"allowed_policies_glob,omitzero"`
	DisallowedPolicies     []string `json:"disallowed_policies,omitzero"`
	DisallowedPoliciesGlob []string `json:"disallowed_policies_glob,omitzero"`
	Orphan                 *bool    `json:"orphan,omitempty"`
	PathSuffix             string   `json:"path_suffix,omitempty"`
	Renewable              *bool    `json:"renewable,omitempty"`

	BoundCIDRs      []string `json:"token_bound_cidrs,omitzero"`
	ExplicitMaxTTL  string   `json:"token_explicit_max_ttl,omitempty"`
	NoDefaultPolicy *bool    `json:"token_no_default_policy,omitempty"`
	NumUses         *int     `json:"token_num_uses,omitempty"`
	Period          string   `json:"token_period,omitempty"`
	Type            string   `json:"token_type,omitempty"`
}

// TokenRole is a role with settings for new tokens.
type TokenRole struct {
	AllowedEntityAliases   []string `json:"allowed_entity_aliases"`
	AllowedPolicies        []string `json:"allowed_policies"`
	AllowedPoliciesGlob    []string `json:"allowed_policies_glob"`
	DisallowedPolicies     []string `json:"disallowed_policies"`
	DisallowedPoliciesGlob []string `json:"disallowed_policies_glob"`
	Name                   string   `json:"name"`
	Orphan                 bool     `json:"orphan"`
	PathSuffix             string   `json:"path_suffix"`
	Renewable              bool     `json:"renewable"`

	BoundCIDRs      []string `json:"token_bound_cidrs,omitempty"`
	ExplicitMaxTTL  int64    `json:"token_explicit_max_ttl"` // seconds; 0: none
	NoDefaultPolicy bool     `json:"token_no_default_policy"`
	NumUses         int      `json:"token_num_uses,omitempty"` // how many requests a token allows; 0: any number
	Period          int64    `json:"token_period"`             // seconds; 0: not periodic
	Type            string   `json:"token_type"`
}

// Namespace is an isolated part of the cluster, with mounts, tokens, policies and leases of its own. A token of a namespace above it can be
// given access to them.
type Namespace struct {
	CustomMetadata map[string]string `json:"custom_metadata"`
	ID             string            `json:"id"`             // the suffix of its lease IDs
	Locked         bool              `json:"locked"`         // always false from Leasehold, which cannot lock namespaces
	Path           string            `json:"path"`           // its path from the root, with a slash at the end
	Tainted        bool              `json:"tainted"`        // it is being deleted and serves no requests
	UUID           string            `json:"uuid,omitempty"` // not set by Leasehold
}

// NamespaceList lists the namespaces directly below another. Keys are the last segments of their paths, with a slash
// at the end; KeyInfo has the details of each.
type NamespaceList struct {
	Keys    []string             `json:"keys"`
	KeyInfo map[string]Namespace `json:"key_info"`
	Next    string               `json:"next,omitempty"` // the "after" value for the next page, empty on the last page
}

// WrapLookup describes a wrapped response.
type WrapLookup struct {
	CreationPath string    `json:"creation_path"` // the path of the request whose response is wrapped
	CreationTime time.Time `json:"creation_time"`
	CreationTTL  int64     `json:"creation_ttl"` // seconds
}

// MountAt is the mount that serves a path, as shown to any token that may use the path. Its Target is not set.
type MountAt struct {
	Mount
	Path string `json:"path"` // the path of the mount, with a slash at the end
}
