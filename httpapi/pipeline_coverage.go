package httpapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/lessor"
)

// Most requests act in one namespace, so a result of "nothing found" holds only there. The code here tells the caller what the request has
// not covered, so that an empty result is not taken for an all-clear. A change that is known to be meant for another namespace fails.

// callCoverage is what a handler has searched for, whether it has found anything, and what explainCoverage derives from that.
type callCoverage struct {
	// foundNone means that the request has searched its namespace, and has found nothing.
	foundNone bool
	// waited means that the request succeeds only when the credentials that it has ended are destroyed.
	waited bool
	// criteria describe the leases that the request is about; nil unless the handler or a preview has named them.
	criteria *lessor.Criteria
	// leftovers are the credentials that may belong to the tokens of criteria, and are still to be destroyed; nil until they are needed.
	leftovers *lessor.Leftovers
	// scope is the namespaces that a read has covered; nil if its route cannot cover those below.
	scope *route.Scope
	// readsAsComplete means that a reader would take the result for that of all namespaces, even if it is not empty.
	readsAsComplete bool
	// outlasting are notes about credentials that a revocation, or the one of a preview, cannot end.
	outlasting []string
	// hint is the advice that is sent if the request fails with an error that has no hint of its own; "" if there is none.
	hint string
}

// coversBelow reports whether the request is a read that includes the namespaces below its own.
func (v *callCoverage) coversBelow() bool { return v.scope != nil && v.scope.ChildNamespaces }

// explainCoverage adds headers and warnings to the result of a handler that say what the request has not covered. It returns the
// error of the call: err, or the refusal of a change that has found nothing because it was meant for another namespace.
func (p *pipeline) explainCoverage(c *call, resp *response, err error) error {
	coverage := &c.handler.coverage
	if coverage.criteria != nil {
		p.explainLeftovers(c, resp, err)
	}

	// A revocation that has failed with a job has still ended its leases.
	if err == nil || c.w.Header()[client.JobHeader] != nil {
		for _, note := range coverage.outlasting {
			c.tellNotCovered(note)
			if resp.hasBody() || c.item != nil {
				resp.Warnings = append(resp.Warnings, note)
			}
		}
	}

	// In one namespace, a search by login leaves out a login above, although the leases of that login show the same name here.
	of := coverage.criteria
	if of != nil && !coverage.coversBelow() && p.lessor.HasGuests(c.ctx, c.ns.ID, *of, c.basis.now, coverage.foundNone) {
		c.tellNotCovered("this namespace has leases of a login with the same name in a namespace above, which -auth does not cover here: " +
			"to name that login, begin with its namespace, as in -auth=root/auth/oidc")
	}

	// A name from another namespace can explain an empty result or a removal that had nothing to do. A stream is checked at its beginning,
	// when its result is not known yet.
	unchanged := err == nil && c.item == nil && c.w.Header()[client.UnchangedHeader] != nil
	if !coverage.foundNone && !unchanged && !c.endless() {
		p.explainUnsearched(c)
		return err
	}

	switch other := p.locate.misdirection(c); {
	case other == nil:
		p.explainUnsearched(c)
		p.explainMissedPrefix(c)
	case err != nil:
		// For an error, hintOf sets the same headers, together with the hint.
	case c.needsLeader():
		return lease.Invalidf("nothing was done: %s", other.advice)
	default:
		other.setHeaders(c)
	}
	return err
}

// explainMissedPrefix tells the caller that the revocation of a prefix has missed, if the prefix can have no leases. The call succeeds
// all the same, because Vault's clients revoke the prefixes of mounts that they have disabled.
func (p *pipeline) explainMissedPrefix(c *call) {
	of := c.handler.coverage.criteria
	if of == nil || of.Prefix == "" || !c.handler.coverage.foundNone || !c.needsLeader() || c.subject() != 0 {
		return
	}

	var known bool
	var mount *lease.Mount
	p.state.Read(func(v *fsm.View) {
		known, mount = relativeName{text: of.Prefix}.meetsMount(v, c.ns.ID), v.MountOf(c.ns.ID, of.Prefix)
	})

	if !known {
		c.w.Header().Set(client.MissedHeader, "nothing was revoked: the prefix belongs to no secrets engine or auth method of this namespace")
	} else if mount != nil {
		if meant := leasePathInstead(c.engines.Routes(mount), strings.TrimPrefix(of.Prefix, mount.Path)); meant != "" {
			c.w.Header().Set(client.MissedHeader, "nothing was revoked: that path has settings, and leases are below "+mount.Path+meant)
		}
	}
}

// leasePathInstead returns the first segment of the routes that create leases, if a prefix within their mount begins like another route,
// such as that of the roles. Otherwise it returns "".
func leasePathInstead(routes []backend.Route, prefix string) (meant string) {
	first, _, _ := strings.Cut(prefix, "/")

	var isOtherRoute bool
	for _, r := range routes {
		segment, _, _ := strings.Cut(r.Path, "/")
		switch creates := r.Class == backend.Issue || r.Class == backend.Login; {
		case creates && (segment == first || strings.HasPrefix(segment, "{")):
			return ""
		case creates:
			meant = cmp.Or(meant, segment)
		case segment == first:
			isOtherRoute = true
		}
	}

	if !isOtherRoute {
		return ""
	}
	return meant
}

// explainUnsearched tells a caller that the namespaces below were not searched, if it might take the result for that of all.
func (p *pipeline) explainUnsearched(c *call) {
	coverage := &c.handler.coverage
	if coverage.coversBelow() || (!coverage.foundNone && !coverage.readsAsComplete) {
		return
	}

	// A lease ID, a token or an accessor leads to its namespace, so there is nowhere else to look.
	if c.actsOnOneLease() || c.subject() == route.Token || c.subject() == route.Accessor {
		return
	}

	if text := p.locate.describeUnsearched(c); text != "" {
		c.tellNotCovered(text)
		coverage.hint = text
	}
}

// tellNotCovered adds a text to the response header that lists what the result does not cover.
func (c *call) tellNotCovered(text string) {
	c.w.Header().Add(client.NotCoveredHeader, hints.OneLine(text, hints.MaxLength))
}

// describeUnsearched returns a text that says that the namespaces below that of a call were not searched; "" if there are none. It looks at
// the first few of them, and names those that the caller may see.
func (l *locator) describeUnsearched(c *call) string {
	var below []*fsm.Namespace
	l.state.Read(func(v *fsm.View) { below = v.FirstNamespacesBelow(c.ns.ID, hints.MaxNames+1) })
	if len(below) == 0 {
		return ""
	}

	const text = "the namespaces below this one were not searched"
	if c.handler.coverage.scope != nil {
		return text + c.suchAs(below) + ": " + client.AddAllNamespaces
	}
	return text + ": choose one with -namespace" + c.suchAs(below)
}

// explainLeftovers says where credentials are left that may belong to the tokens that a request is about.
func (p *pipeline) explainLeftovers(c *call, resp *response, err error) {
	coverage := &c.handler.coverage

	// The note is for a result that reads as an all-clear, and for a revocation that has waited in vain: one that fails and has a job.
	waitedInVain := err != nil && c.w.Header()[client.JobHeader] != nil
	allClear := err == nil && (coverage.foundNone || coverage.waited)
	if !waitedInVain && !allClear {
		return
	}

	left, unknown := c.leftovers(p.lessor)
	if unknown != nil {
		c.tellNotCovered("there was no time to look for credentials that are still to be destroyed")
		return
	}

	// A namespace that the caller may not see stays on the list even if none of its ended leases matches the criteria. Otherwise the caller
	// could find out who has logged in there.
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
		resp.Warnings = append(resp.Warnings, text)
	}
}

// leftovers returns the credentials that may belong to the tokens of the call's criteria, and are still to be destroyed. The result of a
// successful search is kept for the rest of the attempt.
func (c *call) leftovers(l *lessor.Lessor) (lessor.Leftovers, error) {
	coverage := &c.handler.coverage
	if coverage.leftovers == nil {
		left, err := l.Leftovers(c.ctx, c.ns.ID, *coverage.criteria, c.basis.now)
		if err != nil {
			return left, err
		}
		coverage.leftovers = &left
	}
	return *coverage.leftovers, nil
}

// whereToFind returns a text with the commands that list the leftovers in places. Namespaces that the caller may not see, and those beyond
// the first few, are mentioned without their names.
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
