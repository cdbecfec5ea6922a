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

// restricts reports whether a rule has restrictions beyond its capabilities.
func (r *Rule) restricts() bool {
	limitsWrapping := r.MinWrap != 0 || r.MaxWrap != 0
	limitsParameters := len(r.Allowed) != 0 || len(r.Denied) != 0 || len(r.Required) != 0
	return limitsWrapping || limitsParameters
}

// add merges a rule's restrictions as Vault does: the shorter wrapping times, and all parameter names. The values of a name
// are joined, and "any value" replaces all others.
func (c *constraints) add(r *Rule) {
	c.minWrap = shorterLimit(c.minWrap, r.MinWrap)
	c.maxWrap = shorterLimit(c.maxWrap, r.MaxWrap)
	c.allowed = joinValues(c.allowed, r.Allowed)
	c.denied = joinValues(c.denied, r.Denied)
	for _, name := range r.Required {
		if !slices.Contains(c.required, name) {
			c.required = append(c.required, name)
		}
	}
}

// clone returns a copy to which rules can be added without changing c.
func (c *constraints) clone() *constraints {
	return &constraints{
		minWrap:  c.minWrap,
		maxWrap:  c.maxWrap,
		allowed:  maps.Clone(c.allowed),
		denied:   maps.Clone(c.denied),
		required: slices.Clone(c.required),
	}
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
	if into == nil {
		return maps.Clone(from)
	}

	for name, values := range from {
		earlier, inBoth := into[name]
		eitherMeansAny := len(earlier) == 0 || len(values) == 0
		if inBoth && eitherMeansAny {
			into[name] = []any{}
		} else {
			into[name] = slices.Concat(earlier, values)
		}
	}
	return into
}

// allowsWrapTTL reports whether the requested wrapping TTL, 0 for none, is within the limits. If merging made the limits
// contradictory, nothing is allowed.
func (c *constraints) allowsWrapTTL(ttl time.Duration) bool {
	// A maximum makes wrapping mandatory, as a minimum does.
	hasMax := c.maxWrap > 0
	if hasMax && ttl == 0 {
		return false
	}

	tooLong := hasMax && ttl > c.maxWrap
	tooShort := c.minWrap != 0 && ttl < c.minWrap
	return !tooLong && !tooShort
}

// plainReading compares each parameter as it was sent, for requests without a Reading.
type plainReading struct{}

func (plainReading) Names(string) []string          { return nil }
func (plainReading) Value(_ string, sent any) any   { return sent }
func (plainReading) Implied() map[string]any        { return nil }
func (plainReading) CanReplace(string, bool) string { return "" }

// checkParams returns the name of the parameter for which a request is refused. A "*" in denied refuses all parameters; a
// "*" in allowed permits all that are not named beside it.
func (c *constraints) checkParams(params map[string]any, required []string, reading Reading) (name string, ok bool) {
	implied := reading.Implied()
	for _, name := range required {
		given := isGiven(params, reading, name) || isGiven(implied, reading, name)
		if !given {
			return name, false
		}
	}

	if len(c.denied) == 0 && len(c.allowed) == 0 {
		return "", true
	}
	_, deniesAll := c.denied["*"]
	_, allowsRest := c.allowed["*"]
	allowsUnlisted := len(c.allowed) == 0 || allowsRest

	// Sorting makes the same request always fail with the same error.
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if deniesAll || !c.permits(name, params[name], reading, allowsUnlisted) {
			return name, false
		}
	}

	// Implied values were not sent as parameters, so they need not be listed as allowed.
	for _, name := range slices.Sorted(maps.Keys(implied)) {
		if !c.permits(name, implied[name], reading, true) {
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

// permits checks a parameter against the rules for any of its names. allowsUnlisted says whether a parameter that c.allowed does not
// name may be sent.
func (c *constraints) permits(name string, sent any, reading Reading, allowsUnlisted bool) bool {
	names := reading.Names(name)
	if names == nil {
		names = []string{strings.ToLower(name)}
	}
	deniedValues, inDenied := valuesOf(c.denied, names)
	allowedValues, inAllowed := valuesOf(c.allowed, names)

	// A parameter that can replace another must not be a way around the restrictions of that one.
	replaced := reading.CanReplace(name, inAllowed)
	if replaced != "" {
		// A denied value would not be found inside such a parameter, so the parameter is refused whatever its value.
		if inDenied {
			return false
		}
		if !c.permitsAnyValue(reading.Names(replaced), allowsUnlisted) {
			return false
		}
	}

	stored := reading.Value(name, sent)
	if inDenied && isDeniedValue(name, deniedValues, stored, reading) {
		return false
	}
	if !inAllowed {
		return allowsUnlisted
	}
	return isAllowedValue(name, allowedValues, stored, reading)
}

// permitsAnyValue reports whether the parameter with these names may have any value. allowsUnlisted is as in permits.
func (c *constraints) permitsAnyValue(names []string, allowsUnlisted bool) bool {
	_, inDenied := valuesOf(c.denied, names)
	if inDenied {
		return false
	}

	allowedValues, inAllowed := valuesOf(c.allowed, names)
	if !inAllowed {
		return allowsUnlisted
	}
	return len(allowedValues) == 0 || slices.Contains(allowedValues, any("*"))
}

// valuesOf joins the values that a rule lists under several names of one parameter. An empty list means any value.
func valuesOf(byName map[string][]any, names []string) (values []any, listed bool) {
	for _, name := range names {
		more, ok := byName[name]
		if !ok {
			continue
		}
		if len(more) == 0 {
			return nil, true
		}

		// Usually only one name is listed, and its values need no copy.
		if listed {
			values = slices.Concat(values, more)
		} else {
			values = more
		}
		listed = true
	}
	return values, listed
}
