package httpapi

import (
	"maps"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/policy"
)

// allowsWriteBack gives a second chance to a write that the policies have refused. It leaves out those of Leasehold's own fields that the
// write would not change, and reports whether the rest is allowed. If so, the call goes on without these fields, as a write that the token
// could have sent itself. A program that writes back what it has read must not fail because reads have gained a field that its rule does
// not allow.
func (a *authorizer) allowsWriteBack(c *call) bool {
	if c.mount == nil || c.route == nil || c.op != route.OpWrite {
		return false
	}

	// Leasehold's own fields are those that Vault does not have, and that reads show even if they are empty.
	fields, _ := a.engines.Fields(c.mount, backend.Write, c.pathInMount)
	isOwnField := func(name string) bool {
		f := fields.Find(name)
		return f != nil && f.ShownEmpty
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(c.params)), isOwnField) {
		return false
	}

	// The outcome reveals whether the fields have the values that were sent, so the token must be allowed to read them.
	read, _ := a.decide(c, policy.Request{Capability: policy.Read, Reading: (*reading)(c)}, c.policyPrefix())
	if !read.Allowed {
		return false
	}

	// The policies are checked with a copy of the parameters, so that a refused call keeps those that were sent.
	sent, isUnchanged := c.params, a.unchangedBy(c)
	c.params = maps.Clone(sent)
	maps.DeleteFunc(c.params, func(name string, value any) bool { return isOwnField(name) && isUnchanged(name, value) })
	if a.checkPolicies(c) == nil {
		return true
	}

	c.params = sent
	return false
}

// unchangedBy returns a function that reports whether a parameter of a write has the value that a read of its object returns. In a new
// object, every field is empty.
func (a *authorizer) unchangedBy(c *call) func(name string, value any) bool {
	// The object is read once, through its engine. If that fails, no parameter counts as unchanged.
	stored, err := a.engines.Handle(c.ctx, route.ReadOfObject(c.mountRequest()))

	return func(name string, value any) bool {
		switch {
		case err != nil:
			return false
		case stored == nil:
			return slices.Contains([]string{`""`, "0", "[]", "{}"}, jsonText(value))
		}

		shown, found := findField(stored.Data, name)
		return found && jsonText(shown) == jsonText(value)
	}
}

// findField returns a field of the data that a read has returned. It also looks one level down, because some reads return inside an object
// what a write takes at the top level.
func findField(data map[string]any, name string) (value any, found bool) {
	if value, found = data[name]; found {
		return value, true
	}
	for _, nested := range data {
		details, _ := nested.(map[string]any)
		if value, found = details[name]; found {
			return value, true
		}
	}
	return nil, false
}

// jsonText returns a value as JSON. Parameters and responses can always be encoded.
func jsonText(value any) string {
	text, _ := field.FormatJSON(value)
	return string(text)
}
