package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/duration"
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

	template         *template // nil if Path has none
	extendedDuration bool      // MinWrap or MaxWrap was written in a form for which duration.IsBasic is false
}

// Parse parses a policy in HCL or JSON. The error names the problem, and usually the line. The API prefixes the error with "failed to parse
// policy: ", as Vault does.
func Parse(name, text string) (*Policy, error) {
	items, err := parseText(text)
	if err != nil {
		return nil, err
	}

	p := &Policy{Name: name}
	for _, it := range items {
		if err := p.addItem(it); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// HasBasicDurations reports whether all durations of the policy have a form that members below feature.DurationForms can read.
func (p *Policy) HasBasicDurations() bool {
	return !slices.ContainsFunc(p.Rules, func(r Rule) bool {
		return r.extendedDuration || hasOddDays(r.Allowed) || hasOddDays(r.Denied)
	})
}

// hasOddDays reports whether a value in a rule's parameters is a duration that an older member would compare as mere text.
func hasOddDays(parameters map[string][]any) bool {
	for _, values := range parameters {
		for _, value := range values {
			if text, ok := value.(string); ok && duration.HasOddDays(text) {
				return true
			}
		}
	}
	return false
}

// addItem applies one item of the top level of a policy.
func (p *Policy) addItem(it item) error {
	switch it.key {
	case "path":
		return p.addPaths(it)
	case "name":
		return checkName(it)
	default:
		hint := didYouMean(it.key, []string{"path", "name"})
		return unsupportedf(ErrUnknownRestriction, "invalid key %q on line %d%s", shorten(it.key), it.line, hint)
	}
}

// checkName checks the form of a "name" item. Its value is not used: a policy has the name that is passed to Parse.
func checkName(it item) error {
	if _, err := it.value.text(); err != nil {
		return err
	}
	if it.labels != nil {
		return fmt.Errorf(`expected name = "...", not a block, on line %d`, it.line)
	}
	return nil
}

// addPaths adds the rules of one "path" item: `path "p" {...}`, or in JSON {"path": {"p": {...}, ...}}, or a list of such objects.
func (p *Policy) addPaths(it item) error {
	if len(it.labels) == 1 {
		return p.addRule(it.labels[0], it.value, it.line)
	}
	if it.labels != nil {
		return fmt.Errorf(`expected one path, as in path "secret/*" { ... }, on line %d`, it.line)
	}

	switch content := it.value.content.(type) {
	case []item:
		return p.addPathObject(content)
	case []value:
		return p.addPathList(content)
	default:
		return fmt.Errorf(`expected a path, as in path "secret/*" { ... }, on line %d`, it.line)
	}
}

// addPathList adds the rules of a list of objects whose keys are paths.
func (p *Policy) addPathList(list []value) error {
	for _, element := range list {
		object, ok := element.content.([]item)
		if !ok {
			return fmt.Errorf("expected { ... } in the list of paths, not %s, on line %d", element.describe(), element.line)
		}
		if err := p.addPathObject(object); err != nil {
			return err
		}
	}
	return nil
}

// addPathObject adds the rules of an object whose keys are paths.
func (p *Policy) addPathObject(object []item) error {
	p.Rules = slices.Grow(p.Rules, len(object))
	for _, it := range object {
		if it.labels != nil {
			return fmt.Errorf("path %q: expected one path on line %d", shorten(it.key), it.line)
		}
		if err := p.addRule(it.key, it.value, it.line); err != nil {
			return err
		}
	}
	return nil
}

// addRule adds the rule for a path, and any warnings about it. body is the object with its arguments.
func (p *Policy) addRule(path string, body value, line int) error {
	arguments, ok := body.content.([]item)
	if !ok {
		return fmt.Errorf("path %q: expected { ... }, not %s, on line %d", shorten(path), body.describe(), body.line)
	}

	// A path without quotes is a part of the text, which it must not keep in memory.
	r := Rule{Path: strings.Clone(strings.TrimLeft(path, "/")), Line: line}
	if err := r.parsePath(path); err != nil {
		return err
	}
	if err := r.parseArguments(path, arguments); err != nil {
		return err
	}

	p.Rules = append(p.Rules, r)
	p.warnAbout(&r)
	return nil
}

// parseArguments applies the arguments of a rule. path is the pattern as written, for errors.
func (r *Rule) parseArguments(path string, arguments []item) error {
	seen := map[string]bool{}
	for _, it := range arguments {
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
		return fmt.Errorf("path %q: max_wrapping_ttl cannot be less than min_wrapping_ttl on line %d", shorten(path), r.Line)
	}
	return nil
}

// MaxPattern is the maximum length of a path pattern, in bytes: four times the maximum of a lease ID.
const MaxPattern = 2048

// parsePath reads the rule's template, and refuses patterns that would not mean what they seem to.
func (r *Rule) parsePath(path string) error {
	if len(path) > MaxPattern {
		return fmt.Errorf("path %q: the pattern on line %d has %d bytes; at most %d are allowed", shorten(path), r.Line,
			len(path), MaxPattern)
	}

	var err error
	r.template, err = parseTemplate(r.Path, r.Line)
	if err != nil {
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

// warnAbout adds warnings for patterns that Vault accepts too, but in which a wildcard is an ordinary character. Such a rule grants
// nothing. If it is meant to restrict, it is a Flaw.
func (p *Policy) warnAbout(r *Rule) {
	body := strings.TrimSuffix(r.sample(), "*")
	if strings.Contains(body, "*") {
		p.warn(r, "a * before the end matches only a literal *; use + to match one segment")
	}
	if hasLiteralPlus(body) {
		p.warn(r, "a + that is not a whole segment matches only a literal +")
	}
}

// warn adds a warning that begins with the path and the line of a rule.
func (p *Policy) warn(r *Rule, problem string) {
	p.Warnings = append(p.Warnings, r.describe()+": "+problem)
}

// hasLiteralPlus reports whether a pattern has a "+" that is only a part of a segment.
func hasLiteralPlus(pattern string) bool {
	for segment := range strings.SplitSeq(pattern, "/") {
		if segment != "+" && strings.Contains(segment, "+") {
			return true
		}
	}
	return false
}
