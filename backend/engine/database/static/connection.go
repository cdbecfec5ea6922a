package static

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// This file has what the rest of the engine asks about the static roles of a connection.

// CheckNoneAt returns an error if a static role needs a connection.
func CheckNoneAt(store backend.Store, connection string) error {
	statics, err := staticRolesByConnection(store)
	if roles := statics[connection]; len(roles) > 0 {
		return lease.Errorf(lease.Conflict, "connection %q is needed by static role %q: delete its static roles first, or delete it "+
			"with force=true, which stops their rotation and their static-creds until it is written again", connection, roles[0].name)
	}
	return err
}

// MoveAdvice warns if a connection with static roles no longer leads to oldAddress. The roles are not rotated unasked: the server
// may just have a new name, and clients would keep the old passwords until their ttl ends.
func MoveAdvice(c *core.Connection, req *backend.Request, name string, before *core.Connection, oldAddress string) []string {
	// Redis nodes get no warning, since checkStaticUsers gives them the passwords of enforced roles anyway.
	moved := oldAddress != "" && oldAddress != c.Address()
	if !moved || c.Distributed() {
		return nil
	}

	// Nor is there anything to warn of if the connection has no static roles.
	if CheckNoneAt(req.Store, name) == nil {
		return nil
	}

	return []string{fmt.Sprintf("the static roles of this connection have the passwords of %s, which stay valid there: unless %s has "+
		"the same ones, write rotate-role for each", before.ShownAddress(req), c.ShownAddress(req))}
}

// CheckPolicies calls check for each static role of a connection, whose dialect is d, and returns the first error.
func CheckPolicies(store backend.Store, name string, d dialect.Dialect, check core.PolicyCheck) error {
	statics, err := staticRolesByConnection(store)
	for _, r := range statics[name] {
		// The error can be ignored, because the write of the role has refused faulty statements.
		statements, _ := d.Parse(dialect.ForStatic, r.Statements)
		if err := check(r.name, r.Policy, statements); err != nil {
			return err
		}
	}
	return err
}

// NamesAt returns the names of a connection's static roles.
func NamesAt(store backend.Store, connection string) (names []string, err error) {
	roles, err := staticRolesByConnection(store)
	for _, r := range roles[connection] {
		names = append(names, r.name)
	}
	return names, err
}

// AccountsAt returns the accounts that a connection's own account must be able to change. It stops at the first unreadable role.
func AccountsAt(store backend.Store, connection string) (accounts []string) {
	statics, _ := staticRolesByConnection(store)

	// A static role with its own statements may change the password through a function, so it is left out.
	for _, r := range statics[connection] {
		if len(r.Statements) == 0 {
			accounts = append(accounts, r.Usernames...)
		}
	}
	return accounts
}

// HasRotatedAt reports whether a connection has rotated one of its static roles, and that password is still shown.
func HasRotatedAt(store backend.Store, connection string) (bool, error) {
	statics, err := staticRolesByConnection(store)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(statics[connection], namedRole.showsRotatedPassword), nil
}

// showsRotatedPassword reports whether the role's connection has set the current password, and that is not known to be refused.
func (r *staticRole) showsRotatedPassword() bool {
	return r.everShown() && !r.TakenOver && !r.Moved && !r.Refused
}
