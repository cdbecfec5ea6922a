package static

import (
	"cmp"
	"context"
	"errors"

	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// An overlap is ended in one of three ways, which the run's family chooses:
//
//	discardSecondPassword   one account at an SQL server
//	closeFormerAccount      two accounts at an SQL server
//	endOverlapAtNodes       one or two accounts at Redis nodes

// beginRestoredOverlap begins an overlap for a password that clients may have got after the snapshot, and that the restore has lost.
func (r *staticRole) beginRestoredOverlap(now lease.Time) {
	// An overlap from the snapshot is never shortened. The role's setting may have been longer when it began.
	until := now.Add(r.Overlap)
	if r.Former != nil {
		until = max(until, r.Former.Until)
	}

	// A pending password from the snapshot is never sent. If the server has it, this overlap covers it.
	r.Pending = nil
	r.Former = &former{
		Credential: dialect.Credential{Username: r.idleUsername(), Password: unknownPassword},
		Until:      until,
		Restored:   true,
	}
}

// endOverlap makes the former password invalid, and only then forgets it. After an error, Former stays, and so the call is retried.
func (s *staticRun) endOverlap(ctx context.Context, invalidate func(context.Context) error) error {
	if err := invalidate(ctx); err != nil {
		return err
	}

	s.family.noteOverlapEnd(ctx)
	s.role.Former = nil
	return s.save(ctx)
}

// discardSecondPassword ends the overlap of an account with a primary and a second password. The server can only discard the second
// one. That is normally the former password, but after a restore or a failover it can be the current one.
func (s atSQLServer) discardSecondPassword(ctx context.Context) error {
	r := s.role
	current := s.tryLogin(ctx, r.Current)
	works := current.err == nil

	// If the former password is unknown, as after a restore, it may be the later of the two, and so the primary one.
	mayBeSecond := !r.knowsFormerPassword() && !current.refused

	// A paused role would not replace a password that it loses here, so it waits until the login tells whether there is one to lose.
	if current.inconclusive() && mayBeSecond && r.Schedule.Paused {
		return current.err
	}

	// The current password is made the primary one before the discard. That is also done after an inconclusive login if it may be
	// needed, because a limit of connections must not prolong the overlap. It is never done for a refused password, which somebody may
	// have replaced on purpose.
	change := s.changeTo(ctx, r.Current)
	if works || mayBeSecond {
		change.Current = r.Current.Password
	}

	// The server's rules against reuse may reject that. A paused role then keeps both passwords, rather than lose the one it shows.
	change.KeepCurrent = works && r.Former.Restored && r.Schedule.Paused
	if err := s.pool.DiscardOldPassword(ctx, change); err != nil {
		return s.failure("discard the old password", err)
	}

	// If the former password has survived the discard, it is the primary one, so a failover has lost the rotation.
	if !works {
		formerLogin := s.tryLogin(ctx, r.Former.Credential)
		if formerLogin.ok {
			return s.redoLostRotation(ctx)
		}
	}

	// The server may have refused to make the current password the primary one, and discarded it. A check finds that out.
	if mayBeSecond {
		r.CheckAt = cmp.Or(r.CheckAt, s.req.CurrentTime())
	}
	return nil
}

// redoLostRotation sets the current password in place of the former one.
func (s atSQLServer) redoLostRotation(ctx context.Context) error {
	set := s.setPassword(ctx, "set the password again", s.changeTo(ctx, s.role.Current))
	if !set.ok {
		return set.err
	}

	s.role.Refused = false
	return nil
}

// closingChange returns the change that closes the former account: it gets a password that is neither stored nor shown.
func (s *staticRun) closingChange(ctx context.Context) (*dialect.PasswordChange, error) {
	// A password policy that has been deleted must not keep the account open.
	password, err := s.drawPassword()
	if err != nil {
		password, err = core.NewPassword(s.req.Random)
	}
	if err != nil {
		return nil, err
	}

	// setPassword notes its secrets by itself, but closeFormerAtNodes sends the change without calling that.
	s.sentSecrets = append(s.sentSecrets, password)
	return s.changeTo(ctx, dialect.Credential{Username: s.role.Former.Username, Password: password}), nil
}

// closeFormerAccount replaces the password of the former account, and ends its sessions. It also ends them after statements that have
// failed, if those may have changed the password.
func (s atSQLServer) closeFormerAccount(ctx context.Context) error {
	change, err := s.closingChange(ctx)
	if err != nil {
		return err
	}
	if s.afterLeak || s.role.overlapSkipped() {
		markLeak(change, s.role.Former.Credential)
	}
	path := staticRoles.Prefix + s.name

	// setErr makes the whole call be retried, but only after the sessions have been ended.
	var setErr error
	set := s.setPassword(ctx, "replace the password of the former account", change)
	switch {
	case set.ok:

	// An account that has been dropped has no password to replace. Its sessions survive it, and MySQL still shows their user.
	case set.absent:

	// The change has had no effect, so the sessions are left to the retry.
	case change.Effect == dialect.NoEffect:
		return set.err

	// The old password is gone, and a retry would get no further in the statements.
	case change.Effect == dialect.PasswordChanged && set.final:
		text := "the former account " + change.Username + " has lost its password, but there was an error: " + set.err.Message
		s.req.LogWarning(path, text)
		s.advise(text)

	default:
		setErr = set.err
	}

	// An overlap usually ends in the leader's loop, where no caller would see the advice.
	for _, text := range change.Advice {
		s.req.LogWarning(path, text)
	}

	err = s.endFormerSessions(ctx, change.Username)
	if err != nil && setErr == nil {
		return s.failure("end the sessions of the former account", err)
	}
	return setErr
}

// endFormerSessions ends the sessions of a closed account. A session whose user the server does not tell causes only a warning.
func (s atSQLServer) endFormerSessions(ctx context.Context, username string) error {
	err := s.pool.EndSessions(ctx, username)
	left, ok := errors.AsType[*dialect.Unattributed](err)
	if !ok {
		return err
	}

	text := "the former account " + username + " is disabled, but " + left.Error()
	s.req.LogWarning(staticRoles.Prefix+s.name, text)
	if left.Minor {
		s.advise(text)
	} else {
		s.warnings = append(s.warnings, text)
	}
	return nil
}

// endOverlapAtNodes ends an overlap at Redis nodes. It works at each node that responds, since one that is down must not keep the former
// password valid at the others.
func (s atNodes) endOverlapAtNodes(ctx context.Context) error {
	r := s.role
	if !r.formerSharesAccount() {
		if err := s.closeFormerAtNodes(ctx); err != nil {
			return err
		}
	}

	// After a restore, the current one of two accounts may also have passwords that are not stored.
	if r.formerSharesAccount() || !r.knowsFormerPassword() {
		if err := s.discardAtNodes(ctx); err != nil {
			return s.failure("discard the old password", err)
		}
	}
	return nil
}

// closeFormerAtNodes leaves the former account with only a password that nobody is told, and ends its sessions.
func (s atNodes) closeFormerAtNodes(ctx context.Context) error {
	change, err := s.closingChange(ctx)
	if err != nil {
		return err
	}

	// The sessions are ended even if some node has failed. They are not if the commit has failed, since this node may no longer lead.
	err = s.pool.DiscardOldPassword(ctx, change)
	if !errors.As(err, new(*uncommitted)) {
		sessionsErr := s.pool.EndSessions(ctx, change.Username)
		err = cmp.Or(err, sessionsErr)
	}
	if err != nil {
		return s.failure("replace the password of the former account and end its sessions", err)
	}
	return nil
}

// discardAtNodes normally leaves the current account with only the current password.
func (s atNodes) discardAtNodes(ctx context.Context) error {
	r := s.role
	if r.enforced(s.req.Lineage()) {
		return s.pool.DiscardOldPassword(ctx, s.changeTo(ctx, r.Current))
	}

	// The role is stored before any node is changed, because that write fails on a deposed leader.
	commit := s.commitFunc(ctx, r.Pending)
	if err := commit(); err != nil {
		return err
	}

	// The role is not enforced, so a node that refuses the current password does not get it back: somebody may have replaced it on
	// purpose. Such a node only loses the former password.
	ifAccepted := dialect.Passwords{Username: r.Current.Username, List: []string{r.Current.Password}, Only: true}
	ifRefused := dialect.Passwords{Username: r.Current.Username, Without: r.Former.Password}
	return s.pool.Nodes.SetPasswordsByLogin(ctx, r.Current, ifAccepted, ifRefused, commit)
}
