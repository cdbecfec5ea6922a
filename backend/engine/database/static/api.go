package static

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Routes returns the routes of static roles.
func (rs *Roles) Routes() []backend.Route {
	return []backend.Route{
		{Path: "static-roles", Operation: backend.List, Input: field.Paging, Serve: staticRoles.ServeList,
			Help: "Lists the static roles: after, limit."},
		{Path: "static-roles/{name}", Operation: backend.Read, Input: core.OnlyName, Output: shownStaticRole, Serve: readStaticRole,
			Help: "Reads a static role, without its password."},
		{Path: "static-roles/{name}", Operation: backend.Write, Input: staticRoleFields, Serve: core.Named(rs.locked(rs.writeStaticRole)),
			Help: "Creates or changes a role that rotates the password of an existing account: " +
				"db_name, username or usernames, rotation_period or rotation_schedule, overlap and others."},
		{Path: "static-roles/{name}", Operation: backend.Delete, Input: core.OnlyName, Serve: rs.locked(deleteStaticRole),
			Help: "Deletes a static role. Its account keeps its password."},
		{Path: "static-creds/{name}", Operation: backend.Read, Input: core.OnlyName, Output: staticCredsFields, Serve: rs.readStaticCreds,
			Help: "Reads the account and password of a static role, without a lease."},
		{Path: "rotate-role/{name}", Operation: backend.Write, Input: rotateRoleFields, Serve: core.Named(rs.locked(rs.rotateRole)),
			Rotates: true, Help: "Rotates the password of a static role now: skip_overlap."},
	}
}

// locked returns a Handler that calls serve while it holds the lock of the static role, for at most core.RotateTimeout.
func (rs *Roles) locked(serve backend.Handler) backend.Handler {
	return func(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
		unlock, err := rs.statics.Lock(ctx, req.Mount.ID, name)
		if err != nil {
			return nil, err
		}
		defer unlock()

		// A caller who leaves must not interrupt a rotation half way.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), core.RotateTimeout)
		defer cancel()
		return serve(ctx, req, name)
	}
}

// readStaticRole serves a read of static-roles/<name>.
func readStaticRole(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	r, err := staticRoles.Get(req.Store, name)
	if r == nil {
		return nil, err
	}
	return &backend.Response{Data: r.data()}, nil
}

// deleteStaticRole deletes a static role. It changes nothing at the server, so it warns of the work that is left undone there.
func deleteStaticRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	// A role that cannot be read can still be deleted.
	r, _ := staticRoles.Get(req.Store, name)

	var advice []string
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

// requestedRun returns the staticRun that works on a role on behalf of a request.
func requestedRun(req *backend.Request, name string, r *staticRole) *staticRun {
	return &staticRun{req: req, name: name, role: r, allowed: func() error { return checkMayRotate(req) }}
}

// checkMayRotate returns an error in the hold after a restore, and in a freeze. It does for a request what Round.Allowed does for the
// leader's loop.
func checkMayRotate(req *backend.Request) error {
	if req.IsHeld() {
		return lease.Errorf(lease.Conflict, "after a restore or recovery, no password is rotated until an operator releases "+
			"the hold (leasehold operator raft snapshot release)")
	}
	if req.Mount.IsFrozen(req.Now) {
		return lease.Errorf(lease.Conflict, "%s is frozen, and no password is rotated until it is thawed", req.Mount.Path)
	}
	return nil
}

// rotateRole serves rotate-role/<name>.
func (rs *Roles) rotateRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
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

	s := requestedRun(req, name, r)
	if err := s.allowed(); err != nil {
		return nil, err
	}

	// Another rotation would end the former password early, which the operator has to ask for.
	if r.inOverlap(req.Now) && !skipOverlap {
		return nil, errInOverlap(r.Former)
	}

	// Clients do not learn of this rotation before their ttl has run out.
	beginsOverlap := r.hasOverlap() && !skipOverlap
	if beginsOverlap && r.longestTTL(req.Now) >= r.Overlap {
		s.advise("clients that wait for their ttl to run out will read again only after the overlap: make them read now")
	}

	err = rs.withServer(ctx, s, func(ctx context.Context) error { return s.rotateOnRequest(ctx, skipOverlap) })
	if err != nil {
		return nil, err
	}
	return backend.Advised(s.warnings, s.advice), nil
}

// errInOverlap returns the error for a requested rotation that would end the former password before its time.
func errInOverlap(f *former) error {
	return lease.Errorf(lease.Conflict, "clients may still use the old password until %s: rotate afterwards, or send "+
		"skip_overlap=true", f.Until.Std().Format(time.RFC3339))
}

// rotateOnRequest takes the role through the phase requested.
func (s *staticRun) rotateOnRequest(ctx context.Context, skipOverlap bool) error {
	rotatedBefore := s.role.Rotated

	s.afterLeak = skipOverlap
	o := s.observe()
	o.requestedAt = s.req.Now
	o.skipOverlap = skipOverlap
	err := s.follow(ctx, requested, o)
	if s.role.Rotated == rotatedBefore {
		return err
	}

	// The password has changed, so only the end of the old one can have failed. The operator must not take that for no rotation.
	if err == nil {
		return s.sessionsErr
	}
	message := "the new password is active, but the old one may still be in use; invalidating it will be retried: " + core.MessageOf(err)
	if s.sessionsErr != nil {
		message += "; sessions may be left too, so rotate with skip_overlap=true again once that is fixed"
	}
	return &lease.Error{Code: lease.Upstream, Err: err, Message: message}
}
