package database

import (
	"cmp"
	"context"
	"errors"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// retire ends the overlap. A former account gets a password that nobody is told.
func (s *staticRotation) retire(ctx context.Context) error {
	r, commit := s.role, func() error { return s.commit(ctx) }
	oneAccount := r.Former.Username == r.Current.Username
	if !oneAccount {
		if err := s.closeAccount(ctx, r.Former.Username, commit); err != nil {
			return err
		}
	}
	change := &dialect.PasswordChange{Credential: r.Current, Commit: commit}
	switch {
	case s.pool.nodes != nil && (oneAccount || r.Former.Password == ""): // after a restore, the current user may have further passwords
		if err := s.discardAtNodes(ctx, change); err != nil {
			return s.failure("discard the old password", err)
		}
	case oneAccount:
		if err := s.discardSecond(ctx, change); err != nil {
			return err
		}
	}
	r.Former = nil
	return s.save(ctx)
}

// discardSecond ends the overlap of one account with a primary and a second password. A current password that is refused is not
// made the primary one: somebody may have replaced it.
func (s *staticRotation) discardSecond(ctx context.Context, change *dialect.PasswordChange) error {
	r := s.role
	mayBeSecond := r.Former.Password == "" // as after a restore
	refused, err := s.tryCurrent(ctx)
	if err != nil && mayBeSecond && r.Schedule.Paused {
		return err
	}
	works := err == nil && !refused
	if works || err != nil && mayBeSecond { // a connection limit must not prolong the overlap
		change.Current = r.Current.Password
	}
	change.KeepCurrent = works && r.Former.Restored && r.Schedule.Paused // a paused role would not replace a password that it loses
	if err := s.pool.DiscardOldPassword(ctx, change); err != nil {
		return s.failure("discard the old password", err)
	}
	if !works && s.works(ctx, r.Former.Credential) { // it is the primary one, so a failover has lost the rotation
		return s.replaceFormer(ctx)
	}
	if mayBeSecond && !refused && r.CheckAt == 0 { // the server may have refused to make the current password the primary one
		r.CheckAt = s.req.CurrentTime()
	}
	return nil
}

// replaceFormer sets the current password in place of the former one.
func (s *staticRotation) replaceFormer(ctx context.Context) error {
	change, err := s.change(s.role.Current)
	if err != nil {
		return err
	}
	change.Commit = func() error { return s.commit(ctx) }
	if err := s.setPassword(ctx, change); err != nil {
		return s.failure("set the password again", err)
	}
	return nil
}

func (s *staticRotation) closeAccount(ctx context.Context, username string, commit func() error) error {
	password, err := s.draw()
	if err != nil { // a policy that is gone must not keep the account open
		password, err = newPassword(s.req.Random)
	}
	if err != nil {
		return err
	}
	change, err := s.change(dialect.Credential{Username: username, Password: password})
	if err != nil {
		return err
	}
	change.Commit = commit
	if s.pool.nodes != nil {
		return s.closeAtNodes(ctx, change)
	}
	return s.closeAtServer(ctx, change)
}

// closeAtServer ends the sessions also after statements that have failed, if they may have changed the password.
func (s *staticRotation) closeAtServer(ctx context.Context, change *dialect.PasswordChange) error {
	err := s.setPassword(ctx, change)
	if errors.Is(err, dialect.ErrAbsent) {
		return nil
	}
	var failure error
	if err != nil {
		failure = s.failure("replace the password of the former account", err)
	}
	switch {
	case err == nil:
	case change.Effect == dialect.NoEffect:
		return failure
	case change.Effect == dialect.PasswordChanged && s.isRefusal(err): // a retry would get no further
		text := "the former account " + change.Username + " has lost its password, but there was an error: " + messageOf(failure)
		s.req.LogWarning(staticRoles.Prefix+s.name, text)
		s.advise(text)
		failure = nil
	}
	for _, text := range change.Advice {
		s.req.LogWarning(staticRoles.Prefix+s.name, text)
	}
	err = s.pool.EndSessions(ctx, change.Username)
	if left, ok := errors.AsType[*dialect.Unattributed](err); ok {
		s.warnOfSession(change.Username, left)
	} else if err != nil && failure == nil {
		return s.failure("end the sessions of the former account", err)
	}
	return failure
}

// warnOfSession tells the log and the caller that a former account may have a session left.
func (s *staticRotation) warnOfSession(username string, left *dialect.Unattributed) {
	text := "the former account " + username + " is disabled, but " + left.Error()
	s.req.LogWarning(staticRoles.Prefix+s.name, text)
	if !left.Minor {
		s.warnings = append(s.warnings, text)
	} else {
		s.advice = append(s.advice, text)
	}
}

// closeAtNodes closes a former account at each node that responds: one that is down must not keep it open at the others.
func (s *staticRotation) closeAtNodes(ctx context.Context, change *dialect.PasswordChange) error {
	err := s.pool.DiscardOldPassword(ctx, change)
	if !errors.As(err, new(*uncommitted)) {
		err = cmp.Or(err, s.pool.EndSessions(ctx, change.Username))
	}
	if err != nil {
		return s.failure("replace the password of the former account and end its sessions", err)
	}
	return nil
}

// discardAtNodes leaves the current account with one password. While the role is not enforced, a node that refuses that one does not
// get it back, since somebody may have replaced it: it only loses the former one.
func (s *staticRotation) discardAtNodes(ctx context.Context, change *dialect.PasswordChange) error {
	r := s.role
	if r.enforced(s.req.Lineage()) {
		return s.pool.DiscardOldPassword(ctx, change)
	}
	if err := change.Commit(); err != nil {
		return err
	}
	return s.pool.nodes.SetPasswordsByLogin(ctx, r.Current,
		dialect.Passwords{Username: change.Username, List: []string{change.Password}, Only: true},
		dialect.Passwords{Username: change.Username, Without: r.Former.Password}, change.Commit)
}
