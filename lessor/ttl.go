package lessor

import (
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

const targetSlack = backend.ExpirySlack

// commitSlack is the part of targetSlack reserved for the commit. If the target takes longer than the rest, the excess is
// subtracted from the lease, so that the target's expiry is never earlier.
const commitSlack = 3 * time.Second

// targetExpiry returns the wall time at which a target should end a credential that lasts for ttl from now. It counts from the later
// of two clocks: this node's may be wrong, and log time may be behind after an outage of all nodes.
func (l *Lessor) targetExpiry(ttl time.Duration) time.Time {
	return max(lease.At(l.wall()), l.replica.Now()).Std().Add(ttl).Add(targetSlack)
}

// remainingTTL returns the TTL that a lease may still get once its target has responded. ttl counts from asked, when the
// target was called; limit is the target's own shorter limit, zero for none. The result is zero or less if no time is left.
func remainingTTL(ttl, limit time.Duration, asked, now lease.Time) time.Duration {
	took := now.Sub(asked)
	if free := targetSlack - commitSlack; took > free {
		ttl -= took - free
	}
	if limit > 0 {
		ttl = min(ttl, limit-took)
	}
	return ttl
}

// limits returns the limits on the TTL of a lease whose role has the limit maxTTL. The state machine applies the same ones to
// the command; here they are needed to tell a target which TTL to expect.
func limits(m *lease.Mount, maxTTL time.Duration) lease.Limits {
	var conf lease.MountConfig
	if m != nil {
		conf = m.Config
	}
	conf = conf.WithDefaults()
	return lease.Limits{Default: conf.DefaultTTL, Max: lease.MinLimit(conf.MaxTTL, maxTTL)}
}

// currentLimits returns the limits of a renewal by the lease's role as it is now, and what the command must bring of them.
func (l *Lessor) currentLimits(r toRenew) (lease.Limits, *command.RoleLimits, error) {
	le := r.lease
	ttl, maxTTL := le.TTL, le.MaxTTL
	var changed *command.RoleLimits
	if engine := l.backends.OfType(r.mount.Type); engine.Limits != nil {
		role, err := engine.Limits(l.barrier.Store(le.MountID), le.Role)
		if err != nil {
			return lease.Limits{}, nil, err
		}
		if role != nil && (ttl == 0 || role.DefaultSince > le.IssueTime) {
			ttl = role.DefaultTTL
		}
		switch {
		case role == nil || role.MaxTTL == maxTTL: // the target decides about the leases of a deleted role
		case r.level < feature.RoleLimits: // a lower limit needs nothing but a smaller increment
			maxTTL = lease.MinLimit(maxTTL, role.MaxTTL)
		default:
			maxTTL, changed = role.MaxTTL, &command.RoleLimits{MaxTtl: int64(role.MaxTTL)}
		}
	}
	lim := limits(r.mount, maxTTL)
	if ttl > 0 {
		lim.Default = ttl
	}
	return lim, changed, nil
}
