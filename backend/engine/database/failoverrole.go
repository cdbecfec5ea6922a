package database

import (
	"cmp"
	"context"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// roleRepair carries out the steps of planRepair for one role.
type roleRepair struct {
	*staticRun
	round   *failoverRound
	check   *roleCheck
	address string // at which the round has identified the server
}

func (s *roleRepair) run(ctx context.Context) (err error) {
	if s.pool.conn.address() != s.address { // it has changed during this round
		return nil
	}
	c, login := s.check, untried
	for {
		if c.Refused == c.Doubt {
			login = rejected
		}
		facts := repairFacts{lineage: s.req.Lineage(), now: s.req.CurrentTime(), frozen: s.round.MayDestroy() != nil, login: login}
		next := s.role.planRepair(c, facts)
		switch next {
		case wait:
			return nil
		case reportRefusal:
			c.Refused = c.Doubt
			return s.reportRefusal(ctx)
		case tryPassword:
			login, err = s.tryPassword(ctx)
		case confirmPassword:
			err = s.record(ctx, result{ok: login == accepted})
		case setPasswordAgain:
			err = s.setPasswordAgain(ctx)
		case endOverlapFirst, endOverlapAgain:
			err = s.endOverlapAgain(ctx)
		case dismiss:
		}
		if err != nil {
			return err
		}
		if next.resolves() {
			c.resolve()
			login = untried
		}
	}
}

func (s *roleRepair) inDoubt() dialect.Credential {
	if s.check.Doubt == doubtFormer {
		return s.role.Former.Credential
	}
	return s.role.Current
}

func (s *roleRepair) tryPassword(ctx context.Context) (verdict, error) {
	login := s.try(ctx, s.inDoubt())
	switch {
	case login.ok:
		return accepted, nil
	case s.pool.dialect.Classify(login.err).Disabled:
		return disabled, nil
	case login.refused, login.final:
		s.check.Refused = s.check.Doubt
		return rejected, nil
	}
	return untried, login.err
}

// record begins or ends the role's warning and problem, which are about its current password.
func (s *roleRepair) record(ctx context.Context, login result) error {
	if s.check.Doubt != doubtCurrent {
		return nil
	}
	return s.follow(ctx, idle, observation{current: login})
}

// reportRefusal also cancels the check that follows a rotation, which would set the password.
func (s *roleRepair) reportRefusal(ctx context.Context) error {
	if r := s.role; r.CheckAt != never && !r.Moved {
		return s.update(ctx, func(r *staticRole) { r.Refused, r.CheckAt = true, never })
	}
	return s.record(ctx, result{refused: true})
}

// setPasswordAgain does not log in afterwards, since the account may not be allowed to do so from here.
func (s *roleRepair) setPasswordAgain(ctx context.Context) error {
	c := s.inDoubt()
	s.allowed = s.round.Allowed
	set := s.reset(ctx, c)
	if r := s.role; set.ok && c != r.Current && r.formerSharesAccount() { // in this order, the current password works throughout
		set = s.reset(ctx, r.Current)
	}
	if !set.ok {
		lasting := set.final || set.absent || !s.pool.conn.allows(s.name)
		s.check.SetFailed = s.check.SetFailed || lasting
		return cmp.Or[error](set.err, s.record(ctx, result{refused: lasting}))
	}
	s.req.LogWarning(staticRoles.Prefix+s.name, "the database refused the login of "+c.Username+", so its password was set again")
	return s.record(ctx, result{ok: true})
}

// otherPassword returns the former password for the current one, and the reverse.
func (r *staticRole) otherPassword(c dialect.Credential) string {
	if c == r.Current {
		return r.Former.Password
	}
	return r.Current.Password
}

func (s *roleRepair) endOverlapAgain(ctx context.Context) error {
	r := s.role
	r.Former = cmp.Or(r.Former, &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: s.req.CurrentTime()})
	s.allowed = s.round.MayDestroy
	return s.follow(ctx, overlapOver, s.observe())
}
