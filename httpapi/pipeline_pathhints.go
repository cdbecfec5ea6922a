package httpapi

import (
	"errors"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/suggest"
)

// hint returns what the caller can do about an error, "" if there is no advice. It stays apart from the errors, because Vault's clients
// compare those with Vault's texts.
func (l *locator) hint(c *call, err error) string {
	if e, ok := errors.AsType[*lease.Error](err); ok && e.Hint != "" {
		return hints.OneLine(e.Hint, hints.MaxLength)
	}
	if hint := c.handler.coverage.hint; hint != "" {
		return hints.OneLine(hint, hints.MaxLength)
	}
	if hint := c.hintOfRevocationForm(err); hint != "" {
		return hint
	}

	if hint := c.hintOfAllowedForm(err); hint != "" {
		return hints.OneLine(hint, hints.MaxLength)
	}

	// The remaining hints are for a path that leads nowhere. That error is returned only after the caller's policies have allowed the path,
	// so the hints may say what exists there.
	if c.pathErr == nil || err != c.pathErr || c.grant.acl == nil || c.help {
		return ""
	}

	switch {
	case c.onlyInRoot:
		return "this path is about the whole cluster, and exists only in the root namespace: use " + suggest.Flag("")
	case lease.CodeOf(err) == lease.Unsupported:
		return hints.OneLine(l.hintOfOperation(c), hints.MaxLength)
	case c.mount != nil && errors.Is(err, route.ErrUnsupportedPath):
		return hints.OneLine(l.hintOfPathInMount(c), hints.MaxLength)
	case c.mount == nil && !belongsToTable(c.path) && lease.CodeOf(err) == lease.NotFound:
		return hints.OneLine(l.hintOfMissingMount(c), hints.MaxLength)
	}
	return ""
}

// hintOfRevocationForm advises the other form of a revocation, with the ID in the path or in the body, if the token's rules allow
// more there. It depends on the rules alone, and so reveals nothing about the lease (T29).
func (c *call) hintOfRevocationForm(err error) string {
	if c.grant.acl == nil || c.route == nil || c.route.OneLease != "revoke" || c.leaseID == "" {
		return ""
	}
	denied := lease.CodeOf(err) == lease.Denied
	if !denied && !errors.Is(err, lease.ErrLeaseNotFound) {
		return ""
	}

	check := func(path string) policy.Decision {
		return c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + path, Capability: policy.Update})
	}
	byPath, byBody := check("sys/leases/revoke/"+c.leaseID), check("sys/leases/revoke")
	lacksRuleForPath := c.route.Path == "sys/leases/revoke/{lease_id}" && byPath.Refusal == policy.NoRule

	switch {
	// The ID was in the body, and the lease was not found. The rule for the other form also covers the leases of other tokens.
	case c.captured == "" && !denied && byPath.Allowed && !byPath.OwnOnly:
		return "put the ID into the path, sys/leases/revoke/ID, for which the token has a rule that covers the leases of others"

	// The remaining hints are for an ID in the path that no rule covers, while a rule allows the form with the body.
	case !denied || !lacksRuleForPath || !byBody.Allowed:
		return ""
	case byBody.OwnOnly:
		return "for a lease of another token, add a rule for this path to a policy; " +
			"only for the token's own leases, send the ID as lease_id in the body to sys/leases/revoke"
	}
	return "send the ID as lease_id in the body to sys/leases/revoke, for which the token has a rule"
}

// maxMountDepth is the number of segments at the beginning of a path after which hintOfAllowedForm tries data/.
const maxMountDepth = 3

// versionedFolder matches the paths that kv version 2 has, and the paths of other engines that look like them.
var versionedFolder = lazy.Regexp(`/(data|metadata|delete|undelete|destroy|subkeys|config)(/|$)`)

// hintOfAllowedForm is for a denied request that the token's rules allow in a form which people often miss. Adding a rule would not help
// then. It depends on the rules alone, and so reveals nothing about the mounts (T29).
func (c *call) hintOfAllowedForm(err error) string {
	if c.grant.acl == nil || lease.CodeOf(err) != lease.Denied {
		return ""
	}

	check := func(path string) policy.Decision {
		return c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + path, Capability: c.op.Capability()})
	}
	if check(c.path).Refusal != policy.NoRule {
		return ""
	}

	if c.op == route.OpRead && c.mayUse(c.path+"/", policy.List) {
		return `list the path, for which the token has a rule: with "leasehold list", the method LIST, or ?list=true`
	}

	// The candidates are the path with one data/ less, or with one more after what may be its mount.
	candidates := []string{strings.Replace(c.path, "/data/data/", "/data/", 1)}
	segments := strings.SplitN(c.path, "/", maxMountDepth+1)
	for i := 1; i < len(segments) && !versionedFolder().MatchString(c.path); i++ {
		candidates = append(candidates, strings.Join(segments[:i], "/")+"/data/"+strings.Join(segments[i:], "/"))
	}

	// A namespace that the request has named in its path has to stay there.
	named := ""
	if before, found := strings.CutSuffix(c.fullPath, c.path); found {
		named = before
	}

	for _, path := range candidates {
		if d := check(path); d.Allowed && strings.Contains(d.Rule, "/data/") {
			return "use " + named + path + `, for which the token has a rule: kv version 2 needs one data/, which "leasehold kv" adds itself`
		}
	}
	return ""
}

// describedOperations lists the operations that a hint can name, each with its name on the command line and its HTTP method.
var describedOperations = []struct {
	op   route.Operation
	name string
}{
	{route.OpRead, "read (GET)"}, {route.OpList, "list (LIST)"}, {route.OpWrite, "write (POST)"}, {route.OpPatch, "patch (PATCH)"},
	{route.OpDelete, "delete (DELETE)"},
}

// hintOfOperation names the operations that the path has.
func (l *locator) hintOfOperation(c *call) string {
	has := func(op route.Operation) bool {
		if belongsToTable(c.path) {
			ep, _ := l.router.find(c.path)
			return ep != nil && ep.rows[op] != nil
		}
		if c.mount == nil {
			return false
		}
		_, err := l.engines.Route(c.mount, op.Backend(), c.pathInMount)
		return err == nil
	}

	var names []string
	for _, o := range describedOperations {
		if has(o.op) {
			names = append(names, o.name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "this path has only these operations: " + strings.Join(names, ", ")
}

// hintOfPathInMount names the paths of the engine that the caller may have meant.
func (l *locator) hintOfPathInMount(c *call) string {
	if c.trailingSlash && c.op != route.OpList && c.op != route.OpScan {
		return "leave out the slash at the end: only a list may have one"
	}

	// For a list, only paths that can be listed are suggested.
	routes := l.engines.Routes(c.mount)
	if c.op == route.OpList {
		routes = slices.DeleteFunc(slices.Clone(routes), func(r backend.Route) bool { return r.Operation != backend.List })
		if len(routes) == 0 {
			return c.mount.Path + " has nothing to list"
		}
	}
	return hints.OfPaths(c.mount, c.pathInMount, routes)
}

// hintOfMissingMount says what the caller may have meant by a path without a mount. It lists no mounts: to find those that the caller may
// know of, the policies would have to be evaluated for each (T29).
func (l *locator) hintOfMissingMount(c *call) string {
	// hintOfShape misses a v1/ after a namespace in the path, since it must not depend on which namespaces exist.
	if strings.HasPrefix(c.path, "v1/") {
		return hintDoubledPrefix
	}
	if strings.HasPrefix(c.path, route.AuthPrefix) {
		return `no auth method is enabled there: "leasehold auth list" shows those that are, and "leasehold auth enable" adds one`
	}

	// The caller may have left out auth/. The auth method is revealed only if the policies allow something in it.
	var method *lease.Mount
	l.state.Read(func(v *fsm.View) { method = v.MountOf(c.ns.ID, route.AuthPrefix+c.path) })
	if method != nil && c.reaches(method.Path) {
		return "auth methods are below auth/: the path is auth/" + c.path
	}
	return `no secrets engine is enabled there: "leasehold secrets list" shows those that are, and "leasehold secrets enable" adds one`
}
