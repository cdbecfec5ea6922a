package fsm

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// A role with max_holders uses the queue of a lock, but has no slots. Each of its leases counts until it is removed, which is when its
// target has confirmed that the credential is destroyed, unless it is revoked by force. So no clock decides when the next holder may begin.
// A lease that only holds the former name of a renamed credential does not count.

// forCredential reports whether a request is for a lease of such a role, and not for a lock.
func forCredential(m *command.Acquire) bool { return m.Deadline > 0 }

// roleHasRoom reports whether the role of a request may have another holder. It may not while its holders may be unknown after a restore.
func (c *core) roleHasRoom(m *command.Acquire) bool {
	g := m.Grant
	return c.leases.Holders(g.MountId, g.Role) < int(m.Limit) && !c.provenance.hidesHolders(g.MountId)
}

// grantIntent stores the intent for a request whose turn has come. Its caller creates the credential.
func (c *core) grantIntent(r *Result, m *command.Acquire) {
	c.applyReserve(r, &command.Reserve{Grant: m.Grant, ExternalName: m.ExternalName, Internal: m.Internal, Deadline: m.Deadline})
}

// dropUnclaimedIntent removes an intent that was granted to a caller who has left. If a repeat of the call has taken the intent over, the
// Abandon is refused, and the intent stays.
func (c *core) dropUnclaimedIntent(id string) {
	if rec := c.leases.Get(id); rec != nil && rec.Lease.Status == lease.Pending {
		c.applyAbandon(new(Result), &command.Abandon{Id: id, Fence: uint64(rec.Lease.FirstFence()), NothingCreated: true})
	}
}

// credentialGone has the queue of a role served after one of its leases was removed.
func (c *core) credentialGone(l *lease.Lease) {
	if c.locks.WaiterCount() > 0 {
		c.locks.Touch(c.lockName(l.Namespace, l.Path()))
	}
}

// roleRefusal returns the error for a request for a credential whose role has no room, with the reason in its details.
func (c *core) roleRefusal(m *command.Acquire) *lease.Error {
	g := m.Grant

	mount, _ := c.mounts.Get(g.MountId)
	n := c.leases.RoleCounts(g.MountId, g.Role)
	living := n.Of(lease.Pending) + n.Of(lease.Active)
	ending := c.leases.Holders(g.MountId, g.Role) - living

	why := fmt.Sprintf("role %q has max_holders=%d, and leases in use: %d", g.Role, m.Limit, living)
	switch {
	case c.provenance.hidesHolders(g.MountId):
		why = fmt.Sprintf("after a restore or a recovery, role %q may have holders that the cluster does not know. They are "+
			"found and ended by 'leasehold lease reconcile -fix %s'", g.Role, mount.Path)
		if c.restoreHold != nil {
			why += ", once the hold is released"
		}

	// The role has room, so the request was refused only because it must not overtake a waiter.
	case living+ending < int(m.Limit):
		why = heldForWaiter

	case ending > 0:
		why += fmt.Sprintf(". Ended leases whose credentials are not destroyed yet: %d", ending)
		switch {
		case mount.IsFrozen(c.now):
			why += ". The mount is frozen"
		case mount.DownAt(g.Connection) != nil, mount.DownAt("") != nil:
			why += ". The target does not respond"
		case n.Of(lease.Irrevocable) > 0:
			why += ". Destruction keeps failing: see 'leasehold lease list -irrevocable'"
		}
	}

	return &lease.Error{Code: lease.Conflict, ErrorCode: lease.CodeLockHeld, Message: "lock is held", Details: []string{why}}
}

// forgetHolders marks all mounts after a restore or a recovery: each may have credentials at its target whose leases were lost.
func (c *core) forgetHolders() {
	c.provenance.forgotten, c.provenance.forgottenAt = nil, c.seq
	c.mounts.Each(func(m *lease.Mount) { c.provenance.forgotten = append(c.provenance.forgotten, m.ID) })
}

// forgetHoldersOf marks a new mount in the same way if it is enabled during a hold, because it may then stand in for a mount that the
// snapshot does not have. m may be nil.
func (c *core) forgetHoldersOf(m *lease.Mount) {
	if m != nil && c.restoreHold.LostLeases() && c.provenance.forgottenAt != 0 {
		c.provenance.forgotten = append(slices.Clone(c.provenance.forgotten), m.ID)
	}
}

// hidesHolders reports whether a mount is marked, so that its roles with max_holders get no new holder.
func (p *provenance) hidesHolders(mountID string) bool { return slices.Contains(p.forgotten, mountID) }

// applyTargetClean lets the roles of a mount have holders again, because a comparison has left no orphan at its target. A comparison that
// began before the leases were lost proves nothing and is ignored, as is one during a hold.
func (c *core) applyTargetClean(_ *Result, m *command.TargetClean) {
	if c.restoreHold == nil && m.Begun >= c.provenance.forgottenAt {
		c.admitHolders(m.MountId)
	}
}

// admitHolders lets the roles of a mount have holders again, and reports whether the mount was marked until now.
func (c *core) admitHolders(mountID string) bool {
	if !c.provenance.hidesHolders(mountID) {
		return false
	}

	c.provenance.forgotten = slices.DeleteFunc(slices.Clone(c.provenance.forgotten), func(id string) bool { return id == mountID })

	// Requests may be waiting in the queues of the mount's roles.
	if m, ok := c.mounts.Get(mountID); ok {
		for _, l := range c.locksBelow(c.lockName(m.Namespace, m.Path)) {
			c.locks.Touch(l.Name)
		}
	}
	return true
}

// MayHideHolders reports whether the target of a mount may have credentials whose leases a restore or a recovery has lost.
func (v *View) MayHideHolders(mountID string) bool { return v.c.provenance.hidesHolders(mountID) }
