package accessapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// listingRights says what a caller may list in the call's namespace.
type listingRights struct{ mounts, authMethods, namespaces bool }

func listingRightsOf(c route.Call) listingRights {
	return listingRights{
		mounts:      c.MayUse("sys/mounts", policy.Read),
		authMethods: c.MayUse("sys/auth", policy.Read),
		namespaces:  c.MayUse("sys/namespaces", policy.List),
	}
}

// adviceOnRules returns warnings of a policy's rules that grant nothing on the mounts that exist now. Only a caller who may list the mounts
// learns that (T29).
func (h *policyHandlers) adviceOnRules(c route.Call, may listingRights, p *policy.Policy) (advice []string) {
	if !may.mounts {
		return nil
	}

	folders := h.foldersOf(c)
	for _, r := range p.Rules {
		if r.Capabilities == policy.Deny || strings.Contains(r.Path, "{{") || len(advice) == hints.MaxAdvice {
			continue
		}

		// Beyond its spelling, a rule is judged only if it has no wildcard before its end.
		fault := h.faultOfSpelling(c, may, r.Path)
		isPlain := !strings.ContainsAny(strings.TrimSuffix(r.Path, "*"), "+*")
		if fault == "" && isPlain {
			fault = h.faultOfRule(c, may, folders, r)
		}
		if fault != "" {
			advice = append(advice, hints.OneLine(fmt.Sprintf("path %q on line %d: %s", r.Path, r.Line, fault), hints.MaxLength))
		}
	}
	return advice
}

// faultOfRule returns why a rule, whose only wildcard is at its end, grants nothing; "" if it may grant something.
func (h *policyHandlers) faultOfRule(c route.Call, may listingRights, folders folderList, r policy.Rule) string {
	path, isPrefix := strings.CutSuffix(r.Path, "*")
	if rest, ok := strings.CutPrefix(r.Path, "v1/"); ok {
		return "a rule has the path after /v1/: write " + rest
	}

	var mount *lease.Mount
	h.state.Read(func(v *fsm.View) { mount = v.MountOf(c.Namespace().ID, path) })

	isAuth := strings.HasPrefix(path, "auth/")
	switch {
	case isAuth && !may.authMethods:
		return ""
	case mount != nil:
		return faultInMount(mount, h.engines.Routes(mount), strings.TrimPrefix(path+"/", mount.Path), r)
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
func (h *policyHandlers) faultOfSpelling(c route.Call, may listingRights, path string) string {
	var mount *lease.Mount
	h.state.Read(func(v *fsm.View) { mount = v.MountOf(c.Namespace().ID, path) })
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
func (h *policyHandlers) foldersOf(c route.Call) folderList {
	var mounts []*lease.Mount
	var below []*fsm.Namespace
	h.state.Read(func(v *fsm.View) {
		mounts = v.Mounts(c.Namespace().ID)
		below = v.NamespacesBelow(c.Namespace().ID)
	})

	// Policies for Vault often have rules for cubbyhole/ and identity/, so these cause no warning.
	folders := folderList{"sys/", "cubbyhole/", "identity/"}
	for _, m := range mounts {
		folders = append(folders, m.Path)
	}
	for _, ns := range below {
		folders = append(folders, strings.TrimPrefix(ns.Path, c.Namespace().Path))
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
		return "the mount has no such path; " + hints.OfPaths(m, pathInMount, routes)
	}
	return fmt.Sprintf("none of its capabilities has an effect there: grant %s", usable)
}
