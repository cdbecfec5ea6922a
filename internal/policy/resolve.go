package policy

import (
	"slices"
	"strings"
)

// scope says which patterns can apply to a path.
type scope uint8

const (
	allPatterns   scope = iota
	forListing          // also those for the path without its slash
	onlyWildcards       // not the one that is literally the path
)

// resolution is what the rules of an ACL say about one path.
type resolution struct {
	rule   *rule     // the one that applies, of those that have all their values; nil if none matches
	limits []dropped // the other rules that could match
}

// dropped is a rule that lacks a value, and would match a path with some value.
type dropped struct {
	*Rule
	gap  Gap
	rank rank // the highest that it could have
	// bare means that it could only match the path to list without its slash, and says nothing about listing.
	bare bool
}

// resolve returns what the rules say about a path.
func (a *ACL) resolve(path string, in scope) resolution {
	path = strings.TrimLeft(path, "/")
	var v resolution
	if in == onlyWildcards {
		v.rule = a.pattern(path)
	} else {
		v.rule = a.find(path, in == forListing)
	}
	if a.Templated() {
		a.resolveTemplates(&v, path, in)
	}
	return v
}

// resolveTemplates inserts the login's values into the rules that could match a path, and ranks them with the rule in v.
func (a *ACL) resolveTemplates(v *resolution, path string, in scope) {
	bare := path
	if in == forListing {
		if bare = strings.TrimSuffix(path, "/"); bare == path {
			path += "/"
		}
	}
	var buf [256]byte
	var room [4]*rule
	matching := room[:0]
	for at := a.templates.prefixes.index(path); at >= 0; at = int(a.templates.prefixes.shorter[at]) {
		for i := range a.templates.rules[at] {
			t := &a.templates.rules[at][i]
			switch pattern, gap := t.fill(buf[:0], &a.login); {
			case gap.Reason != "":
				v.addDropped(t, gap, pattern, path, bare)
			case fits(pattern, path) || (in == forListing && fits(pattern, bare)):
				matching = a.merge(matching, string(pattern), t.Rule)
			}
		}
	}
	for _, r := range matching {
		switch {
		case in == onlyWildcards && r.exact():
		case in == forListing && !r.mentionsList() && !fits(append(buf[:0], r.pattern...), path):
		case v.rule == nil || v.rule.pattern == r.pattern || r.precedes(v.rule):
			v.rule = r
		}
	}
}

// precedes is outranks for patterns of which either may be literally the path.
func (r *rule) precedes(s *rule) bool {
	if r.exact() != s.exact() {
		return r.exact()
	}
	return r.outranks(s)
}

// merge adds what a rule says to the element of rules that has its pattern, which is appended if there is none.
func (a *ACL) merge(rules []*rule, pattern string, from *Rule) []*rule {
	at := slices.IndexFunc(rules, func(r *rule) bool { return r.pattern == pattern })
	if at < 0 {
		at, rules = len(rules), append(rules, a.copyOf(pattern))
	}
	rules[at].add(from)
	return rules
}

// addDropped notes a rule with a gap if it could match path, or bare, which differs from it for listing.
func (v *resolution) addDropped(t *templateRule, gap Gap, pattern []byte, path, bare string) {
	if rank, ok := couldMatch(pattern, path, t.allow.Wildcards); ok {
		v.limits = append(v.limits, dropped{t.Rule, gap, rank, false})
	}
	if bare == path {
		return
	}
	if rank, ok := couldMatch(pattern, bare, t.allow.Wildcards); ok {
		v.limits = append(v.limits, dropped{t.Rule, gap, rank, t.Capabilities&(List|Deny) == 0})
	}
}

// effect returns what the rule could have done to the rule r that applies: taken its place, or added restrictions to it.
func (d *dropped) effect(r *rule) (replaces, restricts bool) {
	order := d.rank.compare(r.rank())
	replaces = !d.bare && (order > 0 || (order == 0 && r.plus > 0))
	return replaces, replaces || order == 0
}

// effective returns the rule that applies, reduced to what is granted whatever the missing values are. ok is false if there is none.
func (v *resolution) effective() (r rule, ok bool) {
	if v.rule != nil {
		if r = *v.rule; r.granted.Has(Deny) {
			return r, true
		}
	}
	for i := range v.limits {
		d := &v.limits[i]
		if d.Capabilities.Has(Deny) {
			return rule{pattern: d.Path, granted: Deny}, true
		}
		if v.rule == nil {
			continue
		}
		if replaces, _ := d.effect(v.rule); replaces {
			r.granted &= d.Capabilities
			r.unscoped &= d.Capabilities
			if d.Own {
				r.unscoped = 0
			}
		}
	}
	return r, v.rule != nil
}

// check decides a request.
func (v *resolution) check(req *Request, need Capability) Decision {
	if len(v.limits) == 0 {
		return v.rule.check(req, need)
	}
	d := (*rule)(nil).check(req, need)
	if r, ok := v.effective(); ok {
		d = r.check(req, need)
	}
	for i := range v.limits {
		l := &v.limits[i]
		if !d.Allowed {
			if v.explains(l, d) {
				d.Gap = l.gap
				break
			}
		} else if _, restricts := l.effect(v.rule); restricts && l.restricts() {
			var c constraints
			c.add(l.Rule)
			if refusal, parameter := c.check(req); refusal != NotRefused {
				return Decision{Sudo: d.Sudo, Refusal: refusal, Parameter: parameter, Rule: l.Path, Gap: l.gap}
			}
		}
	}
	return d
}

// explains reports whether the missing value of a rule is a reason for a refusal.
func (v *resolution) explains(l *dropped, d Decision) bool {
	switch d.Refusal {
	case DeniedByRule:
		return l.Capabilities.Has(Deny) && l.Path == d.Rule
	case NoRule:
		return l.Capabilities&d.Missing != 0
	case NotGranted:
		replaces, merges := l.effect(v.rule)
		return (replaces && v.rule.granted&d.Missing&^l.Capabilities != 0) || (merges && l.Capabilities&d.Missing&^v.rule.granted != 0)
	}
	return false
}

// applying returns the effective rule for a path, nil if there is none.
func (a *ACL) applying(path string, list bool) *rule {
	if !a.Templated() {
		return a.find(path, list)
	}
	v := a.resolve(path, scopeOf(list))
	if r, ok := v.effective(); ok {
		return &r
	}
	return nil
}

func scopeOf(list bool) scope {
	if list {
		return forListing
	}
	return allPatterns
}
