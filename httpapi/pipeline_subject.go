package httpapi

import (
	"cmp"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// The subject of a call is the one lease or token that it looks up, renews or revokes. A call that names a namespace above that of its
// subject is served in the subject's namespace, as if it had named that. It never moves sideways or upwards.

// These refuse a call for the namespace that its lease ID names. They do not depend on whether the lease exists, and name no namespace.
var (
	errLeaseOutOfReach = route.Denied("the lease belongs to a namespace in which the token does not work")
	errLeaseBelow      = &lease.Error{
		Code: lease.Denied, Message: lease.ErrDenied.Message,
		Details: []string{"the lease belongs to a namespace below this one, in which the token's policies grant nothing"},
		Hint:    "use a token of that namespace, or add a rule whose path begins with it",
	}
)

// identifiers are the parameters of the route table that contain a lease ID, a token or an accessor.
var identifiers = [...]string{"lease_id", "token", "accessor"}

// readSubject removes the white space around identifiers, such as the line end of a file, and determines the lease that the call acts on.
// Policies, the audit log and the handler all get the result.
func (c *call) readSubject() {
	if c.route == nil || c.route.Input.IsFreeForm() {
		return
	}

	for _, name := range identifiers {
		sent, _ := c.params[name].(string)

		// A blank value is kept. As an empty one it would count as absent, and the call might act on the caller's own token.
		trimmed := strings.TrimSpace(sent)
		if trimmed != sent && trimmed != "" && c.route.Input.Find(name) != nil {
			c.params[name] = trimmed
			c.isJSON = false
		}
	}

	if c.actsOnOneLease() {
		c.readLeaseID()
	}
}

// readLeaseID determines the lease that the request acts on: the one in the body, otherwise the one in the path. The authorizer and the
// handler both take the lease from c.leaseID, so all checks apply to the lease that is used.
func (c *call) readLeaseID() {
	c.leaseID = c.captured

	switch id := c.params["lease_id"].(type) {
	case nil:
	case string:
		if id != "" {
			c.leaseID = id
		}
	default:
		c.leaseIDErr = lease.Errorf(lease.Invalid, "invalid lease ID")
	}
}

// subject returns the kind of the call's subject, 0 if its route has none.
func (s *resource) subject() route.Subject {
	switch {
	case s.route == nil:
		return 0
	case s.actsOnOneLease():
		return route.LeaseID
	}
	return s.route.Subject
}

// followSubject is the step that moves an authenticated call into the namespace of its subject. The authorizer then decides there.
func (p *pipeline) followSubject(c *call) error {
	c.readSubject()
	if c.subject() == 0 {
		return nil
	}

	home, err := p.destination(c)
	if home != nil {
		from := c.callersNamespace()
		c.ledFrom = &from
		c.ns = *home
	}

	// From here on, the limits go by the namespace in which the call is.
	c.slots.destination = nil
	c.chargeTo(c.caller.tokenNS)
	return err
}

// callersNamespace returns the namespace in which the caller works: that of the call, before it has followed its subject.
func (s *resource) callersNamespace() route.Namespace {
	if s.ledFrom != nil {
		return *s.ledFrom
	}
	return s.ns
}

// foreseeItem is the step that calls foresee for an item of a batch, whose parameters are known before the rate limits count it.
func (p *pipeline) foreseeItem(c *call) error {
	if c.item != nil {
		p.foresee(c)
	}
	return nil
}

// foreseeRequest is the step that calls foresee for a request by itself, once its body is read.
func (p *pipeline) foreseeRequest(c *call) error {
	if c.item == nil {
		p.foresee(c)
	}
	return nil
}

// foresee finds the namespace into which followSubject is going to move a call, so that the limits count it there. Like lookUpOwner, it
// uses this node's state as it is, and grants nothing.
func (p *pipeline) foresee(c *call) {
	c.readSubject()
	if c.subject() == 0 || !c.hasValidToken() || c.namesOwnLease() {
		return
	}

	// A stand-in is taken as far as the authenticator is going to take the call.
	ahead := call{request: c.request, resource: c.resource, engines: c.engines, ctx: c.ctx}
	ahead.caller = callCaller{token: c.slots.token, tokenNS: c.slots.tokenNS}
	if ahead.servedIn(c.slots.tokenNS) {
		ahead.ns = c.slots.tokenNS
	}

	// A refusal is repeated by followSubject.
	if c.slots.destination, _ = p.destination(&ahead); c.slots.destination != nil {
		c.chargeTo(c.slots.tokenNS)
	}
}

// namesOwnLease reports whether the call acts on a lease of the namespace that it names, as most calls for a lease do.
func (c *call) namesOwnLease() bool {
	home, _ := lease.NamespaceOfID(c.leaseID)
	return c.actsOnOneLease() && home == c.ns.ID
}

// destination returns the namespace below that of a call to which its subject leads, nil if the call stays where it is.
func (p *pipeline) destination(c *call) (*route.Namespace, error) {
	if c.subject() == route.LeaseID {
		return p.destinationOfLease(c)
	}
	return p.destinationOfToken(c)
}

// destinationOfLease is destination for a lease. Its ID names the namespace, so the result does not show whether the lease exists (T29).
func (p *pipeline) destinationOfLease(c *call) (*route.Namespace, error) {
	id, isID := lease.NamespaceOfID(c.subjectLeaseID())
	if !isID || id == c.ns.ID {
		return nil, nil
	}

	var home *fsm.Namespace
	p.state.Read(func(v *fsm.View) { home = v.Namespace(id) })

	switch {
	case home == nil:
		// The lease has ended with its namespace.
		return nil, nil
	case strings.HasPrefix(home.Path, c.ns.Path):
		return &route.Namespace{ID: home.ID, Path: home.Path}, nil
	case !strings.HasPrefix(home.Path, c.caller.tokenNS.Path):
		return nil, errLeaseOutOfReach
	}
	return nil, nil
}

// subjectLeaseID returns the ID of the lease that is the call's subject, "" if the call names none.
func (c *call) subjectLeaseID() string {
	switch {
	case c.actsOnOneLease():
		return c.leaseID
	case c.captured != "":
		return c.captured
	}
	id, _ := c.params["lease_id"].(string)
	return id
}

// destinationOfToken is destination for a token or an accessor. Only the state knows their namespace. So the call moves only if it is
// allowed there, and otherwise finds no such token where it is (T29).
func (p *pipeline) destinationOfToken(c *call) (*route.Namespace, error) {
	home := p.namespaceOfToken(c)
	if home == nil || home.ID == c.ns.ID || !strings.HasPrefix(home.Path, c.ns.Path) {
		return nil, nil
	}

	// If an earlier attempt has done the work, it was allowed.
	if !c.committed() {
		refusal := p.authorize.checkAccessIn(c, home)
		if lease.CodeOf(refusal) == lease.Denied {
			return nil, nil
		}
		if refusal != nil {
			return nil, refusal
		}
	}
	return &route.Namespace{ID: home.ID, Path: home.Path}, nil
}

// namespaceOfToken returns the namespace of the token that is the call's subject, nil if there is no such token.
func (p *pipeline) namespaceOfToken(c *call) (home *fsm.Namespace) {
	var hash, accessor string
	if c.subject() == route.Accessor {
		accessor, _ = c.params["accessor"].(string)
	} else if bearer, _ := c.params["token"].(string); bearer != "" {
		// If the hash cannot be computed for lack of a key, the handler says so.
		hash, _ = p.locate.barrier.HashToken(bearer)
	}

	p.state.Read(func(v *fsm.View) {
		t := cmp.Or(v.Token(hash), v.TokenByAccessor(accessor))

		// An earlier attempt may have revoked the token, which may be gone by now.
		if done := c.earlier().Done; done != nil {
			t = done.Token
		}
		if t != nil {
			home = v.Namespace(t.Namespace)
		}
	})
	return home
}

// hideDestination returns the refusal of a call that has followed a lease ID. The usual reason has the path in the lease's namespace, so
// it is replaced for a caller who may not know that name (T29).
func (c *call) hideDestination(refusal error) error {
	if c.ledFrom == nil || lease.CodeOf(refusal) != lease.Denied || c.maySeeNamespace(c.ns.Path) {
		return refusal
	}
	return errLeaseBelow
}
