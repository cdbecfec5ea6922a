package httpapi

import (
	"maps"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
)

// allowsWriteBack reports whether a write that the policies have refused is allowed without the parameters that are empty, and that a read
// returns empty too. If so, it removes them. They change nothing, and a program that writes back what it has read must not fail because
// reads have gained a field that its rule does not allow.
func (a *authorizer) allowsWriteBack(c *call) bool {
	if c.mount == nil || c.route == nil || c.op != opWrite {
		return false
	}

	fields, _ := a.engines.Fields(c.mount, backend.Write, c.pathInMount)
	sent, without := c.params, maps.Clone(c.params)
	maps.DeleteFunc(without, func(name string, value any) bool {
		f := fields.Find(name)
		return f != nil && f.ShownEmpty && isEmptyJSON(value)
	})
	if len(without) == len(sent) {
		return false
	}

	c.params = without
	if a.checkPolicies(c) == nil && a.readsEmpty(c, sent) {
		return true
	}
	c.params = sent
	return false
}

// readsEmpty reports whether the object of a write exists, and has no value for any of the sent parameters that the call no longer has.
func (a *authorizer) readsEmpty(c *call, sent map[string]any) bool {
	read := c.mountRequest()
	read.Operation, read.Params, read.CreateOnly = backend.Read, nil, false
	stored, err := a.engines.Handle(c.ctx, read)
	if err != nil || stored == nil {
		return false
	}

	for name := range sent {
		if _, kept := c.params[name]; kept {
			continue
		}
		if value, shown := stored.Data[name]; !shown || !isEmptyJSON(value) {
			return false
		}
	}
	return true
}

func isEmptyJSON(value any) bool {
	text, _ := field.FormatJSON(value) // a value that cannot be encoded is not empty
	return slices.Contains([]string{`""`, "0", "[]", "{}"}, string(text))
}
