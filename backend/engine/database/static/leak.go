package static

import (
	"cmp"
	"context"
	"errors"

	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// A rotation after a leak (skip_overlap) also ends the sessions of the account that gets the new password. It does so before that password
// is shown: no client can have it yet, so none of theirs is cut, and a leader that dies leaves Pending for the next one to finish.
//
// A failure does not hold the new password back, and is not retried, since each retry would cut the sessions of the clients too. The
// operator gets an error instead.

// leakedSessionsTimeout limits the ending of those sessions, so that time is left to store the rotation.
const leakedSessionsTimeout = core.RotateTimeout / 2

// endLeakedSessions ends the sessions of the account of the pending password, which the server has. It notes a failure in s.sessionsErr.
func (s *staticRun) endLeakedSessions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, leakedSessionsTimeout)
	defer cancel()

	// Where the new password was only added, the leaked one could open new sessions.
	next := s.role.Pending.Credential
	var err error
	if s.family.strategy().addsPasswords {
		err = s.pool.DiscardOldPassword(ctx, s.changeTo(ctx, next))
	}

	// After a failed commit, this node may no longer lead.
	if !errors.As(err, new(*uncommitted)) {
		err = cmp.Or(err, s.pool.EndSessions(ctx, next.Username))
	}

	// A session whose user the server does not tell may be the intruder's, so it is a failure here. Its text is for the operator.
	if errors.As(err, new(*dialect.Unattributed)) {
		err = &dialect.OperatorError{Err: err}
	}

	s.sessionsErr = nil
	if err != nil {
		failure := s.failure("the new password is active, but sessions of "+next.Username+" may still be open", err)
		failure.Message += "; end them yourself, or rotate with skip_overlap=true again"
		s.sessionsErr = failure
	}
}

// markLeak makes a change end a leaked password wherever the account has it. leaked is unknownPassword if it is not stored.
func markLeak(change *dialect.PasswordChange, leaked dialect.Credential) {
	change.AfterLeak = true
	if leaked.Username == change.Username {
		change.Leaked = leaked.Password
	}
}
