package httpapi

import (
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/engines"
)

var errTrailingSlash = lease.Errorf(lease.Invalid, "cannot write to a path ending in '/'")

// locator finds the namespace, route and mount of a path.
type locator struct {
	state   *fsm.State
	router  *router
	mounts  *mountRoutes
	engines *engines.Router
	barrier *barrier.Barrier
	// cubbyhole is the route of cubbyhole/response.
	cubbyhole *tableRow
}

// resolve is the step that finds what the path leads to. If it leads nowhere, the reason stays in pathErr until the authorizer has
// decided whether the caller may know it.
func (l *locator) resolve(c *call) error {
	if c.item != nil {
		l.locateItem(c)
		return nil
	}

	l.locate(c)
	if c.trailingSlash && c.op.SendsData() && !allowsTrailingSlash(c.path) {
		return errTrailingSlash
	}
	return nil
}

// tokenInPath contains the paths to which early Vault clients append the token that the request is about.
var tokenInPath = [...]string{"auth/token/lookup", "auth/token/renew", "auth/token/revoke", "auth/token/revoke-orphan"}

// takeToken removes such a token from the path, so that it does not appear in logs. readParams makes it the parameter token.
func (s *resource) takeToken() {
	for _, p := range tokenInPath {
		if token, ok := strings.CutPrefix(s.path, p+"/"); ok {
			s.path = p
			s.pathToken = token
			return
		}
	}
}

// withoutToken returns a path without such a token, whether or not it begins with a namespace.
func withoutToken(path string) string {
	for _, p := range tokenInPath {
		if before, _, ok := strings.Cut(path, p+"/"); ok {
			return before + p
		}
	}
	return path
}

// locate finds the namespace, which the header and the beginning of the path name together, and the route for the rest of the path. Access
// control and the handler both use the result.
func (l *locator) locate(c *call) {
	// The path may have been looked up before, in an older state.
	c.route = nil
	c.captured = ""
	c.pathErr = nil
	c.mount = nil
	c.pathInMount = ""
	c.onlyInRoot = false
	c.ledFrom = nil

	l.state.Read(func(v *fsm.View) { c.findNamespaceAndMount(v) })
	c.takeToken()

	// An item that issues a lease has no method, so its operation is found together with its route.
	if c.item != nil && c.item.operation == client.BatchIssue {
		l.findIssuing(c)
	} else {
		l.find(c)
	}

	if c.route != nil && c.route.RootOnly && !l.servesClusterRoute(c) {
		c.route = nil
		c.pathErr = route.ErrUnsupportedPath
		c.onlyInRoot = true
	}
}

// servesClusterRoute reports whether a route about the whole cluster exists in the namespace of a call. In a child namespace it does not,
// except for a read of an open one, such as the health check, if only the header names the namespace.
func (l *locator) servesClusterRoute(c *call) bool {
	isOpen := c.route.Access == route.Open
	if c.ns.ID != "" {
		namedByHeader := c.path == c.fullPath
		return isOpen && c.op != route.OpWrite && namedByHeader
	}
	if c.nsKnown || !isOpen || c.op != route.OpWrite {
		return true
	}

	// Nobody authenticates an open write, so serving it for an unknown namespace would tell anybody which ones exist (T29). A new cluster
	// has none to tell of, and is often initialized, joined or recovered from a shell that names one already.
	var some []*fsm.Namespace
	l.state.Read(func(v *fsm.View) { some = v.FirstNamespacesBelow("", 1) })
	return len(some) == 0
}

// findNamespaceAndMount splits the path into its namespace and the rest, and finds the mount of the rest, if it has one.
func (c *call) findNamespaceAndMount(v *fsm.View) {
	c.locatedAt = v.Index()

	// If the header names an unknown namespace, the whole path is kept. Later steps decide whether the caller may learn of that.
	base := v.NamespaceByPath(c.askedNS)
	c.nsKnown = base != nil
	if !c.nsKnown {
		c.ns = route.Namespace{}
		c.path = c.fullPath
		return
	}

	ns, rest := v.NamespaceAt(base, c.fullPath)
	c.ns = route.Namespace{ID: ns.ID, Path: ns.Path}
	c.namedNS = ns.Path
	c.path = rest
	if !belongsToTable(rest) {
		c.mount = v.MountOf(ns.ID, rest)
	}
}

// locateAgain repeats locate if the state has changed since, because a follower's state may have been outdated.
func (l *locator) locateAgain(c *call) {
	if l.state.Applied() != c.locatedAt {
		l.locate(c)
	}
}

// allowsTrailingSlash reports whether a write to a path may end in a slash. That holds for the paths that end in a prefix of lease IDs.
func allowsTrailingSlash(p string) bool {
	for _, verb := range [...]string{"revoke-prefix/", "revoke-force/"} {
		if strings.HasPrefix(p, "sys/leases/"+verb) || strings.HasPrefix(p, "sys/"+verb) {
			return true
		}
	}
	return false
}

// find looks the path up in the route table or among the mounts. It sets the route, or pathErr if the path does not exist or does not
// support the method. The authorizer returns that error only to callers whose policies include the path.
func (l *locator) find(c *call) {
	switch {
	case l.readsCubbyhole(c):
		c.route = l.cubbyhole
	case belongsToTable(c.path):
		l.findInTable(c)
	default:
		l.findMount(c)
	}
}

// findInTable finds the row for a path of the route table.
func (l *locator) findInTable(c *call) {
	// A read of a path with a trailing slash finds nothing, unless the slash can belong to the path of a mount or a namespace.
	readsFolder := c.trailingSlash && c.op == route.OpRead && !c.help
	if readsFolder && !endsInMountPath(c.path) {
		c.pathErr = route.ErrUnsupportedPath
		return
	}

	ep, captured := l.router.find(c.path)
	switch {
	case ep == nil && c.help:
		// A path without a row has help if there are rows below it.
		c.serveHelp("<help>", l.router.helpBelow(c.path, c.ns.ID == ""))
	case ep == nil:
		c.pathErr = route.ErrUnsupportedPath
	case c.help:
		c.route = ep.helpRoute(c.op)
	case ep.rows[c.op] != nil:
		c.route = ep.rows[c.op]
		c.captured = captured
		c.spellCaptured()
	case c.op == route.OpList && ep.isReadOnly():
		// A list of a path that can only be read is "not found". Other operations that a path lacks are "unsupported".
		c.pathErr = route.ErrUnsupportedPath
	default:
		c.pathErr = errUnsupportedVerb
	}
}

// isReadOnly reports whether a path can be read and not written.
func (ep *endpoint) isReadOnly() bool {
	return ep.rows[route.OpRead] != nil && ep.rows[route.OpWrite] == nil
}

// serveHelp gives a request for help a route that has nothing but the text. Without a text, the path does not exist. label becomes the path
// of that route.
func (s *resource) serveHelp(label, text string) {
	if text == "" {
		s.pathErr = route.ErrUnsupportedPath
		return
	}
	s.route = &tableRow{Row: route.Row{Path: label, Access: route.AnyToken, Help: text}}
}

// endsInMountPath reports whether a path ends in the path of a mount or namespace, which is often written with a trailing
// slash.
func endsInMountPath(p string) bool {
	for _, prefix := range [...]string{"sys/mounts/", "sys/auth/", "sys/internal/ui/mounts/", "sys/namespaces/"} {
		if strings.HasPrefix(p, prefix) {
			return true
		}
	}
	return false
}

// findMount asks the engine of the path's mount for the class of the request. On a follower the state may be outdated, so
// this is repeated once the state is new enough.
func (l *locator) findMount(c *call) {
	if c.mount == nil {
		c.pathErr = lease.Errorf(lease.NotFound, "no handler for route %q. route entry not found.", c.path)
		return
	}

	// The path of a mount ends in a slash, which a request for the mount itself lacks.
	belowMount := strings.TrimPrefix(c.path, strings.TrimSuffix(c.mount.Path, "/"))
	c.pathInMount = strings.TrimPrefix(belowMount, "/")

	switch {
	case c.help:
		fields := func(method string) *field.Table {
			t, _ := l.engines.Fields(c.mount, methodVerbs[method].Backend(), c.pathInMount)
			return t
		}
		c.serveHelp("<mount>", apidoc.EngineHelp(apidoc.MountName(c.mount), c.pathInMount, fields))
		return
	case c.op.Backend() == 0:
		c.pathErr = errUnsupportedVerb
		return
	case c.trailingSlash && !c.op.Lists():
		c.pathErr = route.ErrUnsupportedPath
		return
	}

	l.spellInMount(c)
	class, err := l.engines.Route(c.mount, c.op.Backend(), c.pathInMount)
	switch {
	case err != nil:
		c.pathErr = err
	case c.op == route.OpScan:
		c.route = &l.mounts.scan
	default:
		c.route = l.mounts.byClass[class]
	}
}

// mountRoutes are the rows for the paths below mounts, as the pipeline has them.
type mountRoutes struct {
	byClass map[backend.Class]*tableRow
	scan    tableRow
}

func newMountRoutes(rows route.MountRows) *mountRoutes {
	m := &mountRoutes{byClass: make(map[backend.Class]*tableRow), scan: tableRow{Row: rows.Scan}}
	for class, row := range rows.ByClass {
		m.byClass[class] = &tableRow{Row: row}
	}
	return m
}
