package policy

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// Flaw is a rule that leaves access wider than its author means. A policy that has one is refused when it is written. Parse accepts it,
// because a stored policy must go on working.
type Flaw struct {
	Problem string // the rule with its line, and what is wrong with it
	Remedy  string
	Place   Place // the mount that shows the flaw; the zero value if the text alone does
}

// Err returns the refusal of a policy with the flaw.
func (f Flaw) Err() error { return lease.Unsafef("%s: %s", f.Problem, f.Remedy) }

// Place is where a path of a policy leads.
type Place struct {
	Namespace string   // the part of the path that names namespaces below the policy's own
	Mount     string   // the path of the mount in that namespace; "" if there is none
	Routes    []string // the paths of the mount's routes, such as "data/{path}"
}

// isVersioned reports whether the place is in a mount of versioned secrets.
func (p Place) isVersioned() bool { return slices.Contains(p.Routes, "data/{path}") }

// Flaws returns the flaws that the text of the policy shows by itself.
func (p *Policy) Flaws() []Flaw {
	flaws := p.deadRules(respellText)
	for i := range p.Rules {
		if r := &p.Rules[i]; r.template != nil && r.Capabilities != 0 && r.Capabilities != Deny && r.template.matchesLongerValues() {
			flaws = append(flaws, longerValuesFlaw(r))
		}
	}
	return flaws
}

// FlawsAt returns the further flaws that the existing mounts show. placeOf returns where a path leads.
func (p *Policy) FlawsAt(placeOf func(path string) Place) []Flaw {
	dead := p.deadRules(func(pattern string) respelling {
		if respellText(pattern).meant != "" {
			return respelling{}
		}
		return respellAt(pattern, placeOf)
	})
	return append(dead, p.outrankedDenies(placeOf)...)
}

// outrankedDenies returns the flaws of denies such as "kv/+/private/*", whose "+" stands for every route of a mount of versioned secrets,
// beside a grant such as "kv/data/*". That grant does not cover the deny and ranks higher, so the secrets that are meant stay open.
func (p *Policy) outrankedDenies(placeOf func(path string) Place) (flaws []Flaw) {
	rules := sync.OnceValue(p.maskedRules)
	for i := range p.Rules {
		r := &p.Rules[i]
		mount, secrets, hasPlus := strings.Cut(r.masked(), "/+/")
		if r.Capabilities != Deny || !hasPlus {
			continue
		}
		place := placeOf(mount + "/")
		if !place.isVersioned() || place.Namespace+place.Mount != mount+"/" {
			continue
		}

		for _, route := range []string{"/data/", "/metadata/"} {
			meant := newRule(mount+route+secrets, Deny, false)
			grant := rules().all.find(meant.body(), allPatterns)

			// A grant for exactly these secrets is a deliberate exception, and one that covers the deny is ignored.
			if !grant.grants() || grant.pattern == meant.pattern || !strings.HasPrefix(grant.pattern, mount+route) {
				continue
			}
			flaws = append(flaws, Flaw{
				Problem: fmt.Sprintf("%s denies nothing below %s, because %q takes precedence",
					r.describe(), route[1:], shorten(grant.pattern)),
				Remedy: fmt.Sprintf("deny %q too", meant.pattern),
				Place:  place,
			})
		}
	}
	return flaws
}

func longerValuesFlaw(r *Rule) Flaw {
	longerValue := "a" + shorten(r.template.separator()) + "b"
	return Flaw{
		Problem: fmt.Sprintf(`%s gives a login with the value "a" the paths of one with %q too`, r.describe(), longerValue),
		Remedy:  "put a / between the template and the *, or -- where names have no /, or write out the names",
	}
}

// describe returns how a message names the rule.
func (r *Rule) describe() string { return fmt.Sprintf("path %q on line %d", shorten(r.Path), r.Line) }

// respelling says why a pattern cannot match what its author means. It is the zero value if the pattern can.
type respelling struct {
	why   string
	meant string // the pattern that would
	other string // a second one that would; "" if there is none
	place Place
}

func (r respelling) remedy() string {
	if r.other == "" {
		return fmt.Sprintf("write %q", r.meant)
	}
	return fmt.Sprintf("write %q or %q", r.other, r.meant)
}

// deadRules returns the flaws of the rules that are meant to restrict and never match, unless the policy has the right spelling too.
func (p *Policy) deadRules(respell func(pattern string) respelling) (flaws []Flaw) {
	var others *maskedRules // made at the first need
	for i := range p.Rules {
		r := &p.Rules[i]
		denies := r.Capabilities == Deny
		if !denies && !r.limits() {
			continue
		}

		found := respell(r.masked())
		if found.meant == "" {
			continue
		}
		if others == nil {
			others = p.maskedRules()
		}

		var effect string
		switch {
		case denies && !others.deny(found.meant) && (found.other == "" || !others.deny(found.other)):
			effect = "denies nothing"
		case !denies && others.grantFreely(found.meant):
			effect = "restricts nothing"
		default:
			continue
		}

		problem := fmt.Sprintf("%s %s, because %s", r.describe(), effect, found.why)
		flaws = append(flaws, Flaw{Problem: problem, Remedy: found.remedy(), Place: found.place})
	}
	return flaws
}

// limits reports whether a rule that is no deny is evidently meant to take something from a wider one.
func (r *Rule) limits() bool { return r.Capabilities == 0 || r.Own || constraintsOf(r) != nil }

// masked returns the rule's pattern without the text of its selectors, which could be taken for wildcards, slashes or capitals.
func (r *Rule) masked() string {
	if r.template == nil {
		return r.Path
	}
	return strings.Join(r.template.literals, "{{…}}")
}

// maskedRules has the rules of a policy with masked patterns, to find what it says about the paths that a dead rule means.
type maskedRules struct{ denies, globDenies, all tree }

func (p *Policy) maskedRules() *maskedRules {
	var denies, globDenies, all merger
	for i := range p.Rules {
		from := &p.Rules[i]
		r := newRule(from.masked(), from.Capabilities, from.Own)
		r.constraints = constraintsOf(from)

		all.add(&r)
		if r.granted == Deny {
			denies.add(&r)
		}
		if r.granted == Deny && r.glob {
			globDenies.add(&r)
		}
	}
	return &maskedRules{newTree(denies.finish()), newTree(globDenies.finish()), newTree(all.finish())}
}

// deny reports whether a deny covers a pattern. A shorter prefix such as "*" does not count, since any grant below it takes precedence.
func (s *maskedRules) deny(pattern string) bool {
	meant, among := newRule(pattern, Deny, false), &s.denies
	if meant.glob {
		among = &s.globDenies
	}

	found := among.find(meant.body(), allPatterns)
	return found != nil && (found.pattern == pattern || found.plusCount > 0 || found.firstWildcard >= max(meant.firstWildcard, 1))
}

// grantFreely reports whether the rule that applies to the paths of a pattern grants something without restrictions.
func (s *maskedRules) grantFreely(pattern string) bool {
	meant := newRule(pattern, 0, false)
	found := s.all.find(meant.body(), allPatterns)
	return found.grants() && found.pattern != pattern && found.constraints == nil && found.unscoped != 0
}

var (
	// plusInName matches a "+" that is plausibly a character of a name, as in "ann+test", "c++" and "+4930".
	plusInName = lazy.Regexp(`[\pL\pN]\+[\pL\pN]|[\pL\pN]\+\+|\+\pN`)
	// wildcardDomain matches the name of a certificate such as "*.example.com", in which the "*" is meant literally.
	wildcardDomain = lazy.Regexp(`^\*(\.[\w-]+)+\.[a-z]{2,}$`)
	// namePrefix matches a pattern whose first wildcard ends a segment after other text, and before further segments.
	namePrefix = lazy.Regexp(`^([^*+]*[^*+/])[*+]/`)

	manySlashes  = lazy.Regexp(`//+`)
	policyByName = lazy.Regexp(`(?s)^(sys/policies/acl/|sys/policy/)(.*)`)
	// systemObject matches the path of a mount, a namespace, a prefix to revoke or the like with a final slash, as lists show them.
	systemObject = lazy.Regexp(
		`^(sys/(mounts|auth|audit|namespaces|policies/acl|policy|(leases/)?revoke-(prefix|force))|auth/token/(create|roles))/.+/$`)
)

// onlyLists is why a pattern with a final slash does not match the object that it names.
const onlyLists = "a final slash matches only a list"

// respellText finds what keeps a pattern from matching, whatever mounts there are. It corrects all of that, and names one cause.
func respellText(pattern string) (found respelling) {
	written := pattern
	correct := func(meant, why string) {
		if meant != pattern {
			pattern, found = meant, respelling{why: why, meant: meant}
		}
	}

	correct(strings.TrimSpace(pattern), "white space at its ends is part of the path")
	correct(manySlashes().ReplaceAllString(pattern, "/"), "no path has two slashes in a row")
	if systemObject().MatchString(pattern) {
		correct(strings.TrimSuffix(pattern, "/"), onlyLists)
	}
	if parts := policyByName().FindStringSubmatch(pattern); parts != nil {
		correct(parts[1]+strings.ToLower(parts[2]), "the names of policies are in lower case")
	}
	correct(withWholeWildcards(pattern, "*"), "a * is a wildcard only at the end, and + stands for one segment")
	correct(withWholeWildcards(pattern, "+"), "a + is a wildcard only as a whole segment")

	// For "team-*/key", the prefix "team-*" may be closer to what is meant than "+/key".
	if prefix := namePrefix().FindStringSubmatch(written); prefix != nil && found.meant != "" && found.meant != prefix[1]+"*" {
		found.other = prefix[1] + "*"
	}
	return found
}

// withWholeWildcards returns the closest pattern that has wildcards where one has the character wildcard as ordinary text.
func withWholeWildcards(pattern, wildcard string) string {
	body, glob := strings.CutSuffix(pattern, "*")
	segments := strings.Split(body, "/")
	for i, segment := range segments {
		at := strings.Index(segment, wildcard)
		isName := wildcardDomain().MatchString(segment) || (wildcard == "+" && plusInName().MatchString(segment))
		switch {
		case at < 0 || segment == "+" || isName:
		// The closing "*" cannot follow a "+", so it moves forward instead.
		case glob && i == len(segments)-1:
			segments[i] = segment[:at]
		default:
			segments[i] = "+"
		}
	}

	if glob {
		return strings.Join(segments, "/") + "*"
	}
	return strings.Join(segments, "/")
}

// respellAt finds what keeps a pattern from matching at the mount that it leads to. Any other path that a mount lacks may be one of Vault.
func respellAt(pattern string, placeOf func(path string) Place) respelling {
	place := placeOf(strings.TrimSuffix(pattern, "*"))
	if rest, ok := strings.CutPrefix(pattern, "v1/"); ok && place.Namespace+place.Mount == "" {
		if below := placeOf(strings.TrimSuffix(rest, "*")); below.Mount != "" || strings.HasPrefix(rest, "sys/") {
			return respelling{why: "a rule has the path after /v1/", meant: rest, place: below}
		}
	}

	prefix := place.Namespace + place.Mount
	inMount, ok := strings.CutPrefix(pattern, prefix)
	versioned := place.isVersioned()

	var why string
	switch {
	case systemObject().MatchString(strings.TrimPrefix(pattern, place.Namespace)):
		return respelling{why: onlyLists, meant: strings.TrimSuffix(pattern, "/"), place: place}
	case place.Mount == "" || !ok || inMount == "":
		return respelling{}
	case lease.FoldsNames(place.Mount) && inMount != strings.ToLower(inMount):
		why, inMount = "the names of roles and users are in lower case", strings.ToLower(inMount)
	case versioned && !beginsLikeARoute(inMount, place.Routes):
		why, inMount = "the secrets of "+prefix+" are below data/, and their lists below metadata/", "data/"+inMount
	case versioned && strings.HasPrefix(inMount, "data/") && strings.HasSuffix(inMount, "/"):
		why = "it matches only the folder, and none of its secrets"
	case withOtherNumber(inMount, place.Routes) != inMount:
		why, inMount = "the mount has no such path", withOtherNumber(inMount, place.Routes)
	case namesObjectAsFolder(inMount, place.Routes):
		return respelling{why: onlyLists, meant: strings.TrimSuffix(pattern, "/"), place: place}
	default:
		return respelling{}
	}

	if versioned && strings.HasSuffix(inMount, "/") {
		inMount += "*"
	}
	return respelling{why: why, meant: prefix + inMount, place: place}
}

// withOtherNumber corrects the first segment of a pattern within a mount, if the routes have it only in the plural or in the singular, as
// with "cred/app". Otherwise it returns the pattern.
func withOtherNumber(pattern string, routes []string) string {
	hasFolder := func(name string) bool {
		return slices.ContainsFunc(routes, func(route string) bool { return strings.HasPrefix(route+"/", name+"/") })
	}

	first, rest, goesOn := strings.Cut(pattern, "/")
	for _, other := range []string{first + "s", strings.TrimSuffix(first, "s")} {
		if goesOn && !hasFolder(first) && hasFolder(other) {
			return other + "/" + rest
		}
	}
	return pattern
}

// namesObjectAsFolder reports whether a pattern within a mount is that of a role, a user or the like, with a final slash. Only the routes
// that end in "{path}" have folders.
func namesObjectAsFolder(pattern string, routes []string) bool {
	return slices.ContainsFunc(routes, func(route string) bool {
		folder, placeholder, _ := strings.Cut(route, "/{")
		name, inFolder := strings.CutPrefix(pattern, folder+"/")
		return strings.HasSuffix(placeholder, "name}") && inFolder && strings.HasSuffix(name, "/") && strings.Count(name, "/") == 1
	})
}

// beginsLikeARoute reports whether the first segment of a pattern within a mount of versioned secrets fits one of the routes.
func beginsLikeARoute(pattern string, routes []string) bool {
	body, glob := strings.CutSuffix(pattern, "*")
	first, _, goesOn := strings.Cut(body, "/")

	// Only OpenBao has the second.
	if first == "+" || first == "detailed-metadata" {
		return true
	}

	return slices.ContainsFunc(routes, func(route string) bool {
		segment, _, hasMore := strings.Cut(route, "/")
		if glob && !goesOn {
			return strings.HasPrefix(segment, first)
		}
		return segment == first && (hasMore || !goesOn)
	})
}
