package importer

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/internal/policy"
)

// initialDefault returns the default policy with which a namespace begins here.
var initialDefault = sync.OnceValue(func() *policy.Policy {
	// The text is a constant of this program, and is valid.
	initial, _ := policy.Parse("", policy.NewDefault)
	return initial
})

// foreignInitial has the initial rules of the default policy in Vault and OpenBao that the one here does not have, as capabilities by path.
// Here the paths do not exist, or are limited to a token's own leases.
var foreignInitial = map[string]policy.Capability{
	"identity/entity/id/<identity.entity.id>":     policy.Read,
	"identity/entity/name/<identity.entity.name>": policy.Read,
	"identity/oidc/provider/+/authorize":          policy.Read | policy.Update,
	"cubbyhole/*":                                 policy.Create | policy.Read | policy.Update | policy.Delete | policy.List,
	"sys/tools/hash":                              policy.Update,
	"sys/tools/hash/*":                            policy.Update,
	"sys/control-group/request":                   policy.Update,
	"sys/leases/lookup":                           policy.Update,
	"sys/leases/renew":                            policy.Update,
	"sys/renew":                                   policy.Update,
}

// isInitial reports whether r, a rule of the old server's default policy, is one that the policy began with, and not one of an operator.
func (p *Plan) isInitial(old *policy.Policy, r policy.Rule) bool {
	switch {
	case hasRule(initialDefault(), r):
		return true
	case p.from.leasehold || restricts(r):
		return false
	case r.Path == "sys/tools/random" || r.Path == "sys/tools/random/*":
		return r.Capabilities == policy.Update && cameWithRandom(old)
	}
	return foreignInitial[r.Path] == r.Capabilities
}

// cameWithRandom reports whether a default policy is that of an early Vault, which an upgrade keeps. Those had two rules for random
// bytes after the ones for hashes, and none for OIDC providers yet.
func cameWithRandom(old *policy.Policy) bool {
	// Each path gets a space at both ends, so that one search finds whole paths in a given order.
	var paths string
	for _, r := range old.Rules {
		paths += " " + r.Path + " "
	}
	return strings.Contains(paths, " sys/tools/hash/*  sys/tools/random  sys/tools/random/* ") &&
		!strings.Contains(paths, " identity/oidc/")
}

// compareDefault compares the default policies of a namespace; response is the one here. That policy is never written, because here it
// limits tokens to their own leases. Only what an operator has changed at either server counts as a difference.
func (p *Plan) compareDefault(ns *namespace, acl *aclPolicy, response values) {
	item, text := acl.item, policy.NewDefault
	if item.Status == Failed {
		ns.defaultLacks = "the default policy could not be read"
		return
	}

	// If the namespace does not exist here yet, the comparison is with the default policy that it will get.
	if response != nil {
		text = response.text("policy")
	}

	here, err := parseLiterally(p.withOldAccessors(ns, text))
	if acl.rules == nil || err != nil {
		ns.defaultLacks = "the old default policy has rules that are not supported here"
	} else {
		p.dropOutdatedRules(ns, here)
		same := p.compareDefaultRules(ns, item, acl.rules, here)
		compareDefaultFlags(ns, item, response)
		if same && ns.defaultLacks == "" && ns.defaultFaults == nil {
			item.Status = Same
			return
		}
	}

	item.set(Differs, "it is never overwritten: add your own rules to it by hand")
	if ns.defaultLacks != "" {
		item.warn("%s", ns.defaultLacks)
	}
	for _, fault := range ns.defaultFaults {
		item.warn("%s", fault)
	}
}

// dropOutdatedRules removes the rules from the default policy here that still name an accessor of the old server. They grant nothing.
func (p *Plan) dropOutdatedRules(ns *namespace, here *policy.Policy) {
	here.Rules = slices.DeleteFunc(here.Rules, func(r policy.Rule) bool {
		if !strings.Contains(r.Path, outdated) {
			return false
		}
		path := strings.ReplaceAll(r.Path, outdated, "")
		ns.defaultFaults = append(ns.defaultFaults, fmt.Sprintf("the rule for %s in the default policy here names an accessor of the "+
			"old server, and must be written as %s", asWritten(path), p.asNeededHere(ns, path)))
		return true
	})
}

// compareDefaultFlags notes where the two default policies differ in allowing slashes or wildcards in the values of templates. A flag that
// is missing here is a loss for callers, and one that is set only here could give them more rights.
func compareDefaultFlags(ns *namespace, item *Item, here values) {
	// The flags have no effect on a policy without templates.
	if !slices.ContainsFunc(ns.defaultHere.Rules, func(r policy.Rule) bool { return literalTemplate().MatchString(r.Path) }) {
		return
	}

	for _, name := range []string{slashesField, wildcardsField} {
		switch {
		case item.old.has(name) && !here.has(name):
			ns.defaultFaults = append(ns.defaultFaults, "the default policy here lacks "+name)
		case !item.old.has(name) && here.has(name):
			ns.defaultLacks = "only the default policy here has " + name
		}
	}
}

// compareDefaultRules notes what tokens would gain and lose by the default policy here, and reports whether that is nothing. The
// templates of both policies have the accessors of the old server.
func (p *Plan) compareDefaultRules(ns *namespace, item *Item, old, here *policy.Policy) (same bool) {
	var initial, lost []string
	ns.defaultHere = here
	ns.defaultLacks, initial = widerDefault(old, here)
	if initial != nil {
		item.warn("here it also lets tokens use %s", some(initial))
	}

	// A rule that is missing here is a loss unless it is an initial one. Even an initial one is a loss if this server began with a rule for
	// its path too, and an operator has removed that.
	for _, r := range old.Rules {
		removed := slices.ContainsFunc(initialDefault().Rules, samePath(r)) && !slices.ContainsFunc(here.Rules, samePath(r))
		if hasRule(here, r) || (p.isInitial(old, r) && !removed) {
			continue
		}
		lost = append(lost, p.asNeededHere(ns, r.Path))
		if !r.Capabilities.Has(policy.Deny) {
			ns.defaultLoses = append(ns.defaultLoses, r)
		}
	}
	if lost != nil {
		item.warn("here it lacks the rules for %s", strings.Join(lost, ", "))
	}

	// A rule that an operator has added only here is a difference too.
	added := slices.ContainsFunc(here.Rules, func(r policy.Rule) bool { return !hasRule(old, r) && !hasRule(initialDefault(), r) })
	return initial == nil && lost == nil && !added
}

// samePath returns a function that reports whether a rule has the path of a.
func samePath(a policy.Rule) func(policy.Rule) bool {
	return func(b policy.Rule) bool { return a.Path == b.Path }
}

// widerDefault returns how the default policy here allows more than the old one; "" if it does not. The initial rules, which concern
// only a token itself, are no reason to withhold roles: the paths of those that the old policy lacks are returned separately.
func widerDefault(old, here *policy.Policy) (how string, initialPaths []string) {
	initial := initialDefault()
	for _, r := range old.Rules {
		if restricts(r) && !hasRule(here, r) {
			return fmt.Sprintf("the default policy here lacks the old one's restriction on %s", asWritten(r.Path)), nil
		}
	}

	// Each rule here is tried at a sample path. A glob is also tried further down, where no rule with a + can override it.
	oldACL, hereACL := policy.NewACL(old), policy.NewACL(here)
	both := slices.Concat(rootRules("", old, false), rootRules("", here, false))
	for _, r := range here.Rules {
		paths := []string{sample(r)}
		if strings.HasSuffix(r.Path, "*") {
			paths = append(paths, deeper(sample(r), both)...)
		}

		switch {
		case !slices.ContainsFunc(paths, func(path string) bool { return grantsMore(hereACL, oldACL, path) }):
		case hasRule(initial, r) && r.Path == "sys/renew" && grants(oldACL, "sys/leases/renew", policy.Update):
			// The two paths are the same call.
		case hasRule(initial, r) && r.Path == "sys/leases/revoke" && grants(oldACL, "auth/token/revoke-self", policy.Update):
			// A token that can revoke itself can end its leases that way too.
		case hasRule(initial, r):
			initialPaths = append(initialPaths, r.Path)
		default:
			return fmt.Sprintf("the default policy here grants more than the old one at %s", asWritten(r.Path)), nil
		}
	}
	return "", initialPaths
}

// lostWithDefault returns what the callers of a role lose because the default policy here is not the old one.
func (l *login) lostWithDefault() (lost []string) {
	ns := l.mount.namespace
	old := ns.policies[policy.DefaultName]
	if ns.defaultHere == nil || !slices.Contains(l.policies, old) {
		return nil
	}

	// A rule that is missing here is no loss if another rule of the role allows the same.
	lost = slices.Clone(ns.defaultFaults)
	before, here := l.rulesWithout(nil), rootRules(ns.path, ns.defaultHere, true)
	after := slices.Concat(l.rulesWithout(old), here)
	for i, r := range rootRules(ns.path, &policy.Policy{Rules: ns.defaultLoses}, true) {
		if !dispensable(r, before, after) {
			lost = append(lost, "they lose the rule for "+asWritten(ns.defaultLoses[i].Path)+" in the default policy")
		}
	}

	// A rule that an operator has added only here can override a rule of the role that grants more.
	for i, r := range here {
		own := ns.defaultHere.Rules[i]
		if !hasRule(old.rules, own) && !hasRule(initialDefault(), own) && slices.ContainsFunc(before, r.mayLimit) {
			lost = append(lost, "the default policy here restricts "+asWritten(r.Path))
		}
	}
	return lost
}

// dispensable reports whether callers certainly lose nothing without the rule r. before and after are their rules at the old server and
// here. One rule of after must grant all that r does wherever r matches, and none may override it with fewer capabilities. Rules that cover
// r only together do not count.
func dispensable(r rootedRule, before, after []rootedRule) bool {
	covers := func(o rootedRule) bool {
		return o.contains(r) && !restricts(o.Rule) && r.Capabilities&^o.Capabilities == 0
	}

	// An exact rule that is not new has always ranked above the glob r, so it takes nothing away now.
	limits := func(o rootedRule) bool {
		unchanged := slices.ContainsFunc(before, func(b rootedRule) bool { return sameRule(b.Rule, o.Rule) })
		cameFirst := unchanged && o.isExact() && r.isGlob()
		return !cameFirst && o.mayLimit(r)
	}

	return slices.ContainsFunc(after, covers) && !slices.ContainsFunc(after, limits)
}

// grants reports whether an ACL allows all of some capabilities at a path, without conditions.
func grants(acl *policy.ACL, path string, all policy.Capability) bool {
	// Each capability is one bit, and is checked by itself.
	for c := policy.Capability(1); c != 0 && c <= all; c <<= 1 {
		if !all.Has(c) {
			continue
		}
		if d := acl.Check(policy.Request{Path: path, Capability: c}); !d.Allowed || d.OwnOnly {
			return false
		}
	}
	return true
}
