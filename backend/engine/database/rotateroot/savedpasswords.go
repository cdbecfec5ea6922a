package rotateroot

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/core"
)

// replaceSavedPasswords keeps a rotation from making a connection forget a password that a node may have saved, as in a failover by
// Sentinel. That could be the only one that works there after a restart, so the nodes first save the present one in its place.
func (r *rootRotation) replaceSavedPasswords(ctx context.Context) error {
	// With persistence, each rotation replaces what the nodes have saved.
	d := r.own.conn.Kind().Distributed
	if d == nil || d.SavesUsers(r.own.conn.Settings()) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, core.RotateTimeout)
	defer cancel()

	for _, ac := range r.ownAndSharers() {
		if !r.forgetsPassword(ac.conn) {
			continue
		}
		if err := d.ReplaceSavedPassword(ctx, r.dialer, ac.conn.Settings(), r.old); err != nil {
			return r.failure("replace the root password that a failover may have saved", err)
		}
	}
	return nil
}

// forgetsPassword reports whether c has no room for the new password beside all that it has.
func (r *rootRotation) forgetsPassword(c *core.Connection) bool {
	// The rotation is played through on a copy of the connection.
	after := *c
	after.Candidates = slices.Clone(after.Candidates)
	after.Promote(r.old)
	after.AddCandidate(r.new)

	return slices.ContainsFunc(c.Passwords(), func(password string) bool { return !slices.Contains(after.KnownPasswords(), password) })
}
