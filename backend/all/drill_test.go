package all_test

import (
	"errors"
	"regexp"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// The requests have no store, so a call that reached an engine would panic.
func TestNoEngineReachesItsTargetInADrill(t *testing.T) {
	registry := backend.NewRegistry(all.List(dialtest.InMemory())...).WithDrill(func() bool { return true })
	braces, refused := regexp.MustCompile(`\{\w+\}`), 0
	for _, b := range all.List(dialtest.InMemory()) {
		if b.Spec().Target == nil {
			continue
		}

		s := registry.Of(&lease.Mount{Type: b.Spec().Type})
		check := func(call string, err error) {
			refused++
			if !errors.Is(err, lease.ErrDrill) {
				t.Errorf("%s, %s: got %v, want that this is a drill", s.Type, call, err)
			}
		}

		for _, r := range s.Routes() {
			req := &backend.Request{Operation: r.Operation, Path: braces.ReplaceAllString(r.Path, "x")}
			var err error
			switch r.Class {
			case backend.Query:
				continue
			case backend.Issue:
				_, err = s.Prepare(t.Context(), req)
			default:
				_, err = s.Handle(t.Context(), req)
			}
			check(r.Path, err)
		}

		_, err := s.Target.Create(t.Context(), new(backend.Intent))
		check("create", err)
		_, err = s.Target.Renew(t.Context(), new(backend.Renewal))
		check("renew", err)
		check("destroy", s.Target.Destroy(t.Context(), new(backend.Destruction)))
		check("inventory", s.Inventory(t.Context(), new(backend.InventoryRequest), nil))
		if s.Accounts != nil {
			t.Errorf("%s can log in at its target", s.Type)
		}
	}

	if refused == 0 {
		t.Error("no engine has a target")
	}
}
