package lessortest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// WantError checks the code of an error and that its message contains text.
func WantError(t *testing.T, err error, code lease.Code, text string) {
	t.Helper()
	var own *lease.Error
	if !errors.As(err, &own) {
		t.Errorf("got error %v, want %s with %q", err, code, text)
		return
	}
	if own.Code != code || !strings.Contains(own.Message, text) {
		t.Errorf("got error (%s) %q, want (%s) with %q", own.Code, own.Message, code, text)
	}
}

// Patient returns a context for calls that wait for something that will happen.
func Patient(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	t.Cleanup(cancel)
	return ctx
}

// WantNoneLiving checks that no credential is left at the target.
func (w *World) WantNoneLiving(t testing.TB) {
	t.Helper()
	if living := w.Fake.Living(); len(living) != 0 {
		t.Errorf("still living: %v", living)
	}
}

// Lives reports whether the target of the "fake" engine has a credential with this name.
func (w *World) Lives(name string) bool { return slices.Contains(w.Fake.Living(), name) }

// NamespaceID returns the ID of the namespace at path, which must exist.
func (w *World) NamespaceID(path string) string {
	w.t.Helper()
	var id string
	w.State.Read(func(v *fsm.View) {
		if ns := v.NamespaceByPath(path); ns != nil {
			id = ns.ID
		}
	})
	if id == "" {
		w.t.Fatalf("there is no namespace %q", path)
	}
	return id
}
