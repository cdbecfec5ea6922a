package apidoc

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
)

// engineRoute is a path of a type of mount, for the OpenAPI document and path-help.
type engineRoute struct {
	engine    string // the name in the documentation: the type of the mount, or the name of a variant
	mountType string // the type that responses have in mount_type
	auth      bool   // the engine is mounted below auth/
	path      string // below the mount; {path} matches one or more segments, any other parameter one
	method    string
	login     bool // it requires no token
	Shape
	help string
}

// engineRoutes returns the paths of all engines.
var engineRoutes = sync.OnceValue(listEngines)

// listEngines returns the routes of all engines and their variants. A variant is documented under its first alias.
func listEngines() []engineRoute {
	var routes []engineRoute
	for _, engine := range all.Specs() {
		routes = append(routes, routesOf(engine.Type, engine)...)
		for _, v := range engine.Variants {
			routes = append(routes, routesOf(v.Aliases[0], v)...)
		}
	}
	return routes
}

// changed contains the statuses of a write that returns no data: 200 if it has warnings, otherwise 204.
const changed = "200w 204"

// methodOf maps operations to HTTP methods.
var methodOf = map[backend.Operation]string{
	backend.Read: "GET", backend.List: "LIST", backend.Write: "POST", backend.Patch: "PATCH", backend.Delete: "DELETE",
}

// MountName returns the name under which the paths of a mount are documented.
func MountName(m *lease.Mount) string {
	for _, engine := range all.Specs() {
		if v := engine.For(m.Options); engine.Type == m.Type && v != engine {
			return v.Aliases[0]
		}
	}
	return m.Type
}

// routesOf returns the documented routes of an engine. name is the type of its mounts, or the name of a variant.
func routesOf(name string, engine *backend.Spec) []engineRoute {
	var all []engineRoute
	for _, r := range engine.Routes() {
		// A write takes its parameters in the body, and any other operation in the query.
		w := Shape{Statuses: statusesOf(&r)}
		switch {
		case r.Operation != backend.Write && r.Operation != backend.Patch:
			w.Query = QueryOf(r.Input)
		case r.Input.IsFreeForm() || hasParameters(&r):
			w.Body = namedTable{schemaName(name, r.Path, r.Input), r.Input}
		}

		// A login returns a token, and a list its keys. Other responses are described by the route's table of output fields.
		switch {
		case r.Class == backend.Login:
			w.Form = NewToken
		case r.Output.IsFreeForm() && r.Output.Schema() == "":
			w.Form = AnyData
		}
		switch {
		case r.Operation == backend.List:
			w.Output = client.KeyList{}
		case r.Output != nil && w.Form != AnyData:
			w.Output = namedTable{schemaName(name, r.Path, r.Output), r.Output}
		}

		all = append(all, engineRoute{
			engine: name, mountType: engine.Type, auth: engine.Auth != nil, path: r.Path, method: methodOf[r.Operation],
			login: r.Class == backend.Login || r.Class == backend.Open, Shape: w, help: r.Help,
		})
	}
	return all
}

// namedTable is a table of fields and the name of its schema.
type namedTable struct {
	name string
	*field.Table
}

// schemaName returns the name of a table's schema: its own, or one derived from the engine and the fixed parts of the path.
func schemaName(engine, path string, t *field.Table) string {
	if name := t.Schema(); name != "" {
		return name
	}

	name := ""
	for _, part := range strings.FieldsFunc(engine+"/"+path, func(r rune) bool { return r == '/' || r == '-' || r == '_' }) {
		if !strings.HasPrefix(part, "{") {
			name += strings.ToUpper(part[:1]) + part[1:]
		}
	}
	return name
}

// queryTypes maps the kinds of fields to their OpenAPI types in a query. Fields of other kinds are not documented there.
var queryTypes = map[field.Kind]string{
	field.Text: "string", field.Duration: "string", field.Strings: "string", field.Int: "integer", field.Bool: "boolean",
}

// QueryOf returns the parameters in the query of a request without a body, as Shape has them.
func QueryOf(input *field.Table) []string {
	var query []string
	for _, f := range input.Fields() {
		// The parameter list is left out, because specOperation.parameters adds it to every list.
		if kind, ok := queryTypes[f.Kind]; ok && !f.InPath && f.Name != "list" {
			query = append(query, f.Name+" "+kind)
		}
	}
	return query
}

// hasParameters reports whether a route has fields that are not part of the path.
func hasParameters(r *backend.Route) bool {
	return slices.ContainsFunc(r.Input.Fields(), func(f field.Field) bool { return !f.InPath })
}

// statusesOf returns the statuses of success of an engine's route, in the notation of Shape.Statuses.
func statusesOf(r *backend.Route) string {
	switch {
	case r.Statuses != nil:
		var all []string
		for _, status := range r.Statuses {
			text := strconv.Itoa(status)

			// Without data, a 200 has a body only for warnings. A 404 that an engine lists as a success has data.
			switch {
			case status == 200 && r.Output == nil:
				text += "w"
			case status == 404:
				text += "b"
			}
			all = append(all, text)
		}
		return strings.Join(all, " ")
	case r.Operation == backend.Read, r.Operation == backend.List, r.Output != nil, r.Class == backend.Login, r.Class == backend.Issue:
		return "200"
	// A route with parameters returns warnings about unknown ones.
	case hasParameters(r):
		return changed
	}
	return "204"
}

// input returns the schema of a request body with these parameters. It allows further properties, because the server only warns of unknown
// parameters. The server also accepts more forms of values than the schema has.
func (s *schemas) input(t *field.Table) object {
	properties := object{}
	for _, f := range t.Fields() {
		if f.InPath {
			continue
		}
		for i, name := range append([]string{f.Name}, f.Aliases...) {
			help := f.Help
			if i > 0 {
				help = "Alias of " + f.Name + "."
			}
			properties[name] = s.parameter(&f, help)
		}
	}
	return object{"type": "object", "properties": properties, "nullable": true}
}

// parameter returns the schema of a field's value in requests.
func (s *schemas) parameter(f *field.Field, help string) object {
	// The server also accepts numbers, booleans, lists and maps in the form of a string.
	or := func(schema object) object {
		return object{"oneOf": []any{schema, object{"type": "string"}}, "nullable": true, "description": help}
	}

	switch f.Kind {
	case field.Map:
		return or(s.outputField(f, field.Map))
	case field.Numbers:
		return or(object{"type": "array", "items": object{"type": "integer"}, "nullable": true})
	case field.Duration, field.Leeway:
		schema := or(object{"type": "integer"})
		schema["description"] = help + " " + durationText
		return schema
	case field.Object:
		if f.Fields != nil {
			schema := s.input(f.Fields)
			schema["description"] = help
			return schema
		}
	}

	// All other kinds start from the schema that they have in responses.
	switch schema := s.outputField(f, f.Kind); schema["type"] {
	case "integer", "boolean", "array":
		return or(schema)
	default:
		schema["nullable"], schema["description"] = true, help
		return schema
	}
}

// output returns the schema of a response's data.
func (s *schemas) output(t *field.Table) object {
	properties, required := object{}, []string{}
	for _, f := range t.Fields() {
		// Responses do not contain these fields.
		if f.InPath || f.WriteOnly || f.OldFormOf != nil {
			continue
		}

		kind := f.Kind
		if f.ShownAs != 0 {
			kind = f.ShownAs
		}

		describe := func(help string) object {
			schema := s.outputField(&f, kind)
			// OpenAPI ignores all other keys beside $ref.
			if _, ref := schema["$ref"]; !ref {
				schema["description"] = help
			}
			if f.Nullable {
				schema["nullable"] = true
			}
			return schema
		}

		properties[f.Name] = describe(f.Help)

		// A field that is shown even if it is empty is not required, because Vault does not send it.
		if !f.Optional && !f.ShownEmpty {
			required = append(required, f.Name)
		}
		if f.AliasesShown {
			for _, name := range f.Aliases {
				properties[name] = describe("The same as " + f.Name + ", if it was last set under this name.")
			}
		}
	}
	return object{"type": "object", "properties": properties, "additionalProperties": false, "required": required}
}

// outputField returns the schema of a field's value in responses.
func (s *schemas) outputField(f *field.Field, kind field.Kind) object {
	text := object{"type": "string"}
	switch kind {
	case field.Text:
		return text
	case field.Bool:
		return object{"type": "boolean"}
	case field.Int, field.Duration, field.Leeway:
		return object{"type": "integer"}
	case field.Strings, field.Set, field.Texts:
		return object{"type": "array", "items": text, "nullable": true}
	case field.Map:
		return object{"type": "object", "additionalProperties": text, "nullable": true}
	case field.Object:
		// An object without a table of fields may contain anything. A table with a name gets a schema of its own, which is referred to.
		switch {
		case f.Fields == nil:
			return object{"type": "object", "additionalProperties": object{"nullable": true}, "nullable": true}
		case f.Fields.Schema() == "":
			return s.output(f.Fields)
		}
		return s.outputRef(f.Fields.Schema(), f.Fields)
	case field.Objects:
		return object{"type": "object", "additionalProperties": s.output(f.Fields), "nullable": true}
	}
	return object{"nullable": true}
}

// outputRef returns a reference to the schema of a response's data, which it creates on first use.
func (s *schemas) outputRef(name string, t *field.Table) object {
	if _, made := s.named[name]; !made {
		s.named[name] = s.output(t)
	}
	return refTo(name)
}
