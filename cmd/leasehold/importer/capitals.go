package importer

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/policy"
)

// foldedRoute is a route with a name that this server accepts only in lower case, or converts to lower case before it checks policies.
// Vault checks the path as it was sent. The two patterns match the route with any name, and with a name that has no capitals.
type foldedRoute struct{ anyCase, lowerCase rootedRule }

func newFoldedRoute(prefix string, r route) foldedRoute {
	form := func(lower bool) rootedRule {
		name := []step{{lower: lower}, {many: true, slash: r.slashes, lower: lower}}
		return rootedRule{steps: slices.Concat(literalSteps(prefix+r.before), name, literalSteps(r.after))}
	}
	return foldedRoute{form(false), form(true)}
}

// foldedRoutes returns the folded routes of all namespaces: those of policies and auth methods, and the prefixes of the leases of logins.
func (p *Plan) foldedRoutes() (folded []foldedRoute) {
	for _, ns := range p.namespaces {
		for _, path := range []string{aclPath, "sys/policy/"} {
			folded = append(folded, newFoldedRoute(ns.path, route{before: path}))
		}

		for _, m := range ns.mounts {
			if m.spec == nil || m.spec.Auth == nil {
				continue
			}
			for _, r := range m.routes {
				if r.parameter != "" {
					folded = append(folded, newFoldedRoute(m.path, r))
				}
			}

			// The lease of a login is below the path of its auth method, which a route such as sys/leases/revoke-prefix takes as its
			// parameter.
			for _, r := range ns.routes {
				if r.parameter == "prefix" {
					r.before += strings.TrimPrefix(m.path, ns.path)
					folded = append(folded, newFoldedRoute(ns.path, r))
				}
			}
		}
	}
	return folded
}

// findCapitals adds a warning for each rule of a namespace that matches a folded route only with capitals in the name. What the rule grants
// counts as lost, since no spelling of a request reaches it here.
func (p *Plan) findCapitals(ns *namespace, folded []foldedRoute) {
	for _, acl := range ns.policies {
		for _, r := range acl.rooted() {
			var how string
			switch {
			case needsCapitals(r, folded):
				how = "has"
			case needsCapitals(p.withCapitalValues(r), folded):
				how = "may get"
			default:
				continue
			}

			acl.item.warn("the rule for %s %s capitals in a name, and then does not apply here: write names in lower case",
				asWritten(r.Path), how)
			if r.Capabilities != 0 && !r.Capabilities.Has(policy.Deny) {
				acl.lacks = append(acl.lacks, asWritten(r.Path)+" (capitals in a name)")
			}
		}
	}
}

// needsCapitals reports whether a rule matches one of the routes only with capitals in the name.
func needsCapitals(r rootedRule, folded []foldedRoute) bool {
	return r.Path != strings.ToLower(r.Path) &&
		slices.ContainsFunc(folded, func(f foldedRoute) bool { return r.meets(f.anyCase) && !r.meets(f.lowerCase) })
}

// withCapitalValues returns a rule with a capital in place of each template whose value may have one.
func (p *Plan) withCapitalValues(r rootedRule) rootedRule {
	r.Path = literalAlias().ReplaceAllStringFunc(r.Path, func(template string) string {
		match := literalAlias().FindStringSubmatch(template)

		// The values of userpass and Kubernetes, and the names of AppRole's roles, are in lower case. An unknown accessor has no value.
		m := p.byAccessor[match[1]]
		if m == nil || m.mountType == "userpass" || m.mountType == "kubernetes" ||
			(match[2] == "metadata.role_name" && m.mountType == "approle") {
			return template
		}
		return "X"
	})
	r.steps = stepsOf(r.Path, r.slashes)
	return r
}
