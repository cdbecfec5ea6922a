package httpapi

import (
	"context"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// anonymous is the owner of all requests that have no valid token for their namespace, and are no logins.
var anonymous = fair.Owner{Account: fair.Account{Kind: fair.Anonymous}}

// catchUpTimeout is how long a follower tries to learn of a token before it takes the call for anonymous.
const catchUpTimeout = time.Second

// findOwner is the step that finds the owner of a call.
//
// A client that logs in and calls at once is often ahead of a follower. The leader charges such a call to the right tenant, but rate limits
// count only at the node that the client has reached. So if any of them depends on the namespace, the follower catches up first.
func (p *pipeline) findOwner(c *call) error {
	p.authenticate.lookUpOwner(c)

	mayBeAhead := c.isAnonymous() && c.item == nil && !c.fromPeer && c.bearer() != "" && !c.needsNoToken()
	if !mayBeAhead || p.forward.node.Ready() || !p.limits.rules().HasScopedRules() {
		return nil
	}

	// If there is no leader, later steps say so.
	ctx, cancel := context.WithTimeout(c.ctx, catchUpTimeout)
	defer cancel()
	if _, err := p.consistency.node.ReadIndex(ctx); err == nil {
		p.locate.locateAgain(c)
		p.authenticate.lookUpOwner(c)
	}
	return nil
}

// lookUpOwner decides whom the node's limits charge for a call. It runs before the body is read, and also on a node that
// only forwards, so it uses this node's state as it is. It grants nothing: authenticate still decides whether the token is valid.
func (a *authenticator) lookUpOwner(c *call) {
	c.slots.owner = anonymous
	c.slots.issues = c.issuesLease()

	switch {
	case c.item != nil:
		if whole := c.item.batch.call; whole.hasValidToken() {
			c.slots.token = whole.slots.token
			c.chargeTo(whole.slots.tokenNS)
		}
		return
	case c.mount != nil && c.needsNoToken():
		c.slots.owner = fair.Owner{Account: fair.Account{Kind: fair.Logins, Tenant: lease.Tenant(c.ns.Path)}, Part: c.mount.ID}
		return
	case c.bearer() == "":
		return
	}

	// If the token cannot be hashed, authenticate reports why.
	hash, err := c.hashToken(a.barrier)
	if err != nil {
		return
	}

	var found tokenLookup
	a.state.Read(func(v *fsm.View) { found.find(v, hash, v.Now()) })
	if found.alive && (len(found.token.BoundCIDRs) == 0 || tokenparams.Permits(found.token.BoundCIDRs, c.origin())) {
		c.slots.token = found.token
		c.chargeTo(found.namespace)
	}
}

// chargeTo makes the tenant that serves a call its owner. tokenNS is the namespace of its valid token.
//
// A call for a namespace in which its token does not count stays anonymous, like one for a namespace that does not exist. So no limit tells
// the two apart.
func (c *call) chargeTo(tokenNS route.Namespace) {
	ns := c.servingNamespace(tokenNS)
	if c.nsKnown && strings.HasPrefix(ns.Path, tokenNS.Path) {
		c.slots.owner = fair.Owner{Account: fair.Account{Kind: fair.Calls, Tenant: lease.Tenant(ns.Path)}, Part: ns.ID}
		c.slots.tokenNS = tokenNS
	}
}

// servingNamespace returns the namespace that is going to serve a call with a valid token of tokenNS.
func (c *call) servingNamespace(tokenNS route.Namespace) route.Namespace {
	switch {
	case c.slots.destination != nil:
		return *c.slots.destination
	case c.servedIn(tokenNS):
		return tokenNS
	}
	return c.ns
}

// owner returns whom the node's limits charge for a call.
func (c *call) owner() fair.Owner {
	if c.slots.issues {
		return c.slots.owner.Issuing()
	}
	return c.slots.owner
}

// isAnonymous reports whether a call has shown no valid token so far, and is no login.
func (c *call) isAnonymous() bool { return c.slots.owner.Kind == fair.Anonymous }

// hasValidToken reports whether a call has shown a token that is valid, and counts in its namespace.
func (c *call) hasValidToken() bool { return c.slots.owner.Kind == fair.Calls }
