package fsm

import (
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// tokenMaxTTL returns the MaxTTL of a token's lease. The only limit of a periodic token that counts from the issue is its explicit
// maximum.
func tokenMaxTTL(t *lease.Token, period, ofRole time.Duration) time.Duration {
	if period > 0 {
		return t.ExplicitMaxTTL
	}
	return lease.MinLimit(t.ExplicitMaxTTL, ofRole)
}

// grantTTL is lease.Grant under the limits of a lease.
func (c *core) grantTTL(l *lease.Lease, issued lease.Time, want time.Duration) (time.Duration, *lease.Cap, error) {
	limits := c.mounts.Limits(l)

	// The limits of a lock hold for each grant, not for its whole life, so they count from now.
	if l.IsLock() {
		issued = c.now
		limits.Period = 0
	}

	return lease.Grant(c.now, issued, want, limits)
}

// sourceWith returns the Source that l has under the limits that a renewal brings, if it brings any.
func (c *core) sourceWith(l *lease.Lease, role *command.RoleLimits) *lease.Source {
	if role == nil || c.level < feature.RoleLimits {
		return l.Source
	}

	next := *l.Source
	next.MaxTTL = time.Duration(max(role.MaxTtl, 0))
	if l.Kind == lease.OfToken {
		next.Period = time.Duration(max(role.Period, 0))
		next.MaxTTL = tokenMaxTTL(c.tokens.Get(l.Owner), next.Period, next.MaxTTL)
	}

	if next == *l.Source {
		return l.Source
	}
	return c.leases.SharedSource(next)
}

// TokenEnd returns the time at which a lease ends at the latest because of the tokens above it, however often they are renewed; zero
// if they can live for ever. The limits of their roles are those of their last renewals.
func (v *View) TokenEnd(l *lease.Lease) lease.Time {
	t := v.c.tokens.Get(l.Owner)
	if t != nil && l.Kind == lease.OfToken {
		t = v.Parent(t)
	}
	return v.LatestEndOf(t)
}

// LatestEndOf is TokenEnd for any lease that a token takes.
func (v *View) LatestEndOf(t *lease.Token) (end lease.Time) {
	for ; t != nil; t = v.Parent(t) {
		rec := v.c.leases.Get(t.LeaseID)
		if rec == nil {
			continue
		}

		// Zero means "never", so min would not do.
		latest := v.c.mounts.LatestEnd(rec.Lease)
		if latest != 0 && (end == 0 || latest < end) {
			end = latest
		}
	}
	return end
}
