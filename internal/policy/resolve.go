package policy

import (
	"iter"
	"strings"
)

// scope says which patterns can apply to a path.
type scope uint8

const (
	allPatterns   scope = iota
	forListing          // also those for the path without its slash
	onlyWildcards       // not the one that is literally the path
)

// resolution is what the rules of an ACL say about one path. The rules with templates are not collected in it, because any number of them
// can match: each step that needs them goes through them again.
type resolution struct {
	match // the rule that applies, of those that have all their values
	query

	// ignored is the grant of the highest rank, if it covers a deny and another grant applies instead. Its restrictions still hold.
	ignored match

	hasGaps           bool // some rule that lacks a value may match
	filledConstraints bool // some rule with a template that matches has constraints
}

// query is a path to resolve.
type query struct {
	path    string // without leading slashes; for listing, it ends in a slash
	in      scope
	folders folderBits
}

// withoutSlash returns the other spelling in which a folder to list is matched. For any other request it is the path.
func (q *query) withoutSlash() string {
	if q.in == forListing {
		return q.path[:len(q.path)-1]
	}
	return q.path
}

// filledRule is a rule with a template, and its pattern with the values of a login.
type filledRule struct {
	*templateRule
	pattern string
}

// incompleteRule is a rule that lacks a value, and would match a path with some value.
type incompleteRule struct {
	*templateRule
	gap  Gap
	rank rank // the highest rank that it could have

	// cannotApply means that this is a match of the path to list without its slash, and that the rule says nothing about listing.
	// It could still be merged with a rule that does.
	cannotApply bool
}

// resolve sets res to what the rules say about a path.
func (e *evaluation) resolve(res *resolution, path string, in scope) {
	path = strings.TrimLeft(path, "/")
	if in == forListing && !strings.HasSuffix(path, "/") {
		path += "/"
	}

	// The pattern that applies is the best one in each policy that has it, so one pass both finds and merges it.
	*res = resolution{query: query{path: path, in: in, folders: foldersOf(path)}}
	parts := e.parts
	for i := range parts {
		if parts[i].outline.mayMatch(&res.folders) {
			res.considerFrom(i, e.load(i).tree.find(path, in))
		}
	}

	// There is one exception. If the pattern matches a folder only without its slash, the policies in which it says nothing about listing
	// have passed over it.
	if in == forListing && res.found && !res.rule.glob {
		res.match = e.mergeLike(&res.rule)
	}

	if e.templated {
		e.rankTemplates(res)
	}
	if e.coverable {
		e.ignoreCoveringGrants(res)
	}
}

// candidates yields the rules with templates whose prefixes a path begins with, in the order of the policies.
func (e *evaluation) candidates(q *query) iter.Seq[*templateRule] {
	return func(yield func(*templateRule) bool) {
		for part := range e.parts {
			if o := &e.parts[part].outline; o.templated && o.mayMatch(&q.folders) && !e.load(part).templates.matching(q.path, yield) {
				return
			}
		}
	}
}

// fill inserts the login's values into a rule. ok is false if it lacks a value, or does not match the path.
func (e *evaluation) fill(t *templateRule, q *query) (f filledRule, hasGap, ok bool) {
	// The array keeps the usual case on the stack.
	var buf [256]byte
	pattern, gap := t.fill(buf[:0], &e.login)
	if gap.Reason != "" {
		return filledRule{}, true, false
	}

	isMatch := matchesPath(pattern, q.path) || (q.in == forListing && matchesPath(pattern, q.withoutSlash()))
	if !isMatch {
		return filledRule{}, false, false
	}
	return filledRule{t, string(pattern)}, false, true
}

// rankTemplates ranks the rules whose templates have values with the one in res, and merges those that have the best pattern.
func (e *evaluation) rankTemplates(res *resolution) {
	var best match
	passedOver := false
	for t := range e.candidates(&res.query) {
		f, hasGap, ok := e.fill(t, &res.query)
		res.hasGaps = res.hasGaps || hasGap
		if !ok {
			continue
		}

		res.filledConstraints = res.filledConstraints || f.constraints != nil
		if r := f.rule(); res.in.admits(&r, res.path) {
			best.consider(&r)
		} else {
			passedOver = true
		}
	}

	// As in resolve, rules that say nothing about listing have been passed over, but are merged with one that has their pattern.
	if best.found {
		if res.in == forListing && (!res.found || best.rule.precedes(&res.rule)) {
			res.match = e.mergeLike(&best.rule)
		}
		res.consider(&best.rule)
	}
	if !passedOver || !res.found {
		return
	}

	for t := range e.candidates(&res.query) {
		if f, _, ok := e.fill(t, &res.query); ok && f.pattern == res.rule.pattern {
			r := f.rule()
			res.consider(&r)
		}
	}
}

// rule returns the filled rule without its constraints.
func (f filledRule) rule() rule { return newRule(f.pattern, f.capabilities, f.own) }

// admits reports whether a rule can apply in this scope. The rule matches path, or for listing possibly only path without its slash.
func (in scope) admits(r *rule, path string) bool {
	switch in {
	case onlyWildcards:
		return !r.isExact()
	case forListing:
		return r.mentionsList() || matchesPath([]byte(r.pattern), path)
	default:
		return true
	}
}

// eachIncomplete calls visit for each rule with a gap that could match the path, and again if it could match the path without its slash.
func (e *evaluation) eachIncomplete(q *query, visit func(incompleteRule)) {
	var buf [256]byte
	for t := range e.candidates(q) {
		pattern, gap := t.fill(buf[:0], &e.login)
		if gap.Reason == "" {
			continue
		}

		if highest, ok := couldMatch(pattern, q.path, t.allow.Wildcards); ok {
			visit(incompleteRule{templateRule: t, gap: gap, rank: highest})
		}
		if q.in != forListing {
			continue
		}

		if highest, ok := couldMatch(pattern, q.withoutSlash(), t.allow.Wildcards); ok {
			mentionsList := t.capabilities.hasAny(List | Deny)
			visit(incompleteRule{templateRule: t, gap: gap, rank: highest, cannotApply: !mentionsList})
		}
	}
}

// mostSpecific chooses the rule that a refusal names: of those with the longest prefix, the first.
type mostSpecific struct {
	found        bool
	prefixLength int16
}

// takes reports whether a rule is the new choice.
func (m *mostSpecific) takes(inc *incompleteRule) bool {
	if m.found && inc.prefixLength <= m.prefixLength {
		return false
	}
	m.found, m.prefixLength = true, inc.prefixLength
	return true
}

// couldReplace reports whether, with some value, the rule could have taken the place of the rule that applies.
func (inc *incompleteRule) couldReplace(applying *rule) bool {
	if inc.cannotApply {
		return false
	}

	// Patterns of equal rank without a "+" are the same, and are merged. With a "+" they can differ, and either could have priority.
	order := inc.rank.compare(applying.rank())
	couldWinTie := order == 0 && applying.plusCount > 0
	return order > 0 || couldWinTie
}

// couldAffect reports whether, with some value, the rule could have replaced the rule that applies or been merged with it.
func (inc *incompleteRule) couldAffect(applying *rule) bool {
	couldMerge := inc.rank.compare(applying.rank()) == 0
	return couldMerge || inc.couldReplace(applying)
}

// reduce returns what the rule that applies grants whatever the missing values are. ok is false if there is no rule. restricted means that
// a rule that lacks a value could affect it with its constraints.
func (e *evaluation) reduce(res *resolution) (r rule, ok, restricted bool) {
	if !res.hasGaps || res.rule.granted.Has(Deny) {
		return res.rule, res.found, false
	}

	r = res.rule
	var deny mostSpecific
	var denied string
	e.eachIncomplete(&res.query, func(inc incompleteRule) {
		// A deny that lacks a value applies wherever it could match, whatever its rank.
		if inc.capabilities.Has(Deny) && deny.takes(&inc) {
			denied = inc.path
		}
		if !res.found {
			return
		}
		restricted = restricted || (inc.constraints != nil && inc.couldAffect(&res.rule))

		// A capability remains only if every rule that could have applied instead grants it too.
		if inc.couldReplace(&res.rule) {
			r.granted &= inc.capabilities
			r.unscoped &= inc.capabilities
			if inc.own {
				r.unscoped = 0
			}
		}
	})

	if deny.found {
		return rule{pattern: denied, granted: Deny}, true, false
	}
	return r, res.found, restricted
}

// check decides a request by what the rules say about its path.
func (e *evaluation) check(res *resolution, req *Request) Decision {
	if !res.hasGaps {
		return e.checkRule(&res.rule, res.found, res, req)
	}

	r, ok, restricted := e.reduce(res)
	decision := e.checkRule(&r, ok, res, req)
	switch {
	case !decision.Allowed:
		decision.Gap = e.gapBehind(res, decision)
	case restricted:
		decision = e.checkIncomplete(res, req, decision)
	}
	return decision
}

// checkRule decides a request by the capabilities of r, if it was found, and by the restrictions for the pattern in res.
func (e *evaluation) checkRule(r *rule, found bool, res *resolution, req *Request) Decision {
	if !found {
		r = nil
	}

	decision := r.check(req)
	for _, m := range [...]*match{&res.match, &res.ignored} {
		mayBeRestricted := m.found && (m.to > 0 || res.filledConstraints)
		if !decision.Allowed || !mayBeRestricted {
			continue
		}

		if refusal, parameter := e.checkRestrictions(m, res, req); refusal != NotRefused {
			return Decision{Sudo: decision.Sudo, Refusal: refusal, Parameter: parameter, Rule: m.rule.pattern}
		}
	}
	return decision
}

// checkIncomplete returns the decision for a request that the rule in res allows. It must also satisfy the restrictions of the rules that
// could have replaced that one, or been merged with it.
func (e *evaluation) checkIncomplete(res *resolution, req *Request, decision Decision) Decision {
	var refusing mostSpecific
	e.eachIncomplete(&res.query, func(inc incompleteRule) {
		if inc.constraints == nil || !inc.couldAffect(&res.rule) {
			return
		}

		alone := restrictions{loaded: inc.constraints}
		if refusal, parameter := alone.check(req); refusal != NotRefused && refusing.takes(&inc) {
			decision = Decision{Sudo: decision.Sudo, Refusal: refusal, Parameter: parameter, Rule: inc.path, Gap: inc.gap}
		}
	})
	return decision
}

// gapBehind returns a missing value that is a reason for a refusal, the zero Gap if there is none.
func (e *evaluation) gapBehind(res *resolution, refused Decision) (gap Gap) {
	var explaining mostSpecific
	e.eachIncomplete(&res.query, func(inc incompleteRule) {
		if res.explains(&inc, refused) && explaining.takes(&inc) {
			gap = inc.gap
		}
	})
	return gap
}

// explains reports whether the missing value of a rule is a reason for a refusal.
func (res *resolution) explains(inc *incompleteRule, refused Decision) bool {
	switch refused.Refusal {
	case DeniedByRule:
		return inc.capabilities.Has(Deny) && inc.path == refused.Rule

	case NoRule:
		return inc.capabilities.hasAny(refused.Missing)

	case NotGranted:
		onlyApplyingGrants := res.rule.granted &^ inc.capabilities
		onlyIncompleteGrants := inc.capabilities &^ res.rule.granted
		tookAway := inc.couldReplace(&res.rule) && onlyApplyingGrants.hasAny(refused.Missing)
		couldHaveGranted := inc.couldAffect(&res.rule) && onlyIncompleteGrants.hasAny(refused.Missing)
		return tookAway || couldHaveGranted

	default:
		return false
	}
}

// effectiveRule returns the rule that applies to a path, as reduce returns it. If there is none, it grants nothing.
func (e *evaluation) effectiveRule(path string, listing bool) rule {
	var res resolution
	e.resolve(&res, path, scopeOf(listing))
	r, _, _ := e.reduce(&res)
	if e.failed {
		return rule{}
	}
	return r
}

func scopeOf(listing bool) scope {
	if listing {
		return forListing
	}
	return allPatterns
}
