package route

import (
	"slices"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor"
)

// Scope is the namespaces that a read covers.
type Scope struct {
	Namespaces []*fsm.Namespace  // sorted by path, so the call's own comes first
	Names      map[string]string // how results name each of them, by ID
	client.Scope

	// InEach calls do as if the call had been made in each of the namespaces, unless it runs out of time. Call.Scope sets it.
	InEach func(do func(*fsm.Namespace)) error
}

// IDs returns the IDs of the namespaces.
func (s *Scope) IDs() []string {
	ids := make([]string, len(s.Namespaces))
	for i, ns := range s.Namespaces {
		ids[i] = ns.ID
	}
	return ids
}

// Has reports whether the namespace with a path is covered. A nil scope covers none.
func (s *Scope) Has(path string) bool {
	return s != nil && slices.ContainsFunc(s.Namespaces, func(ns *fsm.Namespace) bool { return ns.Path == path })
}

// Label returns the name of a namespace for a result. It is "" unless the request has asked for the namespaces below.
func (s *Scope) Label(id string) string {
	if !s.ChildNamespaces {
		return ""
	}
	return s.Names[id]
}

// Next returns a place in a list as the value for the parameter after. Without the namespaces below, that is only its key.
func (s *Scope) Next(p lessor.Place) string {
	if !s.ChildNamespaces {
		return p.Key
	}
	return p.String()
}

// Place undoes Next.
func (s *Scope) Place(after string) (lessor.Place, error) {
	if !s.ChildNamespaces {
		return lessor.Place{Namespace: s.Namespaces[0].Path, Key: after}, nil
	}
	return lessor.ParsePlace(after)
}
