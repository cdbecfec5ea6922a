package fsm

import (
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/lease"
)

// Some credentials, such as AWS sessions, cannot be ended before they expire. When an attempt reports that, the lease stays listed as
// revoking, so that nobody takes the credential for gone. That is no failure: its jobs count it as done, and its next attempt, which
// removes it, is due when it expires.

// mayStayListed reports whether the ended lease of such a credential is kept. Force removes it, and so does the end or the move of its
// mount, which would otherwise take hours.
func (c *core) mayStayListed(l *lease.Lease) bool {
	m, ok := c.mounts.Get(l.MountID)
	inService := ok && m.Tainted == 0 && c.mounts.Closing(l.Namespace) == nil
	return inService && !l.Ending.Force && !l.Expired(c.now)
}

// staysListed reports whether a lease is kept already, and another revocation has nothing to do for it.
func (c *core) staysListed(l *lease.Lease, force bool) bool {
	return !force && l.AwaitsExpiry(c.now) && c.mayStayListed(l)
}

// keepListed ends the attempt at a lease whose credential is still valid, and takes the lease out of its jobs. why is for users.
func (c *core) keepListed(rec *leases.Record, why string) {
	claimed := rec.Lease.Ending

	l := cloneEnded(rec.Lease)
	e := l.Ending
	e.StillValid = true
	e.Error = lease.CutError(why)
	e.Claim = 0
	e.NextAttempt = l.ExpireTime
	e.Job, e.OtherJobs = 0, nil

	c.replace(rec, l)
	c.jobs.CountStillValid(claimed, e.Error, c.now)
}

// StillValid returns how many of the ended leases of an endpoint have credentials that only expire, and so need nothing of their target.
func (v *View) StillValid(e lease.Endpoint) int { return v.c.leases.StillValid(e) }
