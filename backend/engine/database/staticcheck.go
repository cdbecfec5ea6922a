package database

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkForFailover tries a password a while after its rotation. If the server has lost it, it is set again: clients hold it until
// their ttl ends, and would not learn of another one before.
func (s *staticRotation) checkForFailover(ctx context.Context) error {
	r := s.role
	if s.pool.nodes != nil { // checkStaticUsers looks after those
		return s.confirm(ctx)
	}
	refused, err := s.tryCurrent(ctx)
	if err != nil {
		return err
	} else if !refused {
		return s.confirm(ctx)
	}
	if len(r.Usernames) > 1 && r.Former == nil { // what has lost the password may have lost the end of its overlap too
		r.Former = &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: s.req.CurrentTime()}
	}
	unset := s.setCurrent(ctx)
	if unset != nil && (!s.isRefusal(unset) || s.pool.dialect.Classify(unset).Login) {
		return s.failure("set the password again", unset)
	}
	switch err := s.pool.Accepts(ctx, r.Current); {
	case err == nil:
		return s.confirm(ctx)
	case unset == nil && len(r.Usernames) == 1: // the account is refused, and would be with another password
		return s.loginFailure("log in with the password", err)
	case !s.pool.dialect.Classify(err).Login:
		return s.loginFailure("try the password", err)
	}
	return s.replaceRefused(ctx, r.idleUsername())
}

// checkAfterMove tries a password from the role's former connection. This server never gets it.
func (s *staticRotation) checkAfterMove(ctx context.Context) error {
	refused, err := s.tryCurrent(ctx)
	if err != nil {
		return err
	} else if refused {
		return s.replaceRefused(ctx, s.role.idleUsername())
	}
	return s.confirm(ctx)
}

// checkAfterRestore tries a password from a snapshot. Clients may hold a later one, which the restore has lost. That one gets an
// overlap, whether or not the stored one works.
func (s *staticRotation) checkAfterRestore(ctx context.Context) error {
	r := s.role
	refused, err := s.tryCurrent(ctx)
	switch closing := s.firstOverlapEnd(); {
	case err != nil:
		return err
	case r.Current.Password == "" && r.Pending != nil && r.Pending.Lineage == s.req.Lineage(): // it has begun since the restore
		return s.rotate(ctx, r.Pending.Username, false)
	case closing > s.req.CurrentTime():
		return lease.Errorf(lease.Upstream, "clients may use either account of the restored static role %q, "+
			"which has no stored password: its rotation waits until %s", s.name, closing.Std().UTC().Format(time.RFC3339))
	case closing != 0:
		return s.replaceRefused(ctx, r.Current.Username)
	case refused && r.Schedule.Paused && !r.unfinished() && r.Former == nil:
		return lease.Errorf(lease.Upstream, "the server refuses the password of the paused static role %q: write one, or rotate it", s.name)
	case refused: // a lost rotation has closed this account, and clients use the other one
		return s.replaceRefused(ctx, r.Current.Username)
	case s.mayHaveLostOverlap(ctx):
		until := s.req.CurrentTime().Add(r.Overlap)
		if r.Former != nil {
			until = max(until, r.Former.Until) // the role's overlap may have been longer when this one began
		}
		r.Pending = nil
		r.Former = &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: until, Restored: true}
	case r.unfinished():
		return s.rotate(ctx, r.idleUsername(), false)
	}
	return s.confirm(ctx)
}

// firstOverlapEnd is for a restored role of two accounts that knows no password, and whose first rotation has begun or is due; for
// others it returns 0. No login shows whether that rotation took place, so clients may use either account. It returns from when the
// first account may get a new password: when the rotation would have closed it, or now if it keeps the old ones beside it.
func (s *staticRotation) firstOverlapEnd() lease.Time {
	r, now := s.role, s.req.CurrentTime()
	var begun lease.Time
	switch {
	case len(r.Usernames) == 1, r.Current.Password != "", r.Schedule.Paused, r.Pending != nil && r.Pending.SkipOverlap:
		return 0
	case r.Pending != nil:
		begun = r.Pending.Since
	case r.Rotated != 0 && r.Schedule.IsDue(now):
		begun = r.Schedule.Due(now).Date
	default:
		return 0
	}
	if s.pool.dialect.Traits().Passwords == dialect.ManyPasswords {
		return now
	}
	return begun.Add(r.Overlap)
}

// usernameAfterRestore returns the account for a requested rotation: the one that clients are least likely to use.
func (s *staticRotation) usernameAfterRestore(ctx context.Context) (string, error) {
	refused, err := s.tryCurrent(ctx)
	if closing := s.firstOverlapEnd(); refused || closing != 0 && closing <= s.req.CurrentTime() {
		return s.role.Current.Username, nil
	}
	return s.role.idleUsername(), err
}

// mayHaveLostOverlap reports whether clients may hold a password from after the snapshot beside the stored one, and the role would
// either end it too early or leave it valid.
func (s *staticRotation) mayHaveLostOverlap(ctx context.Context) bool {
	r := s.role
	switch {
	case r.Overlap == 0, r.Rotated == 0, r.Current.Password == "", r.Pending != nil && r.Pending.SkipOverlap:
		return false
	case r.Former != nil && r.Former.Until <= r.Rotated: // the overlap was skipped, so a former password that works must end now
		return !s.works(ctx, r.Former.Credential)
	case r.Former != nil: // even if no rotation has followed: the restore of an older snapshot may have shown the former password again
		return true
	case r.Schedule.Paused:
		return false
	}
	return !r.TakenOver || r.Pending != nil || r.Schedule.IsDue(s.req.CurrentTime())
}

// tryCurrent logs in with the current password, if that is known.
func (s *staticRotation) tryCurrent(ctx context.Context) (refused bool, err error) {
	if s.role.Current.Password == "" {
		return false, nil
	}
	err = s.pool.Accepts(ctx, s.role.Current)
	refused = s.pool.dialect.Classify(err).Login
	if err != nil && !refused {
		return false, s.loginFailure("try the password", err)
	}
	return refused, nil
}

// confirm records that the current password is in force.
func (s *staticRotation) confirm(ctx context.Context) error {
	s.role.Lineage, s.role.CheckAt, s.role.Moved = s.req.Lineage(), 0, false
	return s.save(ctx)
}

// replaceRefused gives an account a new password, since the server refuses the current one.
func (s *staticRotation) replaceRefused(ctx context.Context, username string) error {
	s.role.Former = nil // ending its overlap would put the refused password in force, or close the account that clients use
	return s.rotate(ctx, username, false)
}

// setCurrent gives the server the current password again.
func (s *staticRotation) setCurrent(ctx context.Context) error {
	r := s.role
	if !s.pool.conn.allows(s.name) {
		return &uncommitted{errNotAllowed(s.name)}
	}
	change, err := s.change(r.Current)
	if err != nil {
		return &dialect.OperatorError{Err: err}
	}
	change.Retain = r.Former != nil && r.Former.Username == r.Current.Username
	if change.Retain {
		change.Current = r.Former.Password // the server may not have lost anything, and would then retain the current one
	}
	change.Commit = func() error { return s.commit(ctx) }
	return s.setPassword(ctx, change)
}

// enforced reports whether the server is brought in line with the role: not while somebody else may be setting the password, and not
// with a password from another server or from before a restore, which may have been replaced for good reason.
func (r *staticRole) enforced(lineage string) bool {
	return !r.TakenOver && !r.Moved && !r.Schedule.Paused && r.Current.Password != "" && r.Lineage == lineage
}
