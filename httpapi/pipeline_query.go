package httpapi

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/hints"
)

// addSync takes the parameter sync of a write from the query. Otherwise a client that sends it there would take a queued revocation for a
// finished one. A value that is invalid, or that the body contradicts, is ignored with a warning: a refusal would leave the credentials
// alive.
func (c *call) addSync() error {
	values := c.query["sync"]
	if len(values) != 1 || c.route.Input.Find("sync") == nil || c.params["sync"] != nil {
		return nil
	}
	if _, err := field.ParseBool(values[0]); err != nil || values[0] == "" {
		return nil
	}

	// The body may have sync with the value null, which addQuery would take for a contradiction.
	delete(c.params, "sync")
	c.syncFromQuery = true
	return c.addQuery(map[string][]string{"sync": values})
}

// warnOfIgnoredQuery warns of the parameters in the query that have had no effect. The warning is in the header, so statuses and
// bodies are the same as without them.
func (c *call) warnOfIgnoredQuery() {
	if len(c.query) == 0 {
		return
	}

	// Each name is cut, so that the names together take about half of hints.MaxLength at most.
	var ignored []string
	fields, sent := c.fields(), formParams(c.query)
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		if !c.usesQuery(fields, name, sent[name]) {
			ignored = append(ignored, hints.OneLine(name, hints.MaxLength/(2*hints.MaxNames)))
		}
	}
	if len(ignored) == 0 {
		return
	}

	text := "these parameters of the query were ignored: " + hints.SomeNames(ignored)
	switch {
	case c.syncFromQuery && c.params["sync"] == nil:
		text += ": the token's policies do not allow sync"
	case c.op.SendsData() && !c.route.QueryOnWrite:
		text += ": a write takes its parameters from the body"
	}
	c.advise(text)
}

// usesQuery reports whether a parameter of the query takes effect: the handler knows the parameter, and has got this value for it.
func (c *call) usesQuery(fields *field.Table, name string, value any) bool {
	// Some handlers read the query themselves. Their routes list such parameters as "name type".
	documented := slices.ContainsFunc(c.route.Query, func(parameter string) bool { return strings.HasPrefix(parameter, name+" ") })
	if documented && !c.op.SendsData() {
		return true
	}

	f := fields.Find(name)
	known := fields.IsFreeForm() || (f != nil && !f.InPath)
	used, passed := c.params[name]
	return known && passed && reflect.DeepEqual(fields.Value(name, used), fields.Value(name, value))
}
