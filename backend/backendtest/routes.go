package backendtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Write is a request that prepares a mount for a test: a path, and its parameters as JSON.
type Write struct{ Path, Params string }

// Routes compares an engine with its table of routes: each route is served with its class, its path supports no other operations, and the
// engine reads no field that the table lacks. The writes in fixtures are sent before each route is called, so that the calls find what they
// need. Each name in a path is "a".
func Routes(t *testing.T, engine *backend.Spec, fixtures ...Write) {
	operations := []backend.Operation{backend.Read, backend.List, backend.Write, backend.Patch, backend.Delete}

	// routed has the operations that the table lists for each path.
	routed := make(map[string][]backend.Operation)
	for _, r := range engine.Routes() {
		path := examplePath(r.Path)
		routed[path] = append(routed[path], r.Operation)
		if class, err := engine.Route(r.Operation, path); err != nil || class != r.Class {
			t.Errorf("operation %d on %s: got class %d, error %v, want %d", r.Operation, path, class, err, r.Class)
		}

		for _, f := range r.Input.Fields() {
			if f.Help == "" || f.Kind == 0 {
				t.Errorf("%s: the field %q has no help or no kind", r.Path, f.Name)
			}
		}
		if r.Help == "" {
			t.Errorf("%s: there is no help", r.Path)
		}
		if strings.Contains(r.Path, "rotate-root") && !r.ChangesAccount {
			t.Errorf("%s lacks ChangesAccount, so a restored copy could lock its original out", r.Path)
		}

		// A call that changes the engine's own account would need a real target.
		if r.ChangesAccount {
			continue
		}

		mountOf(t, engine, fixtures).checkFields(&r, path)
	}

	// Every other operation on these paths must be refused as unsupported.
	for path, taken := range routed {
		// The kv engine accepts other operations on these two paths too.
		if engine.Type == "kv" && (path == "" || path == "metadata") {
			continue
		}

		for _, op := range operations {
			var e *lease.Error
			if _, err := engine.Route(op, path); !slices.Contains(taken, op) && (!errors.As(err, &e) || e.Code != lease.Unsupported) {
				t.Errorf("operation %d on %s is not in the table: got %v, want Unsupported", op, path, err)
			}
		}
	}
}

// examplePath returns the path of a route with "a" in place of its first placeholder.
func examplePath(path string) string {
	before, rest, _ := strings.Cut(path, "{")
	if _, after, named := strings.Cut(rest, "}"); named {
		return before + "a" + after
	}
	return path
}

// mount is a mount in memory.
type mount struct {
	*testing.T
	engine *backend.Spec
	store  backend.Store
}

// mountOf returns a new mount of the engine, to which the fixtures have been written.
func mountOf(t *testing.T, engine *backend.Spec, fixtures []Write) *mount {
	m := &mount{t, engine, NewStore()}
	for _, w := range fixtures {
		params, err := field.ParseObject([]byte(w.Params))
		if err == nil {
			err = m.ask(backend.Write, w.Path, params)
		}
		if err != nil {
			t.Fatalf("%s %s: %v", engine.Type, w.Path, err)
		}
	}
	return m
}

// ask lets the engine serve a request according to its class. A panic becomes an error.
func (m *mount) ask(op backend.Operation, path string, params map[string]any) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("panic: %v", fault)
		}
	}()

	req := &backend.Request{Mount: &lease.Mount{ID: "m", Path: "m/", Type: m.engine.Type}, Operation: op, Path: path,
		Params: params, Store: m.store, Random: rand.NewChaCha8([32]byte{}), Now: 1, Token: &lease.Token{}}

	class, err := m.engine.Route(op, path)
	switch {
	case err != nil:
	case class == backend.Issue:
		_, err = m.engine.Prepare(m.Context(), req)
	case class == backend.Login:
		_, err = m.engine.Auth.Login(m.Context(), req)
	default:
		_, err = m.engine.Handle(m.Context(), req)
	}
	return err
}

// checkFields calls a route once without parameters, and once with all fields of its table set to null. That shows where table and code
// differ, because an engine panics if it reads a field that its table does not have.
func (m *mount) checkFields(r *backend.Route, path string) {
	none, every := map[string]any{}, map[string]any{}
	for _, f := range r.Input.Fields() {
		for _, name := range append([]string{f.Name}, f.Aliases...) {
			every[name] = nil
		}
	}

	// By default, a write with this field would connect to the target.
	if r.Input.Find("verify_connection") != nil {
		none["verify_connection"], every["verify_connection"] = false, false
	}

	for _, params := range []map[string]any{none, every} {
		err := m.ask(r.Operation, path, params)
		var e *lease.Error
		switch {
		case err != nil && strings.HasPrefix(err.Error(), "panic: "):
			m.Errorf("%s %s with %v: %v", m.engine.Type, path, params, err)

		// A Query or Change without a Serve function has to be served by the engine's own Handle.
		case r.Serve == nil && r.Class < backend.Issue && errors.As(err, &e) && e.Code == lease.Unsupported:
			m.Errorf("%s %s is in the table and not served: %v", m.engine.Type, path, err)
		}
	}
}
