package all_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestEachTypeIsListedOnce(t *testing.T) {
	registry := backend.NewRegistry(all.List(dialtest.InMemory())...)
	taken := make(map[string]bool)
	for _, engine := range all.Specs() {
		names := append(engine.Aliases, engine.Type)
		for _, v := range engine.Variants {
			names = append(names, v.Aliases...)
		}
		for _, name := range names {
			if taken[name] {
				t.Errorf("two engines have the name %q", name)
			}
			taken[name] = true
		}

		for _, task := range engine.Tasks {
			if engine.Inventory == nil {
				t.Errorf("%s: the task %q needs an inventory", engine.Type, task.Name)
			}
			if task.Name == "" {
				t.Errorf("%s: a task has no name", engine.Type)
			}
			if task.Timeout <= 0 {
				t.Errorf("%s: timeout of the task %q = %v, want a positive one", engine.Type, task.Name, task.Timeout)
			}
		}

		if a := engine.Auth; a != nil {
			if a.Login == nil {
				t.Errorf("%s lacks Auth.Login", engine.Type)
			}
			if a.Renew == nil {
				t.Errorf("%s lacks Auth.Renew", engine.Type)
			}
			if a.Role == nil {
				t.Errorf("%s lacks Auth.Role", engine.Type)
			}
		}
	}

	// Leases of a type with a target need more than one log entry to end.
	for name, want := range map[string]bool{"kv": false, "lease": false, "webhook": true, "database": true, "aws": true} {
		if registry.OfType(name) == nil {
			t.Errorf("no engine of type %q", name)
		}
		if _, got := registry.Target(name); got != want {
			t.Errorf("type %q has a target: %v, want %v", name, got, want)
		}
	}
}
