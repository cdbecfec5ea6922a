package policy

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/leasehold/leasehold/internal/lease"
)

// Allow says which special characters the values of a policy's templates may contain. They then act as in any pattern.
type Allow struct {
	Slashes   bool // "/"
	Wildcards bool // "*" and "+"
}

// Login provides the values of templates.
type Login struct {
	Identity *lease.Identity // nil: all values are missing
	Accessor string          // the accessor of the identity's auth mount
	Path     string          // the path of that mount, such as "auth/kubernetes/"; "" if it is not in the namespace of the policies
}

// For returns the ACL of a token that has these policies and descends from a login. It is cheap: values are inserted when a
// request is checked, and only into the rules that could match it. Without For, all values are missing.
func (a *ACL) For(login Login) *ACL {
	if !a.Templated() {
		return a
	}
	bound := *a
	bound.login = login
	return &bound
}

// Templated reports whether decisions depend on the login.
func (a *ACL) Templated() bool { return a != nil && a.templated }

// value returns what the login has for a selector, "" if nothing.
func (l *Login) value(s *selector) string {
	if l.Identity == nil || !l.isFrom(s.mount) {
		return ""
	}
	if s.key == "" {
		return l.Identity.Name()
	}
	return l.Identity.Value(s.key)
}

// isFrom reports whether the login was made at an auth mount, which a template names either by its accessor or by its path.
func (l *Login) isFrom(mount AuthMount) bool {
	namedByAccessor := mount.Path == ""
	if namedByAccessor {
		return mount.Name == l.Accessor
	}
	return mount.Path == l.Path
}

// refusal returns why a value cannot be inserted, "" if it can.
func (allow Allow) refusal(value string) string {
	if value == "" {
		return "the token has no value"
	}

	hasWildcard := strings.Contains(value, "*") || strings.Contains(value, "+")
	if hasWildcard && !allow.Wildcards {
		return "the policy does not allow the * or + in the token's value"
	}

	hasSlash := strings.Contains(value, "/")
	if hasSlash && !allow.Slashes {
		return "the policy does not allow the / in the token's value"
	}
	if hasSlash && hasEmptySegment(value) {
		return unusableValue
	}

	if !utf8.ValidString(value) {
		return unusableValue
	}
	return ""
}

func hasEmptySegment(value string) bool {
	return strings.HasPrefix(value, "/") || strings.HasSuffix(value, "/") || strings.Contains(value, "//")
}

const unusableValue = "the token's value does not form a valid path"

// templateRule is a rule with a template, and what its policy allows in values.
type templateRule struct {
	path         string // the pattern as written
	template     *template
	constraints  *constraints // nil if there are none
	capabilities Capability
	own          bool // lease_scope = "own"
	allow        Allow
	prefixLength int16 // the length of the text before its first selector or "+"
}

func newTemplateRule(r *Rule, allow Allow) templateRule {
	prefix, _, _ := strings.Cut(r.template.literals[0], "+")
	return templateRule{
		path: r.Path, template: r.template, constraints: constraintsOf(r), capabilities: r.Capabilities, own: r.Own, allow: allow,
		prefixLength: int16(len(prefix)),
	}
}

// prefix returns the text that every path of the rule begins with.
func (t *templateRule) prefix() string { return t.template.literals[0][:t.prefixLength] }

// fill appends the rule's pattern for a login to buf. Each value that is missing or refused leaves a gap, and the first is returned.
func (t *templateRule) fill(buf []byte, login *Login) ([]byte, Gap) {
	pattern, gap := t.insert(buf, login, t.allow.refusal)
	if gap != (Gap{}) {
		return pattern, gap
	}

	// Values that are acceptable one by one can still make a pattern that Parse would refuse. Then they all count as missing.
	if t.isInvalidPattern(pattern) {
		refuseAll := func(string) string { return unusableValue }
		return t.insert(buf, login, refuseAll)
	}
	return pattern, Gap{}
}

// isInvalidPattern reports whether the inserted values have made the rule's pattern too long, or have put a "+*" into it.
func (t *templateRule) isInvalidPattern(pattern []byte) bool {
	if len(pattern) > MaxPattern {
		return true
	}
	return t.allow.Wildcards && strings.Contains(string(pattern), "+*")
}

// insert is fill with a function that returns why a value is refused, "" if it is not.
func (t *templateRule) insert(buf []byte, login *Login, refusal func(value string) string) ([]byte, Gap) {
	var firstGap Gap
	buf = append(buf, t.template.literals[0]...)
	for i := range t.template.selectors {
		s := &t.template.selectors[i]
		value := login.value(s)
		reason := refusal(value)
		if isLast := i == len(t.template.selectors)-1; isLast && reason == "" && t.isAmbiguous(value) {
			reason = "the -- after the template does not separate the token's value"
		}

		if reason == "" {
			buf = append(buf, value...)
		} else {
			buf = append(buf, t.gapFor(value))
			if firstGap == (Gap{}) {
				firstGap = Gap{Rule: t.path, Selector: s.text, Reason: reason}
			}
		}
		buf = append(buf, t.template.literals[i+1]...)
	}
	return buf, firstGap
}

// isAmbiguous reports whether the rule's last value would give it paths of a shorter value, as "a--b" has those of "a" in "{{…}}--*".
func (t *templateRule) isAmbiguous(value string) bool {
	hasSeparator := strings.Contains(value, doubleDash) || strings.HasSuffix(value, "-")
	return hasSeparator && t.capabilities != Deny && t.template.endsInDoubleDash()
}

// gapFor returns the byte that stands for a value that is missing or refused.
func (t *templateRule) gapFor(value string) byte {
	// Even if the policy allows no slashes, a deny must cover the path that the refused value would give.
	if t.allow.Slashes || strings.Contains(value, "/") {
		return wideGap
	}
	return narrowGap
}

// templateIndex finds the rules with templates that could match a path, by their prefixes.
type templateIndex struct {
	rules  []templateRule  // sorted by prefix, and otherwise in the order of the text
	groups []templateGroup // sorted by prefix
}

// templateGroup is the rules that have one prefix.
type templateGroup struct {
	prefix   string
	from, to int32 // its rules in templateIndex.rules
	shorter  int32 // the group with the longest other prefix that this one begins with; -1 if there is none
}

// newTemplateIndex returns nil if there are no rules.
func newTemplateIndex(rules []templateRule) *templateIndex {
	if len(rules) == 0 {
		return nil
	}

	index := &templateIndex{rules: slices.Clone(rules)}
	slices.SortStableFunc(index.rules, func(a, b templateRule) int { return cmp.Compare(a.prefix(), b.prefix()) })

	for i := range int32(len(rules)) {
		prefix := index.rules[i].prefix()
		last := int32(len(index.groups)) - 1
		if last >= 0 && index.groups[last].prefix == prefix {
			index.groups[last].to++
			continue
		}
		index.groups = append(index.groups, templateGroup{prefix: prefix, from: i, to: i + 1, shorter: index.prefixFrom(last, prefix)})
	}
	return index
}

// longest returns the group with the longest prefix of a path, -1 if there is none.
func (index *templateIndex) longest(path string) int32 {
	byPrefix := func(g templateGroup, path string) int { return cmp.Compare(g.prefix, path) }
	last, found := slices.BinarySearchFunc(index.groups, path, byPrefix)
	if !found {
		last--
	}
	return index.prefixFrom(int32(last), path)
}

// prefixFrom returns the group with the longest prefix of s, -1 if there is none. last is the last group that does not sort after s.
func (index *templateIndex) prefixFrom(last int32, s string) int32 {
	// All groups between the longest prefix of s and s itself, in byte order, begin with that prefix. So the result is last, or a prefix
	// of it.
	for last >= 0 && !strings.HasPrefix(s, index.groups[last].prefix) {
		last = index.groups[last].shorter
	}
	return last
}

// matching calls yield for the rules whose prefixes a path begins with, the longest first. It returns false once yield has. The index may
// be nil.
func (index *templateIndex) matching(path string, yield func(*templateRule) bool) bool {
	if index == nil {
		return true
	}

	for group := index.longest(path); group >= 0; group = index.groups[group].shorter {
		for i := index.groups[group].from; i < index.groups[group].to; i++ {
			if !yield(&index.rules[i]) {
				return false
			}
		}
	}
	return true
}

// all returns the rules of the index, which may be nil.
func (index *templateIndex) all() []templateRule {
	if index == nil {
		return nil
	}
	return index.rules
}

// allTemplates yields the rules with templates of all policies. Their patterns have the login's values, or are "" if one is missing.
func (e *evaluation) allTemplates(yield func(filledRule) bool) {
	for part := range e.parts {
		if !e.parts[part].outline.templated {
			continue
		}

		rules := e.load(part).templates.all()
		for i := range rules {
			if !yield(rules[i].filled(&e.login)) {
				return
			}
		}
	}
}

// filled returns the rule with the values of a login. Its pattern is "" if one is missing.
func (t *templateRule) filled(login *Login) filledRule {
	var buf [256]byte
	pattern, gap := t.fill(buf[:0], login)
	if gap != (Gap{}) {
		return filledRule{templateRule: t}
	}
	return filledRule{t, string(pattern)}
}
