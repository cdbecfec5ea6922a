package httpapi

import (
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
	// waited means that the request succeeds only when the credentials that it has ended are destroyed.
	waited bool
	// criteria describe the leases that the request is about, if tokens may be among them; otherwise nil.
	criteria *lessor.Criteria
	// leftovers are those of criteria; nil until they are needed.
	leftovers *lessor.Leftovers
	// hint is for the error of the request, which has none of its own; "" if there is none.
	hint string
}

// tellNoneFound records whether a search has found nothing.
func (c *call) tellNoneFound(none bool) { c.handler.coverage.foundNone = none }

// tellCriteria records which leases a request is about.
func (c *call) tellCriteria(of lessor.Criteria) { c.handler.coverage.criteria = &of }

// tellWaited records whether a revocation has waited for its result.
func (c *call) tellWaited(waited bool) { c.handler.coverage.waited = waited }

// explainCoverage adds to the result of a handler what it does not cover.
func (p *pipeline) explainCoverage(c *call, resp *response, err error) {
	coverage := &c.handler.coverage
	if coverage.criteria != nil {
		p.explainLeftovers(c, resp, err)
	}
	if coverage.foundNone && coverage.criteria != nil && p.leases.lessor.HasGuests(c.ctx, c.ns.id, *coverage.criteria, c.basis.now) {
		c.tellNotCovered("this namespace has leases of a login with the same name in a namespace above, which -auth does not cover here: " +
			"revoke them in the namespace of that login")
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
	}

	parent := relative[:strings.LastIndexByte(strings.TrimSuffix(relative, "/"), '/')+1]
	listed := c.grant.acl.Check(policy.Request{Path: parent + "sys/namespaces", Capability: policy.List})
	return listed.Allowed || c.grant.reaches(relative)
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

// explainLeftovers says where credentials are left that may belong to the tokens that a request is about.
func (p *pipeline) explainLeftovers(c *call, resp *response, err error) {
	coverage := &c.handler.coverage

	// Only a result that reads as an all-clear needs the note. If a revocation fails and has a job, it has waited in vain.
	waitedInVain := err != nil && c.w.Header()[client.JobHeader] != nil
	allClear := err == nil && (coverage.foundNone || coverage.waited)
	if !waitedInVain && !allClear {
		return
	}

	left, unknown := c.leftovers(p.leases.lessor)
	if unknown != nil {
		c.tellNotCovered("there was no time to look for credentials that are still to be destroyed")
		return
	}

	// What is said of a hidden namespace does not depend on the criteria, or the caller could ask who has logged in there.
	places := slices.DeleteFunc(slices.Clone(left.Places), func(place lessor.LeftoverPlace) bool {
		return !place.HasLeftovers && c.maySeeNamespace(place.Namespace)
	})
	if len(places) == 0 {
		return
	}

	text := "credentials that may belong to these tokens or their descendants are still to be destroyed, and may work: " + c.whereToFind(places)
	if waitedInVain {
		coverage.hint = "fix or thaw the mount, and retry its revocations, in the right namespace: " + text
		return
	}
	c.tellNotCovered(text)
	if resp.hasBody() {
		resp.warnings = append(resp.warnings, text)
	}
}

// leftovers returns those of the call's criteria. They are looked for once.
func (c *call) leftovers(l *lessor.Lessor) (lessor.Leftovers, error) {
	coverage := &c.handler.coverage
	if coverage.leftovers == nil {
		left, err := l.Leftovers(c.ctx, c.ns.id, *coverage.criteria, c.basis.now)
		if err != nil {
			return left, err
		}
		coverage.leftovers = &left
	}
	return *coverage.leftovers, nil
}

// whereToFind names the commands that list leftovers.
func (c *call) whereToFind(places []lessor.LeftoverPlace) string {
	const maxCommands = 3

	var commands []string
	for _, place := range places {
		if len(commands) < maxCommands && c.maySeeNamespace(place.Namespace) {
			commands = append(commands, `"leasehold lease search `+suggest.Flag(place.Namespace)+` -status=ended"`)
		}
	}

	switch len(commands) {
	case 0:
		return "they are in namespaces below this one"
	case len(places):
		return "see " + strings.Join(commands, " and ")
	}
	return "see " + strings.Join(commands, " and ") + ", and other namespaces below this one"
}
