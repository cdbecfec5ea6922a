package client

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// RevocationPreview describes the leases that a revocation would end.
type RevocationPreview struct {
	Leases   int `json:"leases"`    // how many leases would end, including those that depend on tokens among them
	LookedAt int `json:"looked_at"` // the size of the sample; if it is less than Leases, groups and times are estimates

	// Undestroyed counts leases that have ended already and whose credentials still exist: those that match and, if Leases is 0, those that
	// a revocation of matching tokens has left. The number may be too low.
	Undestroyed int `json:"undestroyed,omitempty"`

	// Each of these lists has the largest groups of leases, the largest first.
	Mounts []GroupStats `json:"mounts"` // the leases by mount
	Roles  []GroupStats `json:"roles"`  // the leases by role
	Owners []GroupStats `json:"owners"` // the leases by their holder
	Logins []GroupStats `json:"logins"` // the leases by auth method and role, such as "auth/approle/ci"

	// Tokens has the largest groups of the leases whose requesting token has another name than its holder, by that name.
	Tokens []GroupStats `json:"tokens,omitempty"`

	// OrphanLeases are those that end only with Search.IncludeOrphans. If that is set, the other fields count them too. Orphans has their
	// largest groups, by the display name of their orphan token.
	OrphanLeases int          `json:"orphan_leases,omitempty"`
	Orphans      []GroupStats `json:"orphans,omitempty"`

	Oldest   *time.Time `json:"oldest"`   // the earliest time of issue
	Newest   *time.Time `json:"newest"`   // the latest time of issue
	Examples []string   `json:"examples"` // the IDs of some of the leases

	Waiting []MountHealth `json:"waiting,omitempty"` // mounts whose targets do not answer, or that are frozen
	Seconds int64         `json:"seconds,omitempty"` // how long it may take to destroy the credentials; 0: unknown

	// NearestNames are similar display names that have leases. They are set if the search has a display name and finds nothing.
	NearestNames []string `json:"nearest_names,omitempty"`
}

// PreviewRevocation tells what RevokeSearch would revoke. It changes nothing. The token needs sudo on sys/leases/preview.
func (c *Client) PreviewRevocation(ctx context.Context, which Search) (*Envelope[RevocationPreview], error) {
	return call[RevocationPreview](ctx, c, request{method: http.MethodPost, path: "sys/leases/preview", body: which})
}

// RevokeAtMost revokes like RevokeSearch, on the condition that it ends at most limit leases, those that depend on tokens included.
// Otherwise it ends none and returns an error. A limit below 1 is an error too.
func (c *Client) RevokeAtMost(ctx context.Context, which Search, limit int, how Revocation) (job string, err error) {
	// The server takes 0 for no limit, which is the opposite of what a caller means who has counted no leases.
	if limit < 1 {
		return "", fmt.Errorf("nothing was revoked: the limit is %d, and must be at least 1", limit)
	}

	done, err := c.RevokeFound(ctx, which, limit, how)
	return done.Job, err
}
