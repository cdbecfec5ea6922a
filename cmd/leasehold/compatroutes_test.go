//go:build !race

package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// addRoutes adds the operations and schemas of an OpenAPI document. The names of schemas count, since generated clients use them.
func (o offer) addRoutes(t *testing.T, document string) {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromData([]byte(document))
	if err != nil {
		t.Fatal(err)
	}
	for name, schema := range doc.Components.Schemas {
		o.add("schema "+name, fieldsOf("", schema)...)
	}
	for route, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			o.addOperation("route "+method+" "+route, op, item.Parameters)
		}
	}
}

func (o offer) addOperation(subject string, op *openapi3.Operation, shared openapi3.Parameters) {
	o.add(subject)
	o.add(subject + demands)
	if op.Security == nil || len(*op.Security) > 0 {
		o.add(subject+demands, "token")
	}
	if op.Extensions["x-vault-sudo"] == true {
		o.add(subject+demands, "sudo")
	}

	engines, _ := op.Extensions["x-leasehold-mounts"].(map[string]any) // engines share paths, so one can lose what another keeps
	for engine, methods := range engines {
		for method := range methods.(map[string]any) {
			o.add(subject, engine+":"+method)
		}
	}

	for _, p := range slices.Concat(shared, op.Parameters) {
		if p.Value.In == openapi3.ParameterInPath {
			continue
		}
		name := p.Value.In + "." + p.Value.Name
		o.add(subject, fieldsOf(name, p.Value.Schema)...)
		if p.Value.Required {
			o.add(subject+demands, name)
		}
	}

	if op.RequestBody != nil {
		for _, body := range op.RequestBody.Value.Content {
			o.add(subject, fieldsOf("body", body.Schema)...)
			eachObject(subject, body.Schema, map[string]bool{}, func(name string, s *openapi3.Schema) {
				o.add("input "+name+demands, s.Required...)
			})
		}
	}

	for status, response := range op.Responses.Map() {
		if !strings.HasPrefix(status, "2") {
			continue
		}
		o.add(subject, status)
		for header := range response.Value.Headers {
			o.add(subject, status+"."+header)
		}
		for _, body := range response.Value.Content {
			o.add(subject, fieldsOf(status, body.Schema)...)
			eachObject(subject+" "+status, body.Schema, map[string]bool{}, o.addPromises)
		}
	}
}

// fieldsOf lists the fields of a schema as path:type. It stops at named schemas, which have lines of their own.
func fieldsOf(at string, ref *openapi3.SchemaRef) (fields []string) {
	if ref == nil {
		return nil
	}
	if ref.Ref != "" {
		return []string{at + ":" + path.Base(ref.Ref)}
	}

	s := ref.Value
	for _, kind := range s.Type.Slice() {
		fields = append(fields, at+":"+kind)
	}
	for _, value := range s.Enum {
		if value != nil {
			fields = append(fields, strings.ReplaceAll(fmt.Sprintf("%s=%v", at, value), " ", "_"))
		}
	}

	for name, field := range s.Properties {
		fields = append(fields, at+"."+name)
		fields = append(fields, fieldsOf(at+"."+name, field)...)
	}
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf) {
		fields = append(fields, fieldsOf(at, part)...)
	}
	return slices.Concat(fields, fieldsOf(at+"[]", s.Items), fieldsOf(at+".*", s.AdditionalProperties.Schema))
}

// addPromises adds the fields that an object in a response always has.
func (o offer) addPromises(name string, s *openapi3.Schema) {
	o.add("output " + name)
	for _, field := range s.Required {
		o.add("output "+name, "always:"+field)
		if p := s.Properties[field]; p != nil && !p.Value.Nullable {
			o.add("output "+name, "never-null:"+field)
		}
	}
}

// eachObject calls fn with the objects in a body, at any depth, by the name of their schema or else by their path. Alternatives
// without a name are left out, since a new one takes nothing from the others.
func eachObject(at string, ref *openapi3.SchemaRef, seen map[string]bool, fn func(name string, s *openapi3.Schema)) {
	if ref == nil || seen[ref.Ref] {
		return
	}
	if ref.Ref != "" {
		at, seen[ref.Ref] = path.Base(ref.Ref), true
	}

	s := ref.Value
	if len(s.Properties) > 0 {
		fn(at, s)
	}

	for name, field := range s.Properties {
		eachObject(at+"."+name, field, seen, fn)
	}
	eachObject(at+"[]", s.Items, seen, fn)
	eachObject(at+".*", s.AdditionalProperties.Schema, seen, fn)
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf) {
		if part.Ref != "" || slices.Contains(s.AllOf, part) {
			eachObject(at, part, seen, fn)
		}
	}
}
