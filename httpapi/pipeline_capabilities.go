package httpapi

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// capabilitiesOn returns the capabilities on one path. As in authorize, the rules for both names of a renamed route count, and some routes
// need no rule at all.
func (l *locator) capabilitiesOn(c *call, acl *policy.ACL, prefix, path string) []string {
	path, rest := l.spell(c, path)
	granted := acl.Capabilities(prefix + path)

	// Only routes of the table have such special cases, and they make no difference for a root token.
	ep, captured := l.router.find(strings.TrimSuffix(rest, "/"))
	if ep == nil || acl.Root() {
		return granted
	}

	decide := func(path string) policy.Decision {
		return acl.Check(policy.Request{Path: path, Capability: policy.Read})
	}
	own := decide(prefix + path)
	namespace := prefix + path[:len(path)-len(rest)]

	for op, row := range ep.rows {
		asked := &resource{route: row, captured: captured}
		if _, _, denied := asked.denialBelowAuth(acl, policy.Request{Capability: policy.Read}, namespace); denied {
			return []string{"deny"}
		}

		switch {
		case row == nil || row.Access == route.Open:
		// Any valid token may use this route, unless a rule denies it.
		case row.Access != route.ByPolicy && row.Access != route.Sudo:
			if !row.isDeniedBy(own) {
				granted = append(granted, route.Operation(op).Capability().String())
			}
		// This is an old name. The rules for the new one count too, and if they deny it, so is this one denied.
		case row.Canonical != "" && own.Refusal != policy.DeniedByRule:
			other := namespace + asked.canonicalPath()
			if decide(other).Refusal == policy.DeniedByRule {
				return []string{"deny"}
			}
			granted = append(granted, acl.Capabilities(other+rest[len(strings.TrimSuffix(rest, "/")):])...)
		}
	}

	// "deny" is only reported if nothing else is granted.
	slices.Sort(granted)
	if granted = slices.Compact(granted); len(granted) > 1 {
		granted = slices.DeleteFunc(granted, func(name string) bool { return name == "deny" })
	}
	return granted
}

// spell returns a path in the spelling on which policies would decide if it were called, and the part of that within its namespace.
func (l *locator) spell(c *call, path string) (whole, rest string) {
	// A stand-in for such a call goes through the same functions as a real one.
	asked := &call{engines: l.engines}
	l.state.Read(func(v *fsm.View) {
		var ns *fsm.Namespace
		if ns, rest = v.NamespaceAt(v.Namespace(c.ns.ID), path); !belongsToTable(rest) {
			asked.mount = v.MountOf(ns.ID, rest)
		}
		asked.ns.ID = ns.ID
	})

	// above is the part of the path that names namespaces, and slash its trailing slash, if it has one. Both stay as they are.
	asked.path = strings.TrimSuffix(rest, "/")
	above, slash := path[:len(path)-len(rest)], rest[len(asked.path):]
	if asked.mount != nil {
		asked.pathInMount = asked.path[min(len(asked.mount.Path), len(asked.path)):]
		l.spellInMount(asked)
	} else if ep, captured := l.router.find(asked.path); ep != nil {
		if at := slices.IndexFunc(ep.rows[:], func(r *tableRow) bool { return r != nil }); at >= 0 {
			asked.route, asked.captured = ep.rows[at], captured
			asked.spellCaptured()
		}
	}
	return above + asked.path + slash, asked.path + slash
}

// capabilities returns what the policies of a token grant on paths of the call's namespace, by path. t is nil for the caller's own token.
// Any other must belong to that namespace.
func (p *pipeline) capabilities(c *call, t *lease.Token, paths []string) (map[string][]string, error) {
	acl, prefix := c.grant.acl, c.policyPrefix()
	if t != nil {
		var err error
		if acl, err = p.authorize.acls.get(c.ctx, t); err != nil {
			return nil, err
		}
		prefix = ""
	}

	granted := make(map[string][]string, len(paths))
	for _, path := range paths {
		granted[path] = p.locate.capabilitiesOn(c, acl, prefix, path)
	}
	return granted, nil
}
