package importer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ryanuber/go-glob"

	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/policy"
)

// login is a role or a user, with all that decides about the rights of its tokens.
type login struct {
	*Item
	mount    *mount
	blocked  Status                // the status that it would get from its gains and needs, if it did not exist here yet
	policies []*aclPolicy          // the policies that its tokens can have
	gains    []string              // how its tokens could have more rights here
	losses   []string              // what its tokens would lose, apart from the policies of groups and paths that do not exist
	limits   map[*aclPolicy]string // the results of restriction, by policy, since many callers have the same groups
}

// examineLogin finds what a login role depends on, and what its callers would gain and lose.
func (p *Plan) examineLogin(m *mount, item *Item, grantees []grantee) *login {
	l := &login{Item: item, mount: m, limits: map[*aclPolicy]string{}}
	item.Callers = &Callers{}

	l.gains = l.findPolicies()
	if path := p.uncoveredByDefault(l); path != "" {
		l.gains = append(l.gains,
			"the default policy here lacks the old one's rule for "+path+", which limits one of the role's wider rules")
	}

	// The other losses come from rules that Vault reads differently, so they cannot occur if the old server is a Leasehold.
	l.losses = l.lostWithDefault()
	if !p.from.leasehold {
		l.losses = slices.Concat(l.losses, l.limitedRules(), p.lostValues(l), l.refusedValues(), p.lostListings(l),
			lostWithoutSudo(l.rulesWithout(nil)), lostToDenies(l.rulesWithout(nil)))
	}

	// A guard never works here, so needing one withholds the role.
	for _, guard := range m.namespace.guards {
		if l.guardedBy(guard) {
			item.needs = append(item.needs, need{on: guard, exactly: true})
		}
	}

	for _, h := range grantees {
		if l.admits(h) {
			l.gains = append(l.gains, l.lose(h)...)
		}
	}
	return l
}

// loginBlocker returns the status that keeps a login role from being written, and why; "" if there is none. A role is withheld if its
// callers could gain rights, and otherwise gets its status from what it needs.
func (p *Plan) loginBlocker(l *login) (status Status, why string) {
	if len(l.gains) > 0 {
		return Withheld, some(l.gains)
	}
	return p.blocker(l.Item)
}

// uncoveredByDefault returns the pattern of a rule in the old default policy that limits a wider rule of the role, and no longer does so
// here; "" if there is none.
func (p *Plan) uncoveredByDefault(l *login) string {
	ns := l.mount.namespace
	old := ns.policies[policy.DefaultName]
	if ns.defaultHere == nil || !slices.Contains(l.policies, old) {
		return ""
	}

	before, after := l.rulesWithout(nil), slices.Concat(l.rulesWithout(old), rootRules(ns.path, ns.defaultHere, old.allowsSlashes()))
	for i, r := range old.rooted() {
		// Some of the initial rules are for paths that do not exist here, where nothing can be gained.
		initial := p.isInitial(old.rules, old.rules.Rules[i])
		for _, at := range r.meetings(after, before) {
			_, routed := p.options.API.Route(strings.TrimPrefix(at.path, ns.path))
			if (routed || !initial) && grantsMore(at.acl(after), at.acl(before), at.path) {
				return asWritten(r.Path)
			}
		}
	}
	return ""
}

// literalAlias matches a template for an alias after parseLiterally. Its groups are the accessor and the selector.
var literalAlias = lazy.Regexp(`<identity\.entity\.aliases\.([^.<>]+)\.([^<>]*)>`)

// lostValues returns the rules whose templates take a value from another auth method. Vault finds it through the caller's entity;
// here a token has only the values of its own login.
func (p *Plan) lostValues(l *login) (lost []string) {
	rules := l.rulesWithout(nil)
	for _, r := range rules {
		for _, match := range literalAlias().FindAllStringSubmatch(r.Path, -1) {
			other := p.byAccessor[match[1]]
			if other == nil || other == l.mount {
				continue
			}

			// A policy that is shared by several auth methods has the same rule for each. Nobody misses the value of the other method then,
			// unless the rule restricts, or an entity uses both methods.
			twin := strings.ReplaceAll(r.Path, other.accessor, l.mount.accessor)
			shared := slices.ContainsFunc(rules, func(o rootedRule) bool { return o.Path == twin })
			missed := !shared || restricts(r.Rule) || p.linked[[2]string{l.mount.accessor, other.accessor}]

			// The tokens of a token role inherit the values of their parent, which may come from any auth method.
			if l.mount.mountType == "token" {
				missed = p.linkedToAnother(other.accessor)
			}

			if missed {
				lost = append(lost, fmt.Sprintf("the rule for %s gets no value from %s here", asWritten(r.Path), other.path))
			}
		}
	}
	return slices.Compact(lost)
}

// linkedToAnother reports whether an entity has an alias at an auth method, and one at another.
func (p *Plan) linkedToAnother(accessor string) bool {
	for pair := range p.linked {
		if pair[0] == accessor && pair[1] != accessor {
			return true
		}
	}
	return false
}

// lostListings returns the LISTs that the callers of a role lose. A token of a token role may have only some of the policies, so pairs of
// them are compared too.
func (p *Plan) lostListings(l *login) []string {
	lost := slices.Clone(p.compareListing(l.policies))
	if l.mount.mountType == "token" {
		for i, a := range l.policies {
			for _, b := range l.policies[i+1:] {
				lost = append(lost, p.compareListing([]*aclPolicy{a, b})...)
			}
		}
	}

	slices.Sort(lost)
	return slices.Compact(lost)
}

// refusedValues returns the rules whose templates may get no value here from the role's own login, although they do in Vault.
func (l *login) refusedValues() (lost []string) {
	for _, acl := range l.policies {
		for _, r := range acl.rooted() {
			// An old server that does not show this field takes any value in a template.
			_, asks := acl.item.old[slashesField]
			for _, match := range literalAlias().FindAllStringSubmatch(r.Path, -1) {
				switch selector := match[2]; {
				case match[1] != l.mount.accessor:
				case selector == "name" && l.old["bind_secret_id"] == false:
					lost = append(lost, "the rule for "+asWritten(r.Path)+" gets no value here without bind_secret_id")
				case !asks && !l.hasPlainValue(selector):
					lost = append(lost, "the rule for "+asWritten(r.Path)+" gets no value here if that contains /, * or +")
				}
			}
		}
	}
	return lost
}

// hasPlainValue reports whether it is certain that no login with the role has a /, * or + in the value of a selector.
func (l *login) hasPlainValue(selector string) bool {
	plain := func(value string) bool { return !strings.ContainsAny(value, "/*+") }
	switch l.mount.mountType {
	case "userpass":
		return plain(l.name)
	case "approle":
		return (selector == "name" && plain(l.old.text("role_id"))) || (selector == "metadata.role_name" && plain(l.name))

	// With serviceaccount_name, the name of the alias is NAMESPACE/NAME.
	case "kubernetes":
		return selector != "name" || l.old.text("alias_name_source") != "serviceaccount_name"
	}
	return selector == "metadata.role" && plain(l.name)
}

// alwaysHasValue reports whether it is certain that each login with the role has a value for a selector, and one that any policy takes.
func (l *login) alwaysHasValue(selector string) bool {
	var always []string
	switch l.mount.mountType {
	case "userpass":
		always = []string{"name"}
	case "approle":
		always = []string{"metadata.role_name"}
		if l.old["bind_secret_id"] != false {
			always = append(always, "name")
		}
	case "kubernetes":
		always = []string{"name", "metadata.service_account_name", "metadata.service_account_namespace", "metadata.service_account_uid"}
	case "jwt", "oidc":
		always = []string{"metadata.role"}
	}
	return slices.Contains(always, selector) && l.hasPlainValue(selector)
}

// limitedRules describes the rules that may grant less because the template of another rule has no value. Vault ignores a rule without a
// value. Here it limits the rules that it could override.
func (l *login) limitedRules() (lost []string) {
	for _, acl := range l.policies {
		for _, r := range acl.rooted() {
			for _, match := range literalAlias().FindAllStringSubmatch(r.Path, -1) {
				if match[1] == l.mount.accessor && l.alwaysHasValue(match[2]) {
					continue
				}

				// The rules of this policy with the same template lack their value too, so they have nothing to lose.
				beside := slices.DeleteFunc(acl.rooted(), func(o rootedRule) bool { return strings.Contains(o.Path, match[0]) })
				if limited := l.limitedBy(r, slices.Concat(beside, l.rulesWithout(acl))); limited != "" {
					lost = append(lost, fmt.Sprintf("the rule for %s may get no value, and then limits the rule for %s here",
						asWritten(r.Path), limited))
				}
			}
		}
	}
	return slices.Compact(lost)
}

// limitedBy returns the pattern of one of the rules that may grant less if r has no value; "" if there is none.
func (l *login) limitedBy(r rootedRule, rules []rootedRule) string {
	// A rule with a template for another auth method has no value anyway, and nothing to lose. But a token of a token role may have the
	// values of any auth method, from its parent.
	foreign := func(match []string) bool { return match[1] != l.mount.accessor && l.mount.mountType != "token" }
	for _, o := range rules {
		if !slices.ContainsFunc(literalAlias().FindAllStringSubmatch(o.Path, -1), foreign) && r.mayLimit(o) {
			return asWritten(o.Path)
		}
	}
	return ""
}

// rulesWithout returns the rules of the role's policies, except those of one, which may be nil.
func (l *login) rulesWithout(except *aclPolicy) (rules []rootedRule) {
	for _, acl := range l.policies {
		if acl != except {
			rules = append(rules, acl.rooted()...)
		}
	}
	return rules
}

// namedPolicies returns the policies that a role gives, or may give, by name.
func namedPolicies(role values) []string {
	names := slices.Concat(role.texts("token_policies"), role.texts("policies"), role.texts("allowed_policies"))

	// Only a Leasehold has this field.
	byGroup, _ := role["group_policies"].(map[string]any)
	for _, group := range slices.Sorted(maps.Keys(byGroup)) {
		names = append(names, values(byGroup).texts(group)...)
	}
	return names
}

// findPolicies notes the policies that tokens of the role can have, makes the role depend on them, and returns why they would grant more
// here.
func (l *login) findPolicies() (why []string) {
	// Besides the named policies, a token can get those that match a glob of a token role, and the default policy.
	ns := l.mount.namespace
	names := namedPolicies(l.old)
	if globs := l.old.texts("allowed_policies_glob"); len(globs) > 0 {
		for _, name := range slices.Sorted(maps.Keys(ns.policies)) {
			if matchesAny(globs, name) {
				names = append(names, name)
			}
		}
	}
	if !l.old.has("token_no_default_policy") {
		names = append(names, policy.DefaultName)
	}

	for _, name := range names {
		acl := ns.policies[strings.ToLower(strings.TrimSpace(name))]
		if acl == nil || slices.Contains(l.policies, acl) {
			continue
		}
		l.policies = append(l.policies, acl)

		// The default policy is never written, so the role cannot depend on its item. compareDefault has found whether it is safe.
		switch {
		case acl.name == policy.DefaultName:
			if ns.defaultLacks != "" {
				why = append(why, ns.defaultLacks)
			}
		case acl.item == nil:
			why = append(why, "it names the policy "+acl.name+", which exists only here")
		default:
			l.needs = append(l.needs, need{on: acl.item, exactly: true})
		}
	}
	return why
}

// matchesAny reports whether a name matches one of the globs, in which * stands for any text.
func matchesAny(globs []string, name string) bool {
	return slices.ContainsFunc(globs, func(pattern string) bool { return glob.Glob(pattern, name) })
}

// guardedBy reports whether a guard may apply to the role. All do, except one that names only other auth methods, and no groups or
// entities.
func (l *login) guardedBy(guard *Item) bool {
	accessors, types := guard.old.texts("auth_method_accessors"), guard.old.texts("auth_method_types")
	return len(accessors)+len(types) == 0 || guard.old.has("identity_group_ids") || guard.old.has("identity_entity_ids") ||
		slices.Contains(accessors, l.mount.accessor) || slices.Contains(types, l.mount.mountType)
}

// admits reports whether a grantee, whose alias is at the role's auth method, may log in with the role. In doubt it may.
func (l *login) admits(h grantee) bool {
	name, metadata := h.alias.text("name"), h.alias.object("metadata")
	switch method := l.mount.mountType; {
	// With jwt and oidc, a login joins a group only if its role reads a claim for groups.
	case h.external:
		return l.old.has("groups_claim") || (method != "jwt" && method != "oidc")
	case method == "userpass":
		return strings.EqualFold(name, l.name)
	case method == "approle":
		return name == l.old.text("role_id") || strings.EqualFold(metadata.text("role_name"), l.name)
	case method == "kubernetes" && metadata.has("service_account_name"):
		return matchesAny(l.old.texts("bound_service_account_names"), metadata.text("service_account_name")) &&
			matchesAny(l.old.texts("bound_service_account_namespaces"), metadata.text("service_account_namespace"))

	// A token of a token role gets an entity of its own only if the role allows aliases.
	case method == "token":
		return l.old.has("allowed_entity_aliases")
	case l.old.text("user_claim") == "sub" && l.old.has("bound_subject"):
		return name == l.old.text("bound_subject")
	}
	return true
}

// lose notes the policies that a grantee would lose, and returns why the grantee would gain rights by that.
func (l *login) lose(h grantee) (why []string) {
	if h.disabled {
		why = append(why, h.name+" is disabled at the old server")
	}

	for _, g := range h.grants {
		if g.policy == nil || g.policy.item == nil || slices.Contains(l.policies, g.policy) {
			continue
		}

		if loss := (Loss{Who: h.name, Policy: g.name, Through: g.through}); !slices.Contains(l.Callers.Losses, loss) {
			l.Callers.Losses = append(l.Callers.Losses, loss)
		}

		what, known := l.limits[g.policy]
		if !known {
			what = l.restriction(g.policy)
			l.limits[g.policy] = what
		}
		if what != "" {
			why = append(why, fmt.Sprintf("%s would lose %s in the policy %s from %s", h.name, what, g.name, g.through))
		}
	}
	return why
}

// restriction returns how a further policy limits the role's tokens; "" if it only grants. A narrow rule limits too, because it
// overrides a wider one.
func (l *login) restriction(further *aclPolicy) string {
	if further.rules == nil {
		return "unknown rules"
	}

	own, more := l.rulesWithout(nil), further.rooted()
	for _, r := range more {
		if r.Capabilities.Has(policy.Deny) {
			return "the deny rule for " + r.Path
		}

		// A rule with conditions, or without capabilities, counts as a deny wherever it applies.
		with := more
		if restricts(r.Rule) {
			with = []rootedRule{{Rule: policy.Rule{Path: r.Path, Capabilities: policy.Deny}}}
		}
		for _, at := range r.meetings(own, more) {
			if grantsMore(at.acl(own), at.acl(own, with).ByRankAlone(), at.path) {
				return "the restriction on " + r.Path
			}
		}
	}
	return ""
}

// judgeCallers sets whether the role's callers can move, and why. obstacle is what keeps the role from arriving as it is; nil if nothing
// does.
func (l *login) judgeCallers(obstacle *Item) {
	var lacks, losers, notes []string
	switch {
	case obstacle == nil:
	case obstacle == l.Item && l.differs():
		notes = append(notes, "the role differs here in "+some(l.changed))
	case obstacle.differs():
		notes = append(notes, obstacle.Path+" differs here")
	default:
		notes = append(notes, obstacle.Path+" does not arrive")
	}

	if unread := l.mount.namespace.unread; unread != nil {
		notes = append(notes, "what they need is not known, because "+some(unread)+" could not be read")
	}

	// The callers also lose the paths of their policies that will not work here, and the policies of their groups and entities.
	for _, acl := range l.policies {
		lacks = append(lacks, acl.lacks...)
	}
	for _, loss := range l.Callers.Losses {
		losers = append(losers, fmt.Sprintf("%s would lose the policy %s from %s", loss.Who, loss.Policy, loss.Through))
	}

	slices.Sort(lacks)
	if len(lacks) > 0 {
		notes = append(notes, "not available here: "+some(slices.Compact(lacks)))
	}
	notes = append(notes, l.losses...)
	if len(losers) > 0 {
		notes = append(notes, some(losers))
	}

	// Callers cannot move at all if the role or something that it needs is not here, or if the role would be withheld were it new.
	// Any other difference lets them move partly.
	unwritten := (obstacle != nil && !obstacle.differs()) || slices.ContainsFunc(l.needs, func(n need) bool { return !n.on.arrives() })
	switch {
	case !l.arrives() || unwritten || l.blocked == Withheld || l.blocked == Unsupported:
		l.Callers.CanMove = No
	case len(notes) > 0:
		l.Callers.CanMove = Partly
	default:
		l.Callers.CanMove = Yes
	}

	// Secret IDs are not copied. The note comes after the verdict, so that it does not turn a yes into a partly.
	if l.Callers.CanMove != No && l.old.has("bind_secret_id") {
		notes = append(notes, "they need new secret IDs")
	}
	l.Callers.Reason = strings.Join(notes, "; ")
}
