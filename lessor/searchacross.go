package lessor

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// SearchAcross is Search for several namespaces, which must be sorted by path. The order of IDs becomes that of namespaces, and then of
// IDs. A mount or an auth method of the criteria need only exist in one of them. A login without its namespace may have taken place in any.
func (l *Lessor) SearchAcross(ctx context.Context, in []*fsm.Namespace, req SearchRequest, now lease.Time) (*SearchResult, error) {
	req.anyHome = true
	page, err := l.newPage(req, now)
	if err != nil {
		return nil, err
	}
	selections, err := l.resolveAcross(in, req.Criteria)
	if err != nil {
		return nil, err
	}

	if req.Order == fsm.ByID {
		return page.byNamespace(ctx, in, selections, req.After)
	}

	if page.search.After, err = parsePosition(req.Order, req.After); err != nil {
		return nil, err
	}
	page.search.Across = selections
	return page.inOnePass(ctx)
}

// resolveAcross resolves criteria in each namespace, and leaves out those that lack their mount or auth method. If all do, that is the
// error.
func (l *Lessor) resolveAcross(in []*fsm.Namespace, k Criteria) (map[string]*fsm.Selection, error) {
	selections := make(map[string]*fsm.Selection, len(in))
	var absence error

	for _, ns := range in {
		var s fsm.Selection
		var err error
		var absent bool
		l.replica.Read(func(v *fsm.View) {
			s.Criteria, s.Accessor, err = l.resolve(v, ns.ID, k)
			absent = err != nil && l.mayBeElsewhere(v, ns.ID, k)
		})

		switch {
		case err == nil:
			selections[ns.ID] = &s
		case !absent:
			return nil, err
		case absence == nil:
			absence = err
		}
	}

	if len(selections) == 0 && absence != nil {
		return nil, absence
	}
	return selections, nil
}

// mayBeElsewhere reports whether criteria name a mount or an auth method that a namespace does not have, and another may.
func (l *Lessor) mayBeElsewhere(v *fsm.View, ns string, k Criteria) bool {
	names := l.router.NamesIn(v, ns)
	if home, login := names.CutHome(k.Auth); k.Auth != "" && names.LoginAt(home, login) == (lease.Login{}) {
		return home == ""
	}
	return k.Mount != "" && names.Mount(k.Mount) == nil
}

// byNamespace fills the page from one namespace after the other, each in the order of its IDs.
func (p *searchingPage) byNamespace(
	ctx context.Context, in []*fsm.Namespace, selections map[string]*fsm.Selection, after string,
) (*SearchResult, error) {
	from, err := ParsePlace(after)
	if err != nil {
		return nil, err
	}

	s := &p.search
	if s.Descending {
		in = slices.Clone(in)
		slices.Reverse(in)
	}

	for _, ns := range in {
		selection := selections[ns.ID]
		isPast := after != "" && ns.Path != from.Namespace && (ns.Path < from.Namespace) != s.Descending
		if selection == nil || isPast {
			continue
		}

		s.Namespace, s.Criteria, s.Accessor = ns.ID, selection.Criteria, selection.Accessor
		s.After = fsm.Position{ID: from.KeyIn(ns.Path)}
		more, err := p.fill(ctx)
		if err != nil {
			return nil, err
		}
		if more {
			return &SearchResult{Leases: p.leases, Next: Place{ns.Path, s.After.ID}.String()}, nil
		}
	}
	return &SearchResult{Leases: p.leases}, nil
}

// Place is a position in a list that is sorted by the paths of namespaces, and then by a key such as a lease ID. It stays valid if its
// namespace is deleted.
type Place struct{ Namespace, Key string }

// String returns a place as the parameter after takes it.
func (p Place) String() string { return url.QueryEscape(p.Namespace) + ":" + p.Key }

// ParsePlace reads what Place.String has returned. The empty text is the beginning.
func ParsePlace(text string) (Place, error) {
	escaped, key, found := strings.Cut(text, ":")
	path, err := url.QueryUnescape(escaped)
	if text != "" && (!found || err != nil || (path != "" && !strings.HasSuffix(escaped, "%2F"))) {
		return Place{}, lease.Invalidf("after: %q is not the 'next' of a page with include_child_namespaces", lease.Printable(text))
	}
	return Place{path, key}, nil
}

// KeyIn returns the key after which a list continues in a namespace that it has not finished yet.
func (p Place) KeyIn(namespace string) string {
	if namespace == p.Namespace {
		return p.Key
	}
	return ""
}
