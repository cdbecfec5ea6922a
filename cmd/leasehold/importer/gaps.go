package importer

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/policy"
)

// gap is a path at and below which callers may not find what they have at the old server.
type gap struct {
	path    string
	differs bool // something is there, but not the same
}

// mostValues is the number of missing values of a kv tree above which its whole mount counts as one gap. It bounds the work, since each gap
// is compared with each policy.
const mostValues = 1000

// obstacle returns what keeps an object from being here as it is at the old server: itself, or something that it depends on. It
// returns nil if nothing does.
func (p *Plan) obstacle(item *Item) *Item {
	for _, n := range item.needs {
		if found := p.obstacle(n.on); found != nil {
			return found
		}
	}

	switch {
	case !p.arrivesAsItIs(item):
		return item
	case item.target != nil:
		return p.obstacle(item.target)
	}
	return nil
}

// arrivesAsItIs reports whether an object is or will be here as it is at the old server. It lists the cases in which nothing is lost, so
// that any other one counts as a loss.
func (p *Plan) arrivesAsItIs(item *Item) bool {
	if item.missing != nil || item.moreHere {
		return false
	}

	switch item.Status {
	case Same, NotCompared:
		return item.Result == ""

	// A plan expects the operator to fill in the secret before it is applied.
	case NeedsSecret:
		return !p.applied
	case New, Differs:
		due := item.Status == New || (p.options.Overwrite && item.write != nil)
		return due && (!p.applied || item.Result == Created || item.Result == Overwritten)
	}
	return false
}

// gapsOf returns the gaps that an object leaves; none if it arrives as it is.
func (p *Plan) gapsOf(item *Item) (gaps []gap) {
	cause := p.obstacle(item)
	if cause == nil {
		return nil
	}
	for _, path := range item.usedAt() {
		gaps = append(gaps, gap{path, cause.differs()})
	}
	return gaps
}

// differs reports whether an object is here, but with other or further settings than at the old server.
func (item *Item) differs() bool { return item.arrives() && (item.Status == Differs || item.moreHere) }

// usedAt returns the paths at and below which callers may depend on an object. That is its whole mount, unless it is known to
// matter only to the routes that carry its name.
func (item *Item) usedAt() []string {
	at := item.at
	switch {
	// A mount or a namespace is missed as a whole.
	case item.contains != "":
		return []string{item.contains}
	case at == nil:
		return []string{item.Path}

	// The object is directly in a namespace. The rest of sys/ does not depend on a policy or a quota.
	case at.mountType == "":
		return append(at.pathsWithName(item.name, item.Path), item.Path)
	case item.kind != nil && item.kind.byName:
		return append(at.pathsWithName(item.name, item.Path), item.Path)
	case item.lacksOnlySomeValues():
		return at.pathsOfValues(item.missing)
	}
	return []string{at.path}
}

// lacksOnlySomeValues reports whether an item is a tree of which all but the missing values are copied.
func (item *Item) lacksOnlySomeValues() bool {
	// A tree has the status Failed as soon as one value fails, but its other values are still copied.
	copied := (item.works() || item.Status == Failed) && item.Result != Skipped
	return copied && len(item.missing) > 0 && len(item.missing) <= mostValues
}

// findGaps notes for each policy of a namespace what it grants that will not be here.
func (p *Plan) findGaps(ns *namespace, all []gap) {
	// A policy names paths relative to its namespace.
	var gaps []gap
	for _, g := range all {
		if rest, below := strings.CutPrefix(g.path, ns.path); below && rest != "" {
			gaps = append(gaps, gap{rest, g.differs})
		}
	}

	// If a list of mounts or namespaces could not be read, in this namespace or below it, there may be gaps that nobody knows of.
	ns.unread = nil
	for _, item := range p.items {
		if item.Status == Failed && item.stage <= mountStage && item.contains == "" && strings.HasPrefix(item.Path, ns.path) {
			ns.unread = append(ns.unread, item.Path)
		}
	}

	areas := p.areasBelow(ns)
	for _, acl := range ns.policies {
		if acl.rules == nil {
			continue
		}

		rules := acl.rules.Rules

		// The rules that the old server put into the default policy by itself do not count as a loss.
		if acl.name == policy.DefaultName {
			rules = slices.DeleteFunc(slices.Clone(rules), func(r policy.Rule) bool { return p.isInitial(acl.rules, r) })
		}

		// Only a rule that grants something can be lost: by leading into a gap, or by matching no route here.
		rooted := rootRules("", &policy.Policy{Rules: rules}, acl.allowsSlashes())
		rooted = slices.DeleteFunc(rooted, func(r rootedRule) bool { return r.Capabilities.Has(policy.Deny) || r.Capabilities == 0 })
		acl.lacks = slices.Concat(acl.lacks,
			reached(policy.NewACL(&policy.Policy{Rules: rules}), rooted, gaps), withoutRoute(rooted, areas))
	}
}

// reached returns the gaps at or below which an ACL grants something, for any values of the templates in its granting rules.
func reached(acl *policy.ACL, granting []rootedRule, gaps []gap) (found []string) {
	// In the ACL, a template is literal text that matches no real path, so the rules with templates are tried separately.
	templated := slices.DeleteFunc(slices.Clone(granting), func(r rootedRule) bool { return !literalTemplate().MatchString(r.Path) })
	for _, g := range gaps {
		switch {
		case !acl.Reaches(g.path) && !slices.ContainsFunc(templated, func(r rootedRule) bool { return r.meets(startingWith(g.path)) }):
		case g.differs:
			found = append(found, g.path+" (differs)")
		default:
			found = append(found, g.path)
		}
	}
	return found
}

// withoutRoute returns the patterns of the rules that reach into one of the areas, but match no route of any.
func withoutRoute(rules []rootedRule, areas []area) (paths []string) {
	for _, r := range rules {
		inside := func(a area) bool { return r.meets(a.all) }
		served := func(a area) bool { return inside(a) && slices.ContainsFunc(a.routes, r.meets) }
		if slices.ContainsFunc(areas, inside) && !slices.ContainsFunc(areas, served) {
			paths = append(paths, asWritten(r.Path))
		}
	}
	return paths
}
