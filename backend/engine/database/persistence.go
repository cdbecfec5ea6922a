package database

import (
	"context"
	"slices"
)

// The nodes of a dialect.Distributed may forget the rotations of the connection's own account when they restart. This file keeps such a
// connection able to log in, and revertedaccount.go sets the rotated password again.

// distributed reports whether the connection's dialect is a dialect.Distributed, as that of Redis is.
func (c *connection) distributed() bool { return c.kind.Distributed != nil }

// keepsNodes reports whether a connection still leads to the nodes to which it led before, so that its leases can be ended.
func (c *connection) keepsNodes(before *connection) bool {
	d := c.kind.Distributed
	return d != nil && c.dialect() == before.dialect() && d.KeepsNodes(before.settings(), c.settings())
}

// knownPasswords returns the passwords with which the account may log in: those of passwords, and then the one that an operator wrote,
// which a Redis node may still have. That one may still be stored after a change of the plugin, so it is left out for other servers.
func (c *connection) knownPasswords() []string {
	if written := c.writtenPassword(); c.distributed() && written != "" && !slices.Contains(c.passwords(), written) {
		return append(c.passwords(), written)
	}
	return c.passwords()
}

// replaceSavedPasswords keeps a rotation from making a connection forget a password that a node may have saved, as in a failover by
// Sentinel. That could be the only one that works there after a restart, so the nodes first save the present one in its place.
func (r *rootRotation) replaceSavedPasswords(ctx context.Context) error {
	// With persistence, each rotation replaces what the nodes have saved.
	d := r.own.conn.kind.Distributed
	if d == nil || d.SavesUsers(r.own.conn.settings()) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, rotateTimeout)
	defer cancel()

	for _, ac := range r.ownAndSharers() {
		if !r.forgetsPassword(ac.conn) {
			continue
		}
		if err := d.ReplaceSavedPassword(ctx, r.dialer, ac.conn.settings(), r.old); err != nil {
			return r.failure("replace the root password that a failover may have saved", err)
		}
	}
	return nil
}

// forgetsPassword reports whether c has no room for the new password beside all that it has.
func (r *rootRotation) forgetsPassword(c *connection) bool {
	// The rotation is played through on a copy of the connection.
	after := *c
	after.Candidates = slices.Clone(after.Candidates)
	after.promote(r.old)
	after.addCandidate(r.new)

	return slices.ContainsFunc(c.passwords(), func(password string) bool { return !slices.Contains(after.knownPasswords(), password) })
}
