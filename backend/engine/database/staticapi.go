package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

func (b *Backend) staticRoutes() []backend.Route {
	return []backend.Route{
		{Path: "static-roles", Operation: backend.List, Input: field.Paging, Serve: staticRoles.ServeList,
			Help: "Lists the static roles: after, limit."},
		{Path: "static-roles/{name}", Operation: backend.Read, Input: onlyName, Output: shownStaticRole, Serve: readStaticRole,
			Help: "Reads a static role, without its password."},
		{Path: "static-roles/{name}", Operation: backend.Write, Input: staticRoleFields, Serve: named(b.locked(b.writeStaticRole)),
			Help: "Creates or changes a role that rotates the password of an existing account: " +
				"db_name, username or usernames, rotation_period or rotation_schedule, overlap and others."},
		{Path: "static-roles/{name}", Operation: backend.Delete, Input: onlyName, Serve: b.locked(deleteStaticRole),
			Help: "Deletes a static role. Its account keeps its password."},
		{Path: "static-creds/{name}", Operation: backend.Read, Input: onlyName, Output: staticCredsFields, Serve: readStaticCreds,
			Help: "Reads the account and password of a static role, without a lease."},
		{Path: "rotate-role/{name}", Operation: backend.Write, Input: rotateRoleFields, Serve: named(b.locked(b.rotateRole)),
			Help: "Rotates the password of a static role now: skip_overlap."},
	}
}

// locked returns a Handler that holds the lock of a static role. A caller who leaves does not interrupt a rotation.
func (b *Backend) locked(serve backend.Handler) backend.Handler {
	return func(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
		done, err := b.statics.Lock(ctx, req.Mount.ID, name)
		if err != nil {
			return nil, err
		}
		defer done()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rotateTimeout)
		defer cancel()
		return serve(ctx, req, name)
	}
}

func readStaticRole(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	r, err := staticRoles.Get(req.Store, name)
	if r == nil {
		return nil, err
	}
	return &backend.Response{Data: r.data()}, nil
}

func deleteStaticRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	var advice []string
	r, _ := staticRoles.Get(req.Store, name)
	if r != nil && r.Former != nil {
		advice = []string{fmt.Sprintf("the overlap had not ended, so the old password of %q keeps working: change it", r.Former.Username)}
	}
	if r != nil && r.Pending != nil {
		advice = append(advice, fmt.Sprintf("a rotation was not complete, so %q may have a password that nobody knows: set one",
			r.Pending.Username))
	}
	if err := req.Store.Delete(ctx, staticRoles.Prefix+name); err != nil {
		return nil, err
	}
	return backend.Advised(nil, advice), nil
}

// checkRoleName returns an error if a role of the other kind has the name: allowed_roles could not tell them apart.
func checkRoleName[T any](others stored.Collection[T], store backend.Store, name string) error {
	taken, err := others.Exists(store, name)
	if taken {
		return lease.Errorf(lease.Invalid, "Role and Static Role names must be unique")
	}
	return err
}

// requestedRotation returns the rotation of a role for a request.
func requestedRotation(req *backend.Request, name string, r *staticRole) *staticRotation {
	return &staticRotation{req: req, name: name, role: r, allowed: func() error {
		switch {
		case isHeld(req):
			return lease.Errorf(lease.Conflict, "a snapshot was restored, and no password is rotated until an operator releases the hold "+
				"(leasehold operator raft snapshot release)")
		case req.Mount.IsFrozen(req.Now):
			return lease.Errorf(lease.Conflict, "%s is frozen, and no password is rotated until it is thawed", req.Mount.Path)
		}
		return nil
	}}
}

// isHeld reports whether the hold after a restore is active.
func isHeld(req *backend.Request) (held bool) {
	if origin, ok := req.Origin.(interface{ Restored() (string, bool) }); ok {
		_, held = origin.Restored()
	}
	return held
}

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
	params, ofPause := r.resolvePause(req.Params)
	before, in := *r, staticRoleFields.Read(params)
	password := in.String("password")
	if err := r.read(in, req.Now); err != nil {
		return nil, err
	}
	keep, err := r.skipsImportRotation(req.Store, in)
	if err != nil {
		return nil, err
	}
	if err := req.RequireLevel(ctx, feature.Rotation); err != nil {
		return nil, err
	}
	s, claim := requestedRotation(req, name, r), b.newClaim(req)
	defer claim.release()
	if err := s.checkSettings(ctx, &before, claim); err != nil {
		return nil, err
	}
	if err := b.checkAccounts(ctx, s, &before); err != nil {
		return nil, err
	}
	if err := checkText("password", password); err != nil {
		return nil, lease.Errorf(lease.Invalid, "password: %s", err)
	}
	if r.Overlap > 0 && r.Overlap < advisedOverlap && r.Overlap != before.Overlap {
		s.advice = append(s.advice, "an overlap of less than 2 minutes is too short for clients that pause between retries")
	}
	s.advise(ofPause)
	s.advise(r.lockOutAdvice(&before, req.Now))
	if before.Usernames == nil {
		r.Current, r.Lineage = credential{r.Usernames[0], password}, req.Lineage()
	}
	switch {
	case before.Usernames == nil && !keep:
		err = b.withServer(ctx, s, s.first)
	case before.Usernames == nil, password != "" && password != r.Current.Password:
		err = b.takeOver(ctx, s, &before, password)
	default:
		err = s.save(ctx)
	}
	if err != nil {
		return nil, err
	}
	return backend.Advised(append(in.Warnings(), s.warnings...), s.advice), nil
}

// skipsImportRotation reports whether a new role keeps its account's password. The connection has the default.
func (r *staticRole) skipsImportRotation(store backend.Store, in *field.Reader) (bool, error) {
	c, _, err := usable(store, r.Connection)
	if err != nil {
		return false, err
	}
	return in.Bool("skip_import_rotation", c.SkipImportRotation), in.Err()
}

// checkSettings checks a role against its connection and the other roles.
func (s *staticRotation) checkSettings(ctx context.Context, before *staticRole, claim *claim) error {
	r, moved := s.role, s.role.Connection != before.Connection
	c, d, err := usable(s.req.Store, r.Connection)
	switch {
	case err != nil:
		return err
	case moved && !c.allows(s.name):
		return errNotAllowed(s.name)
	case (moved || (r.Overlap > 0) != (before.Overlap > 0)) && (r.Pending != nil || r.Former != nil):
		return lease.Errorf(lease.Conflict, "a rotation or its overlap is not complete: change db_name or turn overlap on or off afterwards")
	}
	if err := r.checkFor(c, d, s.req.Cluster); err != nil {
		return err
	}
	if err := s.checkPolicy(c, d, before); err != nil {
		return err
	}
	if !moved {
		return nil
	}
	if err := s.admitRedisUsers(c); err != nil {
		return err
	}
	if before.Usernames != nil {
		r.CheckAt, r.Moved = s.req.Now, true
	}
	return claim.forRole(ctx, s.name, r, c)
}

// checkPolicy only warns if nothing but the password policy itself has changed, so that the role can still be paused.
func (s *staticRotation) checkPolicy(c *connection, d dialect, before *staticRole) error {
	r := s.role
	statements, _ := d.parse(forStatic, r.Statements) // checkFor has refused faulty ones
	err := c.checkPolicy(s.req, r.Policy, statements)
	same := r.Connection == before.Connection && r.Policy == before.Policy && slices.Equal(r.Statements, before.Statements)
	if err != nil && (same || errors.Is(err, backend.ErrNoPasswordPolicy)) {
		s.advice = append(s.advice, messageOf(err))
		return nil
	}
	return err
}

// checkAccounts asks the server only about what has changed, so that a role can be paused while the server is down. It trusts a
// connection that was written with verify_connection=false.
func (b *Backend) checkAccounts(ctx context.Context, s *staticRotation, before *staticRole) error {
	r := s.role
	c, d, err := usable(s.req.Store, r.Connection)
	if err != nil {
		return err
	}
	moved := r.Connection != before.Connection
	needsTwo := r.Overlap > 0 && len(r.Usernames) == 1 && d != redisKind && (moved || before.Overlap == 0)
	if !needsTwo && (!moved || c.Sent.Unverified) {
		return nil
	}
	return b.withServer(ctx, s, func(ctx context.Context) error {
		for _, username := range r.Usernames {
			switch two, err := s.pool.inspect(ctx, username); {
			case errors.Is(err, errAbsent):
				return lease.Errorf(lease.Invalid, "%s", s.failure(fmt.Sprintf("username %q", username), err).Message)
			case err != nil && !needsTwo: // a role that takes its account over can be written before its connection works
				s.advice = append(s.advice, s.failure("look for the account", err).Message)
				return nil
			case err != nil:
				return s.failure("look for the account", err)
			case needsTwo && !two:
				return errOnePassword
			}
			if m, ok := s.pool.server.(*mysqlServer); ok && blank(r.Statements) {
				s.advise(m.otherHostsAdvice(ctx, username))
			}
		}
		return nil
	})
}

// first is the rotation that creates a role. If it fails, the role stays only for a password that the server may have.
func (s *staticRotation) first(ctx context.Context) error {
	if err := s.allowed(); err != nil {
		return err
	}
	err := s.rotate(ctx, s.role.idleUsername(), false)
	switch r := s.role; {
	case err == nil, r.Revision == "":
		return err
	case r.Rotated != 0:
		s.advice = append(s.advice, "the old password will be invalidated later: "+messageOf(err))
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

func messageOf(err error) string {
	if e, ok := errors.AsType[*lease.Error](err); ok {
		return e.Message
	}
	return "the rotation was interrupted"
}

// takeOver stores a role with a password that somebody else has set.
func (b *Backend) takeOver(ctx context.Context, s *staticRotation, before *staticRole, password string) error {
	r := s.role
	switch {
	case before.Usernames != nil && !before.TakenOver && !before.Schedule.Paused:
		return lease.Errorf(lease.Invalid, "password: the role has been rotated: leave it out, or pause the role first")
	case r.Pending != nil || r.Former != nil:
		return lease.Errorf(lease.Conflict, "password: a rotation or its overlap is not complete: write it afterwards")
	}
	r.show(credential{r.Current.Username, password}, s.req)
	if r.TakenOver = true; password != "" {
		rotated := before.Usernames != nil && !before.TakenOver // nobody could write that password again
		err := b.withServer(ctx, s, func(ctx context.Context) error {
			if err := s.pool.accepts(ctx, s.pool.conn, r.Current); err != nil {
				rotated = rotated && !s.pool.dialect.classify(s.pool.accepts(ctx, s.pool.conn, before.Current)).login
				return s.loginFailure("log in with the password", err)
			}
			return nil
		})
		switch {
		case err == nil:
		case rotated: // as when a tool sends the first password again with a pause
			return lease.Errorf(lease.Invalid, "password: it could not be verified, and the rotated one may still work: leave it out (%s)",
				messageOf(err))
		default:
			s.advice = append(s.advice, "the password is stored, but could not be verified: "+messageOf(err))
		}
	}
	return s.save(ctx)
}

// rotateRole serves rotate-role/<name>.
func (b *Backend) rotateRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	in := rotateRoleFields.Read(req.Params)
	skipOverlap := in.Bool("skip_overlap", false)
	if err := in.Err(); err != nil {
		return nil, err
	}
	r, err := staticRoles.Get(req.Store, name)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, lease.Errorf(lease.Invalid, "no static role found for role name")
	}
	s := requestedRotation(req, name, r)
	if err := s.allowed(); err != nil {
		return nil, err
	}
	if r.Former != nil && r.Former.Until > req.Now && !skipOverlap {
		return nil, lease.Errorf(lease.Conflict, "clients may still use the old password until %s: rotate afterwards, or send "+
			"skip_overlap=true", r.Former.Until.Std().UTC().Format(time.RFC3339))
	}
	if r.Overlap > 0 && !skipOverlap && r.longestTTL(req.Now) >= r.Overlap {
		s.advice = append(s.advice, "clients that wait for their ttl to run out will read again only after the overlap: make them read now")
	}
	if err := b.withServer(ctx, s, func(ctx context.Context) error { return s.onRequest(ctx, skipOverlap) }); err != nil {
		return nil, err
	}
	return backend.Advised(append(in.Warnings(), s.warnings...), s.advice), nil
}

// onRequest ends an overlap first. After a leak, nothing that fails there holds up the rotation.
func (s *staticRotation) onRequest(ctx context.Context, skipOverlap bool) error {
	if r := s.role; r.Former != nil && r.Lineage == s.req.Lineage() {
		r.Former.Until = min(r.Former.Until, s.req.Now) // if this call fails, the leader's loop goes on at once
		if err := s.retire(ctx); err != nil && !skipOverlap {
			return err
		} else if err != nil {
			s.advice = append(s.advice, "sessions that used the password before the previous one may still be open: "+messageOf(err))
		}
	}
	before, username := s.role.Rotated, s.role.idleUsername()
	if r := s.role; r.Lineage != s.req.Lineage() && len(r.Usernames) > 1 { // see checkAfterRestore
		var err error
		if username, err = s.usernameAfterRestore(ctx); err != nil && !skipOverlap {
			return err
		}
	}
	err := s.rotate(ctx, username, skipOverlap)
	if err != nil && s.role.Rotated != before {
		return &lease.Error{Code: lease.Upstream, Err: err,
			Message: "the new password is active, but the old one may still be in use; invalidating it will be retried: " + messageOf(err)}
	}
	return err
}
