package httpapi

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// childrenField is the parameter that makes a read cover the namespaces below its own.
var childrenField = flagField("include_child_namespaces",
	"Whether to cover the namespaces below too, as far as the caller may make the same call there.")

// scope is the namespaces that a read covers.
type scope struct {
	namespaces []*fsm.Namespace  // sorted by path, so the call's own comes first
	names      map[string]string // how results name each of them, by ID
	client.Scope
}

// ids returns the IDs of the namespaces.
func (s *scope) ids() []string {
	ids := make([]string, len(s.namespaces))
	for i, ns := range s.namespaces {
		ids[i] = ns.ID
	}
	return ids
}

// has reports whether the namespace with a path is covered. A nil scope covers none.
func (s *scope) has(path string) bool {
	return s != nil && slices.ContainsFunc(s.namespaces, func(ns *fsm.Namespace) bool { return ns.Path == path })
}

// label returns the name of a namespace for a result. It is "" unless the request has asked for the namespaces below.
func (s *scope) label(id string) string {
	if !s.ChildNamespaces {
		return ""
	}
	return s.names[id]
}

// next returns a place in a list as the value for the parameter after. Without the namespaces below, that is only its key.
func (s *scope) next(p lessor.Place) string {
	if !s.ChildNamespaces {
		return p.Key
	}
	return p.String()
}

// place undoes next.
func (s *scope) place(after string) (lessor.Place, error) {
	if !s.ChildNamespaces {
		return lessor.Place{Namespace: s.namespaces[0].Path, Key: after}, nil
	}
	return lessor.ParsePlace(after)
}

func (s *scope) add(ns *fsm.Namespace) {
	s.namespaces = append(s.namespaces, ns)
	s.names[ns.ID] = lease.NamespaceName(ns.Path)
}

// scopeOf reads childrenField, and returns the namespaces that a read covers: its own and, on request, those below in which the caller
// could make the same call. So the parameter grants nothing. If the handler requires more than its route, mayRead checks that too.
func (a *authorizer) scopeOf(c *call, mayRead func() bool) (*scope, error) {
	s := &scope{names: make(map[string]string)}
	s.add(&fsm.Namespace{ID: c.ns.id, Path: c.ns.path})

	s.ChildNamespaces = c.reader().Bool("include_child_namespaces", false)
	c.handler.coverage.scope = s
	if !s.ChildNamespaces {
		return s, nil
	}

	var below []*fsm.Namespace
	a.state.Read(func(v *fsm.View) { below = v.NamespacesBelow(c.ns.id) })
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
			s.add(ns)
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

var errScopeTooSlow = lease.Errorf(lease.Unavailable, "there was no time to cover all namespaces: ask in one further down")

// within runs do as if the call had been made in a namespace at or below its own.
func (c *call) within(ns *fsm.Namespace, do func()) {
	own := c.ns
	defer func() { c.ns = own }()

	c.ns = namespace{id: ns.ID, path: ns.Path}
	do()
}

// suchAs returns the end of a clause that names the first few of some namespaces, as far as the caller may see them; "" if it sees none.
func (c *call) suchAs(namespaces []*fsm.Namespace) string {
	var names []string
	for _, ns := range namespaces {
		if len(names) <= maxHintNames && c.maySeeNamespace(ns.Path) {
			names = append(names, strings.TrimSuffix(ns.Path, "/"))
		}
	}

	if len(names) == 0 {
		return ""
	}
	return ", such as " + someNames(names)
}
