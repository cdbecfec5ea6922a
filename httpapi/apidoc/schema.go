package apidoc

import (
	"encoding/json"
	"reflect"
	"strings"
	"time"
)

// object is a JSON object of the OpenAPI document.
type object = map[string]any

// schemas collects the named schemas of the document, by name. Each is created once, from a Go type or a table of fields.
type schemas struct{ named object }

var (
	typeOfTime     = reflect.TypeFor[time.Time]()
	typeOfRaw      = reflect.TypeFor[json.RawMessage]()
	typeOfDuration = reflect.TypeFor[Duration]()
	marshalling    = reflect.TypeFor[json.Marshaler]()
)

// Duration can mark a field of a body's type as a duration: a number of seconds or a string.
type Duration string

const durationText = "Number of seconds, or a string such as 90s, 1h30m or 7d."

// of returns the schema of a type as encoding/json writes it. One exception is []byte, which gets the schema of a list of numbers, although
// it is written in base64.
func (s *schemas) of(t reflect.Type) object {
	switch {
	case t == typeOfTime:
		return object{"type": "string", "format": "date-time"}
	case t == typeOfDuration:
		return object{"oneOf": []any{object{"type": "integer"}, object{"type": "string"}}, "nullable": true, "description": durationText}
	case t == typeOfRaw, t.Kind() == reflect.Interface, t.Implements(marshalling):
		// The type does not tell what the JSON looks like, so any value is allowed.
		return object{"nullable": true}
	}

	switch t.Kind() {
	case reflect.Pointer:
		return nullable(s.of(t.Elem()))
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice, reflect.Array:
		return object{"type": "array", "items": s.of(t.Elem()), "nullable": true}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": s.of(t.Elem()), "nullable": true}
	case reflect.Struct:
		return s.ref(t)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return object{"type": "integer", "minimum": 0}
	}
	return object{"type": "integer"}
}

// nullable returns a schema that also allows null. Keys beside a reference are ignored, so references are wrapped.
func nullable(schema object) object {
	if _, ref := schema["$ref"]; ref {
		return object{"allOf": []any{schema}, "nullable": true}
	}
	schema["nullable"] = true
	return schema
}

// ref returns a reference to the schema of a struct, which it creates on first use.
func (s *schemas) ref(t reflect.Type) object {
	// A struct without a name is described in place.
	if t.Name() == "" {
		return s.structure(t)
	}

	name := strings.ToUpper(t.Name()[:1]) + t.Name()[1:]
	if _, made := s.named[name]; !made {
		// The name is reserved first, so that a recursive type refers to it and does not descend for ever.
		s.named[name] = object{}
		s.named[name] = s.structure(t)
	}
	return object{"$ref": "#/components/schemas/" + name}
}

// structure returns the schema of an object with exactly the fields of a struct.
func (s *schemas) structure(t reflect.Type) object {
	fields, required := object{}, []string{}
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")

		// An embedded struct is skipped, because VisibleFields also returns its fields.
		if !f.IsExported() || name == "-" || (f.Anonymous && name == "") {
			continue
		}

		if name == "" {
			name = f.Name
		}
		fields[name] = s.of(f.Type)

		// A field is always present, unless it has omitempty or omitzero.
		if !strings.Contains(options, "omit") {
			required = append(required, name)
		}
	}

	out := object{"type": "object", "properties": fields, "additionalProperties": false}
	if len(required) > 0 {
		out["required"] = required
	}
	return out
}

// request returns the schema of a request body. The server accepts more than the client's types: numbers and booleans as
// strings, comma-separated lists, durations in seconds or in Go's format.
func (s *schemas) request(t reflect.Type) object {
	fields := object{}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if !f.IsExported() || name == "" || name == "-" {
			continue
		}

		switch schema := s.of(f.Type); schema["type"] {
		case "integer", "number", "boolean":
			fields[name] = object{"oneOf": []any{object{"type": schema["type"]}, object{"type": "string"}}, "nullable": true}
		case "array":
			fields[name] = object{"oneOf": []any{schema, object{"type": "string"}}, "nullable": true}
		default:
			fields[name] = nullable(schema)
		}
	}
	return object{"type": "object", "properties": fields, "nullable": true}
}
