package database

import (
	"cmp"
	"context"
	"errors"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

func (r *staticRole) beginRestoredOverlap(now lease.Time) {
	until := now.Add(r.Overlap)
	if r.Former != nil {
		until = max(until, r.Former.Until) // the role's overlap may have been longer when this one began
	}
	r.Pending = nil
	r.Former = &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: until, Restored: true}
}

// endOverlap makes the former password invalid with one of the functions below, and then forgets it.
func (s *staticRun) endOverlap(ctx context.Context, invalidate func(*staticRun, context.Context) error) error {
	if err := invalidate(s, ctx); err != nil {
		return err
	}
	s.noteOverlapEnd(ctx)
	s.role.Former = nil
	return s.save(ctx)
}

// discardSecondPassword does not make a refused current password the primary one: somebody may have replaced it.
func (s *staticRun) discardSecondPassword(ctx context.Context) error {
	r := s.role
	current := s.try(ctx, r.Current)
	mayBeSecond := !r.knowsFormerPassword() && !current.refused // as after a restore
	if current.inconclusive() && mayBeSecond && r.Schedule.Paused {
		return current.err
	}
	works := current.err == nil
	change := s.change(ctx, r.Current)
	if works || mayBeSecond { // a connection limit must not prolong the overlap
		change.Current = r.Current.Password
	}
	change.KeepCurrent = works && r.Former.Restored && r.Schedule.Paused // a paused role would not replace a password that it loses
	if err := s.pool.DiscardOldPassword(ctx, change); err != nil {
		return s.failure("discard the old password", err)
	}
	if !works && s.try(ctx, r.Former.Credential).ok { // it is the primary one, so a failover has lost the rotation
		if set := s.setPassword(ctx, "set the password again", s.change(ctx, r.Current)); !set.ok {
			return set.err
		}
		r.Refused = false
	} else if mayBeSecond { // the server may have refused to make the current password the primary one
		r.CheckAt = cmp.Or(r.CheckAt, s.req.CurrentTime())
	}
	return nil
}

// closingChange gives the former account a password that nobody is told.
func (s *staticRun) closingChange(ctx context.Context) (*dialect.PasswordChange, error) {
	password, err := s.draw()
	if err != nil { // a policy that is gone must not keep the account open
		password, err = newPassword(s.req.Random)
	}
	s.drawn = append(s.drawn, password) // closeAtNodes sends it without setPassword
	return s.change(ctx, dialect.Credential{Username: s.role.Former.Username, Password: password}), err
}

// closeFormerAccount ends the sessions also after statements that have failed, if they may have changed the password.
func (s *staticRun) closeFormerAccount(ctx context.Context) (failure error) {
	change, err := s.closingChange(ctx)
	if err != nil {
		return err
	}
	path, account := staticRoles.Prefix+s.name, "the former account "+change.Username
	switch set := s.setPassword(ctx, "replace the password of the former account", change); {
	case set.ok:
	case set.absent:
		return nil
	case change.Effect == dialect.NoEffect:
		return set.err
	case change.Effect == dialect.PasswordChanged && set.final: // a retry would get no further
		text := account + " has lost its password, but there was an error: " + set.err.Message
		s.req.LogWarning(path, text)
		s.advise(text)
	default:
		failure = set.err
	}
	for _, text := range change.Advice {
		s.req.LogWarning(path, text)
	}
	err = s.pool.EndSessions(ctx, change.Username)
	if left, ok := errors.AsType[*dialect.Unattributed](err); ok {
		text := account + " is disabled, but " + left.Error()
		s.req.LogWarning(path, text)
		if left.Minor {
			s.advise(text)
		} else {
			s.warnings = append(s.warnings, text)
		}
	} else if err != nil && failure == nil {
		return s.failure("end the sessions of the former account", err)
	}
	return failure
}

// closeAtNodes works at each node that responds: one that is down must not keep the former password valid at the others.
func (s *staticRun) closeAtNodes(ctx context.Context) error {
	r := s.role
	if !r.formerSharesAccount() {
		change, err := s.closingChange(ctx)
		if err != nil {
			return err
		}
		if err = s.pool.DiscardOldPassword(ctx, change); !errors.As(err, new(*uncommitted)) {
			err = cmp.Or(err, s.pool.EndSessions(ctx, change.Username))
		}
		if err != nil {
			return s.failure("replace the password of the former account and end its sessions", err)
		}
	}
	if r.formerSharesAccount() || !r.knowsFormerPassword() { // after a restore, the current user may have further passwords
		if err := s.discardAtNodes(ctx); err != nil {
			return s.failure("discard the old password", err)
		}
	}
	return nil
}

// discardAtNodes leaves the current account with one password. While the role is not enforced, a node that refuses that one does not
// get it back, since somebody may have replaced it: it only loses the former one.
func (s *staticRun) discardAtNodes(ctx context.Context) error {
	r, commit := s.role, s.commit(ctx, s.role.Pending)
	if r.enforced(s.req.Lineage()) {
		return s.pool.DiscardOldPassword(ctx, s.change(ctx, r.Current))
	}
	if err := commit(); err != nil {
		return err
	}
	return s.pool.nodes.SetPasswordsByLogin(ctx, r.Current,
		dialect.Passwords{Username: r.Current.Username, List: []string{r.Current.Password}, Only: true},
		dialect.Passwords{Username: r.Current.Username, Without: r.Former.Password}, commit)
}
