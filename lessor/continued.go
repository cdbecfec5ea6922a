package lessor

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/replica"
)

// This file has what only the later attempts of a call do, after a failover: see replica.Attempt.

var errSecretLost = lease.Errorf(lease.Uncertain,
	"the leader was lost after it had created the credential, whose secret cannot be given again: ask for another one")

// unfinished returns the living lease with a target that an earlier attempt of a request has asked for, or nil. A request with an
// Idempotency-Key finds it by that key, so that the log can refuse it if a later request has taken over.
func (l *Lessor) unfinished(r engines.Request, earlier fsm.Progress) (le *lease.Lease) {
	if earlier.LeaseID == "" || r.IdempotencyKey != "" {
		return nil
	}
	now := l.replica.Now()
	l.replica.Read(func(v *fsm.View) {
		if found := v.Lease(earlier.LeaseID); found != nil && found.Kind == lease.Target && v.EffectiveStatus(found, now) <= lease.Active {
			le = found
		}
	})
	return le
}

// grantedBefore returns the lock that an earlier attempt was granted, if it is still valid, or nil.
func (l *Lessor) grantedBefore(earlier fsm.Progress, p *plannedIssue) (got *acquired) {
	if earlier.LeaseID == "" || p.plan.Target {
		return nil
	}
	now := l.replica.Now()
	l.replica.Read(func(v *fsm.View) { got = grantOf(v, earlier.LeaseID, now) })
	if got != nil {
		got.plan = p
	}
	return got
}

// renewedBefore returns the result of a renewal that an earlier attempt has committed.
func (l *Lessor) renewedBefore(done *fsm.Result, increment time.Duration) (*lease.Lease, []string) {
	le, cut := done.Lease, done.Cap
	if ttl := le.Remaining(le.LastRenewal).Round(time.Second); cut == nil && ttl < increment-targetTimeout {
		cut = &lease.Cap{Wanted: increment, Limit: ttl} // at a target, the leader applies the limits before the log does
	}
	return le, append(cut.Warnings(), l.replica.TokenWarnings(le, le.LastRenewal)...)
}

// DiscardEarlier ends the lease or token that an earlier attempt has created for a call that has now failed, so that nobody will get it.
// An intent is left to its deadline, since its creator may still be at work.
func (l *Lessor) DiscardEarlier(ctx context.Context) {
	id := replica.Earlier(ctx).LeaseID
	if id == "" {
		return
	}
	var cmd fsm.Command
	l.replica.Read(func(v *fsm.View) {
		switch le := v.Lease(id); {
		case le == nil || le.Status != lease.Active:
		case le.IsLock():
			cmd = &command.Leave{Id: id}
		default:
			cmd = &command.Revoke{Ids: []string{id}, Namespace: le.Namespace, Cause: string(lease.CauseAbandoned)}
		}
	})
	if cmd == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if _, err := l.replica.Propose(ctx, cmd); err != nil {
		l.log.Warn("a lease whose response was lost is left to expire", "lease_id", id, "err", err)
	}
}
