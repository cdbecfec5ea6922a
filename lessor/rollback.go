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
	left := i.r.IdempotencyKey != "" && ctx.Err() != nil
	err := i.abandon(ctx, &command.Abandon{Id: i.id, Fence: i.fence, Open: left, NothingCreated: i.nothingCreated})
	if errors.Is(err, lease.ErrSuperseded) {
		return err
	}
	if left {
		return &lease.Error{Code: lease.Unavailable, Err: failure,
			Message: "the call ended before its target had finished: repeat it with the same Idempotency-Key"}
	}
	return failure
}

// abandon records that this caller makes no more calls to the target, even if the client has disconnected. If that fails,
// the intent ends at its deadline.
func (i *issue) abandon(ctx context.Context, cmd *command.Abandon) error {
	if i.l.supportsIssueFencing() {
		return i.clean(ctx, cmd)
	}
	if i.r.IdempotencyKey != "" {
		return nil // a repeat may complete it or have done so; otherwise it ends at its deadline
	}
	return i.revoke(ctx)
}

// revoke revokes the lease in whatever state it is: only this caller knows of it.
func (i *issue) revoke(ctx context.Context) error {
	return i.clean(ctx, &command.Revoke{
		Ids: []string{i.id}, Namespace: i.r.Mount.Namespace, Cause: string(lease.CauseAbandoned),
	})
}

func (i *issue) clean(ctx context.Context, cmd fsm.Command) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	_, err := i.l.replica.Propose(ctx, cmd)
	continued := replica.InAttempt(ctx) && errors.Is(err, lease.ErrNotLeader)
	if err != nil && !errors.Is(err, lease.ErrSuperseded) && !continued {
		i.l.log.Warn("an unfinished issuance will be rolled back at its deadline", "mount", i.r.Mount.Path, "role", i.plan.Role, "err", err)
	}
	return err
}

// revokeIfUncertain handles a command that may or may not be in the log. A lease whose client never gets the response is
// revoked, unless the client can ask for it again with its key.
func (i *issue) revokeIfUncertain(ctx context.Context, err error) {
	if lease.CodeOf(err) == lease.Uncertain && i.r.IdempotencyKey == "" {
		_ = i.revoke(ctx) // clean has already logged a failure
	}
}

// activationFailed returns the error for a caller whose credential was created but whose lease was not activated.
func (i *issue) activationFailed(ctx context.Context, err error) error {
	switch {
	case lease.CodeOf(err) == lease.Uncertain:
		i.revokeIfUncertain(ctx, err)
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
