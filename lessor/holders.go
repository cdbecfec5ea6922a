package lessor

import (
	"bytes"
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/replica"
)

var errRoleChanged = lease.Errorf(lease.Unavailable, "the role was changed while the request waited: nothing was created, try again")

// issueInTurn serves a request for a credential of a role with max_holders. The log stores its intent once the role has room.
func (l *Lessor) issueInTurn(ctx context.Context, r engines.Request, p *plannedIssue) (*Issued, error) {
	arrived := l.replica.Now()
	got, err := l.acquire(ctx, r, p)
	if err != nil {
		return nil, err
	}
	if got.lease == nil {
		return nil, errRoleChanged
	}
	l.metrics.lockWait.Observe(l.replica.Now().Sub(arrived).Seconds())
	i, err := l.newIssue(r, got.plan)
	if err != nil {
		return nil, err
	}
	if got.lease.ID == replica.Earlier(ctx).LeaseID {
		return i.finish(ctx, got.lease)
	}
	if got.lease.ID != i.id {
		return i.repeat(ctx, got.lease)
	}
	unlock, err := l.locks.Lock(ctx, r.Mount.ID, i.id) // not earlier: a waiter must take no room from other calls to the target
	if err != nil {
		l.leave(ctx, got.plan.grant)
		return nil, err
	}
	defer unlock()
	if err := i.stillWanted(ctx, got.lease); err != nil {
		l.leave(ctx, got.plan.grant)
		return nil, err
	}
	made, err := i.create(ctx, got.lease)
	if err == nil {
		made.Warnings = append(made.Warnings, got.warnings...)
	}
	return made, err
}

// stillWanted returns an error if a repeat of the request has taken its intent over, or if its plan is out of date.
func (i *issue) stillWanted(ctx context.Context, intent *lease.Lease) error {
	var current *lease.Lease
	i.l.replica.Read(func(v *fsm.View) { current = v.Lease(intent.ID) })
	if current == nil || current.Status > lease.Active {
		return i.endedDuringIssue()
	}
	if current.Fence != current.Seq {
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
