package httpapi

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
)

// addSync takes the parameter sync of a write from the query, or its caller would take a queued revocation for a finished one. A value
// that is invalid, or that the body contradicts, is ignored with a warning: a refusal would leave the credentials alive.
func (c *call) addSync() error {
	values := c.query["sync"]
	if len(values) != 1 || c.route.input.Find("sync") == nil || c.params["sync"] != nil {
		return nil
	}
	if _, err := field.ParseBool(values[0]); err != nil || values[0] == "" {
		return nil
	}

	delete(c.params, "sync") // the body may have null
	c.syncFromQuery = true
	return c.addQuery(map[string][]string{"sync": values})
}

// warnOfIgnoredQuery warns of the parameters in the query that have had no effect. The warning is in the header, so statuses and
// bodies are the same as without them.
func (c *call) warnOfIgnoredQuery() {
	if len(c.query) == 0 {
		return
	}

	fields := c.route.input
	if c.mount != nil && c.op != opScan {
		fields, _ = c.engines.Fields(c.mount, c.op.backend(), c.pathInMount)
	}

	var ignored []string
	sent := formParams(c.query)
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		if !c.usesQuery(fields, name, sent[name]) {
			ignored = append(ignored, oneLine(name, maxHint/(2*maxHintNames)))
		}
	}
	if len(ignored) == 0 {
		return
	}

	text := "these parameters of the query were ignored: " + someNames(ignored)
	switch {
	case c.syncFromQuery && c.params["sync"] == nil:
		text += ": the token's policies do not allow sync"
	case c.op.sendsData() && !c.route.queryOnWrite:
		text += ": a write takes its parameters from the body"
	}
	c.advise(text)
}

// usesQuery reports whether the handler of a call has got the value of a parameter in the query, and knows that parameter.
func (c *call) usesQuery(fields *field.Table, name string, value any) bool {
	// Some handlers read the query themselves.
	documented := slices.ContainsFunc(c.route.query, func(parameter string) bool { return strings.HasPrefix(parameter, name+" ") })
	if documented && !c.op.sendsData() {
		return true
	}

	f := fields.Find(name)
	known := fields.IsFreeForm() || (f != nil && !f.InPath)
	used, passed := c.params[name]
	return known && passed && reflect.DeepEqual(fields.Value(name, used), fields.Value(name, value))
}
