package lessor

import (
	"bytes"
	"cmp"
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

var errRoleChanged = lease.Errorf(lease.Unavailable, "the role was changed while the request waited: nothing was created, try again")

// reserveInTurn serves a request for a credential of a role with max_holders. The log stores its intent once the role has room.
func (i *issue) reserveInTurn(ctx context.Context) (*Issued, error) {
	arrived := i.l.replica.Now()
	got, err := i.acquire(ctx)
	if err != nil {
		return nil, err
	}
	i.l.metrics.lockWait.Observe(i.l.replica.Now().Sub(arrived).Seconds())
	if got.lease.ID == i.r.Earlier.LeaseID {
		return i.continueOwn(ctx, got.lease)
	}
	if got.lease.ID != i.id {
		return i.repeat(ctx, got.lease)
	}
	unlock, err := i.l.locks.Lock(ctx, i.r.Mount.ID, i.id) // not earlier: a waiter must take no room from other calls to the target
	if err != nil {
		i.leave(ctx)
		return nil, err
	}
	defer unlock()
	if err := i.checkAfterWait(ctx, got.lease); err != nil {
		i.leave(ctx)
		return nil, err
	}
	return i.create(ctx, got.lease, got.warnings)
}

// continueOwn creates the credential for a lease of an earlier attempt. A request that has waited for its turn gets none if its role has
// changed, as in checkAfterWait.
func (i *issue) continueOwn(ctx context.Context, le *lease.Lease) (*Issued, error) {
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

// checkAfterWait returns an error if a repeat of the request has taken its intent over, or if its plan is out of date.
func (i *issue) checkAfterWait(ctx context.Context, intent *lease.Lease) error {
	var current *lease.Lease
	i.l.replica.Read(func(v *fsm.View) { current = v.Lease(intent.ID) })
	if current == nil || current.Status > lease.Active {
		return i.endedDuringIssue()
	}
	if current.Fence != current.FirstFence() {
		return lease.ErrSuperseded
	}
	now, err := i.l.planIssue(ctx, i.r)
	if err == nil && !samePlan(now.plan, i.plan) {
		return errRoleChanged
	}
	return err
}

func samePlan(a, b *backend.Plan) bool {
	return a.Exclusive != nil && a.Exclusive.Limit >= b.Exclusive.Limit && bytes.Equal(a.Internal, b.Internal) &&
		a.MaxTTL == b.MaxTTL && a.DefaultTTL == b.DefaultTTL && a.Renewable == b.Renewable
}
