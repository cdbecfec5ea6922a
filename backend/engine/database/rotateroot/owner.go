package rotateroot

import (
	"context"

	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/engine/database/static"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkOwnAccount returns an error if nothing shows that the account of a rotation is meant for Leasehold. One that can do none of
// Leasehold's work is somebody else's, such as that of the applications, and the rotation would lock them out.
func (r *rootRotation) checkOwnAccount(ctx context.Context) error {
	missing, err := r.session.LacksToManageUsers(ctx)
	if err != nil {
		return r.failure("read the rights of the account", err)
	}
	if missing == "" {
		return nil
	}

	for _, ac := range r.ownAndSharers() {
		if works, err := ac.worksWithoutRight(); works || err != nil {
			return err
		}
	}
	return lease.Unsafef("the account %q cannot manage users and has rotated no static role, so it seems to be somebody else's, whom "+
		"a rotation would lock out: give connection %q an account of its own or, if this is one, grant it %s",
		r.account.Name, r.own.name, missing)
}

// worksWithoutRight reports whether a connection is of use although its account may not manage users itself: it has rotated a static role,
// or has a role that creates logins through a function.
func (ac *affectedConnection) worksWithoutRight() (bool, error) {
	if rotated, err := static.HasRotatedAt(ac.store, ac.name); rotated || err != nil {
		return rotated, err
	}
	return dynamic.CreatesThroughFunction(ac.store, ac.name)
}
