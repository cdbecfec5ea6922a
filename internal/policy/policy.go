package policy

import (
	"fmt"
	"strings"
	"time"
)

// Policy is a parsed policy. It is immutable after Parse, which leaves Allow to the caller.
type Policy struct {
	Name     string
	Rules    []Rule
	Warnings []string // valid rules that are probably mistakes, to be shown to the policy's author
	Allow    Allow    // what the values of its templates may contain

	root bool
}

// Rule is what a policy says about one path pattern.
type Rule struct {
	Path         string // the pattern as written, without leading slashes
	Line         int
	Capabilities Capability // only Deny if the rule denies
	Own          bool       // lease_scope = "own"
	MinWrap      time.Duration
	MaxWrap      time.Duration
	// Allowed and Denied contain the values of each parameter, by its name in lower case. No values means any value.
	// Required contains names in lower case.
	Allowed  map[string][]any
	Denied   map[string][]any
	Required []string

	template *template // nil if Path has none
}

// Parse parses a policy in HCL or JSON. The error names the problem and the line; callers prefix it with "failed to parse
// policy: ", as Vault does.
func Parse(name, text string) (*Policy, error) {
	items, err := parseText(text)
	if err != nil {
		return nil, err
	}
	p := &Policy{Name: name}
	for _, it := range items {
		switch it.key {
		case "path":
			err = p.addPaths(it.labels, it.value, it.line)
		case "name":
			_, err = it.value.text()
			if err == nil && it.labels != nil {
				err = fmt.Errorf(`expected name = "...", not a block, on line %d`, it.line)
			}
		default:
			err = unsupportedf(ErrUnknownRestriction, "invalid key %q on line %d%s", shorten(it.key), it.line,
				didYouMean(it.key, []string{"path", "name"}))
		}
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// addPaths adds the rules of one "path" item: `path "p" {...}`, or in JSON
// {"path": {"p": {...}, ...}}, or a list of such objects.
func (p *Policy) addPaths(labels []string, v value, line int) error {
	if len(labels) == 1 {
		fields, ok := v.is.([]item)
		if !ok {
			return fmt.Errorf("path %q: expected { ... }, not %s, on line %d", shorten(labels[0]), v.what(), v.line)
		}
		return p.addRule(labels[0], fields, line)
	}
	if labels != nil {
		return fmt.Errorf(`expected one path, as in path "secret/*" { ... }, on line %d`, line)
	}
	switch v := v.is.(type) {
	case []item:
		for _, it := range v {
			if it.labels != nil {
				return fmt.Errorf("path %q: expected one path on line %d", shorten(it.key), it.line)
			}
			if err := p.addPaths([]string{it.key}, it.value, it.line); err != nil {
				return err
			}
		}
		return nil
	case []value:
		for _, object := range v {
			if _, ok := object.is.([]item); !ok {
				return fmt.Errorf("expected { ... } in the list of paths, not %s, on line %d", object.what(), object.line)
			}
			if err := p.addPaths(nil, object, object.line); err != nil {
				return err
			}
		}
		return nil
	default:
		return fmt.Errorf(`expected a path, as in path "secret/*" { ... }, on line %d`, line)
	}
}

func (p *Policy) addRule(path string, fields []item, line int) error {
	r := Rule{Path: strings.TrimLeft(path, "/"), Line: line}
	if err := r.parsePath(path); err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, it := range fields {
		if seen[it.key] {
			return fmt.Errorf("path %q: %s is given twice, again on line %d", shorten(path), shorten(it.key), it.line)
		}
		seen[it.key] = true
		if err := r.set(it); err != nil {
			return fmt.Errorf("path %q: %w", shorten(path), err)
		}
	}
	if r.Capabilities.Has(Deny) {
		r.Capabilities = Deny
	}
	if r.MaxWrap != 0 && r.MaxWrap < r.MinWrap {
		return fmt.Errorf("path %q: max_wrapping_ttl cannot be less than min_wrapping_ttl on line %d", shorten(path), line)
	}
	p.Rules = append(p.Rules, r)
	p.warn(&r)
	return nil
}

// MaxPattern is the maximum length of a path pattern, in bytes: four times the maximum of a lease ID.
const MaxPattern = 2048

// parsePath reads the rule's template, and refuses patterns that would not mean what they seem to.
func (r *Rule) parsePath(path string) (err error) {
	if len(path) > MaxPattern {
		return fmt.Errorf("path %q: the pattern on line %d has %d bytes; at most %d are allowed", shorten(path), r.Line,
			len(path), MaxPattern)
	}
	if r.template, err = parseTemplate(r.Path, r.Line); err != nil {
		return fmt.Errorf("path %q: %w", shorten(path), err)
	}
	if strings.Contains(r.sample(), "+*") {
		return fmt.Errorf("path %q: invalid use of wildcards ('+*' is forbidden) on line %d", shorten(path), r.Line)
	}
	return nil
}

// sample returns the rule's pattern, with an example for each value of a template.
func (r *Rule) sample() string {
	if r.template == nil {
		return r.Path
	}
	return r.template.sample()
}

// warn adds a warning for patterns that Vault accepts too, but in which a wildcard is an ordinary character or reaches too far.
func (p *Policy) warn(r *Rule) {
	if r.template != nil && r.template.runsOn() && r.Capabilities != Deny {
		after := strings.TrimSuffix(r.template.literals[len(r.template.selectors)], "*")
		p.Warnings = append(p.Warnings, fmt.Sprintf("path %q on line %d: a login with the value \"a\" also reaches the paths of one "+
			"with %q; put a / between the template and the *", shorten(r.Path), r.Line, "a"+shorten(after)+"b"))
	}
	body, _ := strings.CutSuffix(r.sample(), "*")
	if strings.Contains(body, "*") {
		p.Warnings = append(p.Warnings, fmt.Sprintf("path %q on line %d: a * before the end matches only a literal *; "+
			"use + to match one segment", shorten(r.Path), r.Line))
	}
	for segment := range strings.SplitSeq(body, "/") {
		if segment != "+" && strings.Contains(segment, "+") {
			p.Warnings = append(p.Warnings, fmt.Sprintf("path %q on line %d: "+
				"a + that is not a whole segment matches only a literal +", shorten(r.Path), r.Line))
			return
		}
	}
}
