package accessapi

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/engines"
)

// placesIn returns a function that tells where the paths of a namespace's policies lead.
func placesIn(state *fsm.State, router *engines.Router, namespace string) func(path string) policy.Place {
	routes := map[string][]string{} // by the ID of the mount

	return func(path string) (place policy.Place) {
		var mount *lease.Mount
		state.Read(func(v *fsm.View) {
			if base := v.Namespace(namespace); base != nil {
				ns, rest := v.NamespaceAt(base, path)
				place.Namespace, mount = path[:len(path)-len(rest)], v.MountOf(ns.ID, rest)
			}
		})
		if mount == nil {
			return place
		}

		if routes[mount.ID] == nil {
			for _, r := range router.Routes(mount) {
				routes[mount.ID] = append(routes[mount.ID], r.Path)
			}
		}
		place.Mount, place.Routes = mount.Path, routes[mount.ID]
		return place
	}
}

// refuseVisibleFlaw returns the refusal for the first flaw at a mount that the caller may list. Any other would reveal its mount (T29).
func refuseVisibleFlaw(c route.Call, flaws []policy.Flaw) error {
	hidden := map[string]bool{}
	for _, flaw := range flaws {
		list := flaw.Place.Namespace + "sys/mounts"
		if strings.HasPrefix(flaw.Place.Mount, "auth/") {
			list = flaw.Place.Namespace + "sys/auth"
		}

		if !hidden[list] && c.MayUse(list, policy.Read) {
			return flaw.Err()
		}
		hidden[list] = true
	}
	return nil
}

// PolicyDefects returns the stored policies of all namespaces that a write would refuse, each with its first flaw. It stops when ctx ends.
func PolicyDefects(ctx context.Context, state *fsm.State, router *engines.Router) (found []backend.Defect) {
	namespaces := []*fsm.Namespace{{}}
	state.Read(func(v *fsm.View) { namespaces = append(namespaces, v.Namespaces()...) })

	for _, ns := range namespaces {
		var names []string
		state.Read(func(v *fsm.View) { names = v.Policies(ns.ID) })
		placeOf := placesIn(state, router, ns.ID)

		for _, name := range names {
			if ctx.Err() != nil {
				return found
			}

			var stored *fsm.Policy
			state.Read(func(v *fsm.View) { stored = v.Policy(ns.ID, name) })
			if stored == nil {
				continue
			}

			if defect, ok := defectOf(stored, placeOf); ok {
				defect.Path = ns.Path + "sys/policies/acl/" + name
				found = append(found, defect)
			}
		}
	}
	return found
}

// defectOf returns why a write would refuse a stored policy, without the path. ok is false if it would not.
func defectOf(stored *fsm.Policy, placeOf func(path string) policy.Place) (defect backend.Defect, ok bool) {
	parsed, err := policy.Parse(stored.Name, stored.Text)
	if err != nil {
		return backend.Defect{What: "cannot be parsed, so its tokens are denied everything: " + err.Error(), Remedy: "write it again"}, true
	}

	flaws := append(parsed.Flaws(), parsed.FlawsAt(placeOf)...)
	if len(flaws) == 0 {
		return backend.Defect{}, false
	}
	return backend.Defect{What: "allows more than it seems to: " + flaws[0].Problem, Remedy: flaws[0].Remedy}, true
}
