package httpapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/suggest"
)

// misdirected is a name in a request that belongs to another namespace than the request.
type misdirected struct {
	namespace string // the full path of the namespace that the name belongs to
	advice    string // tells the caller how to address that namespace
}

// setHeaders names the other namespace in a header of the response, and adds the advice as a warning.
func (m *misdirected) setHeaders(c *call) {
	c.w.Header().Set(client.OtherNamespaceHeader, cmp.Or(strings.TrimSuffix(m.namespace, "/"), "root"))
	c.advise(m.advice)
}

// misdirection returns the first name in a request that belongs to another namespace, among those that the caller may know of. It returns
// nil if there is none.
func (l *locator) misdirection(c *call) *misdirected {
	// Only requests for the route table are examined, and only if the caller's policies are known.
	if c.route == nil || c.mount != nil || c.caller.token == nil || c.grant.acl == nil {
		return nil
	}

	// A read that covers the other namespace has understood a token or a lease ID of it, which need no other spelling there.
	covered := c.handler.coverage.scope
	if other := l.misdirectedToken(c); other != nil && !covered.Has(other.namespace) {
		return other
	}

	for _, name := range c.namesOfLeasesAndMounts() {
		var ns *fsm.Namespace
		var rest string
		l.state.Read(func(v *fsm.View) { ns, rest = name.locate(v, c.ns) })
		if ns == nil || !c.maySeeNamespace(ns.Path) || (rest == name.text && covered.Has(ns.Path)) {
			continue
		}

		// A login may be written with its namespace, if that is the request's, one above it, or one that the request covers.
		home, _ := c.loginCriterion()
		if name.isAuth && strings.HasPrefix(rest, route.AuthPrefix) && (home != "" || covered.Has(ns.Path)) {
			continue
		}

		advice := fmt.Sprintf("%q is in another namespace than this request: use %s, or the header %s",
			hints.OneLine(name.text, hints.MaxLength/3), suggest.Flag(ns.Path), headerNamespace)

		// If the name begins with the path of the namespace, it has to be written without that path there.
		switch rest {
		case name.text:
		case "":
			advice += ", and a path within that namespace"
		default:
			advice += fmt.Sprintf(", and write %q", hints.OneLine(rest, hints.MaxLength/3))
		}
		return &misdirected{namespace: ns.Path, advice: hints.OneLine(advice, hints.MaxLength)}
	}
	return nil
}

// misdirectedToken finds out whether the token or accessor in a request belongs to another namespace, which its text does not show. That
// the token exists is told only to a caller who may make the same request there, and so could find it (T29).
func (l *locator) misdirectedToken(c *call) *misdirected {
	// A parameter counts only if the route takes it.
	text := func(parameter string) string {
		value, _ := c.params[parameter].(string)
		if c.route.Input.Find(parameter) == nil {
			return ""
		}
		return value
	}

	ofTokens := strings.HasPrefix(c.route.Path, "auth/token/")
	accessor, hash := text("accessor"), ""

	// If the hash cannot be computed for lack of a key, it stays empty, and no token is found.
	if bearer := text("token"); ofTokens && bearer != "" && !c.route.AboutSelf {
		hash, _ = l.barrier.HashToken(bearer)
	}
	if accessor == "" && hash == "" {
		return nil
	}

	var home *fsm.Namespace
	l.state.Read(func(v *fsm.View) {
		if t := cmp.Or(v.Token(hash), v.TokenByAccessor(accessor)); t != nil && v.TokenAlive(t, c.basis.now) {
			home = v.Namespace(t.Namespace)
		}
	})

	// A search for leases also takes the accessor of a token from a namespace above.
	if home == nil || home.ID == c.ns.ID || (!ofTokens && strings.HasPrefix(c.ns.Path, home.Path)) {
		return nil
	}

	// The caller's policies must allow the same request in the token's namespace.
	relative, within := strings.CutPrefix(home.Path, c.caller.tokenNS.Path)
	request := policy.Request{
		Path: relative + c.path, Capability: c.op.Capability(), Sudo: c.route.Access == route.Sudo, Params: c.params,
		Reading: (*reading)(c),
	}
	if !within || !c.grant.acl.Check(request).Allowed {
		return nil
	}

	advice := fmt.Sprintf("the token is valid, and in another namespace than this request: use %s, or the header %s",
		suggest.Flag(home.Path), headerNamespace)
	return &misdirected{namespace: home.Path, advice: advice}
}

// relativeName is a lease ID, a prefix of lease IDs or the path of a mount, as a request has it: relative to the request's namespace.
type relativeName struct {
	text    string
	isLease bool // it must be the ID of a lease
	isAuth  bool // it is the path of an auth method, which may lack auth/
}

// namesOfLeasesAndMounts returns the names of leases and mounts in the path and the parameters of a request. The request must be for a row
// of the route table.
func (c *call) namesOfLeasesAndMounts() (names []relativeName) {
	path := c.route.Path
	switch {
	case c.actsOnOneLease():
		return []relativeName{{text: c.leaseID, isLease: true}}
	case c.op == route.OpWrite && (path == "sys/auth/{path}" || path == "sys/mounts/{path}"):
		// This request enables a mount, which is not expected to exist yet.
		return nil
	case path == "sys/leases/history/{path}":
		names = append(names, relativeName{text: c.captured, isLease: true})
	case strings.HasPrefix(path, "sys/auth/{path}"):
		names = append(names, relativeName{text: c.captured, isAuth: true})
	case strings.HasPrefix(path, "sys/mounts/{path}"), strings.HasSuffix(path, "{prefix}"), path == "sys/locks/break/{path}":
		names = append(names, relativeName{text: c.captured})
	}

	for _, parameter := range [...]string{"lease_id", "prefix", "mount", "auth", "from"} {
		text, _ := c.params[parameter].(string)
		if f := c.route.Input.Find(parameter); f != nil && !f.InPath && text != "" {
			names = append(names, relativeName{text: text, isLease: parameter == "lease_id", isAuth: parameter == "auth"})
		}
	}
	return names
}

// locate returns the namespace to which a name belongs, and the name relative to that namespace. own is the namespace of the request. The
// result is nil if the name belongs to own, or may do so.
func (n relativeName) locate(v *fsm.View, own route.Namespace) (ns *fsm.Namespace, rest string) {
	path := strings.TrimLeft(n.text, "/")

	// The name may begin with the path of a namespace, relative to the request's namespace or to the root. Alerts give full paths, so it
	// may also begin with the request's own namespace, or with one beside it.
	for _, base := range [...]*fsm.Namespace{v.Namespace(own.ID), v.Namespace("")} {
		ns, rest = v.NamespaceAt(base, path)
		if base == nil || ns.ID == base.ID || n.meetsMount(v, own.ID) {
			continue
		}

		// A secrets engine cannot have the path of a child namespace, so such a path is proof enough. An auth method can have it, and any
		// mount can have the path of a namespace elsewhere. Then the rest of the name must match a mount in that namespace.
		there := relativeName{text: rest, isAuth: n.isAuth}
		if (base.ID == own.ID && !n.isAuth) || (rest != "" && there.meetsMount(v, ns.ID)) {
			return ns, rest
		}
	}

	// The ID of a lease ends in the ID of its namespace, unless that is the root. So a name without such an end points to the root only if
	// it must be a lease ID: a prefix may be any path.
	id, isID := lease.NamespaceOfID(path)
	if isID && id != own.ID && (id != "" || n.isLease) {
		return v.Namespace(id), n.text
	}
	return nil, ""
}

// meetsMount reports whether a name is at or below a mount of the namespace with this ID, or is a prefix that includes such a mount.
func (n relativeName) meetsMount(v *fsm.View, namespace string) bool {
	path := strings.Trim(n.text, "/") + "/"
	if n.isAuth {
		path = route.AuthPrefix + strings.TrimPrefix(path, route.AuthPrefix)
	}
	return slices.ContainsFunc(v.Mounts(namespace), func(m *lease.Mount) bool {
		return strings.HasPrefix(path, m.Path) || strings.HasPrefix(m.Path, path)
	})
}
