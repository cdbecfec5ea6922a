package database

import (
	"context"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// works reports whether the server accepts a login. A server that does not respond neither accepts nor refuses one.
func (s *staticRotation) works(ctx context.Context, c dialect.Credential) bool {
	return c.Password != "" && s.pool.Accepts(ctx, c) == nil
}

// refuses reports whether the server refuses a login.
func (s *staticRotation) refuses(ctx context.Context, c dialect.Credential) bool {
	return c.Password != "" && s.pool.dialect.Classify(s.pool.Accepts(ctx, c)).Login
}

// isRefusal reports whether the server has responded that it does not make a change, and would respond so again.
func (s *staticRotation) isRefusal(err error) bool {
	return dialect.NeedsOperator(s.pool.dialect, err) || s.pool.dialect.Classify(err).Permanent
}

// refused decides about a pending password that may be in force although the server has refused the change: from an earlier attempt,
// or from statements that were not rolled back. A refused login does not show that it is not, since the account may not be allowed to
// log in from here. So it is dropped only if the current password works, or belongs to another account. A login that fails for
// another reason, such as a limit of connections, proves nothing: both passwords are kept.
func (s *staticRotation) refused(ctx context.Context, failure *lease.Error, effect dialect.Effect) error {
	r := s.role
	switch err := s.pool.Accepts(ctx, r.Pending.Credential); {
	case err == nil:
		s.advise("the new password is active, but there was an error: " + failure.Message)
		return s.switchOver(ctx, true)
	case !s.isRefusal(err) && !s.pool.dialect.Classify(err).Login:
		return failure
	case r.Pending.Username != r.Current.Username:
		return s.abandon(ctx, failure)
	}
	refused, err := s.tryCurrent(ctx)
	switch {
	case r.Current.Password != "" && !refused && err == nil:
		if effect.Changed() { // at another host of the user; the same statements get as far again
			if err := s.setCurrent(ctx); err != nil && !s.isRefusal(err) {
				return failure
			}
		}
		return s.abandon(ctx, failure)
	case r.Pending.Beside, len(r.Usernames) > 1: // clients have a password that works, which an overlap would end
		return failure
	case effect == dialect.PasswordChanged, effect == dialect.PartlyChanged && refused:
		s.advise("the new password is set, but could not be verified, and there was an error: " + failure.Message)
		return s.switchOver(ctx, false)
	}
	return failure
}

// abandon drops the pending password, and returns failure.
func (s *staticRotation) abandon(ctx context.Context, failure error) error {
	kept := s.role.Pending
	s.role.Pending = nil
	if s.save(ctx) != nil {
		s.role.Pending = kept
	}
	return failure
}

// prove logs in with the pending password, which the server has confirmed.
func (s *staticRotation) prove(ctx context.Context) error {
	r := s.role
	err := s.pool.Accepts(ctx, r.Pending.Credential)
	if err == nil {
		return s.switchOver(ctx, true)
	}
	failure, refused := s.loginFailure("log in with the new password", err), s.pool.dialect.Classify(err).Login
	switch {
	case refused && r.Pending.Username != r.Current.Username:
		return s.abandon(ctx, failure)
	case r.Pending.Beside, len(r.Usernames) > 1: // clients have a password that works, which an overlap would end
		if refused && !r.Pending.Confirmed {
			r.Pending.Confirmed = true
			_ = s.save(ctx) // the failure is reported in any case
		}
		return failure
	case refused && r.Current.Password != "":
		if gone, err := s.tryCurrent(ctx); err != nil { // it may still be the one in force
			return failure
		} else if !gone {
			return s.takeBack(ctx, failure)
		}
	}
	// The old password is gone, and the account may just not be allowed to log in from here.
	s.advise("the new password is set, but could not be verified: " + failure.Message)
	return s.switchOver(ctx, !dialect.NeedsOperator(s.pool.dialect, err)) // a server that has just failed is the likeliest to lose it
}

// takeBack sets the current password again, after the change had no effect on logins. Behind a pooler, it had one on the server.
func (s *staticRotation) takeBack(ctx context.Context, failure *lease.Error) error {
	failure.Message += "; the old one still works: check rotation_statements, and that a pooler asks the server for passwords"
	if s.setCurrent(ctx) != nil {
		return failure
	}
	return s.abandon(ctx, failure)
}
