package httpapi

import (
	"maps"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
)

// stored returns a name as the mounts of the request's namespace store it. convert is the conversion for that kind of name.
func (c *call) stored(convert func(engines.Names, string) string, name string) string {
	if name != "" && c.engines != nil {
		c.engines.ReadNames(c.ns.ID, func(n engines.Names) { name = convert(n, name) })
	}
	return name
}

// spellCaptured rewrites a path that ends in a name, or in a prefix of lease IDs, to the spelling in which that is stored. Policies then
// decide on the name that the handler uses.
func (c *call) spellCaptured() {
	var stored string
	switch {
	case c.route.LowerCase:
		stored = strings.ToLower(c.captured)
	case lease.FoldsNames(c.captured) && strings.HasSuffix(c.route.Path, "{prefix}"):
		stored = c.stored(engines.Names.Prefix, c.captured)
	default:
		return
	}

	c.path = c.path[:len(c.path)-len(c.captured)] + stored
	c.captured = stored
}

// spellInMount rewrites a path below a mount to the spelling that its engine uses, for the same reason as spellCaptured.
func (l *locator) spellInMount(c *call) {
	if normal := l.engines.NormalizePath(c.mount, c.pathInMount); normal != c.pathInMount {
		c.path = c.path[:len(c.path)-len(c.pathInMount)] + normal
		c.pathInMount = normal
	}
}

// storedValue returns the text of a parameter, or of a policy's rule for it, in the spelling that the handler uses. It is for names
// whose spelling depends on the mounts; the tables of fields convert the others.
func (c *call) storedValue(f *field.Field, text string) string {
	switch {
	case c.mount != nil && f.InPath:
		return lease.StoredName(c.mount.Path, text)
	case strings.HasPrefix(c.route.Path, route.LeaseQuotaPath) && f.Name == "path":
		// A lease quota holds for all leases below its path, and is stored without a final "/*".
		return strings.TrimSuffix(c.stored(engines.Names.QuotaPath, text), "/*")
	case strings.HasPrefix(c.route.Path, route.RateQuotaPath) && f.Name == "path":
		return c.stored(engines.Names.QuotaPath, text)
	case !c.selectsLeases():
		return text
	}

	// What remains are the parameters with which the routes below sys/leases/ select leases.
	switch f.Name {
	case "prefix":
		return c.stored(engines.Names.Prefix, text)
	case "mount":
		// This route also accepts a path below the mount.
		if c.route.Path == route.ReconcilePath {
			text = c.stored(engines.Names.MountAbove, text)
		}
		return c.stored(engines.Names.MountPath, text)
	case "auth":
		return c.stored(engines.Names.LoginPath, text)
	case "display_name":
		return c.stored(engines.Names.HolderName, text)
	case "role":
		mount, _ := c.params["mount"].(string)
		prefix, _ := c.params["prefix"].(string)
		return c.stored(func(n engines.Names, role string) string {
			// The error is for an ambiguous name, which the handler refuses.
			role, _ = n.Role(role, mount, prefix)
			return role
		}, text)
	}
	return text
}

// selectsLeases reports whether the call's route is one below sys/leases/, whose parameters select leases.
func (c *call) selectsLeases() bool {
	return c.route != nil && (strings.HasPrefix(c.route.Path, "sys/leases/") || strings.HasPrefix(c.route.Canonical, "sys/leases/"))
}

// paramsWithPlainLogin returns the parameters of a call whose criterion auth begins with a namespace, without that. For any other call it
// returns nil.
func (c *call) paramsWithPlainLogin() map[string]any {
	home, login := c.loginCriterion()
	if home == "" {
		return nil
	}
	return c.paramsWithLogin(login)
}

// paramsWithFullLogin returns the parameters of a call. If its criterion auth has no namespace, it gets that of the call.
func (c *call) paramsWithFullLogin() map[string]any {
	home, login := c.loginCriterion()
	if home != "" || login == "" {
		return c.params
	}
	return c.paramsWithLogin(engines.LoginIn(lease.NamespaceName(c.ns.Path), login))
}

// loginCriterion returns the criterion auth of a call, as engines.Names.CutHome splits it. Both results are "" if there is none.
func (c *call) loginCriterion() (home, login string) {
	if auth, _ := c.params["auth"].(string); auth != "" && c.selectsLeases() && c.engines != nil {
		c.engines.ReadNames(c.ns.ID, func(n engines.Names) { home, login = n.CutHome(auth) })
	}
	return home, login
}

func (c *call) paramsWithLogin(auth string) map[string]any {
	params := maps.Clone(c.params)
	params["auth"] = auth
	return params
}
