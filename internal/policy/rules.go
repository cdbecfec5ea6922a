package policy

import (
	"cmp"
	"slices"
	"time"
)

// Merged is everything that the policies of an ACL say about one pattern.
type Merged struct {
	Pattern string // as written
	// Exact means that the pattern has no wildcard, Prefix that its only wildcard is the "*" at its end.
	Exact, Prefix bool
	Capabilities  []string // sorted names; only deny if the rules deny or grant nothing
	// OwnOnly means that every capability is limited to leases of the calling token and its descendants.
	OwnOnly bool

	// These are the restrictions, as in Rule. Maps and lists belong to the ACL and must not be changed.
	MinWrap, MaxWrap time.Duration
	Allowed, Denied  map[string][]any
	Required         []string
}

// Rules returns the merged rules of the policies, in order of patterns. It is nil for root, which no list of rules describes.
// Templates have their values. Of the rules that lack a value, those that deny are listed as they were written.
func (a *ACL) Rules() []Merged {
	if a.Len() == 0 {
		return nil
	}
	list := make([]Merged, 0, a.Len())
	filled := map[string]*rule{}
	if a.Templated() {
		complete, incomplete := a.filled()
		for i, r := range complete {
			if filled[r.Path] == nil {
				filled[r.Path] = a.copyOf(r.Path)
			}
			filled[r.Path].add(&complete[i])
		}
		for _, r := range incomplete {
			if r.Capabilities == Deny {
				filled[r.Path] = &rule{pattern: r.Path, granted: Deny, plus: 1} // a gap is a wildcard within the pattern
			}
		}
	}
	for _, r := range filled {
		list = append(list, r.merged())
	}
	for pattern, r := range a.rules {
		if filled[pattern] == nil {
			list = append(list, r.merged())
		}
	}
	slices.SortFunc(list, func(a, b Merged) int { return cmp.Compare(a.Pattern, b.Pattern) })
	return list
}

func (r *rule) merged() Merged {
	m := Merged{
		Pattern: r.pattern, Exact: r.exact(), Prefix: r.glob && r.plus == 0, Capabilities: r.names(),
		OwnOnly: r.grants() && r.unscoped == 0,
	}
	if c := r.constraints; c != nil {
		m.MinWrap, m.MaxWrap, m.Allowed, m.Denied, m.Required = c.minWrap, c.maxWrap, c.allowed, c.denied, c.required
	}
	return m
}

// exact reports whether the pattern matches only one path.
func (r *rule) exact() bool { return !r.glob && r.plus == 0 }

// grants reports whether the rule allows anything at all. A nil rule grants nothing.
func (r *rule) grants() bool { return r != nil && r.granted != 0 && !r.granted.Has(Deny) }

// names returns the sorted names of the capabilities that the rule grants, "deny" if there are none.
func (r *rule) names() []string {
	if !r.grants() {
		return []string{"deny"}
	}
	return r.granted.Names()
}
