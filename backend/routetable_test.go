package backend_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestRouteTableFindsPaths(t *testing.T) {
	name := field.NewTable(field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name."})
	table := backend.NewRouteTable([]backend.Route{
		{Path: "", Operation: backend.List},
		{Path: "config", Operation: backend.Read},
		{Path: "config", Operation: backend.Write},
		{Path: "roles/{name}", Operation: backend.Delete, Input: name},
		{Path: "roles/{name}/id", Operation: backend.Write, Class: backend.Query, Input: name},
		{Path: "roles/{name}/custom-id", Operation: backend.Read},
		{Path: "data/{path}", Operation: backend.Read, Class: backend.Issue},
	})

	for _, c := range []struct {
		op    backend.Operation
		path  string
		class backend.Class
		name  string
		code  lease.Code
	}{
		{op: backend.List, path: "", class: backend.Query},
		{op: backend.Read, path: "config", class: backend.Query},
		{op: backend.Write, path: "config", class: backend.Change},
		{op: backend.Delete, path: "config", code: lease.Unsupported},
		{op: backend.Read, path: "config/", code: lease.NotFound},
		{op: backend.Delete, path: "roles/a", class: backend.Change, name: "a"},
		{op: backend.Write, path: "roles/a/id", class: backend.Query, name: "a"},
		{op: backend.Read, path: "roles/a/custom-id", class: backend.Query, name: "a"},
		{op: backend.Read, path: "roles/a/id", code: lease.Unsupported},
		{op: backend.Read, path: "roles", code: lease.NotFound},
		{op: backend.Read, path: "roles//id", code: lease.NotFound},
		{op: backend.Delete, path: "roles/a/b", code: lease.NotFound},
		{op: backend.Read, path: "data/a/b/c", class: backend.Issue, name: "a/b/c"},
		{op: backend.Read, path: "data", code: lease.NotFound},
		{op: 0, path: "config", code: lease.Unsupported},
		{op: 99, path: "config", code: lease.Unsupported},
	} {
		class, err := table.Route(c.op, c.path)
		var e *lease.Error
		errors.As(err, &e)
		if class != c.class {
			t.Errorf("operation %d on %q: class = %d, want %d", c.op, c.path, class, c.class)
		}
		if err != nil && e.Code != c.code {
			t.Errorf("operation %d on %q: code of %q = %v, want %v", c.op, c.path, err, e.Code, c.code)
		} else if (err == nil) != (c.code == 0) {
			t.Errorf("operation %d on %q: error = %v; want one: %v", c.op, c.path, err, c.code != 0)
		}

		if _, name, _ := table.Find(c.op, c.path); name != c.name {
			t.Errorf("%q: got the name %q, want %q", c.path, name, c.name)
		}
	}

	fields, inPath := table.Fields(backend.Write, "roles/a/id")
	if fields != name {
		t.Errorf("fields of roles/a/id = %v, want %v", fields, name)
	}
	if inPath != "a" {
		t.Errorf("name in roles/a/id = %q, want a", inPath)
	}
}

func TestRouteTableRefusesWhatCannotBe(t *testing.T) {
	for what, routes := range map[string][]backend.Route{
		"twice":                  {{Path: "a", Operation: backend.Read}, {Path: "a", Operation: backend.Read}},
		"two names":              {{Path: "a/{b}/{c}", Operation: backend.Read}},
		"an open brace":          {{Path: "a/{b", Operation: backend.Read}},
		"something below {path}": {{Path: "{path}/a", Operation: backend.Read}},
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: got a table, want a panic", what)
				}
			}()
			backend.NewRouteTable(routes)
		}()
	}
}
