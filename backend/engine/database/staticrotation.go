package database

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkAfter is when a new password is tried once more: on a cluster without locks, a late call of a deposed leader may have
// replaced it. If the server has changed meanwhile, a refusal is only reported.
const checkAfter = time.Minute

// rotate gives an account a new password or goes on with the pending one, and reports the outcome.
func (s *staticRun) rotate(ctx context.Context, username string, skipOverlap bool) error {
	err := s.setPending(ctx, username, skipOverlap)
	s.reported = true
	s.req.ReportRotation(ctx, backend.Rotation{Path: staticRoles.Prefix + s.name, Role: s.name, Account: username, Err: err,
		Connection: connections.Prefix + s.role.Connection, Warnings: s.advice})
	if err == nil && s.role.Former != nil && !s.role.inOverlap(s.req.CurrentTime()) {
		return s.follow(ctx, overlapOver, s.observe())
	}
	return err
}

func (s *staticRun) setPending(ctx context.Context, username string, skipOverlap bool) (err error) {
	if !s.pool.conn.allows(s.name) {
		return errNotAllowed(s.name)
	}
	r, o := s.role, s.observe()
	o.skipOverlap = skipOverlap
	pendingFits := r.Pending != nil && s.pool.conn.checkPassword(r.Pending.Password, s.statements()) == nil
	next, needsPassword := r.planPending(o, username, pendingFits)
	if needsPassword {
		if next.Password, err = s.draw(); err != nil {
			return err
		}
	}
	retainer, ok := s.pool.dialect.(dialect.Retainer)
	o.next, o.statementsRetain = &next, ok && retainer.Retains(r.Statements)
	return s.follow(ctx, sending, o)
}

func (s *staticRun) send(ctx context.Context, next *pending, how step) error {
	o := s.observe() // without earlier logins, which the change outdates
	o.repeated = s.role.Pending != nil
	change := &dialect.PasswordChange{Credential: next.Credential, Commit: s.commit(ctx, next)}
	change.Retain, change.Current = how.do == addPassword, how.keep
	o.change = s.setPassword(ctx, "set the new password", change)
	if !o.change.ok && s.role.Pending != next { // it was not committed, so nothing was sent
		return o.change.err
	}
	o.effect = change.Effect
	return s.follow(ctx, rotating, o)
}

func (s *staticRun) statements() dialect.Script {
	statements, _ := s.pool.dialect.Parse(dialect.ForStatic, s.role.Statements) // setPassword reports faulty ones
	return statements
}

func (s *staticRun) draw() (string, error) {
	password, _, err := s.pool.conn.drawPassword(s.req, s.role.Policy, s.role.secrets(), s.statements())
	return password, err
}

// change returns a change to a password that leaves the pending one as it is.
func (s *staticRun) change(ctx context.Context, to dialect.Credential) *dialect.PasswordChange {
	return &dialect.PasswordChange{Credential: to, Commit: s.commit(ctx, s.role.Pending)}
}

// setPassword renders the role's statements for a change, and sends them.
func (s *staticRun) setPassword(ctx context.Context, doing string, change *dialect.PasswordChange) result {
	to := change.Credential
	statements, err := s.pool.dialect.Parse(dialect.ForStatic, s.role.Statements)
	if err == nil {
		err = s.pool.conn.checkPassword(to.Password, statements)
	}
	if err == nil {
		change.Secret, err = s.pool.conn.secretFor(s.req.Random, to.Password)
	}
	if err == nil {
		change.Steps, err = statements.Render(map[string]string{"name": to.Username, "username": to.Username, "password": change.Secret})
	}
	s.drawn = append(s.drawn, to.Password, change.Secret)
	if err != nil {
		return s.resultOf(dialect.ForStatic.Field(), &dialect.OperatorError{Err: err}, s.failure)
	}
	err = s.pool.SetPassword(ctx, change)
	s.advise(change.Advice...)
	return s.resultOf(doing, err, s.failure)
}

// showPending makes the pending password the current one. If the one before it still works, that becomes the former one.
func (s *staticRun) showPending(ctx context.Context, checkAt lease.Time) error {
	p, now := s.role.Pending, s.req.CurrentTime()
	hasLevel := s.req.HasLevel(feature.StaticChecks)
	return s.update(ctx, func(r *staticRole) {
		if r.pendingHasOverlap() {
			r.Former = &former{Credential: dialect.Credential{Username: r.otherUsername(p.Username)}, Until: now}
			if !p.SkipOverlap {
				r.Former.Until = now.Add(r.Overlap)
			}
			doubted := r.isRestored(p.Lineage) || r.checkIsDue(now)
			if r.Former.Username == r.Current.Username && !doubted {
				r.Former.Password = r.Current.Password
				r.Former.Only = hasLevel && r.everShown() && r.enforced(p.Lineage) && s.role.Former == nil
			}
		} else if f := r.Former; f != nil { // its overlap goes on, but the current password is no longer the restored one
			r.Former = &former{Credential: f.Credential, Until: f.Until}
		}
		r.show(p.Credential, s.req)
		r.Schedule.Rotated(now)
		r.TakenOver, r.CheckAt = false, checkAt
		r.Unchecked = hasLevel && checkAt == never
	})
}

// resetCurrent sets the current password again. If the former one shares its account, that becomes its second.
func (s *staticRun) resetCurrent(ctx context.Context) result {
	const doing = "set the password again"
	r := s.role
	if !s.pool.conn.allows(s.name) {
		return s.resultOf(doing, &uncommitted{errNotAllowed(s.name)}, s.failure)
	}
	change := s.change(ctx, r.Current)
	if r.Former != nil && r.formerSharesAccount() {
		// The server may not have lost anything, and would then retain the same password.
		change.Retain, change.Current = true, r.Former.Password
	}
	return s.setPassword(ctx, doing, change)
}

// repairCurrent logs in only if no other account could take over, so that the error has the remedy. Otherwise plan asks for the login.
func (s *staticRun) repairCurrent(ctx context.Context) (reset, login result) {
	r := s.role
	if r.twoAccounts() && r.Former == nil { // what has lost the password may have lost the end of its overlap too
		r.Former = &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: s.req.CurrentTime()}
	}
	if reset = s.resetCurrent(ctx); reset.ok && !r.twoAccounts() {
		login = s.logIn(ctx, "log in with the password", r.Current)
	}
	return reset, login
}
