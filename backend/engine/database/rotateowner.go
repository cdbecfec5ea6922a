package database

import (
	"context"
	"slices"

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
	statics, err := staticRolesByConnection(ac.store)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(statics[ac.name], namedRole.showsRotatedPassword) {
		return true, nil
	}

	names, err := roles.Names(ac.store)
	for _, name := range names {
		r, err := roles.Get(ac.store, name)
		if err != nil {
			return false, err
		}
		if r != nil && r.Connection == ac.name && slices.ContainsFunc(r.Creation, callsFunction().MatchString) {
			return true, nil
		}
	}
	return false, err
}

// showsRotatedPassword reports whether the role's connection has set the current password, and that is not known to be refused.
func (r *staticRole) showsRotatedPassword() bool {
	return r.everShown() && !r.TakenOver && !r.Moved && !r.Refused
}
