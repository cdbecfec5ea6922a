package database

import (
	"slices"

	"github.com/leasehold/leasehold/backend"
)

// This file finds the stored objects that would now be refused, for `operator diagnose`. What cannot be read fails wherever it is used, and
// is not reported here.

// findDefects is Spec.FindDefects.
func (b *Backend) findDefects(store backend.Store) []backend.Defect {
	return slices.Concat(b.connectionDefects(store), b.roleDefects(store), b.staticRoleDefects(store))
}

// connectionDefects reports the connections with settings that a new one could not have.
func (b *Backend) connectionDefects(store backend.Store) (found []backend.Defect) {
	names, _ := connections.Names(store)
	for _, name := range names {
		c, _, err := b.dialects.loadConnection(store, name)
		if c == nil || err != nil || c.dialect() == nil {
			continue
		}

		add := func(what, remedy string) {
			found = append(found, backend.Defect{Path: connections.Prefix + name, What: what, Remedy: remedy})
		}

		if err := c.refuseIdleRestrictions(); err != nil {
			add("has a restriction that is not enforced", err.Error())
		}

		if c.sendsInClearUnasked() || c.ignoresStoredTLS() {
			add("sends passwords without verified TLS, which nobody has declined",
				"write tls=true, with tls_ca if the nodes do not trust the server's CA; or write tls=false to leave it so")
		}

		if c.SendsPlain {
			add("sends passwords as text, which the server's log may keep, because the server refuses hashes",
				"write password_authentication=plain to leave it so; or let the server take hashes, and write the connection again")
		}
	}
	return found
}

// unsafeStatements is the Defect.What of a role or a static role that checkStatements refuses.
const unsafeStatements = "has statements that are unsafe"

// roleDefects reports the roles whose statements a write would refuse.
func (b *Backend) roleDefects(store backend.Store) (found []backend.Defect) {
	names, _ := roles.Names(store)
	for _, name := range names {
		r, _ := roles.Get(store, name)
		if r == nil {
			continue
		}

		// The connection may not exist, and then c is nil.
		c, _, _ := b.dialects.usable(store, r.Connection)
		account := ""
		if c != nil {
			account = c.user()
		}

		if err := r.checkStatements(account, b.dialects.candidates(c)); err != nil {
			found = append(found, backend.Defect{Path: roles.Prefix + name, What: unsafeStatements, Remedy: err.Error()})
		}
	}
	return found
}

// staticRoleDefects reports the static roles whose statements a write would refuse.
func (b *Backend) staticRoleDefects(store backend.Store) (found []backend.Defect) {
	names, _ := staticRoles.Names(store)
	for _, name := range names {
		r, _ := staticRoles.Get(store, name)
		if r == nil {
			continue
		}
		c, _, err := b.dialects.usable(store, r.Connection)
		if err != nil {
			continue
		}

		if err := r.checkStatements(c); err != nil {
			found = append(found, backend.Defect{Path: staticRoles.Prefix + name, What: unsafeStatements, Remedy: err.Error()})
		}
	}
	return append(found, b.textDefects(store)...)
}
