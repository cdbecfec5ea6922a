package userpass

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// deleteUser takes away a user's password, revokes their tokens, and then deletes the user. In this order no token is created after the
// revocation, and a deletion that is interrupted leaves a user who is still listed, so that it is repeated.
func deleteUser(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	// A user who is unreadable or gone cannot log in, but may still have tokens.
	if u, _ := users.Get(req.Store, name); u == nil {
		if err := revokeTokens(ctx, req, name); err != nil {
			return nil, err
		}
		return users.ServeDelete(ctx, req, name)
	}

	err := users.Update(ctx, req.Store, name, func(u *user, exists bool) error {
		if !exists {
			return stored.ErrKeep
		}
		u.Hash = ""
		return nil
	})
	if err != nil {
		return nil, err
	}

	if err := revokeTokens(ctx, req, name); err != nil {
		return nil, err
	}

	return nil, users.Remove(ctx, req.Store, name, func(u *user) error {
		// With a new password, the user may have logged in since the revocation.
		if u.Hash != "" {
			return lease.Errorf(lease.Conflict, "the user got a new password during the deletion, and still exists: delete them again")
		}
		return nil
	})
}

// revokeTokens revokes the tokens of a user's logins, with their children and leases.
func revokeTokens(ctx context.Context, req *backend.Request, name string) error {
	if req.RevokeLogins == nil {
		return nil
	}
	return req.RevokeLogins(ctx, loginPath+name)
}
