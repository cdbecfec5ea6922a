package httpapi

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/engines"
)

// authorizer checks requests against policies.
type authorizer struct {
	state   *fsm.State
	engines *engines.Router
	acls    *aclCache
}

func newAuthorizer(state *fsm.State, router *engines.Router, log *slog.Logger, memoryLimit uint64) *authorizer {
	return &authorizer{state: state, engines: router, acls: newACLCache(state, log, memoryLimit)}
}

// authorize checks whether the token may make the request. For callers without permission the response does not reveal what
// exists: an unknown path, a wrong method and an unknown lease give the same error.
func (a *authorizer) authorize(c *call) error {
	if c.needsNoToken() {
		return nil
	}

	if c.leaseIDErr != nil {
		return c.leaseIDErr
	}

	// If an earlier attempt has done the work, the error must not say that the request can simply be repeated.
	acl, err := a.acls.get(c.ctx, c.caller.token)
	if err != nil && c.committed() {
		return c.ctx.Err()
	}
	if err != nil {
		return err
	}

	// A call may be authorized again with other policies, so what it has derived from the earlier ones is dropped.
	c.grant.acl = acl
	c.grant.reacher = nil

	switch {
	case c.caller.token.Wrapping():
		// Policies do not apply to a wrapping token. The authenticator has checked that it is used to unwrap.
		return c.pathErr
	case c.committed() && c.isBatch():
		// An earlier attempt has committed some items, whose results must be delivered. If the batch is no longer allowed, only
		// its other items are refused.
		c.continuation.itemRefusal = a.checkAccess(c)
		return nil
	case c.committed():
		// An earlier attempt was allowed and has done the work, so this one only responds.
		return c.pathErr
	case c.item != nil && c.progress() != nil && c.continuation.itemRefusal != nil:
		// This item belongs to such a batch and is not committed, so it gets the batch's refusal.
		return c.continuation.itemRefusal
	}
	return c.hideDestination(a.checkAccess(c))
}

// checkAccessIn checks a request as if it had named a namespace below its own.
func (a *authorizer) checkAccessIn(c *call, ns *fsm.Namespace) (err error) {
	if c.grant.acl, err = a.acls.get(c.ctx, c.caller.token); err != nil {
		return err
	}

	c.within(ns, func() { err = a.checkAccess(c) })
	return err
}

// checkAccess checks a request against the ACL of its token.
func (a *authorizer) checkAccess(c *call) error {
	acl := c.grant.acl

	// The help for a mount's path shows that the mount exists, so it is only for callers with some permission at or below the path.
	if c.help && c.route != nil && c.mount != nil {
		if !acl.Root() && !c.reaches(c.path) {
			return route.Denied("no policy of the token grants anything on the path " + field.CleanText(c.path))
		}
		return nil
	}

	// A path without a route is checked like one that needs a rule.
	var err error
	needsRule := c.route == nil || c.route.Access == route.ByPolicy || c.route.Access == route.Sudo
	switch {
	case acl.Root():
	case needsRule:
		err = a.checkPolicies(c)
		if err != nil && c.syncFromQuery {
			// A refusal would leave the credentials alive. So sync from the query is dropped, with a warning, and the request is checked
			// again without it.
			delete(c.params, "sync")
			err = a.checkPolicies(c)
		}

		// If allowsWriteBack allows the write, it has removed the parameters that were refused.
		if err != nil && a.allowsWriteBack(c) {
			err = nil
		}
	case !c.help:
		// The route is for any token, unless a rule denies it.
		path := c.policyPrefix() + c.path
		d := acl.Check(policy.Request{Path: path, Capability: c.op.Capability()})
		if d.Unavailable {
			return errCompileWait
		}
		if c.route.isDeniedBy(d) {
			err = route.Denied(d.Explain(path))
		}
	}

	// If the request ended while policies were compiled, a denial would wrongly tell the client that its token is of no use.
	if acl.Err() != nil {
		return errCompileWait
	}

	// A denial takes precedence, so that only a caller with permission learns that the path does not exist.
	return cmp.Or(err, c.pathErr)
}

// reauthorize checks a call again after it has waited: its token may have ended, or its policies may have changed. now is the present log
// time.
func (a *authorizer) reauthorize(c *call, now lease.Time) error {
	// A call that has taken the last use of its token may finish.
	alive := c.caller.token.NumUses == lease.SpentUses
	a.state.Read(func(v *fsm.View) {
		t := v.Token(c.caller.token.Hash)
		alive = alive || (t != nil && v.TokenAlive(t, now))
	})
	if !alive {
		return lease.ErrDenied
	}

	return a.authorize(c)
}

// isStillAllowed authorizes a stream again. It returns false if its request would be refused at the log time now, or if its namespace is
// gone.
func (a *authorizer) isStillAllowed(c *call, now lease.Time) bool {
	var found tokenLookup
	var served bool
	a.state.Read(func(v *fsm.View) {
		found.find(v, c.caller.token.Hash, now)
		served = v.Namespace(c.ns.ID) != nil
	})

	return found.alive && served && a.authorize(c) == nil
}

// presentTime returns the log time for a call that has waited since it was authorized.
func (p *pipeline) presentTime(c *call) lease.Time { return max(c.basis.now, p.consistency.node.Now()) }

// isDeniedBy reports whether a decision refuses a route that needs no policy. Vault's clients call sys/internal on their way to
// other paths, so a wide rule such as that for sys/* leaves it alone.
func (r *tableRow) isDeniedBy(d policy.Decision) bool {
	return d.Refusal == policy.DeniedByRule && (r.Access == route.UnlessDenied || strings.Contains(d.Rule, "sys/internal"))
}

// checkPolicies checks a request that needs a rule which allows it.
func (a *authorizer) checkPolicies(c *call) error {
	request := policy.Request{Capability: c.op.Capability(), Params: c.params, Reading: (*reading)(c), WrapTTL: c.wrapTTL}
	writesToMount := c.mount != nil && c.op == route.OpWrite
	if writesToMount {
		capability, err := a.createOrUpdate(c)
		if err != nil {
			return err
		}
		request.Capability = capability
	}
	if c.route != nil {
		request.Sudo = c.route.Access == route.Sudo || c.tunesAuthMethod()
	}

	d, path := a.decide(c, request, c.policyPrefix())

	// A rule that denies a login by its path must also hold if the request puts a namespace before that.
	if params := c.paramsWithPlainLogin(); params != nil && d.Allowed {
		plain := request
		plain.Params = params
		d, path = a.decide(c, plain, c.policyPrefix())
	}
	if d.Unavailable {
		return errCompileWait
	}

	// The resource may exist by the time of the write. So the engine is told if the caller may create it, but not update it.
	if d.Allowed && writesToMount && c.route != nil && c.route.Class != backend.Issue {
		request.Capability = policy.Update
		update, _ := a.decide(c, request, c.policyPrefix())
		c.grant.createOnly = !update.Allowed || update.OwnOnly
	}

	// A caller who may neither create nor update must not learn which of the two was required (T29).
	if !d.Allowed && writesToMount {
		request.Capability = policy.Create | policy.Update
		if either, eitherPath := a.decide(c, request, c.policyPrefix()); !either.Allowed {
			return route.Denied(either.Explain(eitherPath))
		}
	}

	switch {
	case !d.Allowed:
		return route.Denied(d.Explain(path))
	case d.OwnOnly:
		return a.checkOwner(c, d)
	}
	return nil
}

// checkOwner checks a request whose rule reaches only the leases of the token and its descendants.
func (a *authorizer) checkOwner(c *call, d policy.Decision) error {
	if !c.actsOnOneLease() {
		return route.Denied(ownOnlyRefusal(d))
	}

	// A request that names no lease is refused by its handler.
	if c.leaseID != "" && !a.owns(c) {
		return c.leaseNotFound()
	}
	return nil
}

// leaseNotFound returns the error for a lease that the caller's rule does not include, whether or not the lease exists (T29). It is not a
// denial, because clients interpret that as an invalid token. This error tells them that the lease has ended and that they need a new one.
func (s *resource) leaseNotFound() error {
	switch s.route.OneLease {
	case "lookup":
		return lease.ErrInvalidLease
	case "revoke":
		return errOutOfScope
	}
	return lease.ErrLeaseNotFound
}

// errOutOfScope refuses a revocation. It needs its reason, because "lease not found" alone reads as "already gone".
var errOutOfScope = &lease.Error{
	Code:      lease.ErrLeaseNotFound.Code,
	ErrorCode: lease.ErrLeaseNotFound.ErrorCode,
	Message:   lease.ErrLeaseNotFound.Message,
	Details: []string{"nothing was revoked: the token's policies reach only its own leases and those of its descendants, " +
		"so this lease has either ended or belongs to another token, and may still be valid"},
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

// decide checks the call's path against the policies, and returns the decision with the path that a refusal should name. For an old alias
// the rules for both names apply: either can grant and either can deny.
func (a *authorizer) decide(c *call, request policy.Request, prefix string) (policy.Decision, string) {
	if d, path, denied := c.denialBelowAuth(c.grant.acl, request, prefix); denied {
		return d, path
	}

	requested, canonical := c.policyPaths(prefix)

	request.Path = requested
	first := c.grant.acl.Check(request)
	if canonical == "" || first.Refusal == policy.DeniedByRule {
		return first, requested
	}

	// The rule for the new name counts if it denies, or if it may allow more than the rule for the alias.
	request.Path = canonical
	second := c.grant.acl.Check(request)
	grantsMore := second.Allowed && (!first.Allowed || first.OwnOnly)
	if second.Refusal == policy.DeniedByRule || grantsMore {
		return second, canonical
	}
	return first, requested
}

// policyPaths returns the path of a call as policies name it and, for an old alias, the path that replaces it.
func (s *resource) policyPaths(prefix string) (requested, canonical string) {
	requested = prefix + s.path
	if s.route != nil && s.route.Canonical != "" {
		canonical = prefix + s.route.Canonical
	}

	// Nothing is left to fill in, unless the path ends in a lease ID or in something that the new path needs too.
	if s.captured == "" || (!s.actsOnOneLease() && canonical == "") {
		return requested, canonical
	}

	// A lease ID in the body overrides the one in the path, and access is checked for the lease that is used.
	id := s.captured
	if s.actsOnOneLease() {
		id = s.leaseID
	}
	requested = requested[:len(requested)-len(s.captured)] + id
	if canonical != "" {
		canonical += "/" + id
	}
	return requested, canonical
}

// ownOnlyRefusal explains why a rule that is limited to the caller's own leases refuses a request that does not act on a single lease.
func ownOnlyRefusal(d policy.Decision) string {
	return fmt.Sprintf("the policy rule for %q reaches only leases of this token and of its descendants", d.Rule)
}

// owns reports whether the lease belongs to the calling token or a descendant of it.
func (a *authorizer) owns(c *call) bool {
	own := false
	a.state.Read(func(v *fsm.View) {
		l := v.Lease(c.leaseID)
		if l == nil || l.Namespace != c.ns.ID {
			return
		}

		// The walk goes up from the lease's owner, until it meets the caller or a token without a parent.
		for t := v.Token(l.Owner); t != nil && !own; t = v.Parent(t) {
			own = t.Hash == c.caller.token.Hash
		}
	})
	return own
}
