package dynamic

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lazy"
)

// This file has what the rest of the engine asks about the roles and logins of a connection.

// callsFunction matches a statement that calls a function or a procedure.
var callsFunction = lazy.Regexp(`(?i)\b(SELECT|CALL|PERFORM)\s+[\w."]+\s*\(`)

// UsersAt returns the users of a connection's leases: logins, whose rights the connection's account must be able to revoke, and
// accounts, which it must only be able to change. It leaves out unreadable leases.
func UsersAt(req *backend.Request, connection string) (logins, accounts []string) {
	if req.Objects != nil {
		for name, internal := range req.Objects {
			switch k, err := DecodeLeaseData(internal); {
			case err != nil || k.Connection != connection:
			// A function may revoke rights that the account itself cannot, so such a login gets only the check of an account.
			case slices.ContainsFunc(core.Decoded(k.Revocation), callsFunction().MatchString):
				accounts = append(accounts, name)

			default:
				logins = append(logins, name)
			}
		}
	}
	return logins, accounts
}

// CreatesThroughFunction reports whether a connection has a role whose creation statements call a function.
func CreatesThroughFunction(store backend.Store, connection string) (bool, error) {
	names, err := Roles.Names(store)
	for _, name := range names {
		r, err := Roles.Get(store, name)
		if err != nil {
			return false, err
		}
		if r != nil && r.Connection == connection && slices.ContainsFunc(r.Creation, callsFunction().MatchString) {
			return true, nil
		}
	}
	return false, err
}

// maxCheckedBytes limits the statements that one check reads, in all roles together. Each is searched for many patterns.
const maxCheckedBytes = 1 << 20

// IssuingRoles returns the roles that issue logins at the connection, and the names of those beyond maxCheckedBytes.
func IssuingRoles(c *core.Connection, store backend.Store, name string) (issuing []dialect.Role, skipped []string) {
	account := c.User()
	size := 0

	// Errors of the store are ignored, since a role that cannot be read issues nothing.
	names, _ := Roles.Names(store)
	for _, role := range names {
		r, _ := Roles.Get(store, role)
		if r == nil || r.Connection != name || !c.Allows(role) {
			continue
		}

		for _, text := range slices.Concat(r.Creation, r.Revocation, r.Renewal, r.Rollback) {
			size += len(text)
		}
		if size > maxCheckedBytes {
			skipped = append(skipped, role)
			continue
		}
		issuing = append(issuing, dialect.Role{Name: role, Account: account, Owner: r.Owner, Scripts: r.scripts(c.Dialect())})
	}
	return issuing, skipped
}

// UnsafeRoles returns a warning for each role of a connection that checkIssue refuses.
func UnsafeRoles(c *core.Connection, store backend.Store, name string) (warnings []string) {
	// Errors of the store are ignored, since a role that cannot be read issues nothing.
	names, _ := Roles.Names(store)
	for _, role := range names {
		if r, _ := Roles.Get(store, role); r != nil && r.Connection == name {
			if err := r.checkIssue(role, c); err != nil {
				warnings = append(warnings, core.MessageOf(err))
			}
		}
	}
	return warnings
}

// AdviceOnAllowedRoles warns if a connection allows no role, or leaves out roles that name it. It only counts those, since its caller may
// have no right to list roles (T29).
func AdviceOnAllowedRoles(c *core.Connection, store backend.Store, name string) []string {
	if len(c.AllowedRoles) == 0 {
		return []string{`allowed_roles is empty, so no role can use this connection: list their names, or "*" for all`}
	}

	// Errors of the store are ignored, since advice is no reason to fail.
	shutOut := 0
	names, _ := Roles.Names(store)
	for _, role := range names {
		if c.Allows(role) {
			continue
		}
		if r, _ := Roles.Get(store, role); r != nil && r.Connection == name {
			shutOut++
		}
	}

	switch shutOut {
	case 0:
		return nil
	case 1:
		return []string{"a role names this connection in db_name, and issues nothing until you add it to allowed_roles"}
	}
	return []string{fmt.Sprintf("%d roles name this connection in db_name, and issue nothing until you add them to allowed_roles", shutOut)}
}
