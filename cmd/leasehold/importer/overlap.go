package importer

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/policy"
)

// rootedRule is a rule that can be compared with others whose paths begin at the same root. For rules of different namespaces, that is the
// top of the import.
type rootedRule struct {
	policy.Rule
	steps   []step // its pattern, in the form in which patterns are compared
	slashes bool   // the values of its templates may contain slashes
}

// step is a part of a pattern: one character, or any number of them.
type step struct {
	char        byte // the character that it matches; 0 for any
	many, slash bool // many: it matches any number of characters, or none; slash: "any" includes the slash
	lower       bool // "any" excludes capitals
}

// unusual is the character that a sample path has wherever any would do. Rules hardly ever contain it.
const unusual = '~'

// literalTemplate matches a template after parseLiterally.
var literalTemplate = lazy.Regexp(`<identity\.[^<>]*>`)

// asWritten undoes parseLiterally in a pattern.
func asWritten(pattern string) string {
	return literalTemplate().ReplaceAllStringFunc(pattern, func(t string) string { return "{{" + t[1:len(t)-1] + "}}" })
}

// rootRules returns the rules of a policy with the path of a namespace before their patterns. slashes says whether the values of templates
// may contain slashes. p may be nil.
func rootRules(namespace string, p *policy.Policy, slashes bool) (rules []rootedRule) {
	if p == nil {
		return nil
	}
	for _, r := range p.Rules {
		r.Path = namespace + r.Path
		rules = append(rules, rootedRule{r, stepsOf(r.Path, slashes), slashes})
	}
	return rules
}

// rooted returns the rules that the policy has at the old server; none if they are not known.
func (acl *aclPolicy) rooted() []rootedRule {
	return rootRules(acl.namespace, acl.rules, acl.allowsSlashes())
}

// allowsSlashes reports whether the old server's policy allows slashes in the values of its templates.
func (acl *aclPolicy) allowsSlashes() bool { return acl.item != nil && acl.item.old.has(slashesField) }

// stepsOf converts a pattern, after parseLiterally, into steps. slashes says whether the values of templates may contain slashes.
func stepsOf(pattern string, slashes bool) (steps []step) {
	// Each template is replaced by a zero byte. Like a + that is a whole segment, it matches one or more characters.
	body, glob := strings.CutSuffix(literalTemplate().ReplaceAllString(pattern, "\x00"), "*")
	for i := range len(body) {
		switch c := body[i]; {
		case c == 0:
			steps = append(steps, step{}, step{many: true, slash: slashes})
		case c == '+' && (i == 0 || body[i-1] == '/') && (i+1 == len(body) || body[i+1] == '/'):
			steps = append(steps, step{}, step{many: true})
		default:
			steps = append(steps, step{char: c})
		}
	}

	// A * at the end matches anything, or nothing.
	if glob {
		steps = append(steps, step{many: true, slash: true})
	}
	return steps
}

// takes reports whether the step matches the character c.
func (s step) takes(c byte) bool {
	return s.char == c || (s.char == 0 && (s.slash || c != '/') && (!s.lower || c < 'A' || c > 'Z'))
}

// literalSteps returns the steps that match exactly a text.
func literalSteps(text string) (steps []step) {
	for i := range len(text) {
		steps = append(steps, step{char: text[i]})
	}
	return steps
}

// startingWith returns a rule for all paths with a prefix.
func startingWith(prefix string) rootedRule {
	return rootedRule{steps: append(literalSteps(prefix), step{many: true, slash: true})}
}

// meets reports whether two rules match a common path, with some values in their templates.
func (r rootedRule) meets(other rootedRule) bool { return commonPaths(r, other) != nil }

// witnesses returns up to two paths that both rules match, and nil if there is none: a short one, and the most general one. That has an
// unusual character wherever both leave a choice, so a third rule matches it only if it matches all their common paths with as many
// segments.
func witnesses(a, b rootedRule) []string {
	shortest, exists := commonPath(a, b, false)
	if !exists {
		return nil
	}
	general, _ := commonPath(a, b, true)
	return slices.Compact([]string{shortest, general})
}

// commonPath returns a path that both rules match with some values in their templates: a short one, or with general the most general one.
func commonPath(a, b rootedRule, general bool) (path string, exists bool) {
	// follow looks for a text that takes both patterns from their steps i and j to their ends. It tries each pair of steps only once.
	tried := map[[2]int]bool{}
	var follow func(i, j int, sofar []byte) bool
	follow = func(i, j int, sofar []byte) bool {
		if tried[[2]int{i, j}] {
			return false
		}
		tried[[2]int{i, j}] = true

		// Where both patterns take any text, the general path gets one unusual character.
		moreA, moreB := i < len(a.steps), j < len(b.steps)
		if general && moreA && moreB && a.steps[i].many && b.steps[j].many && !bytes.HasSuffix(sofar, []byte{unusual}) {
			sofar = append(sofar, unusual)
		}

		// A step for any number of characters may also match none.
		if (moreA && a.steps[i].many && follow(i+1, j, sofar)) || (moreB && b.steps[j].many && follow(i, j+1, sofar)) {
			return true
		}
		if !moreA || !moreB {
			path = string(sofar)
			return !moreA && !moreB
		}

		// Both steps must take the next character. A step that repeats stays the current one.
		s, t := a.steps[i], b.steps[j]
		c := cmp.Or(s.char, t.char, unusual)
		if !s.many {
			i++
		}
		if !t.many {
			j++
		}
		return s.takes(c) && t.takes(c) && follow(i, j, append(sofar, c))
	}

	if !follow(0, 0, nil) {
		return "", false
	}

	// Two globs also meet after their common prefix, where a rule for exactly that prefix cannot hide them.
	if !general && a.isGlob() && b.isGlob() {
		path += string(unusual)
	}
	return path, true
}

// forms returns the rule, and if it ends in a +, the rule with an empty last segment: such a + also matches the folder itself.
func (r rootedRule) forms() []rootedRule {
	if !strings.HasSuffix(r.Path, "/+") {
		return []rootedRule{r}
	}

	// The + is the last two steps of the pattern.
	folder := r
	folder.steps = r.steps[:len(r.steps)-2]
	return []rootedRule{r, folder}
}

// commonPaths returns the witnesses for each form of two rules.
func commonPaths(a, b rootedRule) (paths []string) {
	for _, a := range a.forms() {
		for _, b := range b.forms() {
			paths = append(paths, witnesses(a, b)...)
		}
	}
	return paths
}

// deeper returns paths below one that a glob matches, each a segment longer than the last. They go down far enough that no rule with + can
// override the glob in all of them.
func deeper(path string, rules []rootedRule) (paths []string) {
	depth := 0
	for _, r := range rules {
		depth = max(depth, strings.Count(r.Path, "+"))
	}
	for range depth {
		path += "/" + string(unusual)
		paths = append(paths, path)
	}
	return paths
}

// isGlob reports whether the pattern ends in a *.
func (r rootedRule) isGlob() bool { return strings.HasSuffix(r.Path, "*") }

// isExact reports whether the pattern matches only one path, because it has no wildcard and no template.
func (r rootedRule) isExact() bool { return !strings.ContainsAny(r.Path, "*+<") }

// contains reports whether it is certain that r matches every path that another rule does.
func (r rootedRule) contains(other rootedRule) bool {
	prefix, glob := strings.CutSuffix(r.Path, "*")

	// A template may have no value, and its rule then grants nothing.
	if literalTemplate().MatchString(prefix) {
		return false
	}
	return r.Path == other.Path || (glob && !strings.Contains(prefix, "+") && strings.HasPrefix(other.Path, prefix))
}

// mayLimit reports whether r could allow less than another rule at a path that both match, whichever of them ranks higher.
func (r rootedRule) mayLimit(other rootedRule) bool {
	// Nothing can be lost if the other rule denies, or if r grants all that the other does and has no conditions.
	if other.Capabilities.Has(policy.Deny) || (!restricts(r.Rule) && other.Capabilities&^r.Capabilities == 0) {
		return false
	}
	if r.meets(other) {
		return true
	}

	// A LIST can also be decided by a rule that matches the folder without its final slash.
	return other.Capabilities.Has(policy.List) && len(folderPaths(r, other))+len(folderPaths(other, r)) > 0
}

// filledFor returns the rule's pattern with values in its templates that make it match a path, or unchanged if there are no such values.
// longest asks for the longest values, with which the rule ranks highest, and not the shortest.
func (r rootedRule) filledFor(path string, longest bool) string {
	if !literalTemplate().MatchString(r.Path) {
		return r.Path
	}

	// The values are found with a regular expression for the pattern, which has a group for each template.
	value := "[^/]+"
	if r.slashes {
		value = ".+"
	}
	if !longest {
		value += "?"
	}

	body, glob := strings.CutSuffix(literalTemplate().ReplaceAllString(r.Path, "\x00"), "*")
	segments := strings.Split(body, "/")
	for i, segment := range segments {
		segments[i] = "[^/]*"
		if segment != "+" {
			segments[i] = strings.ReplaceAll(regexp.QuoteMeta(segment), "\x00", "("+value+")")
		}
	}
	form := "(?s)^" + strings.Join(segments, "/")
	if !glob {
		form += "$"
	}

	compiled, err := regexp.Compile(form)
	if err != nil {
		return r.Path
	}
	found := compiled.FindStringSubmatch(path)
	if found == nil {
		return r.Path
	}

	// The groups follow the whole match, in the order of the templates.
	return literalTemplate().ReplaceAllStringFunc(r.Path, func(string) string {
		found = found[1:]
		return found[0]
	})
}

// meeting is a path at which a rule could override a wider one.
type meeting struct {
	path   string
	filled map[string]string // the two patterns with their values, by the patterns as written
}

// meetings returns the paths at which r meets one of others, for some values of their templates. beside are further rules that may override
// r at some of these paths.
func (r rootedRule) meetings(others, beside []rootedRule) (all []meeting) {
	for _, other := range others {
		paths := commonPaths(r, other)
		if paths != nil && r.isGlob() && other.isGlob() {
			paths = append(paths, deeper(paths[len(paths)-1], slices.Concat(others, beside))...)
		}

		// r gets the longest values and the other rule the shortest, which is when r is most likely to rank higher.
		for _, path := range paths {
			m := meeting{path, map[string]string{other.Path: other.filledFor(path, false)}}
			m.filled[r.Path] = r.filledFor(path, true)
			all = append(all, m)
		}
	}
	return all
}

// pattern returns the path of a rule with the values of the meeting.
func (m meeting) pattern(r rootedRule) string { return cmp.Or(m.filled[r.Path], r.Path) }

// capabilities returns what the rules with a pattern grant together. If one of them denies, that is all.
func (m meeting) capabilities(rules []rootedRule, pattern string) (all policy.Capability) {
	for _, r := range rules {
		if m.pattern(r) == pattern {
			all |= r.Capabilities
		}
	}
	if all.Has(policy.Deny) {
		return policy.Deny
	}
	return all
}

// acl returns what rules allow to a login with the values of the meeting.
func (m meeting) acl(rules ...[]rootedRule) *policy.ACL {
	p := &policy.Policy{}
	for _, r := range slices.Concat(rules...) {
		r.Path = m.pattern(r)
		p.Rules = append(p.Rules, r.Rule)
	}
	return policy.NewACL(p)
}
