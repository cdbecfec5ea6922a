package tokens

import (
	"math"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// defect returns why a role grants more than it seems to, without the Path; nil if it does not.
func (r *Role) defect() *backend.Defect {
	// A shell or a template has joined several names.
	isJoined := func(name string) bool { return strings.ContainsAny(name, `,[]"`) }

	switch {
	case slices.ContainsFunc(slices.Concat(r.DisallowedPolicies, r.DisallowedPoliciesGlob), isJoined):
		return &backend.Defect{
			What:   "disallows a name with a comma, a bracket or a quote, and so not the policies that it seems to",
			Remedy: `send each name as an item of its own, as in ["a","b"]`,
		}

	case r.NetworkDefect() != nil, r.allows():
		return r.NetworkDefect()

	case r.disallows():
		return &backend.Defect{
			What:   "only disallows policies, so it grants every other one, also to a caller who does not have it",
			Remedy: `list what tokens may have in allowed_policies; for all others, write allowed_policies_glob="*"`,
		}

	case r.NoDefaultPolicy:
		return &backend.Defect{
			What:   "has token_no_default_policy, which has no effect while tokens get the policies of their creator",
			Remedy: "list what tokens may have in allowed_policies, or write token_no_default_policy=false",
		}
	}
	return nil
}

// Defects returns the stored token roles that a write would refuse as unsafe, in all namespaces. Each path begins with that of the
// namespace.
func (r *Roles) Defects() (found []backend.Defect) {
	namespaces := []*fsm.Namespace{{}}
	r.replica.Read(func(v *fsm.View) { namespaces = append(namespaces, v.Namespaces()...) })

	// A role that cannot be read creates no tokens, so errors are no defects.
	for _, ns := range namespaces {
		names, _, _ := r.List(ns.ID, "", math.MaxInt32)
		for _, name := range names {
			role, _ := r.Get(ns.ID, name)
			if role == nil {
				continue
			}

			if d := role.defect(); d != nil {
				d.Path = ns.Path + mounts.TokenPath + "roles/" + name
				found = append(found, *d)
			}
		}
	}
	return found
}
