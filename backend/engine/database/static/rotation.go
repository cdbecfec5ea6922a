package static

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkAfter is how long after a rotation the new password is tried once more. At a database without locks, such as a Galera cluster, a
// late call of a deposed leader may have replaced it by then.
const checkAfter = time.Minute

// rotate makes one attempt at a rotation: it gives an account a new password, or goes on with the pending one.
func (s *staticRun) rotate(ctx context.Context, username string, skipOverlap bool) error {
	err := s.chooseAndSend(ctx, username, skipOverlap)

	// Each attempt is reported, also one that has failed.
	s.reported = true
	s.req.ReportRotation(ctx, backend.Rotation{
		Path:       staticRoles.Prefix + s.name,
		Role:       s.name,
		Account:    username,
		Err:        err,
		Connection: core.Connections.Prefix + s.role.Connection,
		Warnings:   s.advice,
	})
	if err != nil {
		return err
	}

	// The leader's loop may have finished the rotation, and then no caller sees this.
	if s.sessionsErr != nil {
		s.req.LogWarning(staticRoles.Prefix+s.name, core.MessageOf(s.sessionsErr))
	}

	// If the old password still works but is owed no overlap, it ends now, and not in a later run of the leader's loop.
	if s.role.Former != nil && !s.role.inOverlap(s.req.CurrentTime()) {
		return s.follow(ctx, overlapOver, s.observe())
	}
	return nil
}

// chooseAndSend chooses the next password, and goes through the phase sending with it.
func (s *staticRun) chooseAndSend(ctx context.Context, username string, skipOverlap bool) error {
	if !s.pool.Conn.Allows(s.name) {
		return core.ErrNotAllowed(s.name)
	}

	r := s.role
	o := s.observe()
	o.skipOverlap = skipOverlap

	// The statements may have been changed since the pending password was generated, so that they could never send it.
	pendingFits := r.Pending != nil && s.pool.Conn.CheckPassword(r.Pending.Password, s.statements()) == nil
	next, needsPassword := r.planPending(o, username, pendingFits)
	if needsPassword {
		password, err := s.drawPassword()
		if err != nil {
			return err
		}
		next.Password = password
	}
	o.next = &next

	// The role's own statements may keep the old password valid, which planSending has to know.
	o.statementsRetain = s.pool.Dialect.Retains(core.Decoded(r.Statements))
	return s.follow(ctx, sending, o)
}

// send stores next as the pending password, sets it at the server, and lets the phase rotating judge the result.
func (s *staticRun) send(ctx context.Context, next *pending, how step) error {
	// The observation starts afresh, because the change outdates the results of earlier logins.
	o := s.observe()
	o.repeated = s.role.Pending != nil

	// The dialect may commit more than once. After the first success, the server may have the password.
	committed := false
	storePending := s.commitFunc(ctx, next)
	commit := func() error {
		if err := storePending(); err != nil {
			return err
		}
		committed = true
		return nil
	}

	change := &dialect.PasswordChange{
		Credential: next.Credential,
		Retain:     how.do == addPassword,
		Current:    how.keep,
		Commit:     commit,
	}
	if next.SkipOverlap {
		markLeak(change, s.role.Current)
	}
	o.change = s.setPassword(ctx, "set the new password", change)
	o.effect = change.Effect

	// Without a commit, nothing was sent, and there is no result to judge.
	if !o.change.ok && !committed {
		return o.change.err
	}
	return s.follow(ctx, rotating, o)
}

// statements returns the role's parsed statements. It ignores faulty ones, which setPassword reports.
func (s *staticRun) statements() dialect.Script {
	statements, _ := s.pool.Dialect.Parse(dialect.ForStatic, s.role.Statements)
	return statements
}

// drawPassword generates a password that follows the role's policy and fits its statements.
func (s *staticRun) drawPassword() (string, error) {
	password, _, err := s.pool.Conn.DrawPassword(s.req, s.role.Policy, s.role.secrets(), s.statements())
	return password, err
}

// changeTo returns a change at the server that is not a rotation. Its Commit stores the role, and leaves Pending as it is.
func (s *staticRun) changeTo(ctx context.Context, to dialect.Credential) *dialect.PasswordChange {
	return &dialect.PasswordChange{Credential: to, Commit: s.commitFunc(ctx, s.role.Pending)}
}

// setPassword makes a change at the server with the role's statements. doing begins the message of its error.
func (s *staticRun) setPassword(ctx context.Context, doing string, change *dialect.PasswordChange) result {
	// The secrets are noted before any error is described, so that none of them can appear in it.
	err := s.renderStatements(change)
	s.sentSecrets = append(s.sentSecrets, change.Password, change.Secret)
	if err != nil {
		return s.resultOf(dialect.ForStatic.Field(), &dialect.OperatorError{Err: err}, s.failure)
	}

	err = s.pool.SetPassword(ctx, change)
	s.pool.Conn.NoteFallBack(ctx, s.req, s.role.Connection)
	s.advise(change.Advice...)
	return s.resultOf(doing, err, s.failure)
}

// renderStatements fills in the Secret and the Steps of a change.
func (s *staticRun) renderStatements(change *dialect.PasswordChange) error {
	statements, err := s.pool.Dialect.Parse(dialect.ForStatic, s.role.Statements)
	if err != nil {
		return err
	}
	if err := s.pool.Conn.CheckPassword(change.Password, statements); err != nil {
		return err
	}

	change.Secret, err = s.pool.Conn.SecretFor(s.req.Random, change.Password)
	if err != nil {
		return err
	}

	values := map[string]string{"name": change.Username, "username": change.Username, "password": change.Secret}
	change.Steps, err = statements.Render(values)
	return err
}

// promotePending completes a rotation in one write: the pending password becomes the current one, the overlap begins, and the schedule
// moves on. checkAt is when to try the password again, or never if it cannot be tried from here.
func (s *staticRun) promotePending(ctx context.Context, checkAt lease.Time) error {
	if s.role.Pending.SkipOverlap {
		s.endLeakedSessions(ctx)
	}
	now := s.req.CurrentTime()

	return s.update(ctx, func(r *staticRole) {
		r.Former = r.formerAfterRotation(now)
		r.makeCurrent(r.Pending.Credential, s.req)
		r.Schedule.Rotated(now)
		r.TakenOver = false
		r.CheckAt = checkAt
		r.Unchecked = checkAt == never
	})
}

// formerAfterRotation returns what Former must be once the pending password has become the current one. It changes nothing.
func (r *staticRole) formerAfterRotation(now lease.Time) *former {
	p := r.Pending

	// The new password has replaced the current one, so no overlap begins. An earlier one goes on, but is no longer marked as Restored,
	// since the current password is no longer the one from the snapshot.
	if !r.pendingHasOverlap() {
		if r.Former == nil {
			return nil
		}
		return &former{Credential: r.Former.Credential, Until: r.Former.Until}
	}

	f := &former{
		Credential: dialect.Credential{Username: r.otherUsername(p.Username), Password: unknownPassword},
		Until:      now,
	}
	if !p.SkipOverlap {
		f.Until = now.Add(r.Overlap)
	}

	// The overlap is normally for the password that was shown until now. If that is from a snapshot or its check is due, clients may hold
	// another one, so the former password stays unknown.
	currentInDoubt := r.isRestored(p.Lineage) || r.checkIsDue(now)
	if f.Username == r.Current.Username && !currentInDoubt {
		f.Password = r.Current.Password

		// Clients can hold no other password if Leasehold alone has been setting it, and the previous overlap has ended.
		f.NoOthers = r.everShown() && r.enforced(p.Lineage) && r.Former == nil
	}
	return f
}

// resetCurrent sets the current password again, unless the connection no longer allows the role.
func (s *staticRun) resetCurrent(ctx context.Context) result {
	const doing = "set the password again"
	if !s.pool.Conn.Allows(s.name) {
		return s.resultOf(doing, &uncommitted{core.ErrNotAllowed(s.name)}, s.failure)
	}

	// During the overlap of one account, the former password must end up as its second one, so it is made the primary one first.
	// Otherwise a server that has lost nothing would retain the current password, and push the former one out.
	r := s.role
	change := s.changeTo(ctx, r.Current)
	if r.Former != nil && r.formerSharesAccount() {
		change.Retain = true
		change.Current = r.Former.Password
	}
	return s.setPassword(ctx, doing, change)
}

// repairCurrent sets the current password at a server that has lost it. login is a new result for that password, or is untried, in which
// case plan asks for one.
func (s *staticRun) repairCurrent(ctx context.Context) (reset, login result) {
	// Whatever has lost the password may have lost the end of the last overlap too. So the role gets a Former that is already due, and the
	// other account will be closed again.
	r := s.role
	if r.twoAccounts() && r.Former == nil {
		r.Former = &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: s.req.CurrentTime()}
	}

	reset = s.resetCurrent(ctx)

	// If no other account can take over, a refusal now is the error that the operator sees. Unlike tryCurrent, this login gives that error
	// a remedy.
	if reset.ok && !r.twoAccounts() {
		login = s.logIn(ctx, "log in with the password", r.Current, allowLoginRemedy)
	}
	return reset, login
}
