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

// Most advice in this file is for writes that name something that does not exist. They succeed, since it may be created next.

// maxAdvice is the maximum number of warnings that adviceOnRules or misplacedParameters gives for one request.
const maxAdvice = 3

// listingRights says what a caller may list in the call's namespace.
type listingRights struct{ mounts, authMethods, namespaces bool }

func listingRightsOf(c *call) listingRights {
	return listingRights{
		mounts:      c.mayUse("sys/mounts", policy.Read),
		authMethods: c.mayUse("sys/auth", policy.Read),
		namespaces:  c.mayUse("sys/namespaces", policy.List),
	}
}

// adviceOnRules returns warnings of a policy's rules that grant nothing on the mounts that exist now. Only a caller who may list the mounts
// learns that (T29).
func (h *policyHandlers) adviceOnRules(c *call, may listingRights, p *policy.Policy) (advice []string) {
	if !may.mounts {
		return nil
	}

	folders := h.foldersOf(c)
	for _, r := range p.Rules {
		if strings.Contains(r.Path, "{{") || len(advice) == maxAdvice {
			continue
		}

		// Beyond its spelling, a rule is judged only if it grants something, and has no wildcard before its end.
		fault := h.faultOfSpelling(c, may, r.Path)
		isPlain := !strings.ContainsAny(strings.TrimSuffix(r.Path, "*"), "+*")
		if fault == "" && isPlain && !r.Capabilities.Has(policy.Deny) {
			fault = h.faultOfRule(c, may, folders, r)
		}
		if fault != "" {
			advice = append(advice, oneLine(fmt.Sprintf("path %q on line %d: %s", r.Path, r.Line, fault), maxHint))
		}
	}
	return advice
}

// mayUse reports whether the caller's policies grant a capability on a path of the call's namespace.
func (c *call) mayUse(path string, capability policy.Capability) bool {
	return c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + path, Capability: capability}).Allowed
}

// faultOfRule returns why a rule, whose only wildcard is at its end, grants nothing; "" if it may grant something.
func (h *policyHandlers) faultOfRule(c *call, may listingRights, folders folderList, r policy.Rule) string {
	path, isPrefix := strings.CutSuffix(r.Path, "*")
	if rest, ok := strings.CutPrefix(r.Path, "v1/"); ok {
		return "a rule has the path after /v1/: write " + rest
	}

	var mount *lease.Mount
	h.state.Read(func(v *fsm.View) { mount = v.MountOf(c.ns.id, path) })

	isAuth := strings.HasPrefix(path, "auth/")
	switch {
	case isAuth && !may.authMethods:
		return ""
	case mount != nil:
		return faultInMount(mount, c.engines.Routes(mount), strings.TrimPrefix(path+"/", mount.Path), r)
	case folders.overlap(path, isPrefix):
		return ""
	// A caller who may not list namespaces gets no advice here, since silence for only some paths would reveal them.
	case !isAuth && !may.namespaces:
		return ""
	case isAuth:
		return `no auth method is enabled there: compare the path with "leasehold auth list"`
	}
	return `no secrets engine is enabled there: compare the path with "leasehold secrets list"`
}

// faultOfSpelling returns why a rule's path matches no request, if it has a capital where requests are lowered before policies see them.
func (h *policyHandlers) faultOfSpelling(c *call, may listingRights, path string) string {
	var mount *lease.Mount
	h.state.Read(func(v *fsm.View) { mount = v.MountOf(c.ns.id, path) })
	if !may.authMethods || mount == nil || !lease.FoldsNames(mount.Path) {
		return ""
	}

	if inMount, below := strings.CutPrefix(path, mount.Path); below && inMount != strings.ToLower(inMount) {
		return "the names there are in lower case, and the path of a rule is literal: write the name in lower case"
	}
	return ""
}

// folderList has the paths of a namespace below which a rule may grant something, sorted. Each ends in a slash.
type folderList []string

// foldersOf returns the mounts of a call's namespace, the namespaces below it, and the paths of the system.
func (h *policyHandlers) foldersOf(c *call) folderList {
	var mounts []*lease.Mount
	var below []*fsm.Namespace
	h.state.Read(func(v *fsm.View) {
		mounts = v.Mounts(c.ns.id)
		below = v.NamespacesBelow(c.ns.id)
	})

	// Policies for Vault often have rules for cubbyhole/ and identity/, so these cause no warning.
	folders := folderList{"sys/", "cubbyhole/", "identity/"}
	for _, m := range mounts {
		folders = append(folders, m.Path)
	}
	for _, ns := range below {
		folders = append(folders, strings.TrimPrefix(ns.Path, c.ns.path))
	}
	slices.Sort(folders)
	return folders
}

// overlap reports whether a rule's path can match something below one of the folders. It uses binary searches, because a policy may have
// thousands of rules.
func (folders folderList) overlap(path string, isPrefix bool) bool {
	// A prefix may be the beginning of a folder's path. That folder is the first one that is not less than it.
	if next, _ := slices.BinarySearch(folders, path); isPrefix && next < len(folders) && strings.HasPrefix(folders[next], path) {
		return true
	}

	// Otherwise one of the folders must be at or above the path.
	path += "/"
	for end := range len(path) {
		if path[end] != '/' {
			continue
		}
		if _, found := slices.BinarySearch(folders, path[:end+1]); found {
			return true
		}
	}
	return false
}

// capabilitiesFor has, for each operation, the capabilities of which it needs one.
var capabilitiesFor = map[backend.Operation]policy.Capability{
	backend.Read: policy.Read, backend.List: policy.List, backend.Write: policy.Create | policy.Update,
	backend.Delete: policy.Delete, backend.Patch: policy.Patch,
}

// faultInMount returns why a rule for a path in a mount with these routes grants nothing; "" if it may grant something.
func faultInMount(m *lease.Mount, routes []backend.Route, pathInMount string, r policy.Rule) string {
	pathInMount = strings.TrimSuffix(pathInMount, "/")
	isPrefix := strings.HasSuffix(r.Path, "*")

	// usable collects the capabilities of the routes that the rule may match. Only the text before the first placeholder of a route is
	// compared, so in doubt there is no warning.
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
			// The error is ignored, because the write has already checked the list.
			policies, _ := field.ParseStrings(list)
			names = append(names, policies...)
		}
		slices.Sort(names)
		h.adviseOnMissingPolicies(c, "group_policies", slices.Compact(names))
	}
}

// adviseOnMissingPolicies warns of those names in a parameter that no policy of the call's namespace has.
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

// misplacedParameters returns warnings for the parameters that a write has ignored, and that another path of the mount stores.
func (h *engineHandlers) misplacedParameters(c *call) (warnings []string) {
	fields, _ := h.engines.Fields(c.mount, c.op.backend(), c.pathInMount)
	if c.op != opWrite || fields == nil {
		return nil
	}

	for _, name := range slices.Sorted(maps.Keys(c.params)) {
		if fields.Find(name) != nil {
			continue
		}

		// These are the paths of the mount whose writes store a parameter of this name.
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
