package policy

import (
	"maps"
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
	Accessor string          // of the identity's auth mount
	Path     string          // of that mount, such as "auth/kubernetes/"; "" if it is not in the namespace of the policies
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
func (a *ACL) Templated() bool { return a != nil && a.templates != nil }

// value returns what the login has for a selector, "" if nothing.
func (l *Login) value(s *selector) string {
	switch {
	case l.Identity == nil, s.mount.Path == "" && s.mount.Name != l.Accessor, s.mount.Path != "" && s.mount.Path != l.Path:
		return ""
	case s.key == "":
		return l.Identity.Name()
	}
	return l.Identity.Value(s.key)
}

// refuses returns why a value cannot be inserted, "" if it can.
func (allow Allow) refuses(value string) string {
	switch slash := strings.IndexByte(value, '/') >= 0; {
	case value == "":
		return "the token has no value"
	case !allow.Wildcards && (strings.IndexByte(value, '*') >= 0 || strings.IndexByte(value, '+') >= 0):
		return "the policy does not allow the * or + in the token's value"
	case slash && !allow.Slashes:
		return "the policy does not allow the / in the token's value"
	case slash && (value[0] == '/' || value[len(value)-1] == '/' || strings.Contains(value, "//")), !utf8.ValidString(value):
		return unusableValue
	}
	return ""
}

const unusableValue = "the token's value does not form a valid path"

// templateRule is a rule with a template, and what its policy allows in values.
type templateRule struct {
	*Rule
	allow Allow
}

// fill appends the rule's pattern for a login to buf. Each value that is missing or refused leaves a gap, and the first is returned.
func (t *templateRule) fill(buf []byte, login *Login) ([]byte, Gap) {
	pattern, gap := t.insert(buf, login, t.allow.refuses)
	if gap == (Gap{}) && (len(pattern) > MaxPattern || (t.allow.Wildcards && strings.Contains(string(pattern), "+*"))) {
		return t.insert(buf, login, func(string) string { return unusableValue })
	}
	return pattern, gap
}

func (t *templateRule) insert(buf []byte, login *Login, refuses func(string) string) (_ []byte, first Gap) {
	buf = append(buf, t.template.literals[0]...)
	for i := range t.template.selectors {
		s := &t.template.selectors[i]
		value := login.value(s)
		why := refuses(value)
		switch {
		case why == "":
			buf = append(buf, value...)
		case t.allow.Slashes || strings.Contains(value, "/"): // a deny also covers the path that the refused value would give
			buf = append(buf, wideGap)
		default:
			buf = append(buf, narrowGap)
		}
		if why != "" && first == (Gap{}) {
			first = Gap{Rule: t.Path, Selector: s.text, Reason: why}
		}
		buf = append(buf, t.template.literals[i+1]...)
	}
	return buf, first
}

// templateIndex finds the rules with templates that could match a path, by the text before their first selector or "+".
type templateIndex struct {
	prefixes prefixTable
	rules    [][]templateRule // for each entry of prefixes
	count    int
}

// newTemplateIndex returns nil if there are no rules.
func newTemplateIndex(rules []templateRule) *templateIndex {
	if len(rules) == 0 {
		return nil
	}
	byPrefix := map[string][]templateRule{}
	for _, t := range rules {
		prefix, _, _ := strings.Cut(t.template.literals[0], "+")
		byPrefix[prefix] = append(byPrefix[prefix], t)
	}
	x := &templateIndex{count: len(rules)}
	var entries []prefixEntry
	for _, prefix := range slices.Sorted(maps.Keys(byPrefix)) {
		entries, x.rules = append(entries, prefixEntry{prefix: prefix}), append(x.rules, byPrefix[prefix])
	}
	x.prefixes = newPrefixTable(entries)
	return x
}

// filled returns all rules with templates: those that have all their values, with these in place, and the others as written.
func (a *ACL) filled() (complete, incomplete []Rule) {
	for _, group := range a.templates.rules {
		for _, t := range group {
			pattern, gap := t.fill(nil, &a.login)
			r := *t.Rule
			r.template = nil
			if gap != (Gap{}) {
				incomplete = append(incomplete, r)
				continue
			}
			r.Path = string(pattern)
			complete = append(complete, r)
		}
	}
	return complete, incomplete
}

// copyOf returns a rule for a pattern that can be changed. It starts with what the rules without templates say about the pattern.
func (a *ACL) copyOf(pattern string) *rule {
	r, known := &rule{}, a.rules[pattern]
	if known == nil {
		r.setPattern(pattern)
		return r
	}
	*r = *known
	r.builtin = false
	if c := known.constraints; c != nil {
		r.constraints = &constraints{c.minWrap, c.maxWrap, maps.Clone(c.allowed), maps.Clone(c.denied), slices.Clone(c.required)}
	}
	return r
}
