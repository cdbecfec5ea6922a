package lessor

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/replica"
)

// This file has what only the later attempts of a call do, after a failover: see replica.Attempt.

var (
	errSecretLost = lease.Errorf(lease.Uncertain,
		"the leader was lost after it had created the credential, whose secret cannot be given again: ask for another one")
	errEndedMeanwhile = lease.Errorf(lease.Conflict, "the lease was revoked or has expired while the leader changed: ask for another one")
)

// unfinished returns the living lease with a target that an earlier attempt of a request has asked for, or nil. If that attempt has got
// a lease that something else has ended since, the request gets no second one. An Idempotency-Key is of no help here: a short-lived one
// may have been dropped.
func (l *Lessor) unfinished(earlier fsm.Progress) (le *lease.Lease, err error) {
	if earlier.LeaseID == "" {
		return nil, nil
	}
	now := l.replica.Now()
	l.replica.Read(func(v *fsm.View) {
		found := v.Lease(earlier.LeaseID)
		switch ended := found == nil || v.EffectiveStatus(found, now) > lease.Active; {
		case ended && earlier.Granted:
			err = errEndedMeanwhile
		case !ended && found.Kind == lease.Target:
			le = found
		}
	})
	return le, err
}

// finish creates the credential for a lease of an earlier attempt. A request that has waited for its turn gets none if its role has
// changed, as in stillWanted.
func (i *issue) finish(ctx context.Context, le *lease.Lease) (*Issued, error) {
	if i.plan.Exclusive == nil || le.Status != lease.Pending {
		return i.repeat(ctx, le)
	}
	internal, err := i.l.barrier.OpenInternal(le)
	if err != nil {
		return nil, err
	}
	var n lease.Tally
	i.l.replica.Read(func(v *fsm.View) { n = v.RoleCounts(le.MountID, le.Role) })
	sameTerms := le.MaxTTL == i.plan.MaxTTL && le.TTL == cmp.Or(i.plan.TTL, i.plan.DefaultTTL) && le.Renewable == i.plan.Renewable
	if !sameTerms || !bytes.Equal(internal, i.plan.Internal) || n.Of(lease.Pending)+n.Of(lease.Active) > i.plan.Exclusive.Limit {
		return nil, errRoleChanged
	}
	return i.repeat(ctx, le)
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

// issuedBefore returns the lease without a target that an earlier attempt has created.
func (l *Lessor) issuedBefore(ctx context.Context, r engines.Request, done *fsm.Result) (*Issued, error) {
	if done.Lease.MountID != r.Mount.ID {
		return nil, errEndedMeanwhile
	}
	p, err := l.planIssue(ctx, r) // for the data of the response
	if err != nil {
		return nil, err
	}
	return l.issuedAtOnce(p, *done, l.quotas.Warnings(*done)), nil
}

// renewedBefore returns the result of a renewal that an earlier attempt has committed.
func (l *Lessor) renewedBefore(ctx context.Context, done *fsm.Result, increment time.Duration) (_ *lease.Lease, _ []string, err error) {
	le, cut := done.Lease, done.Cap
	if ttl := le.Remaining(le.LastRenewal).Round(time.Second); cut == nil && ttl < increment-targetTimeout {
		cut = &lease.Cap{Wanted: increment, Limit: ttl} // at a target, the leader applies the limits before the log does
	}
	if done.Shortened && le.Kind == lease.Target {
		if le, err = l.finishShortening(ctx, le); err != nil {
			return nil, nil, err
		}
	}
	return le, append(cut.Warnings(), l.replica.TokenWarnings(le, le.LastRenewal)...), nil
}

// finishShortening tells the target of a lease that was shortened, unless the lease has ended or was renewed since.
func (l *Lessor) finishShortening(ctx context.Context, shortened *lease.Lease) (*lease.Lease, error) {
	unlock, err := l.lockRenewal(ctx, shortened)
	if err != nil {
		return nil, err
	}
	defer unlock()
	found, ended := l.renewable(shortened.Namespace, shortened.ID)
	if ended != nil || found.lease.Generation != shortened.Generation {
		return shortened, nil
	}
	target, ok := l.backends.Target(found.mount.Type)
	if !ok {
		return shortened, nil
	}
	return l.lowerAtTarget(ctx, target, found.mount, found.lease, &command.Renew{Id: shortened.ID, Namespace: shortened.Namespace})
}

// Discard ends the leases and tokens that earlier attempts have created for a call that has now failed, so that nobody will get them.
// An intent is left to its deadline, since its creator may still be at work.
func (l *Lessor) Discard(ctx context.Context, ids []string) {
	var cmds []fsm.Command
	l.replica.Read(func(v *fsm.View) {
		for _, id := range ids {
			switch le := v.Lease(id); {
			case le == nil || le.Status != lease.Active:
			case le.IsLock():
				cmds = append(cmds, replica.AsStep(ctx, &command.Leave{Id: id}))
			default:
				revoke := &command.Revoke{Ids: []string{id}, Namespace: le.Namespace, Cause: string(lease.CauseAbandoned)}
				cmds = append(cmds, replica.AsStep(ctx, revoke))
			}
		}
	})
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	for _, res := range l.replica.ProposeAll(ctx, cmds) {
		if res.Err != nil {
			l.log.Warn("leases whose response was lost are left to expire", "first_lease_id", ids[0], "err", res.Err)
			return
		}
	}
}
