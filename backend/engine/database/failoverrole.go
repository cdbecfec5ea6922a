package database

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// pausedLookBack limits which overlaps of a paused role are ended again. An end that is older at a change of server is hardly lost,
// and somebody else may have taken the account since.
const pausedLookBack = time.Hour

// roleRepair does what a roleCheck has due, as far as that is allowed now. The rest stays due.
type roleRepair struct {
	*staticRun
	round *failoverRound
	check *roleCheck
	seen  *seenServer
}

func (s *roleRepair) run(ctx context.Context) error {
	r, resumed := s.role, *s.role
	resumed.Schedule.Paused = false
	switch {
	case s.pool.conn.address() != s.seen.Address: // it has changed during this round
		return nil
	case r.Pending != nil && r.Pending.Username == r.Current.Username: // the rotation may have replaced the password
		return nil
	case s.check.Moved && r.knowsPassword():
		works, err := s.verifyCurrent(ctx)
		s.check.Moved = !works
		return err
	case !resumed.enforced(s.req.Lineage()):
		return nil
	case r.Schedule.Paused:
		if !s.mayEndOverlap() || s.seen.Since.Sub(r.Rotated) > r.Overlap+pausedLookBack {
			return nil
		}
		if works, err := s.verifyCurrent(ctx); !works { // the former password may be the only one that does
			return err
		}
	case s.check.PasswordsDue:
		if err := s.restorePasswords(ctx); err != nil {
			return err
		}
	}
	return s.endOverlapAgain(ctx)
}

// tryOnce repeats no login with a wrong password. One that is refused for another reason is neither ok nor an error.
func (s *roleRepair) tryOnce(ctx context.Context, c dialect.Credential) result {
	if slices.Contains(s.check.Refused, c.Username) {
		return result{refused: true}
	}
	login := s.try(ctx, c)
	switch {
	case login.refused && s.pool.dialect.Classify(login.err).WrongPassword:
		s.check.Refused = append(s.check.Refused, c.Username)
	case login.refused, login.final: // the account may be disabled on purpose, and the role's statements might enable it
		return result{tried: true}
	}
	return login
}

// verifyCurrent changes nothing at the server.
func (s *roleRepair) verifyCurrent(ctx context.Context) (works bool, err error) {
	login := s.tryOnce(ctx, s.role.Current)
	if login.inconclusive() {
		return false, login.err
	}
	err = s.report(ctx, login)
	return login.ok && err == nil, err
}

// report begins or ends the role's warning and problem about its current password.
func (s *roleRepair) report(ctx context.Context, login result) error {
	return s.follow(ctx, idle, observation{current: login})
}

// restorePasswords also runs in a freeze.
func (s *roleRepair) restorePasswords(ctx context.Context) error {
	r := s.role
	if r.Former != nil && r.formerSharesAccount() { // resetCurrent would set an expired password too
		if err := s.endOverlapAgain(ctx); err != nil {
			return err
		}
	}
	s.allowed = s.round.Allowed
	set := s.setIfRefused(ctx, r.Current, s.resetCurrent)
	if set.err != nil {
		return cmp.Or[error](set.err, s.report(ctx, result{refused: set.final || set.absent}))
	}
	if err := s.report(ctx, set); err != nil || r.Pending != nil { // the other account is being rotated
		return err
	}
	if r.inOverlap(s.req.CurrentTime()) && !r.formerSharesAccount() {
		if set := s.setIfRefused(ctx, r.Former.Credential, s.resetFormer); set.err != nil {
			return set.err
		}
	}
	s.check.PasswordsDue, s.check.Refused = false, nil
	return nil
}

// setIfRefused does not log in again afterwards, since the account may not be allowed to do so from here.
func (s *roleRepair) setIfRefused(ctx context.Context, c dialect.Credential, set func(context.Context) result) result {
	outcome := s.tryOnce(ctx, c)
	if outcome == (result{tried: true}) && c.Password != unknownPassword {
		s.req.LogWarning(staticRoles.Prefix+s.name, c.Username+" may not log in from here, so its password was not checked")
	}
	if !outcome.refused {
		return outcome
	}
	if !s.pool.conn.allows(s.name) {
		outcome = s.resultOf("set the password again", &uncommitted{errNotAllowed(s.name)}, s.failure)
		outcome.final = true
		return outcome
	}
	if outcome = set(ctx); outcome.ok {
		s.req.LogWarning(staticRoles.Prefix+s.name, "the database refused the password of "+c.Username+", so it was set again")
		s.check.Refused = slices.DeleteFunc(slices.Clone(s.check.Refused), func(name string) bool { return name == c.Username })
	}
	return outcome
}

func (s *roleRepair) resetFormer(ctx context.Context) result {
	return s.setPassword(ctx, "set the password again", s.change(ctx, s.role.Former.Credential))
}

func (s *roleRepair) mayEndOverlap() bool {
	return s.check.OverlapDue && s.role.Pending == nil && s.round.MayDestroy() == nil
}

// endOverlapAgain cannot look first: the former password is forgotten, so no login shows whether the end was lost.
func (s *roleRepair) endOverlapAgain(ctx context.Context) error {
	r, now := s.role, s.req.CurrentTime()
	if !s.mayEndOverlap() {
		return nil
	}
	if r.Overlap > 0 && !r.inOverlap(now) {
		r.Former = cmp.Or(r.Former, &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: now})
		s.allowed = s.round.MayDestroy
		if err := s.follow(ctx, overlapOver, s.observe()); err != nil {
			return err
		}
	}
	s.check.OverlapDue = false
	return nil
}
