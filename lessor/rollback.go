package lessor

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

// supportsIssueFencing reports whether the log can distinguish several callers that ask a target for the same lease with
// one Idempotency-Key. Without that, an Abandon of one caller could end the lease that another one was given.
func (l *Lessor) supportsIssueFencing() bool {
	return l.replica.FeatureLevel() >= fsm.LevelOf(&command.Abandon{})
}

// rollBack gives up the intent and returns the error for the caller. If the caller has disconnected and used a key, it may
// come back: then the intent stays open until its deadline, so that a repeated request can complete it.
func (i *issue) rollBack(ctx context.Context, failure error) error {
	keepOpen := i.r.IdempotencyKey != "" && ctx.Err() != nil
	if i.l.supportsIssueFencing() {
		abandon := &command.Abandon{Id: i.id, Fence: uint64(i.fence), Open: keepOpen, NothingCreated: i.nothingCreated}
		if err := i.proposeCleanup(ctx, abandon); errors.Is(err, lease.ErrSuperseded) {
			return err
		}
	} else {
		i.revokeUnlessKeyed(ctx)
	}
	if keepOpen {
		return &lease.Error{Code: lease.Unavailable, Err: failure,
			Message: "the call ended before its target had finished: repeat it with the same Idempotency-Key"}
	}
	return failure
}

// revokeUnlessKeyed revokes a lease that its client will not get, whatever its status. With a key, a repeat may get it or have got it.
func (i *issue) revokeUnlessKeyed(ctx context.Context) {
	if i.r.IdempotencyKey == "" {
		_ = i.proposeCleanup(ctx, &command.Revoke{Ids: []string{i.id}, Namespace: i.r.Mount.Namespace, Cause: string(lease.CauseAbandoned)})
	}
}

// proposeCleanup proposes cmd even if the client has disconnected, and logs a failure.
func (i *issue) proposeCleanup(ctx context.Context, cmd fsm.Command) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	_, err := i.l.replica.Propose(ctx, cmd)
	continued := i.r.Earlier.Continuable && errors.Is(err, lease.ErrNotLeader)
	if err != nil && !errors.Is(err, lease.ErrSuperseded) && !continued {
		i.l.log.Warn("an unfinished issuance will be rolled back at its deadline", "mount", i.r.Mount.Path, "role", i.plan.Role, "err", err)
	}
	return err
}

// activationFailed returns the error for a caller whose credential was created but whose lease was not activated.
func (i *issue) activationFailed(ctx context.Context, err error) error {
	switch {
	case lease.CodeOf(err) == lease.Uncertain:
		i.revokeUnlessKeyed(ctx)
		return err
	case errors.Is(err, lease.ErrSuperseded):
		return err
	case errors.Is(err, lease.ErrNotLeader): // this error would claim that there is nothing to roll back
		err = &lease.Error{Code: lease.Unavailable, Err: err,
			Message: "leadership changed while the credential was being made: it is rolled back, try again"}
	}
	return i.rollBack(ctx, err)
}

// endedDuringIssue returns the error for an intent that was revoked while the target created its credential.
func (i *issue) endedDuringIssue() error {
	if i.r.IdempotencyKey != "" {
		return lease.ErrRollingBack
	}
	return lease.ErrChanged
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
