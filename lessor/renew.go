package lessor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

// Renew sets the remaining time of a lease to increment, within the current limits of its role and mount. Zero asks for the TTL
// of its issue, or for the default of its role if that has changed since. It returns the renewed lease and warnings.
func (l *Lessor) Renew(
	ctx context.Context, earlier replica.Progress, ns, id string, increment time.Duration,
) (*lease.Lease, []string, error) {
	defer l.replica.Measure(l.metrics.renew)()
	if earlier.Done != nil {
		return l.renewedBefore(ctx, earlier, increment)
	}
	found, err := l.renewable(ns, id)
	if err != nil {
		return nil, nil, err
	}
	if found.lease.Kind != lease.Target {
		res, err := l.replica.Propose(ctx, renewal(ns, id, increment))
		if err != nil {
			return nil, nil, err
		}
		return res.Lease, found.warnings(res.Lease, res.Cap), nil
	}
	target, ok := l.backends.Target(found.mount.Type)
	if !ok {
		return nil, nil, renewFailure(fmt.Errorf("this node has no backend of type %q", found.mount.Type))
	}
	unlock, err := l.lockRenewal(ctx, found.lease)
	if err != nil {
		return nil, nil, err
	}
	defer unlock()
	return l.renewTarget(ctx, earlier, target, ns, id, increment)
}

// lockRenewal lets one renewal of a lease at a time call the target. They are counted apart from calls that create credentials.
func (l *Lessor) lockRenewal(ctx context.Context, le *lease.Lease) (unlock func(), err error) {
	return l.locks.Lock(ctx, "renew\x00"+le.MountID, le.ID)
}

func renewal(ns, id string, increment time.Duration) fsm.Command {
	return &command.Renew{Id: id, Namespace: ns, Increment: int64(max(increment, 0))}
}

// toRenew is a lease before its renewal.
type toRenew struct {
	lease    *lease.Lease
	mount    *lease.Mount
	tokenEnd lease.Time // see fsm.View.TokenEnd
	level    uint32     // the cluster's feature level
	seq      uint64     // the newest sequence number, below that of any command that ends the lease
}

// warnings returns the warnings for the lease after its renewal.
func (r toRenew) warnings(renewed *lease.Lease, cut *lease.Cap) []string {
	return append(cut.Warnings(), renewed.TokenWarnings(renewed.LastRenewal, r.tokenEnd)...)
}

// extensionFence returns the fencing index for extending the lease at its target.
func (r toRenew) extensionFence() lease.Fence {
	if r.level < feature.FinishedCalls { // an older leader would go back to this index
		return r.lease.Fence
	}
	return r.lease.Fence.ForExtension(r.seq)
}

// renewable returns the lease if it appears renewable; the state machine makes the final decision. The order of the checks
// is Vault's.
func (l *Lessor) renewable(ns, id string) (toRenew, error) {
	now := l.replica.Now()
	var le *lease.Lease
	var found toRenew
	var status lease.Status
	l.replica.Read(func(v *fsm.View) {
		if le = v.Lease(id); le != nil {
			status, found = v.EffectiveStatus(le, now), toRenew{le, v.Mount(le.MountID), v.TokenEnd(le), v.FeatureLevel(), v.Seq()}
		}
	})
	switch {
	case le == nil || le.Namespace != ns || le.Status == lease.Pending || found.mount == nil:
		return toRenew{}, lease.ErrLeaseNotFound
	case status == lease.Irrevocable:
		return toRenew{}, lease.ErrIrrevocable
	case status != lease.Active:
		return toRenew{}, lease.ErrLeaseExpired
	case le.ExpireTime == 0 || !le.Renewable:
		return toRenew{}, lease.ErrNotRenewable
	case le.Kind == lease.OfToken:
		return toRenew{}, lease.ErrRenewToken
	}
	return found, nil
}

// renewTarget renews a lease whose target may enforce its own expiry. The caller holds the lease's lock.
func (l *Lessor) renewTarget(
	ctx context.Context, earlier replica.Progress, t backend.Target, ns, id string, increment time.Duration,
) (*lease.Lease, []string, error) {
	found, err := l.renewable(ns, id) // again, because waiting for the lock may have taken long
	if err != nil {
		return nil, nil, err
	}
	le, mount := found.lease, found.mount
	lim, role, err := l.currentLimits(found)
	if err != nil {
		return nil, nil, renewFailure(err)
	}
	now := l.replica.Now()
	ttl, cut, err := lease.Grant(now, le.IssueTime, increment, lim)
	if err != nil {
		return nil, nil, lease.AsError(err)
	}
	renew := &command.Renew{Id: id, Namespace: ns, Increment: int64(ttl), Limits: role}
	if ttl < le.Remaining(now) {
		// The log comes first. If the target then fails, its expiry is later than the lease's end, which is what matters.
		res, err := l.replica.Propose(ctx, renew)
		if err != nil {
			return nil, nil, err
		}
		if le, err = l.lowerAtTarget(ctx, earlier, t, mount, res.Lease, renew); err != nil {
			return nil, nil, err
		}
		return le, found.warnings(le, cut), nil
	}
	allowed, err := l.callRenew(ctx, t, le, mount, ttl, uint64(le.Generation)+1, found.extensionFence())
	if err != nil {
		switch _, ended := l.renewable(ns, id); {
		case err == lease.ErrNotLeader:
			return nil, nil, err
		case ended != nil: // the lease was revoked meanwhile, so the target refused
			return nil, nil, ended
		case errors.Is(err, backend.ErrRefused):
			l.endRenewals(ctx, le)
			return nil, nil, lease.ErrNotRenewable
		}
		return nil, nil, renewFailure(err)
	}
	left := remainingTTL(ttl, allowed, now, l.replica.Now())
	if left <= 0 {
		return nil, nil, renewFailure(errors.New("the target took longer than the lease would have lasted"))
	}
	renew.Increment = int64(left)
	res, err := l.replica.Propose(ctx, renew)
	if err != nil {
		return nil, nil, err
	}
	return res.Lease, found.warnings(res.Lease, cut), nil
}

// renewedBefore returns the result of a renewal that an earlier attempt has committed.
func (l *Lessor) renewedBefore(ctx context.Context, earlier replica.Progress, increment time.Duration) (*lease.Lease, []string, error) {
	le, cut := earlier.Done.Lease, earlier.Done.Cap
	if ttl := le.Remaining(le.LastRenewal).Round(time.Second); cut == nil && ttl < increment-targetTimeout {
		cut = &lease.Cap{Wanted: increment, Limit: ttl} // at a target, the leader applies the limits before the log does
	}
	if earlier.Done.Shortened && le.Kind == lease.Target {
		var err error
		if le, err = l.finishShortening(ctx, earlier, le); err != nil {
			return nil, nil, err
		}
	}
	return le, append(cut.Warnings(), l.replica.TokenWarnings(le, le.LastRenewal)...), nil
}

// finishShortening tells the target of a lease that was shortened, unless the lease has ended or was renewed since.
func (l *Lessor) finishShortening(ctx context.Context, earlier replica.Progress, shortened *lease.Lease) (*lease.Lease, error) {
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
	return l.lowerAtTarget(ctx, earlier, target, found.mount, found.lease, &command.Renew{Id: shortened.ID, Namespace: shortened.Namespace})
}

// lowerAtTarget tells the target of a lease that renew has shortened. If the target allows still less, the lease is shortened again.
func (l *Lessor) lowerAtTarget(
	ctx context.Context, earlier replica.Progress, t backend.Target, mount *lease.Mount, le *lease.Lease, renew *command.Renew,
) (*lease.Lease, error) {
	asked := l.replica.Now()
	allowed, err := l.callRenew(ctx, t, le, mount, le.Remaining(asked), uint64(le.Generation), le.Fence.ForShortening())
	switch {
	case errors.Is(err, backend.ErrRefused):
		le = l.endRenewals(ctx, le)
	case err == lease.ErrNotLeader && earlier.Continuable:
		return nil, err
	case err != nil:
		l.log.Warn("a target's limit could not be lowered", "mount", mount.Path, "err", lease.ErrorText(err))
	case allowed > 0:
		if left := remainingTTL(le.Remaining(asked), allowed, asked, l.replica.Now()); left > 0 {
			renew.Increment = int64(left)
			res, err := l.replica.Propose(ctx, renew)
			if err != nil {
				return nil, err
			}
			le = res.Lease
		}
	}
	return le, nil
}

// callRenew asks the target to set the expiry of le's credential to ttl from now. generation is that of the lease once it is renewed.
func (l *Lessor) callRenew(
	ctx context.Context, t backend.Target, le *lease.Lease, mount *lease.Mount, ttl time.Duration, generation uint64, fence lease.Fence,
) (granted time.Duration, err error) {
	internal, err := l.barrier.OpenInternal(le)
	if err != nil {
		return 0, err
	}
	err = l.callTarget(ctx, "renew", mount, targetTimeout, func(ctx context.Context) (err error) {
		granted, err = t.Renew(ctx, &backend.Renewal{
			LeaseID: le.ID, ExternalName: le.ExternalName(), Role: le.Role, Mount: mount,
			Generation: generation, Fence: fence, TTL: ttl, ExpireTime: l.targetExpiry(ttl),
			Internal: internal, Store: l.barrier.Store(le.MountID),
		})
		return err
	})
	return granted, err
}

// endRenewals records that the target refused the renewal: the lease stays valid until its end but is no longer renewable.
// It returns the lease, unchanged if that could not be recorded; then the next renewal asks the target again.
func (l *Lessor) endRenewals(ctx context.Context, le *lease.Lease) *lease.Lease {
	res, err := l.replica.Propose(ctx, &command.Renew{Id: le.ID, Namespace: le.Namespace, Final: true})
	if err != nil {
		l.log.Warn("a target's refusal could not be recorded", "mount_id", le.MountID, "err", err)
		return le
	}
	return res.Lease
}

func renewFailure(err error) error {
	return &lease.Error{Code: lease.Invalid, ErrorCode: lease.CodeRenewalFailed, Err: err,
		Message: "failed to renew entry: resp: (*logical.Response)(nil) err: " + lease.ErrorText(err)}
}
