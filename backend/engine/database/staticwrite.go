package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// writeStaticRole creates a static role, or changes the fields that were sent if it exists.
func (b *Backend) writeStaticRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	for try := 1; ; try++ { // the role's lock does not hold off a former leader
		if resp, err := b.tryStaticRole(ctx, req, name); !errors.Is(err, errRoleChanged) || try == changeTries {
			return resp, err
		}
	}
}

func (b *Backend) tryStaticRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	if err := checkRoleName(roles, req.Store, name); err != nil {
		return nil, err
	}
	r, err := staticRoles.GetOrDefault(req.Store, name)
	if err != nil {
		return nil, err
	}
	params, ofPause := resolvePause(req.Params)
	before, in := *r, staticRoleFields.Read(params)
	password := in.String("password")
	if err := r.read(in, req.Now); err != nil {
		return nil, err
	}
	c, _, err := b.dialects.usable(req.Store, r.Connection)
	if err != nil {
		return nil, err
	}
	keep := in.Bool("skip_import_rotation", c.SkipImportRotation)
	if err := in.Err(); err != nil {
		return nil, err
	}
	if err := req.RequireLevel(ctx, feature.Rotation); err != nil {
		return nil, err
	}
	s, claim := requestedRun(req, name, r), &claim{engine: b, req: req}
	defer claim.release()
	if err := s.checkSettings(ctx, c, &before, claim); err != nil {
		return nil, err
	}
	if err := b.checkAccounts(ctx, s, c, &before); err != nil {
		return nil, err
	}
	if err := dialect.CheckText("password", password); err != nil {
		return nil, lease.Errorf(lease.Invalid, "password: %s", err)
	}
	if r.hasOverlap() && r.Overlap < advisedOverlap && r.Overlap != before.Overlap {
		s.advise("an overlap of less than 2 minutes is too short for clients that pause between retries")
	}
	s.advise(ofPause, r.lockOutAdvice(&before, req.Now))
	if !before.isStored() {
		r.Current, r.Lineage = dialect.Credential{Username: r.Usernames[0], Password: password}, req.Lineage()
	}
	switch {
	case !before.isStored() && !keep:
		err = b.withServer(ctx, s, s.firstRotation)
	case !before.isStored(), password != unknownPassword && password != r.Current.Password:
		err = b.takeOver(ctx, s, &before, password)
	case password == r.Current.Password && (r.Refused || r.Unchecked):
		err = b.withServer(ctx, s, func(ctx context.Context) error {
			if s.try(ctx, r.Current).ok {
				r.Refused, r.Unchecked = false, false
			}
			return s.save(ctx)
		})
	default:
		err = s.save(ctx)
	}
	if err != nil {
		return nil, err
	}
	return backend.Advised(append(in.Warnings(), s.warnings...), s.advice), nil
}

// checkSettings checks a role against its connection and the other roles.
func (s *staticRun) checkSettings(ctx context.Context, c *connection, before *staticRole, claim *claim) error {
	r, moved := s.role, s.role.Connection != before.Connection
	switch {
	case moved && !c.allows(s.name):
		return errNotAllowed(s.name)
	case (moved || r.hasOverlap() != before.hasOverlap()) && (r.Pending != nil || r.Former != nil):
		return lease.Errorf(lease.Conflict,
			"a rotation or its overlap is not complete: change db_name or turn overlap on or off afterwards")
	}
	if err := r.checkFor(c, s.req.Cluster); err != nil {
		return err
	}
	if err := s.checkPolicy(c, before); err != nil || !moved {
		return err
	}
	advice, err := c.checkNewAccounts(r.Usernames)
	if err != nil {
		return err
	}
	s.advise(advice...)
	if before.isStored() {
		r.CheckAt, r.Moved = s.req.Now, true
	}
	return claim.check(ctx, r.uses(s.req.Mount, s.name, c))
}

// checkPolicy only warns if nothing but the password policy itself has changed, so that the role can still be paused.
func (s *staticRun) checkPolicy(c *connection, before *staticRole) error {
	r := s.role
	statements, _ := c.dialect().Parse(dialect.ForStatic, r.Statements) // checkFor has refused faulty ones
	err := c.checkPolicy(s.req, r.Policy, statements)
	same := r.Connection == before.Connection && r.Policy == before.Policy && slices.Equal(r.Statements, before.Statements)
	if err != nil && (same || errors.Is(err, backend.ErrNoPasswordPolicy)) {
		s.advise(messageOf(err))
		return nil
	}
	return err
}

// checkAccounts asks the server only about what has changed, so that a role can be paused while the server is down. It trusts a
// connection that was written with verify_connection=false.
func (b *Backend) checkAccounts(ctx context.Context, s *staticRun, c *connection, before *staticRole) error {
	r := s.role
	moved := r.Connection != before.Connection
	limited := c.dialect().Traits().Passwords != dialect.ManyPasswords
	needsTwo := r.twoPasswords() && limited && (moved || !before.hasOverlap())
	if !needsTwo && (!moved || c.Sent.Unverified) {
		return nil
	}
	return b.withServer(ctx, s, func(ctx context.Context) error {
		for _, username := range r.Usernames {
			switch two, err := s.pool.Inspect(ctx, username); {
			case errors.Is(err, dialect.ErrAbsent):
				return lease.Errorf(lease.Invalid, "%s", s.failure(fmt.Sprintf("username %q", username), err).Message)
			case err != nil && !needsTwo: // a role that takes its account over can be written before its connection works
				s.advise(s.failure("look for the account", err).Message)
				return nil
			case err != nil:
				return s.failure("look for the account", err)
			case needsTwo && !two:
				return errOnePassword
			}
			if adviser, ok := s.pool.Server.(dialect.AccountAdviser); ok && dialect.Blank(r.Statements) {
				s.advise(adviser.AccountAdvice(ctx, username))
			}
		}
		return nil
	})
}

// firstRotation creates a role. If it fails, the role stays only for a password that the server may have.
func (s *staticRun) firstRotation(ctx context.Context) error {
	if err := s.allowed(); err != nil {
		return err
	}
	err := s.rotate(ctx, s.role.idleUsername(), false)
	switch r := s.role; {
	case err == nil, !r.isStored():
		return err
	case r.everShown():
		s.advise("the old password will be invalidated later: " + messageOf(err))
		return nil
	case r.Pending != nil:
		return &lease.Error{Code: lease.Upstream, Err: err,
			Message: messageOf(err) + "; the server may have the new password, so the role is kept and its rotation continues"}
	}
	if s.req.Store.Delete(ctx, staticRoles.Prefix+s.name) == nil {
		s.role.Revision = ""
	}
	return err
}

// takeOver stores a role with a password that somebody else has set.
func (b *Backend) takeOver(ctx context.Context, s *staticRun, before *staticRole, password string) error {
	r := s.role
	switch {
	case before.isStored() && !before.TakenOver && !before.Schedule.Paused:
		return lease.Errorf(lease.Invalid, "password: the role has been rotated: leave it out, or pause the role first")
	case r.Pending != nil || r.Former != nil:
		return lease.Errorf(lease.Conflict, "password: a rotation or its overlap is not complete: write it afterwards")
	}
	r.show(dialect.Credential{Username: r.Current.Username, Password: password}, s.req)
	r.TakenOver, r.Unchecked = true, false
	if r.knowsPassword() {
		rotated := before.isStored() && !before.TakenOver // nobody could write that password again
		err := b.withServer(ctx, s, func(ctx context.Context) error {
			if err := s.pool.Accepts(ctx, r.Current); err != nil {
				neverWorked := !before.knowsPassword() || before.Unchecked
				class := s.pool.dialect.Classify(err)
				mayBeHostRule := class.Login && (!class.WrongPassword || s.pool.dialect.Traits().HidesHostRules)
				r.Unchecked = neverWorked && mayBeHostRule && s.req.HasLevel(feature.StaticChecks)
				rotated = rotated && !s.pool.dialect.Classify(s.pool.Accepts(ctx, before.Current)).Login
				return s.loginFailure("log in with the password", err)
			}
			return nil
		})
		if err != nil && rotated { // as when a tool sends the first password again with a pause
			return lease.Errorf(lease.Invalid, "password: it could not be verified, and the rotated one may still work: leave it out (%s)",
				messageOf(err))
		} else if err != nil {
			s.advise("the password is stored, but could not be verified: " + messageOf(err))
		}
	}
	return s.save(ctx)
}
