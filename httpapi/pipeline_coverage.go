package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/lessor"
)

// A request acts in one namespace, and its "none" is true only there. The code here tells the caller what else there is, so that an
// empty result is not taken for an all-clear. It changes no status, and nothing of what a request finds or ends.

// callCoverage is what a handler has looked for, and whether in vain. Handlers set it, and explainCoverage reads it.
type callCoverage struct {
	// foundNone means that the request has searched its namespace, and has found nothing.
	foundNone bool
	// criteria describe the leases that the request is about, if tokens may be among them; otherwise nil.
	criteria *lessor.Criteria
	// hint is for the error of the request, which has none of its own; "" if there is none.
	hint string
}

// tellNoneFound records whether a search has found nothing.
func (c *call) tellNoneFound(none bool) { c.handler.coverage.foundNone = none }

// tellCriteria records which leases a request is about.
func (c *call) tellCriteria(of lessor.Criteria) { c.handler.coverage.criteria = &of }

// explainCoverage adds to the result of a handler what it does not cover.
func (p *pipeline) explainCoverage(c *call, resp *response, err error) {
	coverage := &c.handler.coverage
	if coverage.criteria != nil {
		p.explainLeftovers(c, resp, err)
	}

	unchanged := err == nil && c.item == nil && c.w.Header()[client.UnchangedHeader] != nil
	if !coverage.foundNone && !unchanged && !c.endless() {
		return
	}

	switch other := p.locate.misdirection(c); {
	case other == nil:
		p.explainUnsearched(c)
	case err != nil:
		// The error gets the same headers, together with its hint.
	case c.item != nil:
		resp.warnings = append(resp.warnings, other.advice)
	default:
		other.setHeaders(c)
	}
}

// explainUnsearched tells a caller whose search has found nothing of the namespaces below.
func (p *pipeline) explainUnsearched(c *call) {
	coverage := &c.handler.coverage
	if !coverage.foundNone {
		return
	}

	// The ID of a lease names its namespace, so no other can have it.
	if home, _ := lease.NamespaceOfID(c.leaseID); c.actsOnOneLease() && home == c.ns.id {
		return
	}

	if text := p.locate.describeUnsearched(c); text != "" {
		c.tellNotCovered(text)
		coverage.hint = text
	}
}

// tellNotCovered adds a text to the header for what a result does not cover.
func (c *call) tellNotCovered(text string) {
	c.w.Header().Add(client.NotCoveredHeader, oneLine(text, maxHint))
}

// describeUnsearched says that there are namespaces below that of a call; "" if there are none. It names those that the caller may see.
func (l *locator) describeUnsearched(c *call) string {
	var below []*fsm.Namespace
	l.state.Read(func(v *fsm.View) { below = v.FirstNamespacesBelow(c.ns.id, maxHintNames+1) })
	if len(below) == 0 {
		return ""
	}

	var names []string
	for _, ns := range below {
		if c.maySeeNamespace(ns.Path) {
			names = append(names, strings.TrimSuffix(ns.Path, "/"))
		}
	}

	text := "the namespaces below this one were not searched: choose one with -namespace"
	if len(names) > 0 {
		text += ", such as " + someNames(names)
	}
	return text
}

// maySeeNamespace reports whether the caller may learn the name of a namespace, given by its full path: it may list it, or do something
// in it (T29).
func (c *call) maySeeNamespace(path string) bool {
	relative, within := strings.CutPrefix(path, c.caller.tokenNS.path)
	switch {
	case !within:
		return false
	case relative == "":
		return true
	case strings.HasPrefix(path, c.ns.path) && c.mayUse("sys/namespaces", policy.List):
		return true
	}
	return c.grant.acl.Reaches(relative)
}

// namespaceOfMount returns the namespace with an ID as the responses to a call name it: relative to its own. It returns "" for that
// one, and for one that the caller may not see.
func (h *leaseHandlers) namespaceOfMount(c *call, id string) string {
	if id == "" || id == c.ns.id {
		return ""
	}

	var ns *fsm.Namespace
	h.state.Read(func(v *fsm.View) { ns = v.Namespace(id) })
	if ns == nil || !c.maySeeNamespace(ns.Path) {
		return ""
	}
	return strings.TrimPrefix(ns.Path, c.ns.path)
}

// explainLeftovers says where credentials are left that have ended with the tokens that a request is about.
func (p *pipeline) explainLeftovers(c *call, resp *response, err error) {
	coverage := &c.handler.coverage

	// The leftovers of a revocation that has just ended something are its own work in progress, unless it has waited for them.
	failure, _ := errors.AsType[*lease.Error](err)
	failed := failure != nil && failure.ErrorCode == lease.CodeRevocationFailed
	if !failed && (err != nil || !coverage.foundNone) {
		return
	}

	left := p.leases.lessor.Leftovers(c.ns.id, *coverage.criteria)
	if len(left.IDs) == 0 {
		return
	}

	text := "credentials of tokens that have ended are still to be destroyed, and may work: " + c.whereToFind(left)
	if failed {
		coverage.hint = "fix the target: " + text
		return
	}
	c.tellNotCovered(text)
	if resp.hasBody() {
		resp.warnings = append(resp.warnings, text)
	}
}

// whereToFind names the commands that list leftovers.
func (c *call) whereToFind(left lessor.Leftovers) string {
	const maxCommands = 3

	var commands []string
	for _, path := range left.Namespaces {
		if len(commands) < maxCommands && c.maySeeNamespace(path) {
			commands = append(commands, suggest.InNamespace(`"leasehold lease search -status=ended"`, path))
		}
	}

	switch len(commands) {
	case 0:
		return "they are in namespaces below this one"
	case len(left.Namespaces):
		return "see " + strings.Join(commands, " and ")
	}
	return "see " + strings.Join(commands, " and ") + ", and other namespaces below this one"
}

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
	case path == "sys/leases/history/{path}":
		names = append(names, relativeName{text: c.captured, isLease: true})
	case strings.HasPrefix(path, "sys/auth/{path}"):
		names = append(names, relativeName{text: c.captured, isAuth: true})
	case strings.HasPrefix(path, "sys/mounts/{path}"), strings.HasSuffix(path, "{prefix}"), path == "sys/locks/break/{path}":
		names = append(names, relativeName{text: c.captured})
	}

	for _, parameter := range [...]string{"lease_id", "prefix", "mount", "auth", "from", "contains"} {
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
		if ns, rest = v.NamespaceAt(base, path); base != nil && ns.ID != base.ID && !n.meetsMount(v, own.id) {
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
	return slices.ContainsFunc(v.Mounts(namespace), func(m *lease.Mount) bool { return overlaps(m.Path, path, true) })
}
