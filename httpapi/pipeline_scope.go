package httpapi

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// scopeOf reads param.ChildNamespaces, and returns the namespaces that a read covers: its own and, on request, those below in which the
// caller could make the same call. So the parameter grants nothing. If the handler requires more than its route, mayRead checks that too.
func (a *authorizer) scopeOf(c *call, mayRead func() bool) (*route.Scope, error) {
	s := &route.Scope{Names: make(map[string]string)}
	cover(s, &fsm.Namespace{ID: c.ns.ID, Path: c.ns.Path})

	s.ChildNamespaces = c.reader().Bool("include_child_namespaces", false)
	c.handler.coverage.scope = s
	if !s.ChildNamespaces {
		return s, nil
	}

	var below []*fsm.Namespace
	a.state.Read(func(v *fsm.View) { below = v.NamespacesBelow(c.ns.ID) })
	slices.SortFunc(below, func(a, b *fsm.Namespace) int { return strings.Compare(a.Path, b.Path) })

	var leftOut []*fsm.Namespace
	for _, ns := range below {
		var refusal error
		c.within(ns, func() {
			if refusal = a.checkAccess(c); refusal == nil && mayRead != nil && !mayRead() {
				refusal = lease.ErrDenied
			}
		})

		// Only a denial is a reason to leave a namespace out. Anything else fails the call, as it would fail that in the namespace.
		switch {
		case c.ctx.Err() != nil:
			return nil, errScopeTooSlow
		case refusal == nil:
			cover(s, ns)
		case lease.CodeOf(refusal) == lease.CodeOf(lease.ErrDenied):
			leftOut = append(leftOut, ns)
		default:
			return nil, refusal
		}
	}

	if s.NamespacesLeftOut = len(leftOut) > 0; s.NamespacesLeftOut {
		note := client.SomeLeftOut + c.suchAs(leftOut) + ": the token may not make this call there"
		c.tellNotCovered(note)

		// If the call fails because it finds no such mount, that may be in one of them.
		c.handler.coverage.hint = note
	}
	return s, nil
}

// checkOrphansIn returns an error unless a call may cover a holder's orphans in a namespace below. They depend on no token of the call's
// namespace, so that takes the right to make the same call in theirs.
func (a *authorizer) checkOrphansIn(c *call, ns *fsm.Namespace) error {
	// There, the same login is named with its namespace.
	sent := c.params
	c.params = c.paramsWithFullLogin()
	err := a.checkAccessIn(c, ns)
	c.params = sent

	if err == nil || lease.CodeOf(err) != lease.Denied {
		return err
	}

	// The policy's own refusal would name the namespace to a caller who may not see it.
	return route.Denied(orphansLeftOut + c.suchAs([]*fsm.Namespace{ns}))
}

const orphansLeftOut = "the holder has orphan tokens in namespaces below, where the token may not make this call"

// cover adds a namespace to a scope.
func cover(s *route.Scope, ns *fsm.Namespace) {
	s.Namespaces = append(s.Namespaces, ns)
	s.Names[ns.ID] = lease.NamespaceName(ns.Path)
}

var errScopeTooSlow = lease.Errorf(lease.Unavailable, "there was no time to cover all namespaces: ask in one further down")

// eachNamespace calls do for each of some namespaces, unless the call runs out of time. Each may take as much work to evaluate the policies
// as a call in it.
func (c *call) eachNamespace(namespaces []*fsm.Namespace, do func(*fsm.Namespace)) error {
	for _, ns := range namespaces {
		if c.ctx.Err() != nil {
			return errScopeTooSlow
		}

		c.grant.reacher = nil
		do(ns)
	}
	return nil
}

// within runs do as if the call had been made in a namespace at or below its own.
func (c *call) within(ns *fsm.Namespace, do func()) {
	own := c.ns
	defer func() { c.ns = own }()

	c.ns = route.Namespace{ID: ns.ID, Path: ns.Path}
	do()
}

// suchAs returns the end of a clause that names the first few of some namespaces, as far as the caller may see them; "" if it sees none.
func (c *call) suchAs(namespaces []*fsm.Namespace) string {
	var names []string
	for _, ns := range namespaces {
		if len(names) <= hints.MaxNames && c.maySeeNamespace(ns.Path) {
			names = append(names, strings.TrimSuffix(ns.Path, "/"))
		}
	}

	if len(names) == 0 {
		return ""
	}
	return ", such as " + hints.SomeNames(names)
}
