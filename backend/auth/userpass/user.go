package userpass

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// MaxName is the maximum length of a user's name, in bytes.
const MaxName = 128

// maxTries is the number of attempts at a change when others change the same data.
const maxTries = 256

// users stores the users of a mount, by name.
var users = stored.Collection[user]{Prefix: "user/", Noun: "user", Unreadable: func(name string, err error) error {
	return &lease.Error{Code: lease.Internal, Message: fmt.Sprintf("user %q cannot be read: delete it and create it again", name), Err: err}
}}

// user is the stored form of a user.
type user struct {
	Hash string `json:"hash"` // bcrypt hash of the password; "" while the user is being deleted
	tokenparams.Params
}

// checkName returns an error for an invalid name.
func checkName(mount *lease.Mount, name string) error {
	if err := lease.CheckPath(name); err != nil {
		return lease.Errorf(lease.Invalid, "username: %s", err)
	}
	if len(name) > MaxName {
		return lease.Errorf(lease.Invalid, "username: %d bytes long, at most %d are allowed: choose a shorter one", len(name), MaxName)
	}

	// The name is part of the lease ID of each token, and those IDs have a limit of their own.
	id := lease.NewID(mount.Path+loginPath+name, strings.Repeat("0", tokenRandom), mount.Namespace)
	if over := len(id) - lease.MaxIDLen; over > 0 {
		return lease.Errorf(lease.Invalid, "username: the lease IDs of its tokens would be %d bytes long, at most %d are "+
			"allowed: shorten it by %d",
			len(id), lease.MaxIDLen, over)
	}
	return nil
}

// tokenRandom is the length of the last part of a token's lease ID: "h" and 32 bytes in hexadecimal.
const tokenRandom = 1 + 2*32

// readUser returns the settings of a user, without the hash.
func readUser(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	u, err := users.Get(req.Store, name)
	if u == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: u.Data()}, nil
}

// writeUser creates a user, or changes the fields that were sent if it exists.
func (b *Backend) writeUser(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	in := userFields.Read(req.Params)
	secret := b.readSecret(in)

	u, err := users.Get(req.Store, name)
	if err != nil {
		return nil, err
	}

	// The fields are tried on this copy of the user, so that errors are returned before the expensive hash is computed.
	cmp.Or(u, new(user)).Read(in)
	if err := in.Err(); err != nil {
		return nil, err
	}

	// A new user needs a password.
	if u == nil && !secret.sent {
		return nil, errMissingPassword()
	}

	// The hash is computed outside the update, whose function may run several times.
	hash, err := b.hash(ctx, req.Store, secret)
	if err != nil {
		return nil, err
	}

	err = users.Update(ctx, req.Store, name, func(u *user, exists bool) error {
		// The user may have been deleted since the check above.
		if !exists && !secret.sent {
			return errMissingPassword()
		}
		if !exists {
			u.NoteCreation(req)
		}
		if secret.sent {
			u.Hash = hash
		}

		u.Read(in)
		return in.Err()
	})
	if err != nil {
		return nil, err
	}

	// A new password also unlocks the name.
	if secret.sent {
		if err := forget(ctx, req, name); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// writePassword sets a user's password, which also unlocks the name.
func (b *Backend) writePassword(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	in := passwordFields.Read(req.Params)
	secret := b.readSecret(in)
	if err := in.Err(); err != nil {
		return nil, err
	}
	if !secret.sent {
		return nil, errMissingPassword()
	}

	// The user is looked up first, so that no hash is computed for one that does not exist.
	if err := mustExist(req.Store, name); err != nil {
		return nil, err
	}

	hash, err := b.hash(ctx, req.Store, secret)
	if err != nil {
		return nil, err
	}

	err = users.Update(ctx, req.Store, name, func(u *user, exists bool) error {
		if !exists {
			return errNoUser()
		}
		u.Hash = hash
		return nil
	})
	if err != nil {
		return nil, err
	}
	return nil, forget(ctx, req, name)
}

// writePolicies changes only the policies of an existing user.
func writePolicies(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	in := policiesFields.Read(req.Params)
	err := users.Update(ctx, req.Store, name, func(u *user, exists bool) error {
		if !exists {
			return errNoUser()
		}
		u.Read(in)
		return in.Err()
	})
	if err != nil {
		return nil, err
	}
	return nil, nil
}

// unlockUser ends a lock-out early.
func unlockUser(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	if err := mustExist(req.Store, name); err != nil {
		return nil, err
	}
	return nil, forget(ctx, req, name)
}

// mustExist returns an error unless the mount has the user.
func mustExist(store backend.Store, name string) error {
	u, err := users.Get(store, name)
	if err == nil && u == nil {
		return errNoUser()
	}
	return err
}

func errNoUser() error {
	return lease.Errorf(lease.Invalid, "username does not exist: create the user first")
}
