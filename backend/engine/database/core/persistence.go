package core

import "slices"

// The nodes of a dialect.Distributed may forget the rotations of the connection's own account when they restart. This file keeps such a
// connection able to log in, and tells which passwords the repair of the nodes must replace.

// Distributed reports whether the connection's dialect is a dialect.Distributed.
func (c *Connection) Distributed() bool { return c.kind.Distributed != nil }

// keepsNodes reports whether a connection still leads to the nodes to which it led before, so that its leases can be ended.
func (c *Connection) keepsNodes(before *Connection) bool {
	d := c.kind.Distributed
	return d != nil && c.Dialect() == before.Dialect() && d.KeepsNodes(before.Settings(), c.Settings())
}

// KnownPasswords returns the passwords with which the account may log in: those of Passwords, and then the one that an operator wrote,
// which a distributed node may still have. That one may still be stored after a change of the plugin, so it is left out for other
// servers.
func (c *Connection) KnownPasswords() []string {
	if written := c.writtenPassword(); c.Distributed() && written != "" && !slices.Contains(c.Passwords(), written) {
		return append(c.Passwords(), written)
	}
	return c.Passwords()
}

// supersededKey is the key of an option. It has the digest of the rotated password that was in force when an operator wrote another one.
const supersededKey = "superseded"

// RetiredPasswords returns the passwords that rotate-root has replaced; none if the account has the one that an operator wrote.
func (c *Connection) RetiredPasswords() []string {
	written := c.writtenPassword()
	if c.Password == written || !c.isRotated(c.Password) {
		return nil
	}

	// A password that was written after the last rotation is what an administrator has set, or is about to set.
	writtenIsNewer := option[string](c, supersededKey) == Digest(c.Password)
	return slices.DeleteFunc(c.KnownPasswords(), func(password string) bool {
		return password == c.Password || (writtenIsNewer && password == written)
	})
}

// SetAnnounced records the addresses of the nodes that were discovered (see announcedKey).
func (c *Connection) SetAnnounced(addrs []string) { setOption(c, announcedKey, addrs) }

// RepairedLineage returns the lineage in which an operator has asked to repair older leases as well.
func (c *Connection) RepairedLineage() string { return option[string](c, repairedKey) }

// SetRepairedLineage records that request.
func (c *Connection) SetRepairedLineage(lineage string) { setOption(c, repairedKey, lineage) }
