package core

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// MaxName is the maximum length of the names of connections and roles, in bytes.
const MaxName = 128

// Named returns a Handler that refuses invalid names of connections and roles.
func Named(serve backend.Handler) backend.Handler {
	return func(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
		if err := CheckName(name); err != nil {
			return nil, err
		}
		return serve(ctx, req, name)
	}
}

// CheckName returns an error unless name is valid for a connection or a role.
func CheckName(name string) error {
	if err := lease.CheckPath(name); err != nil {
		return lease.Errorf(lease.Invalid, "name: %s", err)
	}
	if len(name) > MaxName {
		return lease.Errorf(lease.Invalid, "name: %d bytes long, at most %d are allowed: choose a shorter one", len(name), MaxName)
	}
	return nil
}

// CheckRoleName returns an error if a role of the other kind has the name: allowed_roles could not tell them apart.
func CheckRoleName(otherExists func(backend.Store, string) (bool, error), store backend.Store, name string) error {
	taken, err := otherExists(store, name)
	if taken {
		return lease.Errorf(lease.Invalid, "Role and Static Role names must be unique")
	}
	return err
}
