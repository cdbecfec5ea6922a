package httpapi

import (
	"github.com/leasehold/leasehold/backend/field"
)

// reading implements policy.Reading for a call. It looks up the table of fields only on demand, since few rules restrict
// parameters.
type reading call

// table returns the fields of the route or of the mount's engine, nil if there are none. The second result is the part of the path that is
// the value of the field marked InPath.
func (r *reading) table() (*field.Table, string) {
	switch {
	case r.route == nil:
		return nil, ""
	case r.route.Input != nil:
		return r.route.Input, r.captured
	case r.mount != nil:
		return r.engines.Fields(r.mount, r.op.Backend(), r.pathInMount)
	}
	return nil, ""
}

// Names returns the names by which a rule can refer to a parameter.
func (r *reading) Names(parameter string) []string {
	t, _ := r.table()
	return t.Names(parameter)
}

// CanReplace returns the parameter whose restrictions this one would evade, "" if there is none.
func (r *reading) CanReplace(parameter string, named bool) string {
	t, _ := r.table()
	return t.CanReplace(parameter, named)
}

// Value returns the value of a parameter in the form in which rules compare it.
func (r *reading) Value(parameter string, sent any) any {
	t, _ := r.table()
	value := t.Value(parameter, sent)
	if text, ok := value.(string); ok && t.Find(parameter) != nil {
		return (*call)(r).storedValue(t.Find(parameter), text)
	}
	return value
}

// Implied returns the values that a rule can restrict although they were not sent as parameters: fields inside objects, fields that other
// parameters imply, and the one in the path.
func (r *reading) Implied() map[string]any {
	t, said := r.table()
	besides := t.Implied(r.params)

	// Rules see the lease that the request acts on, whether the path or the body names it.
	if r.leaseID != "" {
		besides["lease_id"] = r.leaseID
	}

	for _, f := range t.Fields() {
		if f.InPath && said != "" {
			besides[f.Name] = said
		}
	}
	return besides
}
