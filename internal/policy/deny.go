package policy

import "slices"

// By rank alone, "secret/*" would take precedence over a deny for "secret/+/private/*" on every path of that deny. So where a deny matches,
// the grants that cover all of its paths are ignored.
//
// That seldom needs any work. A grant that covers a deny cannot have its first wildcard later than the deny, so it outranks the deny only
// if both have it at the same position, both end in "*", and the deny has a "+". Every rule that ranks between the two also ends in "*"
// and has its first wildcard there.

// maxDenies is with how many denies a grant is compared. If more match a path and the highest grant covers one, the path is denied. That
// keeps the work of a check proportional to the size of the policies.
const maxDenies = 16

// ByRankAlone returns the ACL as Vault would apply it to a deny: the rule of the highest rank decides, even if it covers the deny.
func (a *ACL) ByRankAlone() *ACL {
	ranked := *a
	ranked.coverable = false
	return &ranked
}

// isCoverable reports whether the rule is a deny that a grant could both cover and outrank.
func (r *rule) isCoverable() bool { return r.granted.Has(Deny) && r.glob && r.plusCount > 0 }

// covers reports whether r, which ends in "*", matches every path that another rule does. A "+" of the other rule is a segment that only a
// wildcard matches, so its pattern can stand for all of its paths.
func (r *rule) covers(other *rule) bool { return matchesPath([]byte(r.pattern), other.body()) }

// ignoreCoveringGrants replaces the grant in res, if it covers a deny that matches, by the highest rule that covers none.
func (e *evaluation) ignoreCoveringGrants(res *resolution) {
	highest := &res.rule
	if !res.found || !highest.glob || highest.granted.Has(Deny) {
		return
	}

	// The array keeps the denies on the stack. It has room for one more, which shows that there are too many.
	var buf [maxDenies + 1]rule
	denies := buf[:0]
	var covered match
	e.eachRival(res, true, func(_ int, r rule) {
		if !r.isCoverable() {
			return
		}
		if highest.covers(&r) {
			covered.consider(&r)
		}

		isNew := !slices.ContainsFunc(denies, func(d rule) bool { return d.pattern == r.pattern })
		if isNew && len(denies) <= maxDenies {
			denies = denies[:len(denies)+1]
			buf[len(denies)-1] = r
		}
	})
	if !covered.found {
		return
	}

	rest := covered
	if len(denies) <= maxDenies {
		e.eachRival(res, false, func(part int, r rule) {
			coversDeny := func(d rule) bool { return r.covers(&d) }
			if !rest.rule.precedes(&r) && (r.granted.Has(Deny) || !slices.ContainsFunc(denies, coversDeny)) {
				rest.considerRival(part, &r)
			}
		})
	}

	// Another grant can take the place of the ignored one. It allows no more than that did, or adding a deny would add rights.
	if !rest.rule.granted.Has(Deny) {
		rest.rule.granted &= highest.granted
		rest.rule.unscoped &= highest.unscoped
		res.ignored = res.match
	}
	res.match = rest
}

// noPart stands for the part of a rule with a template, whose constraints are not found by its part.
const noPart = -1

// considerRival is considerFrom for a rule that eachRival visits.
func (m *match) considerRival(part int, r *rule) {
	if part == noPart {
		m.consider(r)
	} else {
		m.considerFrom(part, r)
	}
}

// eachRival calls visit for the rules that match the path of res, end in "*", and have their first wildcard where the rule of res has it.
// Those with templates come last. onlyCoverable skips the policies without a deny that isCoverable.
func (e *evaluation) eachRival(res *resolution, onlyCoverable bool, visit func(part int, r rule)) {
	at := res.rule.firstWildcard
	for part := range e.parts {
		o := &e.parts[part].outline
		if (onlyCoverable && !o.coverable) || !o.mayMatch(&res.folders) {
			continue
		}

		if t := &e.load(part).tree; len(t.nodes) > 0 {
			t.eachGlob(&t.nodes[0], res.path, func(r *rule) {
				if r.firstWildcard == at {
					visit(part, *r)
				}
			})
		}
	}

	if !e.templated {
		return
	}
	for t := range e.candidates(&res.query) {
		if onlyCoverable && t.capabilities != Deny {
			continue
		}
		if f, _, ok := e.fill(t, &res.query); ok {
			if r := f.rule(); r.glob && r.firstWildcard == at {
				visit(noPart, r)
			}
		}
	}
}

// eachGlob calls visit for the rules in the subtree of a node that end in "*" and match a path. rest is the part of the path that the nodes
// above have not matched.
func (t *tree) eachGlob(n *node, rest string, visit func(*rule)) {
	for _, c := range []byte(t.label(n)) {
		switch {
		case c == plusByte:
			rest = rest[segmentEnd(rest, 0):]
		case rest != "" && rest[0] == c:
			rest = rest[1:]
		default:
			return
		}
	}

	if n.glob != noRule {
		visit(&t.rules[n.glob])
	}

	children := t.childrenOf(n)
	for i := range children {
		child := &children[i]
		if child.first == plusByte || (rest != "" && child.first == rest[0]) {
			t.eachGlob(child, rest, visit)
		}
	}
}
