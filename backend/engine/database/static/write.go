package static

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// writeStaticRole creates a static role, or changes the fields that were sent if it exists.
func (rs *Roles) writeStaticRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	// The role's lock is local to this node, so a late write of a former leader can still change the role in between.
	for try := 1; ; try++ {
		resp, err := rs.tryWriteStaticRole(ctx, req, name)
		if !errors.Is(err, errRoleChanged) || try == core.ChangeTries {
			return resp, err
		}
	}
}

// tryWriteStaticRole makes one attempt at the write. It returns errRoleChanged if somebody else has stored the role since it was read.
func (rs *Roles) tryWriteStaticRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	if err := core.CheckRoleName(rs.roleExists, req.Store, name); err != nil {
		return nil, err
	}
	r, err := staticRoles.GetOrDefault(req.Store, name)
	if err != nil {
		return nil, err
	}
	before := *r

	// The fields are applied to r, which is stored only in the last step.
	params, pauseAdvice := resolvePause(req.Params)
	in := staticRoleFields.Read(params)
	password := in.String("password")
	if err := r.read(in, req.Now); err != nil {
		return nil, err
	}

	c, _, err := rs.dialects.Usable(req.Store, r.Connection)
	if err != nil {
		return nil, err
	}
	skipFirstRotation := in.Bool("skip_import_rotation", c.SkipImportRotation)
	if err := in.Err(); err != nil {
		return nil, err
	}

	// The guard keeps the role's accounts locked from their check until the role is stored.
	s := requestedRun(req, name, r)
	guard := rs.NewGuard(req)
	defer guard.Release()
	if err := s.checkSettings(ctx, c, &before, guard); err != nil {
		return nil, err
	}

	// A pause is the first step after a leak, and must not wait for a correction of the statements.
	onlyPauses := len(params) == 1 && in.Bool("paused", false)
	if err := r.checkStatements(c); err != nil && !onlyPauses {
		return nil, err
	}
	if err := rs.checkAccounts(ctx, s, c, &before); err != nil {
		return nil, err
	}
	if err := dialect.CheckText("password", password); err != nil {
		return nil, lease.Errorf(lease.Invalid, "password: %s", err)
	}

	// Only the write that sets a short overlap gets this advice, and not each later one.
	overlapIsShort := r.hasOverlap() && r.Overlap < advisedOverlap
	if overlapIsShort && r.Overlap != before.Overlap {
		s.advise("an overlap of less than 2 minutes is too short for clients that pause between retries")
	}
	s.advise(pauseAdvice, r.lockOutAdvice(&before, req.Now))

	// Clients of a new role are taken to use its first account so far. With two, the first rotation therefore goes to the second one.
	if !before.isStored() {
		r.Current = dialect.Credential{Username: r.Usernames[0], Password: password}
		r.Lineage = req.Lineage()
	}

	// Each of these stores the role.
	switch {
	case before.isStored():
		err = rs.changeStaticRole(ctx, s, &before, password)
	case skipFirstRotation:
		err = rs.takeOver(ctx, s, &before, password)
	default:
		err = rs.withServer(ctx, s, s.firstRotation)
	}
	if err != nil {
		return nil, err
	}
	return backend.Advised(s.warnings, s.advice), nil
}

// changeStaticRole stores the new settings of a role that exists. password is unknownPassword if none was sent.
func (rs *Roles) changeStaticRole(ctx context.Context, s *staticRun, before *staticRole, password string) error {
	r := s.role

	// A password other than the current one was set by somebody else, and replaces it.
	if password != unknownPassword && password != r.Current.Password {
		return rs.takeOver(ctx, s, before, password)
	}

	// An operator writes the same password again to have it tried, after the cause of a refusal has been fixed at the server.
	inDoubt := r.Refused || r.Unchecked
	if password == r.Current.Password && inDoubt {
		return rs.withServer(ctx, s, func(ctx context.Context) error {
			login := s.tryLogin(ctx, r.Current)
			if login.ok {
				r.Refused = false
				r.Unchecked = false
			}
			return s.save(ctx)
		})
	}

	return s.save(ctx)
}

// checkSettings checks a role against its connection and the other roles. If the role exists and gets another connection, it also marks
// the role as Moved.
func (s *staticRun) checkSettings(ctx context.Context, c *core.Connection, before *staticRole, guard *AccountGuard) error {
	r := s.role

	// This is also true for a new role, which had no connection.
	newConnection := r.Connection != before.Connection
	if newConnection && !c.Allows(s.name) {
		return core.ErrNotAllowed(s.name)
	}

	// Pending and Former describe passwords at one server, and how they end depends on whether there is an overlap.
	togglesOverlap := r.hasOverlap() != before.hasOverlap()
	if (newConnection || togglesOverlap) && r.inTransition() {
		return lease.Errorf(lease.Conflict,
			"a rotation or its overlap is not complete: change db_name or turn overlap on or off afterwards")
	}

	if err := r.checkFor(c, s.req.Cluster); err != nil {
		return err
	}
	if err := core.CheckComments(c.Dialect(), dialect.ForStatic, r.Statements); err != nil {
		return err
	}
	if err := s.checkPolicy(c, before); err != nil {
		return err
	}
	if !newConnection {
		return nil
	}

	advice, err := c.Dialect().CheckNewAccounts(c.Settings(), r.Usernames)
	if err != nil {
		return core.AsInvalid(err)
	}
	s.advise(advice...)

	// The new connection may lead to a server with other passwords, so the current one is tried there at once.
	if before.isStored() {
		r.CheckAt = s.req.Now
		r.Moved = true
	}
	return guard.check(ctx, r.uses(s.req.Mount, s.name, c))
}

// checkPolicy checks that the passwords of the role's policy fit its statements.
func (s *staticRun) checkPolicy(c *core.Connection, before *staticRole) error {
	r := s.role

	// checkFor has already refused faulty statements.
	statements, _ := c.Dialect().Parse(dialect.ForStatic, r.Statements)
	err := c.CheckPolicy(s.req, r.Policy, statements)
	if err == nil {
		return nil
	}

	// If this write did not cause the problem, the policy itself has changed. That is only a warning, so that the role can still be
	// paused. So is a policy that does not exist.
	sameSettings := r.Connection == before.Connection && r.Policy == before.Policy && slices.Equal(r.Statements, before.Statements)
	if sameSettings || errors.Is(err, backend.ErrNoPasswordPolicy) {
		s.advise(core.MessageOf(err))
		return nil
	}
	return err
}

// checkAccounts asks the server whether the role's accounts exist, and whether they can have two passwords if the role needs that. It
// asks only about what this write changes, so that a role can be paused while the server is down.
func (rs *Roles) checkAccounts(ctx context.Context, s *staticRun, c *core.Connection, before *staticRole) error {
	r := s.role
	newConnection := r.Connection != before.Connection

	// A connection that was written with verify_connection=false may not work yet, so it is trusted to have the accounts.
	mustExist := newConnection && !c.Sent.Unverified

	// Whether an SQL account can have a second password depends on the server's version.
	mayHaveOnlyOne := c.Dialect().Traits().Passwords != dialect.ManyPasswords
	needsTwo := r.twoPasswords() && mayHaveOnlyOne && (newConnection || !before.hasOverlap())

	if !mustExist && !needsTwo {
		return nil
	}
	return rs.withServer(ctx, s, func(ctx context.Context) error { return s.inspectAccounts(ctx, needsTwo) })
}

// inspectAccounts looks up each of the role's accounts at the server. With needsTwo, each must be able to have two passwords.
func (s *staticRun) inspectAccounts(ctx context.Context, needsTwo bool) error {
	for _, username := range s.role.Usernames {
		canHaveTwo, err := s.pool.Inspect(ctx, username)
		switch {
		case errors.Is(err, dialect.ErrAbsent):
			return lease.Errorf(lease.Invalid, "%s", s.failure(fmt.Sprintf("username %q", username), err).Message)

		// A role that takes its account over can be written before its connection works.
		case err != nil && !needsTwo:
			s.advise(s.failure("look for the account", err).Message)
			return nil

		case err != nil:
			return s.failure("look for the account", err)

		case needsTwo && !canHaveTwo:
			return errOnePassword
		}

		// The advice is about the default statements, so a role with its own gets none.
		if dialect.Blank(s.role.Statements) {
			s.advise(s.pool.AccountAdvice(ctx, username))
		}
	}
	return nil
}

// firstRotation creates a role by rotating it: the write of the pending password is the first one that stores the role. After a failure,
// the role stays only if the server may have that password, which would otherwise be lost.
func (s *staticRun) firstRotation(ctx context.Context) error {
	if err := s.allowed(); err != nil {
		return err
	}

	r := s.role
	err := s.rotate(ctx, r.idleUsername(), false)
	switch {
	case err == nil, !r.isStored():
		return err

	// The new password is in force. Only the end of the old one has failed, which the leader's loop retries.
	case r.everShown():
		s.advise("the old password will be invalidated later: " + core.MessageOf(err))
		return nil

	case r.Pending != nil:
		return &lease.Error{Code: lease.Upstream, Err: err,
			Message: core.MessageOf(err) + "; the server may have the new password, so the role is kept and its rotation continues"}
	}

	// The password was stored and then dropped, so the role is deleted again. If that fails, the role stays, and the caller still gets the
	// rotation's error. withServer may call this function again, which must then find the role not stored.
	deleteErr := s.req.Store.Delete(ctx, staticRoles.Prefix+s.name)
	if deleteErr == nil {
		r.Revision = ""
	}
	return err
}

// takeOver stores a role with a password that somebody else has set, or with unknownPassword. It changes nothing at the server.
func (rs *Roles) takeOver(ctx context.Context, s *staticRun, before *staticRole, password string) error {
	r := s.role

	wasRotated := before.isStored() && !before.TakenOver
	switch {
	case wasRotated && !before.Schedule.Paused:
		return lease.Errorf(lease.Invalid, "password: the role has been rotated: leave it out, or pause the role first")
	case r.inTransition():
		return lease.Errorf(lease.Conflict, "password: a rotation or its overlap is not complete: write it afterwards")
	}

	r.makeCurrent(dialect.Credential{Username: r.Current.Username, Password: password}, s.req)
	r.TakenOver = true
	r.Unchecked = false

	if r.knowsPassword() {
		if err := rs.verifyTakenOver(ctx, s, before, wasRotated); err != nil {
			return err
		}
	}
	return s.save(ctx)
}

// verifyTakenOver tries a password that an operator has written. A failure is only a warning, unless the write would replace a rotated
// password that may still work, since nobody could write that one again. That happens when a tool pauses a role, and sends along the
// password with which it once created it.
func (rs *Roles) verifyTakenOver(ctx context.Context, s *staticRun, before *staticRole, wasRotated bool) error {
	r := s.role
	rotatedMayWork := wasRotated

	err := rs.withServer(ctx, s, func(ctx context.Context) error {
		loginErr := s.pool.Accepts(ctx, r.Current)
		if loginErr == nil {
			return nil
		}

		// An account that has never let Leasehold in may be limited to other hosts. Some servers report that as a wrong password.
		class := s.pool.Dialect.Classify(loginErr)
		neverWorked := !before.knowsPassword() || before.Unchecked
		mayBeHostRule := class.Login && (!class.WrongPassword || s.pool.Dialect.Traits().HidesHostRules)
		r.Unchecked = neverWorked && mayBeHostRule

		// Only a refusal by the server proves that the rotated password no longer works.
		if rotatedMayWork {
			rotatedErr := s.pool.Accepts(ctx, before.Current)
			rotatedMayWork = !s.pool.Dialect.Classify(rotatedErr).Login
		}
		return s.loginFailure("log in with the password", loginErr, allowLoginRemedy)
	})
	if err == nil {
		return nil
	}

	if rotatedMayWork {
		return lease.Errorf(lease.Invalid, "password: it could not be verified, and the rotated one may still work: leave it out (%s)",
			core.MessageOf(err))
	}
	s.advise("the password is stored, but could not be verified: " + core.MessageOf(err))
	return nil
}
