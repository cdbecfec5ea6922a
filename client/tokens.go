package client

import (
	"context"
	"net/http"
	"time"
)

// CreateToken creates a child of the calling token.
func (c *Client) CreateToken(ctx context.Context, in TokenCreateRequest) (*Secret, error) {
	return c.createToken(ctx, "auth/token/create", in)
}

// CreateOrphanToken creates a token without a parent, which outlives the calling one.
func (c *Client) CreateOrphanToken(ctx context.Context, in TokenCreateRequest) (*Secret, error) {
	return c.createToken(ctx, "auth/token/create-orphan", in)
}

// CreateRoleToken creates a token with the settings of a role.
func (c *Client) CreateRoleToken(ctx context.Context, role string, in TokenCreateRequest) (*Secret, error) {
	return c.createToken(ctx, "auth/token/create/"+role, in)
}

func (c *Client) createToken(ctx context.Context, path string, in TokenCreateRequest) (*Secret, error) {
	return call[map[string]any](ctx, c, request{method: http.MethodPost, path: path, body: in})
}

// LookupSelf returns the properties of the calling token.
func (c *Client) LookupSelf(ctx context.Context) (*Envelope[TokenLookup], error) {
	return call[TokenLookup](ctx, c, request{method: http.MethodGet, path: "auth/token/lookup-self"})
}

// LookupToken returns the properties of a token.
func (c *Client) LookupToken(ctx context.Context, token string) (*Envelope[TokenLookup], error) {
	return call[TokenLookup](ctx, c, request{
		method: http.MethodPost, path: "auth/token/lookup", body: TokenRequest{Token: token},
	})
}

// LookupAccessor returns the properties of the token with an accessor, without the token itself.
func (c *Client) LookupAccessor(ctx context.Context, accessor string) (*Envelope[TokenLookup], error) {
	return call[TokenLookup](ctx, c, request{
		method: http.MethodPost, path: "auth/token/lookup-accessor", body: TokenRequest{Accessor: accessor},
	})
}

// ListAccessors lists the accessors of all tokens in the namespace.
func (c *Client) ListAccessors(ctx context.Context, page Page) (*Envelope[KeyList], error) {
	return c.List(ctx, "auth/token/accessors", page)
}

// RenewSelf requests that the calling token expires increment from now; 0 requests its original TTL or, for the token of a login, the
// current TTL of its role or else its mount.
func (c *Client) RenewSelf(ctx context.Context, increment time.Duration) (*Secret, error) {
	return call[map[string]any](ctx, c, request{
		method: http.MethodPut, path: "auth/token/renew-self",
		body: TokenRequest{Increment: wholeSeconds(increment)},
	})
}

// RenewToken requests that the given token expires increment from now; 0 means the same as for RenewSelf.
func (c *Client) RenewToken(ctx context.Context, token string, increment time.Duration) (*Secret, error) {
	return call[map[string]any](ctx, c, request{
		method: http.MethodPut, path: "auth/token/renew",
		body: TokenRequest{Token: token, Increment: wholeSeconds(increment)},
	})
}

// RenewAccessor renews the token with an accessor, like RenewToken. The response does not contain the token itself.
func (c *Client) RenewAccessor(ctx context.Context, accessor string, increment time.Duration) (*Secret, error) {
	return call[map[string]any](ctx, c, request{
		method: http.MethodPost, path: "auth/token/renew-accessor",
		body: TokenRequest{Accessor: accessor, Increment: wholeSeconds(increment)},
	})
}

// RevokeSelf revokes the calling token, its children, and all leases of any of them.
func (c *Client) RevokeSelf(ctx context.Context) error {
	return c.revokeToken(ctx, OwnToken, "")
}

// RevokeToken revokes a token, its children, and all leases of any of them. It returns no error if the token does not
// exist.
func (c *Client) RevokeToken(ctx context.Context, token string) error {
	return c.revokeToken(ctx, TokenWithChildren, token)
}

// RevokeOrphan revokes a token and its leases; its children stay valid without a parent.
func (c *Client) RevokeOrphan(ctx context.Context, token string) error {
	return c.revokeToken(ctx, TokenAlone, token)
}

// RevokeAccessor revokes the token with an accessor, like RevokeToken.
func (c *Client) RevokeAccessor(ctx context.Context, accessor string) error {
	return c.revokeToken(ctx, TokenOfAccessor, accessor)
}

// RevokeTokenPath revokes all tokens that were created at a path, such as "auth/token/create". Whether it waits for
// the leases is up to the server.
func (c *Client) RevokeTokenPath(ctx context.Context, path string) error {
	return c.revokeToken(ctx, TokensOfPath, path)
}

// TokenTarget says what the target of RevokeTokens is.
type TokenTarget int

// These are the targets of RevokeToken, RevokeOrphan, RevokeAccessor, RevokeTokenPath and RevokeSelf.
const (
	TokenWithChildren TokenTarget = iota // a token, which is revoked with its children
	TokenAlone                           // a token, whose children stay valid
	TokenOfAccessor                      // the accessor of a token, which is revoked with its children
	TokensOfPath                         // the path at which the tokens were created
	OwnToken                             // nothing: the calling token is revoked with its children
)

// RevokeTokens revokes a token, or those that were created at a path. If there was none, Revoked.Leases is 0. It does not wait
// until the credentials of their leases are destroyed: Revoked.Job does that work, and WaitJob waits for it.
func (c *Client) RevokeTokens(ctx context.Context, kind TokenTarget, target string) (Revoked, error) {
	r := request{method: http.MethodPut, path: "auth/token/revoke", body: TokenRequest{Token: target}}
	switch kind {
	case TokenAlone:
		r.path = "auth/token/revoke-orphan"
	case TokenOfAccessor:
		r = request{method: http.MethodPost, path: "auth/token/revoke-accessor", body: TokenRequest{Accessor: target}}
	case OwnToken:
		r = request{method: http.MethodPut, path: "auth/token/revoke-self"}
	case TokensOfPath:
		// The lease of a token is below the path at which it was created.
		r = request{method: http.MethodPut, path: "sys/leases/revoke-prefix/" + target}
	}
	return c.revoke(ctx, r)
}

func (c *Client) revokeToken(ctx context.Context, kind TokenTarget, target string) error {
	_, err := c.RevokeTokens(ctx, kind, target)
	return err
}
