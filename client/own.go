package client

import (
	"context"
	"net/http"
	"net/url"
)

// OwnLeases lists a page of the active leases of the client's token and its descendants. It needs no rule in a policy.
func (c *Client) OwnLeases(ctx context.Context, page Page) (*Envelope[FoundLeases], error) {
	query := Search{}.query(SearchOptions{Page: page})
	return call[FoundLeases](ctx, c, request{method: http.MethodGet, path: "sys/leases/own", query: query})
}

// Offer is a credential that a token may lease by reading its path.
type Offer struct {
	Path        string `json:"path"`
	Type        string `json:"type"`                 // the type of the engine, such as "database"
	Description string `json:"description"`          // the description of the mount
	MaxTTL      int64  `json:"max_ttl"`              // seconds until the latest end of a lease taken now, within its token's life
	ClientURL   string `json:"client_url,omitempty"` // where a database user logs in; it does not contain the account
	Revocable   bool   `json:"revocable"`            // whether the token may revoke the lease

	TTL       int64  `json:"ttl,omitempty"`        // seconds until such a lease ends, unless it or its token is renewed
	LimitedBy string `json:"limited_by,omitempty"` // what decides MaxTTL: LimitRole, LimitMount or LimitToken

	Namespace string `json:"namespace,omitempty"` // as in FoundLease; only with WithChildNamespaces, and Path is then within it
}

// Offers are the credentials that a token may lease. More means that there are too many to list them all.
type Offers struct {
	Credentials []Offer `json:"credentials"`
	More        bool    `json:"more,omitempty"`

	// MissingRules are the paths on which the token needs a rule to look up, renew or revoke the lease, as its policies must name them.
	// They are only given when one path was asked for.
	MissingRules []string `json:"missing_rules,omitempty"`

	Scope
}

// Offers lists the credentials that the client's token may lease, or only the one at path unless that is "". It issues nothing.
func (c *Client) Offers(ctx context.Context, path string) (*Envelope[Offers], error) {
	query := url.Values{}
	if path != "" {
		query.Set("path", path)
	}
	return readInScope[Offers](ctx, c, "sys/internal/ui/credentials", query)
}
