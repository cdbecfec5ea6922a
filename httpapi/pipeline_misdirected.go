package httpapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/suggest"
)

// misdirected is a name in a request that belongs to another namespace than the request.
type misdirected struct {
	namespace string // its full path
	advice    string
}

// setHeaders warns the caller of a result that is empty because of the name.
func (m *misdirected) setHeaders(c *call) {
	c.w.Header().Set(client.OtherNamespaceHeader, cmp.Or(strings.TrimSuffix(m.namespace, "/"), "root"))
	c.advise(m.advice)
}

// misdirection returns the first name in a request that belongs to another namespace, if the caller may see that; otherwise nil.
func (l *locator) misdirection(c *call) *misdirected {
	if c.route == nil || c.mount != nil || c.caller.token == nil || c.grant.acl == nil {
		return nil
	}

	if other := l.misdirectedToken(c); other != nil {
		return other
	}

	for _, name := range c.namesOfLeasesAndMounts() {
		var ns *fsm.Namespace
		var rest string
		l.state.Read(func(v *fsm.View) { ns, rest = name.locate(v, c.ns) })
		if ns == nil || !c.maySeeNamespace(ns.Path) {
			continue
		}

		advice := fmt.Sprintf("%q is in another namespace than this request: use %s, or the header %s",
			oneLine(name.text, maxHint/3), suggest.Flag(ns.Path), headerNamespace)
		switch rest {
		case name.text:
		case "":
			advice += ", and a path within that namespace"
		default:
			advice += fmt.Sprintf(", and write %q", oneLine(rest, maxHint/3))
		}
		return &misdirected{namespace: ns.Path, advice: oneLine(advice, maxHint)}
	}
	return nil
}

// misdirectedToken is misdirection for a token or its accessor, which do not show their namespace. That the token exists is told only to
// a caller who may make the same request there, and so could find it (T29).
func (l *locator) misdirectedToken(c *call) *misdirected {
	text := func(parameter string) string {
		value, _ := c.params[parameter].(string)
		if c.route.input.Find(parameter) == nil {
			return ""
		}
		return value
	}

	ofTokens := strings.HasPrefix(c.route.path, "auth/token/")
	accessor, hash := text("accessor"), ""
	if bearer := text("token"); ofTokens && bearer != "" && !c.route.aboutSelf {
		hash, _ = l.barrier.HashToken(bearer) // without a key, no token is found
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
	if home == nil || home.ID == c.ns.id || (!ofTokens && strings.HasPrefix(c.ns.path, home.Path)) {
		return nil
	}

	relative, within := strings.CutPrefix(home.Path, c.caller.tokenNS.path)
	request := policy.Request{
		Path: relative + c.path, Capability: c.op.capability(), Sudo: c.route.access == sudo, Params: c.params, Reading: (*reading)(c),
	}
	if !within || !c.grant.acl.Check(request).Allowed {
		return nil
	}
	advice := fmt.Sprintf("the token is valid, and in another namespace than this request: use %s, or the header %s",
		suggest.Flag(home.Path), headerNamespace)
	return &misdirected{namespace: home.Path, advice: advice}
}

// relativeName is the name of leases or of a mount, which is meant within the namespace of a request.
type relativeName struct {
	text    string
	isLease bool // it must be the ID of a lease
	isAuth  bool // it is the path of an auth method, which may lack auth/
}

// namesOfLeasesAndMounts returns those in the path and the parameters of a request for a row of the route table.
func (c *call) namesOfLeasesAndMounts() (names []relativeName) {
	path := c.route.path
	switch {
	case c.actsOnOneLease():
		return []relativeName{{text: c.leaseID, isLease: true}}
	case c.op == opWrite && (path == "sys/auth/{path}" || path == "sys/mounts/{path}"):
		return nil // the mount is not meant to exist yet
	case path == "sys/leases/history/{path}":
		names = append(names, relativeName{text: c.captured, isLease: true})
	case strings.HasPrefix(path, "sys/auth/{path}"):
		names = append(names, relativeName{text: c.captured, isAuth: true})
	case strings.HasPrefix(path, "sys/mounts/{path}"), strings.HasSuffix(path, "{prefix}"), path == "sys/locks/break/{path}":
		names = append(names, relativeName{text: c.captured})
	}

	for _, parameter := range [...]string{"lease_id", "prefix", "mount", "auth", "from"} {
		text, _ := c.params[parameter].(string)
		if f := c.route.input.Find(parameter); f != nil && !f.InPath && text != "" {
			names = append(names, relativeName{text: text, isLease: parameter == "lease_id", isAuth: parameter == "auth"})
		}
	}
	return names
}

// locate returns the namespace to which a name belongs, and the name within it. It returns nil if that is, or may be, the namespace own.
func (n relativeName) locate(v *fsm.View, own namespace) (ns *fsm.Namespace, rest string) {
	path := strings.TrimLeft(n.text, "/")

	// Alerts give full paths, so the name may also begin with the request's own namespace, or with one beside it.
	for _, base := range [...]*fsm.Namespace{v.Namespace(own.id), v.Namespace("")} {
		ns, rest = v.NamespaceAt(base, path)
		if base == nil || ns.ID == base.ID || n.meetsMount(v, own.id) {
			continue
		}

		// A mount cannot have the path of a child namespace, but an auth method can, and so can any mount further away.
		there := relativeName{text: rest, isAuth: n.isAuth}
		if (base.ID == own.id && !n.isAuth) || (rest != "" && there.meetsMount(v, ns.ID)) {
			return ns, rest
		}
	}

	// The ID of a lease ends in that of its namespace, unless that is the root. A prefix without such an end may be any path.
	id, isID := lease.NamespaceOfID(path)
	if isID && id != own.id && (id != "" || n.isLease) {
		return v.Namespace(id), n.text
	}
	return nil, ""
}

// meetsMount reports whether a name lies in a mount of a namespace, or includes one.
func (n relativeName) meetsMount(v *fsm.View, namespace string) bool {
	path := strings.Trim(n.text, "/") + "/"
	if n.isAuth {
		path = authPrefix + strings.TrimPrefix(path, authPrefix)
	}
	return slices.ContainsFunc(v.Mounts(namespace), func(m *lease.Mount) bool {
		return strings.HasPrefix(path, m.Path) || strings.HasPrefix(m.Path, path)
	})
}
