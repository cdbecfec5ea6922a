package httpapi

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// The writes here name something that does not exist. They succeed, since it may be created next, and come with advice.

// maxAdvice is how many warnings of one kind a response gets.
const maxAdvice = 3

// adviseOnRules warns of rules that grant nothing on today's mounts. Only a caller who may list the mounts learns that (T29).
func (h *policyHandlers) adviseOnRules(c *call, p *policy.Policy) {
	if !c.mayUse("sys/mounts", policy.Read) {
		return
	}

	given := 0
	for _, r := range p.Rules {
		isPlain := !strings.Contains(r.Path, "{{") && !strings.ContainsAny(strings.TrimSuffix(r.Path, "*"), "+*")
		if !isPlain || r.Capabilities.Has(policy.Deny) || given == maxAdvice {
			continue
		}
		if fault := h.faultOfRule(c, r); fault != "" {
			c.advise(oneLine(fmt.Sprintf("path %q on line %d: %s", r.Path, r.Line, fault), maxHint))
			given++
		}
	}
}

// mayUse reports whether the caller's policies grant a capability on a path of the call's namespace.
func (c *call) mayUse(path string, capability policy.Capability) bool {
	return c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + path, Capability: capability}).Allowed
}

// faultOfRule returns why a rule, whose only wildcard is at its end, grants nothing; "" if it may grant something.
func (h *policyHandlers) faultOfRule(c *call, r policy.Rule) string {
	path, isPrefix := strings.CutSuffix(r.Path, "*")
	if rest, ok := strings.CutPrefix(r.Path, "v1/"); ok {
		return "a rule has the path after /v1/: write " + rest
	}

	var mount *lease.Mount
	var others []string // paths that this function knows nothing about
	h.state.Read(func(v *fsm.View) {
		mount = v.MountOf(c.ns.id, path)
		for _, m := range v.Mounts(c.ns.id) {
			others = append(others, m.Path)
		}
		if home := v.Namespace(c.ns.id); home != nil {
			for _, below := range v.NamespacesBelow(c.ns.id) {
				others = append(others, strings.TrimPrefix(below.Path, home.Path))
			}
		}
	})

	// Policies for Vault often have rules for its last two.
	others = append(others, "sys/", "cubbyhole/", "identity/")
	isAuth := strings.HasPrefix(path, "auth/")
	switch {
	case isAuth && !c.mayUse("sys/auth", policy.Read):
		return ""
	case mount != nil:
		return faultInMount(mount, c.engines.Routes(mount), strings.TrimPrefix(path+"/", mount.Path), r)
	case slices.ContainsFunc(others, func(other string) bool { return overlaps(other, path, isPrefix) }):
		return ""
	case !isAuth && !c.mayUse("sys/namespaces", policy.List): // silence for some paths would reveal the namespaces
		return ""
	case isAuth:
		return `no auth method is enabled there: compare the path with "leasehold auth list"`
	}
	return `no secrets engine is enabled there: compare the path with "leasehold secrets list"`
}

// overlaps reports whether a rule's path can match something below a folder.
func overlaps(folder, path string, isPrefix bool) bool {
	return strings.HasPrefix(path+"/", folder) || (isPrefix && strings.HasPrefix(folder, path))
}

// capabilitiesFor has the capabilities of which an operation needs one.
var capabilitiesFor = map[backend.Operation]policy.Capability{
	backend.Read: policy.Read, backend.List: policy.List, backend.Write: policy.Create | policy.Update,
	backend.Delete: policy.Delete, backend.Patch: policy.Patch,
}

// faultInMount is faultOfRule for a path in a mount with these routes.
func faultInMount(m *lease.Mount, routes []backend.Route, pathInMount string, r policy.Rule) string {
	pathInMount = strings.TrimSuffix(pathInMount, "/")
	isPrefix := strings.HasSuffix(r.Path, "*")

	// Only the text before a route's name is compared, so this errs towards silence.
	var usable policy.Capability
	for _, route := range routes {
		fixed, _, named := strings.Cut(route.Path, "{")
		below := named && strings.HasPrefix(pathInMount, fixed)
		listed := route.Operation == backend.List && pathInMount == route.Path+"/"
		if below || listed || pathInMount == route.Path || (isPrefix && strings.HasPrefix(fixed, pathInMount)) {
			usable |= capabilitiesFor[route.Operation]
		}
	}

	switch {
	case len(routes) == 0 || pathInMount == "" || usable&r.Capabilities != 0:
		return ""
	case usable == 0:
		return "the mount has no such path; " + describePaths(m, pathInMount, routes)
	}
	return fmt.Sprintf("none of its capabilities has an effect there: grant %s", usable)
}

// adviseOnPolicies warns if a role or a user that was just written names policies that do not exist.
func (h *engineHandlers) adviseOnPolicies(c *call) {
	if c.op != opWrite || !strings.HasPrefix(c.mount.Path, "auth/") || !c.mayUse("sys/policies/acl", policy.List) {
		return
	}
	fields, _ := h.engines.Fields(c.mount, backend.Write, c.pathInMount)
	if fields == nil || fields.Find("token_policies") == nil {
		return
	}

	h.adviseOnMissingPolicies(c, "token_policies", fields.Read(c.params).Strings("token_policies"))

	if fields.Find("group_policies") != nil {
		var names []string
		byGroup, _ := fields.Value("group_policies", c.params["group_policies"]).(map[string]any)
		for _, list := range byGroup {
			policies, _ := field.ParseStrings(list) // the write has checked it
			names = append(names, policies...)
		}
		slices.Sort(names)
		h.adviseOnMissingPolicies(c, "group_policies", slices.Compact(names))
	}
}

func (h *engineHandlers) adviseOnMissingPolicies(c *call, parameter string, names []string) {
	h.state.Read(func(v *fsm.View) {
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			name = strings.ToLower(strings.TrimSpace(name))
			return name == policy.DefaultName || name == policy.RootName || v.Policy(c.ns.id, name) != nil
		})
	})
	if len(names) > 0 {
		text := fmt.Sprintf(`%s: no policy has the name %s: correct it, or create it with "leasehold policy write"`, parameter, someNames(names))
		c.advise(oneLine(text, maxHint))
	}
}

// misplacedParameters returns a warning for each parameter that a write has ignored, and that another path of the mount stores.
func (h *engineHandlers) misplacedParameters(c *call) (warnings []string) {
	fields, _ := h.engines.Fields(c.mount, c.op.backend(), c.pathInMount)
	if c.op != opWrite || fields == nil {
		return nil
	}

	for _, name := range slices.Sorted(maps.Keys(c.params)) {
		if fields.Find(name) != nil {
			continue
		}
		var paths []string
		for _, r := range h.engines.Routes(c.mount) {
			if r.Operation != backend.Write || r.Class != backend.Change || r.Input == nil {
				continue
			}
			if f := r.Input.Find(name); f != nil && !f.InPath {
				paths = append(paths, c.mount.Path+r.Path)
			}
		}
		if len(paths) > 0 && len(warnings) < maxAdvice {
			warnings = append(warnings, fmt.Sprintf("%q belongs to %s", field.CleanText(name), someNames(paths)))
		}
	}
	return warnings
}
