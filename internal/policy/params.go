package policy

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// constraints are the restrictions of merged rules beyond their capabilities.
type constraints struct {
	minWrap, maxWrap time.Duration
	allowed, denied  map[string][]any
	required         []string
}

// constraintsOf returns the restrictions of a rule beyond its capabilities, nil if it has none. They share its maps and lists.
func constraintsOf(r *Rule) *constraints {
	limitsWrapping := r.MinWrap != 0 || r.MaxWrap != 0
	limitsParameters := len(r.Allowed) != 0 || len(r.Denied) != 0 || len(r.Required) != 0
	if !limitsWrapping && !limitsParameters {
		return nil
	}
	return &constraints{minWrap: r.MinWrap, maxWrap: r.MaxWrap, allowed: r.Allowed, denied: r.Denied, required: r.Required}
}

// add merges other constraints as Vault does: the shorter wrapping times, and all parameter names. The values of a name
// are joined, and "any value" replaces all others. Required names may be repeated afterwards.
func (c *constraints) add(from *constraints) {
	c.minWrap = shorterLimit(c.minWrap, from.minWrap)
	c.maxWrap = shorterLimit(c.maxWrap, from.maxWrap)
	c.allowed = joinValues(c.allowed, from.allowed)
	c.denied = joinValues(c.denied, from.denied)
	c.required = append(c.required, from.required...)
}

// shorterLimit returns the shorter of two limits, where 0 means that a limit is not set.
func shorterLimit(a, b time.Duration) time.Duration {
	switch {
	case a == 0:
		return b
	case b == 0:
		return a
	default:
		return min(a, b)
	}
}

// joinValues changes and returns into, and never changes from.
func joinValues(into, from map[string][]any) map[string][]any {
	if into == nil && from != nil {
		into = make(map[string][]any, len(from))
	}

	for name, values := range from {
		earlier, inBoth := into[name]
		switch {
		case !inBoth:
			// Without spare capacity, the next append makes a copy.
			into[name] = slices.Clip(values)
		case len(earlier) == 0 || len(values) == 0:
			into[name] = []any{}
		default:
			into[name] = append(earlier, values...)
		}
	}
	return into
}

// restrictions are the constraints of all rules with one pattern. They decide as if constraints.add had merged them. A check reads them
// where they are, because a merged copy could be as large as all policies of the token.
type restrictions struct {
	loaded *constraints // nil, or constraints that are at hand

	// The others are those for the pattern of rule in the parts from from up to to and, if filled is set, in templates.
	evaluation evaluation
	rule       rule
	key        string // the key of rule
	from, to   int
	filled     bool
	query      query // the path that rule applies to
}

// all yields the constraints, in the order of the policies and with those of templates last.
func (r *restrictions) all(yield func(*constraints) bool) {
	if r.loaded != nil && !yield(r.loaded) {
		return
	}

	for part := r.from; part < r.to; part++ {
		if c := r.ofPart(part); c != nil && !yield(c) {
			return
		}
	}

	if !r.filled {
		return
	}
	for t := range r.evaluation.candidates(&r.query) {
		if t.constraints == nil {
			continue
		}
		if f, _, ok := r.evaluation.fill(t, &r.query); ok && f.pattern == r.rule.pattern && !yield(t.constraints) {
			return
		}
	}
}

// ofPart returns the constraints that one policy has for the pattern, nil if it has none.
func (r *restrictions) ofPart(part int) *constraints {
	folders := foldersOf(r.rule.pattern)
	if !r.evaluation.parts[part].outline.mayMatch(&folders) {
		return nil
	}

	same := r.evaluation.load(part).tree.ruleLike(&r.rule, r.key)
	if same == nil {
		return nil
	}
	return same.constraints
}

// summary is what restrictions say about every request.
type summary struct {
	minWrap, maxWrap time.Duration
	requires         bool // some parameter is required
	limitsParams     bool // some parameter is allowed or denied
	deniesAll        bool // "*" is denied
	allowsUnlisted   bool // "*" is allowed, or no parameter is
}

func (r *restrictions) summarize() (s summary) {
	var listsAllowed, allowsRest bool
	for c := range r.all {
		s.minWrap = shorterLimit(s.minWrap, c.minWrap)
		s.maxWrap = shorterLimit(s.maxWrap, c.maxWrap)
		s.requires = s.requires || len(c.required) > 0
		s.limitsParams = s.limitsParams || len(c.allowed) > 0 || len(c.denied) > 0
		listsAllowed = listsAllowed || len(c.allowed) > 0

		if _, ok := c.denied["*"]; ok {
			s.deniesAll = true
		}
		if _, ok := c.allowed["*"]; ok {
			allowsRest = true
		}
	}

	s.allowsUnlisted = !listsAllowed || allowsRest
	return s
}

// allowsWrapTTL reports whether the requested wrapping TTL, 0 for none, is within the limits. If merging made the limits
// contradictory, nothing is allowed.
func (s summary) allowsWrapTTL(ttl time.Duration) bool {
	// A maximum makes wrapping mandatory, as a minimum does.
	hasMax := s.maxWrap > 0
	if hasMax && ttl == 0 {
		return false
	}

	tooLong := hasMax && ttl > s.maxWrap
	tooShort := s.minWrap != 0 && ttl < s.minWrap
	return !tooLong && !tooShort
}

// plainReading compares each parameter as it was sent, for requests without a Reading.
type plainReading struct{}

func (plainReading) Names(string) []string          { return nil }
func (plainReading) Value(_ string, sent any) any   { return sent }
func (plainReading) Implied() map[string]any        { return nil }
func (plainReading) CanReplace(string, bool) string { return "" }

// missingParam returns the first required parameter that a request lacks.
func (r *restrictions) missingParam(params, implied map[string]any, reading Reading) (name string, missing bool) {
	for c := range r.all {
		for _, name := range c.required {
			if !isGiven(params, reading, name) && !isGiven(implied, reading, name) {
				return name, true
			}
		}
	}
	return "", false
}

// checkParams returns the name of the parameter for which a request is refused. A "*" in denied refuses all parameters; a
// "*" in allowed permits all that are not named beside it.
func (r *restrictions) checkParams(params, implied map[string]any, s summary, reading Reading) (name string, ok bool) {
	if !s.limitsParams {
		return "", true
	}

	// Sorting makes the same request always fail with the same error.
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if s.deniesAll || !r.permits(name, params[name], reading, s.allowsUnlisted) {
			return name, false
		}
	}

	// Implied values were not sent as parameters, so they need not be listed as allowed.
	for _, name := range slices.Sorted(maps.Keys(implied)) {
		if !r.permits(name, implied[name], reading, true) {
			return name, false
		}
	}
	return "", true
}

// isGiven reports whether params contains a parameter under any of its names.
func isGiven(params map[string]any, reading Reading, name string) bool {
	if _, ok := params[name]; ok {
		return true
	}
	for _, alias := range reading.Names(name) {
		if _, ok := params[alias]; ok {
			return true
		}
	}
	return false
}

// permits checks a parameter against the rules for any of its names. allowsUnlisted says whether a parameter that is not among the allowed
// ones may be sent.
func (r *restrictions) permits(name string, sent any, reading Reading, allowsUnlisted bool) bool {
	names := reading.Names(name)
	if names == nil {
		names = []string{strings.ToLower(name)}
	}

	stored := reading.Value(name, sent)
	allowance := allowance{name: name, stored: stored, reading: reading}
	var inDenied, inAllowed bool
	for c := range r.all {
		for _, alias := range names {
			if values, ok := c.denied[alias]; ok {
				inDenied = true
				if isDeniedValue(name, values, stored, reading) {
					return false
				}
			}
			if values, ok := c.allowed[alias]; ok {
				inAllowed = true
				allowance.add(values)
			}
		}
	}

	// A parameter that can replace another must not be a way around the restrictions of that one.
	replaced := reading.CanReplace(name, inAllowed)
	if replaced != "" {
		// A denied value would not be found inside such a parameter, so the parameter is refused whatever its value.
		if inDenied {
			return false
		}
		if !r.permitsAnyValue(reading.Names(replaced), allowsUnlisted) {
			return false
		}
	}

	if !inAllowed {
		return allowsUnlisted
	}
	return allowance.allows()
}

// permitsAnyValue reports whether the parameter with these names may have any value. allowsUnlisted is as in permits.
func (r *restrictions) permitsAnyValue(names []string, allowsUnlisted bool) bool {
	var inAllowed, allowsAny bool
	for c := range r.all {
		for _, alias := range names {
			if _, ok := c.denied[alias]; ok {
				return false
			}
			if values, ok := c.allowed[alias]; ok {
				inAllowed = true
				allowsAny = allowsAny || len(values) == 0 || slices.Contains(values, any("*"))
			}
		}
	}

	if !inAllowed {
		return allowsUnlisted
	}
	return allowsAny
}
