package httpapi

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/engines"
)

// authorizer checks requests against policies.
type authorizer struct {
	state   *fsm.State
	engines *engines.Router
	acls    aclCache
}

func newAuthorizer(state *fsm.State, router *engines.Router, log *slog.Logger) *authorizer {
	return &authorizer{state: state, engines: router, acls: aclCache{state: state, log: log}}
}

// authorize checks whether the token may make the request. For callers without permission the response does not reveal what
// exists: an unknown path, a wrong method and an unknown lease give the same error.
func (a *authorizer) authorize(c *call) error {
	if c.needsNoToken() {
		return nil
	}
	if c.route != nil && c.route.oneLease != "" {
		c.readLeaseID()
		if c.leaseIDErr != nil {
			return c.leaseIDErr
		}
	}
	c.grant.acl = a.acls.get(c.caller.token)
	switch {
	case c.caller.token.Wrapping(): // its permissions were checked when it was identified; policies do not apply
		return c.pathErr
	case c.committed() && c.route != nil && c.route.batch:
		c.continuation.itemRefusal = a.checkAccess(c)
		return nil
	case c.committed():
		return c.pathErr
	case c.item != nil && c.progress() != nil && c.continuation.itemRefusal != nil:
		return c.continuation.itemRefusal
	}
	return a.checkAccess(c)
}

// checkAccess checks a request against the ACL of its token.
func (a *authorizer) checkAccess(c *call) error {
	if c.help && c.route != nil && c.mount != nil {
		// Only callers with some permission at or below the path learn about mounts.
		if !c.grant.acl.Root() && !c.reaches(c.path) {
			return denied("no policy of the token grants anything on the path " + field.CleanText(c.path))
		}
		return nil
	}
	var err error
	switch {
	case c.grant.acl.Root():
	case c.route == nil || c.route.access == byPolicy || c.route.access == sudo:
		err = a.checkPolicies(c)
	case !c.help:
		path := c.policyPrefix() + c.path
		if d := c.grant.acl.Check(policy.Request{Path: path, Capability: c.op.capability()}); c.route.isDeniedBy(d) {
			err = denied(d.Explain(path))
		}
	}
	return cmp.Or(err, c.pathErr)
}

// reauthorize checks a call again after it has waited: its token may have ended, or its policies may have changed.
func (a *authorizer) reauthorize(c *call, now lease.Time) error {
	alive := c.caller.token.NumUses == lease.SpentUses // by this call, which may finish
	a.state.Read(func(v *fsm.View) {
		t := v.Token(c.caller.token.Hash)
		alive = alive || (t != nil && v.TokenAlive(t, now))
	})
	if !alive {
		return lease.ErrDenied
	}
	return a.authorize(c)
}

// isDeniedBy reports whether a decision refuses a route that needs no policy. Vault's clients call sys/internal on their way to
// other paths, so a wide rule such as that for sys/* leaves it alone.
func (r *route) isDeniedBy(d policy.Decision) bool {
	return d.Refusal == policy.DeniedByRule && (r.access == unlessDenied || strings.Contains(d.Rule, "sys/internal"))
}

// readLeaseID determines the lease that the request acts on: the one in the body, otherwise the one in the path. It is the
// only place that reads the lease from the body, so all checks apply to the lease that is used.
func (c *call) readLeaseID() {
	c.leaseID = c.captured
	v, ok := c.params["lease_id"]
	if !ok || v == nil {
		return
	}
	id, ok := v.(string)
	if !ok {
		c.leaseIDErr = lease.Errorf(lease.Invalid, "invalid lease ID")
		return
	}
	if id != "" {
		c.leaseID = id
	}
}

func (a *authorizer) checkPolicies(c *call) error {
	request := policy.Request{Capability: c.op.capability(), Params: c.params, Reading: (*reading)(c), WrapTTL: c.wrapTTL}
	toMount := c.mount != nil && c.op == opWrite
	if toMount {
		var err error
		if request.Capability, err = a.createOrUpdate(c); err != nil {
			return err
		}
	}
	if c.route != nil {
		request.Sudo = c.route.access == sudo || c.tunesAuthMethod()
	}
	d, path := a.decide(c, request, c.policyPrefix())
	if d.Allowed && toMount && c.route != nil && c.route.class != backend.Issue {
		request.Capability = policy.Update
		update, _ := a.decide(c, request, c.policyPrefix())
		c.grant.createOnly = !update.Allowed || update.OwnOnly
	}
	if !d.Allowed && toMount {
		// A caller who may neither create nor update must not learn which of the two was required (T29).
		request.Capability = policy.Create | policy.Update
		if either, at := a.decide(c, request, c.policyPrefix()); !either.Allowed {
			d, path = either, at
		}
	}
	switch {
	case !d.Allowed:
		return denied(d.Explain(path))
	case !d.OwnOnly:
		return nil
	case c.route == nil || c.route.oneLease == "":
		return denied(ownOnlyRefusal(d))
	}
	if c.leaseID != "" && !a.owns(c) {
		return c.leaseNotFound()
	}
	return nil
}

// leaseNotFound is the response if the caller's rule does not include the lease, whether or not the lease exists (T29). It
// is not a denial, because clients interpret that as an invalid token. This error tells them that the lease has ended and
// that they need a new one.
func (s *resource) leaseNotFound() error {
	if s.route.oneLease == "lookup" {
		return lease.ErrInvalidLease
	}
	return lease.ErrLeaseNotFound
}

// tunesAuthMethod reports whether the request tunes an auth method on the path for secrets engines, as Vault's client does.
// It requires the permissions for the path of auth methods.
func (s *resource) tunesAuthMethod() bool {
	return s.route.path == "sys/mounts/{path}/tune" && s.isAboutAuthMethod()
}

// createOrUpdate returns the capability for a write to a mount: create or update, depending on whether the resource exists,
// or either of them if the engine cannot tell.
func (a *authorizer) createOrUpdate(c *call) (policy.Capability, error) {
	if c.route == nil {
		return policy.Create | policy.Update, nil
	}
	exists, known, err := a.engines.Exists(c.ctx, c.mountRequest())
	switch {
	case err != nil && !dependsOnState(err):
		return 0, err
	case err != nil, !known:
		// The engine reports errors in the request, but only to callers who may write at all.
		return policy.Create | policy.Update, nil
	case exists:
		return policy.Update, nil
	}
	return policy.Create, nil
}

// decide checks the call's path against the policies, and returns the path for the response. For an old alias the rules for
// both names apply: either can grant and either can deny.
func (a *authorizer) decide(c *call, request policy.Request, prefix string) (policy.Decision, string) {
	own, canonical := prefix+c.path, ""
	if c.route != nil && c.route.canonical != "" {
		canonical = prefix + c.route.canonical
	}
	if c.route != nil && c.captured != "" && (c.route.oneLease != "" || canonical != "") {
		id := c.captured
		if c.route.oneLease != "" {
			id = c.leaseID
		}
		own = own[:len(own)-len(c.captured)] + id
		if canonical != "" {
			canonical += "/" + id
		}
	}
	request.Path = own
	d := c.grant.acl.Check(request)
	if canonical == "" || d.Refusal == policy.DeniedByRule {
		return d, own
	}
	request.Path = canonical
	second := c.grant.acl.Check(request)
	if second.Refusal == policy.DeniedByRule || (second.Allowed && (!d.Allowed || d.OwnOnly)) {
		return second, canonical
	}
	return d, own
}

// ownOnlyRefusal returns the error text for requests that do not act on a single lease.
func ownOnlyRefusal(d policy.Decision) string {
	return fmt.Sprintf("the policy rule for %q reaches only leases of this token and of its descendants", d.Rule)
}

// owns reports whether the lease belongs to the calling token or a descendant of it.
func (a *authorizer) owns(c *call) bool {
	own := false
	a.state.Read(func(v *fsm.View) {
		l := v.Lease(c.leaseID)
		if l == nil || l.Namespace != c.ns.id {
			return
		}
		for t := v.Token(l.Owner); t != nil && !own; t = v.Parent(t) {
			own = t.Hash == c.caller.token.Hash
		}
	})
	return own
}
