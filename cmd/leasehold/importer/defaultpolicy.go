package importer

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/policy"
)

var initialDefault = sync.OnceValue(func() *policy.Policy {
	initial, _ := policy.Parse("", policy.Default) // it is valid
	return initial
})

// foreignInitial are the initial rules of the default policy in Vault and OpenBao that the one here does not have: the paths do not
// exist, or are limited to a token's own leases.
var foreignInitial = map[string]policy.Capability{
	"identity/entity/id/<identity.entity.id>":     policy.Read,
	"identity/entity/name/<identity.entity.name>": policy.Read,
	"identity/oidc/provider/+/authorize":          policy.Read | policy.Update,
	"cubbyhole/*":                                 policy.Create | policy.Read | policy.Update | policy.Delete | policy.List,
	"sys/tools/hash":                              policy.Update,
	"sys/tools/hash/*":                            policy.Update,
	"sys/tools/random":                            policy.Update,
	"sys/tools/random/*":                          policy.Update,
	"sys/control-group/request":                   policy.Update,
	"sys/leases/lookup":                           policy.Update,
	"sys/leases/renew":                            policy.Update,
	"sys/renew":                                   policy.Update,
}

// isInitial reports whether the old server's default policy came with a rule.
func (p *Plan) isInitial(r policy.Rule) bool {
	return hasRule(initialDefault(), r) || !p.from.leasehold && !restricts(r) && foreignInitial[r.Path] == r.Capabilities
}

// compareDefault compares the policy that nearly every token has. It is never written: here it limits tokens to their own leases.
// Only what an operator has changed at either server counts as a difference.
func (p *Plan) compareDefault(ns *namespace, acl *aclPolicy, answer values) {
	item, text := acl.item, policy.Default
	if answer != nil {
		text = answer.text("policy")
	}
	oldText := p.rewriteAccessors(item.old.text("policy"))
	old, oldErr := parseLiterally(oldText)
	here, err := parseLiterally(text)
	switch {
	case item.Status == Failed:
		ns.defaultLacks = "the default policy could not be read"
		return
	case text == oldText:
		item.Status = Same
		return
	case oldErr != nil || err != nil:
		ns.defaultLacks = "the old default policy has rules that are not supported here"
	default:
		if p.compareDefaultRules(ns, item, old, here) {
			item.Status = Same
			return
		}
	}
	item.set(Differs, "it is never overwritten: add your own rules to it by hand")
	if ns.defaultLacks != "" {
		item.warn("%s", ns.defaultLacks)
	}
}

// compareDefaultRules notes what tokens would gain and lose by the default policy here, and reports whether that is nothing.
func (p *Plan) compareDefaultRules(ns *namespace, item *Item, old, here *policy.Policy) (same bool) {
	var initial, lost []string
	ns.defaultHere = here
	if ns.defaultLacks, initial = widerDefault(old, here); initial != nil {
		item.warn("here it also lets tokens use %s", some(initial))
	}
	for _, r := range old.Rules {
		switch {
		case hasRule(here, r), r.Capabilities.Has(policy.Deny):
		case !p.isInitial(r), slices.ContainsFunc(initialDefault().Rules, samePath(r)) && !slices.ContainsFunc(here.Rules, samePath(r)):
			ns.defaultLoses, lost = append(ns.defaultLoses, r), append(lost, asWritten(r.Path))
		}
	}
	if lost != nil {
		item.warn("here it lacks the rules for %s", strings.Join(lost, ", "))
	}
	added := slices.ContainsFunc(here.Rules, func(r policy.Rule) bool { return !hasRule(old, r) && !hasRule(initialDefault(), r) })
	return ns.defaultLacks == "" && initial == nil && lost == nil && !added
}

func samePath(a policy.Rule) func(policy.Rule) bool {
	return func(b policy.Rule) bool { return a.Path == b.Path }
}

// widerDefault returns how the default policy here allows more than the old one; "" if it does not. The initial rules, which concern
// only a token itself, are no reason to withhold roles: the paths of those that the old policy lacks are returned separately.
func widerDefault(old, here *policy.Policy) (how string, initialPaths []string) {
	initial := initialDefault()
	for _, r := range old.Rules {
		if restricts(r) && !hasRule(here, r) {
			return fmt.Sprintf("the default policy here lacks the old one's restriction on %s", r.Path), nil
		}
	}
	oldACL, hereACL := policy.NewACL(old), policy.NewACL(here)
	both := slices.Concat(placeRules("", old, false), placeRules("", here, false))
	for _, r := range here.Rules {
		paths := []string{sample(r)}
		if strings.HasSuffix(r.Path, "*") {
			paths = append(paths, deeper(sample(r), both)...)
		}
		switch {
		case !slices.ContainsFunc(paths, func(path string) bool { return grantsMore(hereACL, oldACL, path) }):
		case hasRule(initial, r) && r.Path == "sys/renew" && grants(oldACL, "sys/leases/renew", policy.Update): // the same call
		case hasRule(initial, r):
			initialPaths = append(initialPaths, r.Path)
		default:
			return fmt.Sprintf("the default policy here grants more than the old one at %s", r.Path), nil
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
	before, here := l.rulesWithout(nil), placeRules(ns.path, ns.defaultHere, false)
	after := slices.Concat(l.rulesWithout(old), here)
	for i, r := range placeRules(ns.path, &policy.Policy{Rules: ns.defaultLoses}, old.allowsSlashes()) {
		if !dispensable(r, before, after) {
			lost = append(lost, "they lose the rule for "+asWritten(ns.defaultLoses[i].Path)+" in the default policy")
		}
	}
	for i, r := range here {
		if own := ns.defaultHere.Rules[i]; hasRule(old.rules, own) || hasRule(initialDefault(), own) {
			continue
		}
		limits := func(at meeting) bool { return grantsMore(at.acl(before), at.acl(after), at.path) }
		if slices.ContainsFunc(r.meetings(before), limits) {
			lost = append(lost, "the default policy here restricts "+asWritten(r.Path))
		}
	}
	return lost
}

// dispensable reports whether the rules after allow all that the rules before allowed wherever r matches. In doubt they do not.
func dispensable(r placedRule, before, after []placedRule) bool {
	if !grants(meeting{}.acl(after), sample(r.Rule), r.Capabilities) || r.slashes && literalTemplate.MatchString(r.Path) {
		return false
	}
	return !slices.ContainsFunc(r.meetings(slices.Concat(after, []placedRule{r})), func(at meeting) bool {
		old, here, read := at.acl(before), at.acl(after), policy.Request{Path: at.path, Capability: policy.Read}
		applies := here.Check(read).Rule
		conditional := slices.ContainsFunc(after, func(o placedRule) bool { return at.pattern(o) == applies && restricts(o.Rule) })
		return grantsMore(old, here, at.path) || conditional && applies != old.Check(read).Rule
	})
}

// grants reports whether an ACL allows all of some capabilities at a path, without conditions.
func grants(acl *policy.ACL, path string, all policy.Capability) bool {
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
