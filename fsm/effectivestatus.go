package fsm

import "github.com/leasehold/leasehold/internal/lease"

// effectiveStatus returns the status that a lease has in effect at now. A lease that a job covers has ended with the entry that
// opened the job, however long the sweep takes. A lease that is past its end has ended even if the scheduler has not processed it
// yet.
func (c *core) effectiveStatus(l *lease.Lease, now lease.Time) lease.Status {
	if l.Status != lease.Active && l.Status != lease.Pending {
		return l.Status
	}
	if l.Expired(now) || c.covered(l, now) {
		return lease.Revoking
	}
	return l.Status
}

// covered reports whether an open job, a disabled mount, a closed namespace or a revoked token has ended l.
func (c *core) covered(l *lease.Lease, now lease.Time) bool {
	if m, ok := c.mounts.Get(l.MountID); (ok && m.Tainted > l.Seq) || c.mounts.Closing(l.Namespace) != nil {
		return true
	}
	if c.jobs.Covers(l, c.matches) {
		return true
	}
	t := c.tokens.Get(l.Owner)
	if t == nil {
		return false // the owner is unknown: a tidy job ends such leases
	}
	if l.Kind == lease.OfToken {
		return t.RevokedBy != 0 || !c.tokenAlive(c.tokens.Parent(t), now)
	}
	return !c.tokenAlive(t, now)
}

// tokenAlive reports whether t and all its ancestors are valid at now. That is true of nil, which is the parent of an orphan.
func (c *core) tokenAlive(t *lease.Token, now lease.Time) bool {
	for t != nil && c.selfAlive(t, now) {
		t = c.tokens.Parent(t)
	}
	return t == nil
}

func (c *core) selfAlive(t *lease.Token, now lease.Time) bool {
	if t.RevokedBy != 0 {
		return false
	}
	r := c.leases.Get(t.LeaseID)
	if r == nil || r.Lease.Status != lease.Active {
		return false
	}
	if r.Lease.Expired(now) || c.jobs.Covers(r.Lease, c.matches) || c.mounts.Closing(r.Lease.Namespace) != nil {
		return false
	}
	m, ok := c.mounts.Get(r.Lease.MountID)
	return !ok || m.Tainted <= r.Lease.Seq
}
