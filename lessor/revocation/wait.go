// Package revocation waits until revocations are complete, which takes longer than the command that starts them.
package revocation

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

// WaitForLease waits until the lease is gone, or until an attempt to destroy it fails. failures is the number of failed attempts that the
// caller already knows. It returns an error instead of waiting for a frozen mount, a paused job or the hold after a restore.
func WaitForLease(ctx context.Context, r *replica.Replica, id string, failures int) error {
	what := "the lease"
	watch := func() (<-chan struct{}, func()) { return r.State.WatchLease(id) }

	return wait(ctx, r, watch, &what, func(v *fsm.View) (gone bool, err error) {
		le := v.Lease(id)
		switch {
		case le == nil:
			return true, nil
		case le.AwaitsExpiry(r.Now()):
			return false, stillValid(le.Ending.Error)
		case v.RestoreHold() != nil:
			return false, v.RestoreHold().Refusal()
		case le.Ending != nil && le.Ending.Attempts > failures:
			return false, attemptFailed(le.Ending)
		}

		// A pause or a freeze can last for any length of time, so the caller is told of it at once.
		if paused := v.PausedBy(le); paused != nil {
			return false, pausedError(paused)
		}
		if frozen := frozenMountOfLease(v, le, r.Now()); frozen != nil {
			return false, FrozenError(frozen, AfterThaw)
		}
		return false, nil
	})
}

// WaitForJob waits until all leases of a job are gone, or until the first failed attempt. Failures do not end the wait for a forced job. It
// returns an error instead of waiting for a frozen mount, a paused job or the hold after a restore. A credential that only expires
// is reported once all others are destroyed.
func WaitForJob(ctx context.Context, r *replica.Replica, id uint64) error {
	// Unlike PauseBlocking below, this check also covers the leases that the job has not found yet, or skips because they have ended.
	var paused *lease.Job
	r.Read(func(v *fsm.View) {
		if j := v.Job(id); j != nil {
			paused = v.PauseCovering(j)
		}
	})
	if paused != nil {
		return pausedError(paused)
	}

	var what string
	watch := func() (<-chan struct{}, func()) { return r.State.WatchJob(id) }

	return wait(ctx, r, watch, &what, func(v *fsm.View) (gone bool, err error) {
		j := v.Job(id)
		switch {
		case j != nil && j.State == lease.JobFinished && j.StillValid != "":
			return false, stillValid(j.StillValid)
		case j == nil, j.State == lease.JobFinished:
			return true, nil
		case v.RestoreHold() != nil:
			return false, v.RestoreHold().Refusal()
		case j.FailedLease != "":
			return false, lease.Errorf(lease.Invalid, "failed to revoke %q (%d / %d): %s",
				j.FailedLease, j.FailedAt, max(j.Total, j.FailedAt), failure(j.Error)).WithCode(lease.CodeRevocationFailed)
		}

		if paused := v.PauseBlocking(j); paused != nil {
			return false, pausedError(paused)
		}
		if frozen := frozenMountOfJob(v, j, r.Now()); frozen != nil {
			return false, FrozenError(frozen, AfterThaw)
		}

		what = j.Selector.Display
		return false, nil
	})
}

// wait calls check now and after every change that watch reports, until check returns true or an error. If ctx ends first, the error names
// the revocation by *what, which check may update.
func wait(ctx context.Context, r *replica.Replica, watch func() (changed <-chan struct{}, cancel func()), what *string,
	check func(*fsm.View) (gone bool, err error)) error {
	for {
		// The watch begins before the check, so that no change in between is missed.
		changed, cancel := watch()

		var gone bool
		var err error
		r.Read(func(v *fsm.View) { gone, err = check(v) })
		if gone || err != nil {
			cancel()
			return err
		}

		select {
		case <-changed:
		case <-ctx.Done():
			cancel()
			return notComplete(ctx, *what)
		}
	}
}

// notComplete returns the error for a caller that stopped waiting for a revocation.
func notComplete(ctx context.Context, what string) *lease.Error {
	return &lease.Error{Code: lease.Uncertain, Err: context.Cause(ctx),
		Message: "the revocation of " + what + " was accepted and continues in the background: it did not finish in time"}
}

// attemptFailed returns the error for a caller that has waited for one lease, whose last attempt has failed.
func attemptFailed(ending *lease.Ending) *lease.Error {
	err := &lease.Error{Code: lease.Invalid, ErrorCode: lease.CodeRevocationFailed, Message: failure(ending.Error)}
	if ending.WaitsForSessions() {
		err.Subcode = lease.SubcodeReplicaPending
	}
	return err
}

// stillValid returns the error for a caller that has waited for the end of a credential that only expires.
func stillValid(why string) *lease.Error {
	return &lease.Error{Code: lease.Invalid, ErrorCode: lease.CodeRevocationFailed, Subcode: lease.SubcodeStillValid, Message: failure(why),
		Hint: "end it at its target, or wait until it expires: its lease is listed as revoking until then"}
}

// IsStillValid reports whether a wait has failed only because of a credential that works until it expires.
func IsStillValid(err error) bool {
	e, ok := errors.AsType[*lease.Error](err)
	return ok && e.Subcode == lease.SubcodeStillValid
}

// failure returns Vault's text for a failed revocation, which clients compare.
func failure(text string) string {
	return "failed to revoke entry: resp: (*logical.Response)(nil) err: " + text
}
