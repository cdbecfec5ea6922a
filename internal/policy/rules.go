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

// RulesFactor is about how many bytes Rules takes, with a copy of its result, for each byte of ACL.Size.
const RulesFactor = 8

// Rules returns the merged rules of the policies, in order of patterns. It is nil for root, which no list of rules describes.
// Templates have their values. Of the rules that lack a value, those that deny are listed as they were written.
// It needs up to RulesFactor times the ACL's Size.
func (a *ACL) Rules() []Merged {
	e := a.evaluate()
	var m merger
	for part := range e.parts {
		rules := e.load(part).tree.rules
		for i := range rules {
			m.add(&rules[i])
		}
	}

	for f := range e.allTemplates {
		switch {
		case f.pattern != "":
			r := f.rule()
			r.constraints = f.constraints
			m.add(&r)
		case f.capabilities == Deny:
			// A gap is a wildcard within the pattern, like a "+", so such a rule is neither exact nor a prefix.
			m.add(&rule{pattern: f.path, granted: Deny, plusCount: 1})
		}
	}

	rules := m.finish()
	if len(rules) == 0 || e.failed {
		return nil
	}

	list := make([]Merged, len(rules))
	for i := range rules {
		list[i] = rules[i].merged()
	}
	slices.SortFunc(list, func(a, b Merged) int { return cmp.Compare(a.Pattern, b.Pattern) })
	return list
}

// Patterns yields the patterns of Rules, in no order and possibly more than once. Unlike Rules, it needs only one policy at a time.
func (a *ACL) Patterns(yield func(pattern string) bool) {
	e := a.evaluate()
	for part := range e.parts {
		for _, r := range e.load(part).tree.rules {
			if !yield(r.pattern) {
				return
			}
		}
	}

	for f := range e.allTemplates {
		isListed := f.pattern != "" || f.capabilities == Deny
		if isListed && !yield(cmp.Or(f.pattern, f.path)) {
			return
		}
	}
}

func (r *rule) merged() Merged {
	m := Merged{
		Pattern:      r.pattern,
		Exact:        r.isExact(),
		Prefix:       r.isPrefix(),
		Capabilities: r.names(),
		OwnOnly:      r.grants() && r.unscoped == 0,
	}

	if c := r.constraints; c != nil {
		m.MinWrap = c.minWrap
		m.MaxWrap = c.maxWrap
		m.Allowed = c.allowed
		m.Denied = c.denied
		m.Required = c.required
	}
	return m
}

// isExact reports whether the pattern matches only one path.
func (r *rule) isExact() bool { return !r.glob && r.plusCount == 0 }

// isPrefix reports whether the only wildcard of the pattern is the "*" at its end.
func (r *rule) isPrefix() bool { return r.glob && r.plusCount == 0 }

// grants reports whether the rule allows anything at all. A nil rule grants nothing.
func (r *rule) grants() bool { return r != nil && r.granted != 0 && !r.granted.Has(Deny) }

// names returns the sorted names of the capabilities that the rule grants, "deny" if there are none.
func (r *rule) names() []string {
	if !r.grants() {
		return []string{"deny"}
	}
	return r.granted.Names()
}
