package core

import "github.com/leasehold/leasehold/backend"

// ConnectionDefects reports the connections with settings that a new one could not have.
func (reg *Registry) ConnectionDefects(store backend.Store) (found []backend.Defect) {
	names, _ := Connections.Names(store)
	for _, name := range names {
		c, _, err := reg.LoadConnection(store, name)
		if c == nil || err != nil || c.Dialect() == nil {
			continue
		}

		add := func(what, remedy string) {
			found = append(found, backend.Defect{Path: Connections.Prefix + name, What: what, Remedy: remedy})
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

// UnsafeStatements is the Defect.What of a role or a static role that CheckStatements refuses.
const UnsafeStatements = "has statements that are unsafe"
