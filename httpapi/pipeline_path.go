package httpapi

import (
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/engines"
)

// apiPrefix begins all paths of the API.
const apiPrefix = "/v1/"

var errTrailingSlash = lease.Errorf(lease.Invalid, "cannot write to a path ending in '/'")

// readTarget reads what the call is to do, and to which path.
func (c *call) readTarget() error {
	if c.item != nil {
		return c.item.read()
	}
	if err := c.readVerb(); err != nil {
		return err
	}
	return c.readPath()
}

// readVerb converts the method to an operation.
func (q *request) readVerb() error {
	if err := q.readQuery(); err != nil {
		return err
	}
	var err error
	if q.help, err = q.flag("help"); err != nil {
		return err
	}
	switch q.r.Method {
	case "HELP":
		q.op, q.help = opRead, true
	case http.MethodGet:
		return q.readOrList()
	case "LIST":
		q.op = opList
	case "SCAN":
		q.op = opScan
	case http.MethodPut, http.MethodPost:
		q.op = opWrite
	case http.MethodDelete:
		q.op = opDelete
	case http.MethodHead:
		q.op = opHead
	case http.MethodPatch:
		q.op = opPatch
		if kind, _, _ := strings.Cut(q.r.Header.Get("Content-Type"), ";"); strings.TrimSpace(kind) != "application/merge-patch+json" {
			return errPatchType
		}
	case http.MethodOptions:
		return lease.Errorf(lease.Invalid, "cannot handle internal-only request operation")
	default:
		return errNoVerb
	}
	return nil
}

func (q *request) readOrList() error {
	q.op = opRead
	if q.query == nil {
		return nil
	}
	isList, err := q.queryBool("list")
	if err != nil {
		return err
	}
	isScan, err := q.queryBool("scan")
	if err != nil || (isList && isScan) {
		return errBadQuery
	}
	switch {
	case isList:
		q.op = opList
	case isScan:
		q.op = opScan
	}
	return nil
}

func (q *request) queryBool(name string) (bool, error) {
	text := q.query.Get(name)
	if text == "" {
		return false, nil
	}
	v, err := strconv.ParseBool(text)
	if err != nil {
		return false, errBadQuery
	}
	return v, nil
}

// locator finds the namespace, route and mount of a path.
type locator struct {
	state   *fsm.State
	router  *router
	mounts  *mountRoutes
	engines *engines.Router
	barrier *barrier.Barrier
	// cubbyhole is the route of cubbyhole/response.
	cubbyhole *route
}

// readPath takes the path from the URL, where it was decoded exactly once. A path that is not clean is
// refused or redirected, never silently corrected: access must be checked for the path that is used (T15).
func (c *call) readPath() error {
	full := c.r.URL.Path
	if strings.Contains(full, "//") {
		clean := url.URL{Path: path.Clean(full), RawQuery: c.r.URL.RawQuery}
		if strings.HasSuffix(full, "/") {
			clean.Path += "/"
		}
		return &redirect{clean.String()}
	}
	p, ok := strings.CutPrefix(full, apiPrefix)
	if !ok || p == "" {
		return errNotFound
	}
	if err := checkURLPath(p); err != nil {
		return err
	}
	c.askedNS = withoutRoot(c.r.Header.Get(headerNamespace))
	c.trailingSlash = strings.HasSuffix(p, "/")
	c.fullPath = strings.TrimSuffix(p, "/")
	return nil
}

// resolve finds what the path leads to.
func (l *locator) resolve(c *call) error {
	if c.item != nil {
		l.locateItem(c)
		return nil
	}
	l.locate(c)
	if c.trailingSlash && (c.op == opWrite || c.op == opPatch) && !allowsTrailingSlash(c.path) {
		return errTrailingSlash
	}
	return nil
}

// withoutRoot removes the name "root" from the beginning of a namespace. Scripts for Vault Enterprise use it for the root namespace,
// and no other namespace can have it. The header is forwarded as it came, so that the leader reads the same namespace from it.
func withoutRoot(header string) string {
	asked := strings.Trim(header, "/")
	if first, below, _ := strings.Cut(asked, "/"); first == "root" {
		return strings.TrimLeft(below, "/")
	}
	return asked
}

// tokenInPath contains the paths to which early clients append the token that they are about.
var tokenInPath = [...]string{"auth/token/lookup", "auth/token/renew", "auth/token/revoke", "auth/token/revoke-orphan"}

// takeToken removes such a token from the path and makes it the parameter token, so that it does not appear in logs.
func (s *resource) takeToken() {
	for _, p := range tokenInPath {
		if token, ok := strings.CutPrefix(s.path, p+"/"); ok {
			s.path, s.pathToken = p, token
			return
		}
	}
}

// locate finds the namespace, which the header and the beginning of the path name together, and the route for the rest of
// the path. Everything that follows, especially access control, uses this namespace and path.
func (l *locator) locate(c *call) {
	c.route, c.captured, c.pathErr, c.mount, c.pathInMount = nil, "", nil, nil, ""
	l.state.Read(func(v *fsm.View) {
		c.locatedAt = v.Index()
		base := v.NamespaceByPath(c.askedNS)
		if c.nsKnown = base != nil; !c.nsKnown {
			c.ns, c.path = namespace{}, c.fullPath
			return
		}
		ns, rest := v.NamespaceAt(base, c.fullPath)
		c.ns, c.namedNS, c.path = namespace{ns.ID, ns.Path}, ns.Path, rest
		if !belongsToTable(rest) {
			c.mount = v.MountOf(ns.ID, rest)
		}
	})
	c.takeToken()
	if c.item != nil && c.item.operation == client.BatchIssue {
		l.findIssuing(c)
	} else {
		l.find(c)
	}
	if c.route != nil && c.route.rootOnly && c.ns.id != "" && (c.route.access != open || c.op == opWrite || c.path != c.fullPath) {
		c.route, c.pathErr = nil, errUnsupportedPath
	}
}

// locateAgain repeats locate if the state has changed since, because a follower's state may have been outdated.
func (l *locator) locateAgain(c *call) {
	if l.state.Applied() != c.locatedAt {
		l.locate(c)
	}
}

// checkURLPath refuses paths that could be mistaken for another path or forge a line of a log.
func checkURLPath(p string) error {
	if err := field.CheckText(p); err != nil {
		return lease.Errorf(lease.Invalid, "the path %s: use plain text", err)
	}
	for segment := range strings.SplitSeq(p, "/") {
		if segment == "." || segment == ".." {
			return lease.Errorf(lease.Invalid, "relative paths not supported")
		}
	}
	return nil
}

// allowsTrailingSlash reports whether a path takes a prefix of leases, which may have a trailing slash.
func allowsTrailingSlash(p string) bool {
	for _, verb := range [...]string{"revoke-prefix/", "revoke-force/"} {
		if strings.HasPrefix(p, "sys/leases/"+verb) || strings.HasPrefix(p, "sys/"+verb) {
			return true
		}
	}
	return false
}

// find looks the path up in the table and among the mounts. Only callers whose policies include the path learn that it does
// not exist or does not support the method.
func (l *locator) find(c *call) {
	if l.readsCubbyhole(c) {
		c.route = l.cubbyhole
		return
	}
	if !belongsToTable(c.path) {
		l.findMount(c)
		return
	}
	if c.trailingSlash && c.op == opRead && !c.help && !endsInMountPath(c.path) {
		c.pathErr = errUnsupportedPath
		return
	}
	ep, rest := l.router.find(c.path)
	switch {
	case ep == nil && c.help:
		if text := l.router.helpBelow(c.path, c.ns.id == ""); text != "" {
			c.route = &route{path: "<help>", access: anyToken, help: text}
		} else {
			c.pathErr = errUnsupportedPath
		}
	case ep == nil:
		c.pathErr = errUnsupportedPath
	case c.help:
		c.route = ep.helpRoute(c.op)
	case ep.rows[c.op] == nil && c.op == opList && ep.rows[opRead] != nil && ep.rows[opWrite] == nil:
		c.pathErr = errUnsupportedPath
	case ep.rows[c.op] == nil:
		c.pathErr = errUnsupportedVerb
	default:
		c.route, c.captured = ep.rows[c.op], rest
		c.spellCaptured()
	}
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
	c.pathInMount = strings.TrimPrefix(strings.TrimPrefix(c.path, strings.TrimSuffix(c.mount.Path, "/")), "/")
	switch {
	case c.help:
		fields := func(method string) *field.Table {
			t, _ := l.engines.Fields(c.mount, methodVerbs[method].backend(), c.pathInMount)
			return t
		}
		if text := apidoc.EngineHelp(apidoc.MountName(c.mount), c.pathInMount, fields); text != "" {
			c.route = &route{path: "<mount>", access: anyToken, help: text}
		} else {
			c.pathErr = errUnsupportedPath
		}
		return
	case c.op.backend() == 0:
		c.pathErr = errUnsupportedVerb
		return
	case c.trailingSlash && c.op != opList && c.op != opScan: // only lists allow a trailing slash
		c.pathErr = errUnsupportedPath
		return
	}
	l.spellInMount(c)
	class, err := l.engines.Route(c.mount, c.op.backend(), c.pathInMount)
	switch {
	case err != nil:
		c.pathErr = err
	case c.op == opScan:
		c.route = &l.mounts.scan
	default:
		c.route = l.mounts.byClass[class]
	}
}
