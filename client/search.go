package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// SearchLeases returns one page of the leases that match, from any node. The page after it begins at FoundLeases.Next; see
// AllLeases for all of them. The token needs sudo on sys/leases/search. An unknown status, order or field is an *Error of
// code Invalid.
func (c *Client) SearchLeases(ctx context.Context, which Search, how SearchOptions) (*Envelope[FoundLeases], error) {
	page, err := readInScope[FoundLeases](ctx, c, "sys/leases/search", which.query(how))

	// A node that has searched by the username repeats it. A caller might otherwise revoke the leases of all users for those of one.
	if err == nil && how.Username != "" && page.WrapInfo == nil && page.Data.Username == "" {
		return nil, ErrUsernameIgnored
	}
	return page, err
}

// ErrUsernameIgnored is returned in place of the result of a node that cannot search by username, which would show the leases of all users
// as those of one.
var ErrUsernameIgnored = errors.New("the node has ignored the username, because its release is older than 0.8.0: ask a newer one")

// AllLeases searches page by page as the caller ranges over the leases; how.Limit is the size of a page. If a call fails, it yields the
// error with an empty lease, and ends. Leases that begin or end in the meantime may be missing.
func (c *Client) AllLeases(ctx context.Context, which Search, how SearchOptions) iter.Seq2[FoundLease, error] {
	return func(yield func(FoundLease, error) bool) {
		// Only an empty Next marks the last page. A page without leases may still have a next one.
		for more := true; more; more = how.After != "" {
			page, err := c.SearchLeases(ctx, which, how)
			if err != nil {
				yield(FoundLease{}, err)
				return
			}

			for _, l := range page.Data.Leases {
				if !yield(l, nil) {
					return
				}
			}
			how.After = page.Data.Next
		}
	}
}

// SearchTable is SearchLeases for a spreadsheet, with the columns of how.Fields. It costs the node and its audit log much less. It is never
// wrapped.
func (c *Client) SearchTable(ctx context.Context, which Search, how SearchOptions) (*LeaseTable, error) {
	query := which.query(how)
	query.Set("format", "csv")
	c.askForScope(query)

	resp, err := c.WithWrapTTL(0).do(ctx, request{method: http.MethodGet, path: "sys/leases/search", query: query})
	if err != nil {
		return nil, err
	}

	// A table cannot repeat the username. Every node that sends this header searches by it.
	if how.Username != "" && resp.header.Get(ChildNamespacesHeader) == "" {
		return nil, ErrNodeTooOld
	}

	rows, err := csv.NewReader(bytes.NewReader(resp.body)).ReadAll()
	if err != nil || len(rows) == 0 {
		return nil, fmt.Errorf("%s %s: the response is not a table: %w", resp.method, resp.url, cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return &LeaseTable{Columns: rows[0], Rows: rows[1:], Next: resp.header.Get(NextHeader)}, nil
}

// RevokeSearch revokes every lease that matches, and what tokens among them have leased. All are invalid when it returns,
// unless it returns an error. It returns the ID of the revocation job. At least one criterion is needed.
func (c *Client) RevokeSearch(ctx context.Context, which Search, how Revocation) (job string, err error) {
	done, err := c.RevokeFound(ctx, which, 0, how)
	return done.Job, err
}

// RevokeFound revokes like RevokeSearch if atMost is 0, and otherwise like RevokeAtMost. Revoked.Leases is 0 if the server knows that no
// lease matched.
func (c *Client) RevokeFound(ctx context.Context, which Search, atMost int, how Revocation) (Revoked, error) {
	if which == (Search{}) {
		return Revoked{}, fmt.Errorf("a search without criteria finds every lease: say which to revoke")
	}

	return c.revoke(ctx, request{method: http.MethodPost, path: "sys/leases/revoke-search", body: struct {
		Search
		Sync   bool `json:"sync,omitempty"`
		AtMost int  `json:"at_most,omitempty"`
	}{which, bool(how), atMost}})
}

// CountLeasesBy counts the leases of a namespace by what they have in common: "display_name", "auth" (the requester's login),
// "role", "mount", "namespace" or "label:KEY". LeaseStats.Groups has the largest first, at most limit of them; 0 is the server's default.
func (c *Client) CountLeasesBy(ctx context.Context, by string, limit int) (*Envelope[LeaseStats], error) {
	query := url.Values{"by": {by}}
	if limit != 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return readInScope[LeaseStats](ctx, c, "sys/leases/stats", query)
}

// query returns the parameters of a search.
func (s Search) query(how SearchOptions) url.Values {
	query := url.Values{}
	for name, value := range map[string]string{
		"prefix": s.Prefix, "mount": s.Mount, "role": s.Role, "accessor": s.Accessor, "display_name": s.DisplayName, "auth": s.Auth,
		"address": s.Address, "label": s.Label, "status": how.Status, "username": how.Username,
		"expires_before": how.ExpiresBefore, "expires_after": how.ExpiresAfter,
		"issued_before": how.IssuedBefore, "issued_after": how.IssuedAfter, "sort": how.Sort, "fields": strings.Join(how.Fields, ","),
		"after": how.After,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}

	if how.Limit != 0 {
		query.Set("limit", strconv.Itoa(how.Limit))
	}
	return query
}
