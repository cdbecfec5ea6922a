package all_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/internal/lease"
)

// Without Limits, the leases of an engine would keep the TTLs of their issue for ever.
func TestEveryTargetTellsTheLimitsOfItsRoles(t *testing.T) {
	for _, engine := range all.Specs() {
		if engine.Target == nil {
			continue
		}
		if engine.Limits == nil {
			t.Errorf("%s has no Limits", engine.Type)
			continue
		}

		p := object{engine: engine}.prepare(t)
		path, params := "roles/a", map[string]any{"default_ttl": "5m", "max_ttl": "1h"}
		if engine.Type == "aws" {
			path, params = "config/lease", map[string]any{"lease": "5m", "lease_max": "1h"}
		}
		for p.now = 2; p.now <= 3; p.now++ { // the second write changes nothing
			if _, err := p.handle(t, backend.Write, path, params); err != nil {
				t.Fatal(err)
			}
		}

		want := backend.RoleLimits{DefaultTTL: 5 * time.Minute, MaxTTL: time.Hour, DefaultSince: 2}
		if got, err := engine.Limits(p.store, "a"); err != nil {
			t.Errorf("%s: %v", engine.Type, err)
		} else if got == nil || *got != want {
			t.Errorf("%s: limits = %+v, want %+v", engine.Type, got, want)
		}
	}
}

func TestEveryRoleSaysWhetherItHasATTL(t *testing.T) {
	list, _ := objects(t)
	var engines []string
	for _, o := range list {
		route, _, _ := o.engine.Find(backend.Write, o.path)
		for _, ttl := range append([]string{route.TTLs.Default, route.TTLs.Period}, route.TTLs.Max...) {
			if ttl == "" {
				continue
			}

			p := o.prepare(t)
			needs := o.needs[0]
			if o.engine.Type == "aws" { // only credentials of STS have a TTL in their role
				needs = o.needs[1]
				needs["policy_arns"] = ""
			}
			p.update(t, needs)
			req := &backend.Request{Mount: &lease.Mount{}, Operation: backend.Write, Path: o.path, Store: p.store}
			before, _ := o.engine.WrittenRole(t.Context(), req)
			p.update(t, map[string]any{ttl: "1h"})
			after, _ := o.engine.WrittenRole(t.Context(), req)

			isMax := slices.Contains([]string{"max_ttl", "max_sts_ttl", "token_max_ttl", "token_explicit_max_ttl"}, ttl)
			hasDefault := o.engine.Type == "aws" // credentials of STS last an hour by default
			if before.Any != hasDefault {
				t.Errorf("%s %s without %s: has a TTL = %v, want %v", o.engine.Type, o.path, ttl, before.Any, hasDefault)
			}
			if !after.Any {
				t.Errorf("%s %s with %s: got %+v, want it to have a TTL", o.engine.Type, o.path, ttl, after)
			}
			if (after.Max == time.Hour) != isMax {
				t.Errorf("%s %s with %s: maximum = %v; want 1h: %v", o.engine.Type, o.path, ttl, after.Max, isMax)
			}
			engines = append(engines, o.engine.Type)
		}
	}
	for _, engine := range all.Specs() {
		if (engine.Auth != nil || engine.Target != nil) && !slices.Contains(engines, engine.Type) {
			t.Errorf("no route of %s has TTLs", engine.Type)
		}
	}
}
