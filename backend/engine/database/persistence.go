package database

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// The nodes of a dialect.Distributed may forget the rotations of the connection's own account when they restart. This file keeps such a
// connection able to log in. Behind Sentinel that can limit the number of rotations: see "Known defects" in docs/internals/reliability.md.

// distributed reports whether the connection's dialect is a dialect.Distributed, as that of Redis is.
func (c *connection) distributed() bool {
	_, ok := c.dialect().(dialect.Distributed)
	return ok
}

// keepsNodes reports whether a connection still leads to the nodes to which it led before, so that its leases can be ended.
func (c *connection) keepsNodes(before *connection) bool {
	d, ok := c.dialect().(dialect.Distributed)
	return ok && c.dialect() == before.dialect() && d.KeepsNodes(before.settings(), c.settings())
}

// persistence says when the connection's server saves a password. A server that is not distributed always does.
func (c *connection) persistence() dialect.Persistence {
	if d, ok := c.dialect().(dialect.Distributed); ok {
		return d.Persistence(c.settings())
	}
	return dialect.Persistence{Always: true}
}

// knownPasswords returns the passwords with which the account may log in: those of passwords, and then the one that an operator wrote,
// which a Redis node may still have. That one may still be stored after a change of the plugin, so it is left out for other servers.
func (c *connection) knownPasswords() []string {
	if written := c.writtenPassword(); c.distributed() && written != "" && !slices.Contains(c.passwords(), written) {
		return append(c.passwords(), written)
	}
	return c.passwords()
}

// checkSavedPasswords refuses a rotation that would make a connection forget a password that a node may have saved. That can happen if the
// rotation itself is not saved, but the nodes save at other times, as in a failover by Sentinel. Any password that was once in force may
// then be in a node's file, and be the only one that works there after a restart.
func (r *rootRotation) checkSavedPasswords() error {
	if r.own.conn.persistence().Always {
		return nil
	}

	for _, ac := range r.ownAndSharers() {
		// The rotation is played through on a copy of the connection.
		after := *ac.conn
		after.Candidates = slices.Clone(after.Candidates)
		after.promote(r.old)
		after.addCandidate(r.new)

		forgotten := func(password string) bool { return !slices.Contains(after.knownPasswords(), password) }
		if p := ac.conn.persistence(); p.Also != "" && slices.ContainsFunc(ac.conn.passwords(), forgotten) {
			return lease.Errorf(lease.Invalid, "another rotation would forget a password that %s may have made a node save, "+
				"and lock Leasehold out after that node's restart: %s in connection %q", p.Also, p.Remedy, r.own.name)
		}
	}
	return nil
}

// rotationAdvice warns if the nodes forget a rotation.
func (c *connection) rotationAdvice() []string {
	if c.persistence().Always {
		return nil
	}
	return append([]string{"the new password is not saved, so a node that restarts has the one from its configuration again. " +
		"Leasehold keeps working with that; to retire it, set persistence and rotate again"}, c.rotationLimitAdvice()...)
}

// rotationLimitAdvice warns if checkSavedPasswords will refuse further rotations once the list of candidates is full.
func (c *connection) rotationLimitAdvice() []string {
	p := c.persistence()
	if p.Always || p.Also == "" {
		return nil
	}
	return []string{fmt.Sprintf("behind %s, at most %d rotations are possible without persistence: %s", p.Also, MaxCandidates+1, p.Remedy)}
}
