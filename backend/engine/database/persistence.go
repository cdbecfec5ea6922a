package database

import (
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// The nodes of a dialect.Distributed may forget the rotations of the connection's own account.

// distributed reports whether the connection leads to such nodes.
func (c *connection) distributed() bool {
	_, ok := c.dialect().(dialect.Distributed)
	return ok
}

// keepsNodes reports whether a connection still leads to the nodes to which it led before, so that its leases can be ended.
func (c *connection) keepsNodes(before *connection) bool {
	d, ok := c.dialect().(dialect.Distributed)
	return ok && c.dialect() == before.dialect() && d.KeepsNodes(before.settings(), c.settings())
}

// persistence says when the connection's server saves a password. One without nodes always does.
func (c *connection) persistence() dialect.Persistence {
	if d, ok := c.dialect().(dialect.Distributed); ok {
		return d.Persistence(c.settings())
	}
	return dialect.Persistence{Always: true}
}

// knownPasswords returns all passwords with which the account may log in. A node may still have the one that was written.
func (c *connection) knownPasswords() []string {
	if written := c.writtenPassword(); written != "" && !slices.Contains(c.passwords(), written) {
		return append(c.passwords(), written)
	}
	return c.passwords()
}

// replaceSavedPasswords makes nodes that also save by themselves save the current password, if their connection is about to forget an
// older one. Any password that was once in force may be in a node's file, and be the only one that works there after a restart.
func (r *rootRotation) replaceSavedPasswords(ctx context.Context) error {
	d, ok := r.dialect.(dialect.Distributed)
	if !ok || r.own.conn.persistence().Always {
		return nil
	}
	for _, h := range r.holders() {
		p := h.conn.persistence()
		if p.Also == "" || !r.forgetsPassword(h.conn) {
			continue
		}
		switch err := d.SavePassword(ctx, r.dialer, h.conn.settings(), r.old); {
		case err == nil:
		case r.dialect.Classify(err).Permanent:
			return lease.Errorf(lease.Invalid, "another rotation would forget a password that %s may have made a node save: "+
				"%s in connection %q, or let Leasehold save the current one, which failed: %s",
				p.Also, p.Remedy, r.own.name, dialect.Cause(r.dialect, err))
		default:
			return r.failure("rotate the root password", err)
		}
	}
	return nil
}

// forgetsPassword reports whether c has no room for the new password beside those that it has.
func (r *rootRotation) forgetsPassword(c *connection) bool {
	after := *c
	after.Candidates = slices.Clone(after.Candidates)
	after.promote(r.old)
	after.addCandidate(r.new)
	return slices.ContainsFunc(c.passwords(), func(password string) bool { return !slices.Contains(after.knownPasswords(), password) })
}

// rotationAdvice warns if the nodes forget a rotation.
func (c *connection) rotationAdvice() []string {
	if c.persistence().Always {
		return nil
	}
	return append([]string{"the new password is not saved, so a node that restarts has the one from its configuration again. " +
		"Leasehold keeps working with that; to retire it, set persistence and rotate again"}, c.savingAdvice()...)
}

// savingAdvice warns if replaceSavedPasswords will write to the nodes' files.
func (c *connection) savingAdvice() []string {
	p := c.persistence()
	if p.Always || p.Also == "" {
		return nil
	}
	return []string{fmt.Sprintf("behind %s, each rotation after the first %d makes the nodes rewrite their configuration, "+
		"as a failover does, and is refused if they cannot. To save every password, %s", p.Also, MaxCandidates+1, p.Remedy)}
}
