package importer

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/policy"
)

// absent are the starts of paths that Vault has and this server does not. A rule that reaches one only by a wildcard, such as that
// for sys/*, does not ask for it.
var absent = []string{"identity/", "cubbyhole/", "sys/config/", "sys/control-group/", "sys/internal/counters", "sys/internal/inspect",
	"sys/license", "sys/locked-users", "sys/loggers", "sys/managed-keys", "sys/mfa", "sys/plugins/", "sys/policies/egp", "sys/policies/rgp",
	"sys/raw", "sys/rekey", "sys/replication", "sys/storage/raft/snapshot-auto", "sys/sync", "sys/tools/"}

// findGaps notes for each policy of a namespace what it grants that will not be here.
func (p *Plan) findGaps(ns *namespace) {
	var gaps []string
	ns.unread = nil
	for _, item := range p.items {
		paths := item.missing
		if item.serves != "" && (!item.arrives() || item.target != nil && !item.target.arrives()) {
			paths = append(slices.Clone(paths), item.serves)
		}
		for _, path := range paths {
			if rest, below := strings.CutPrefix(path, ns.path); below && rest != "" {
				gaps = append(gaps, rest)
			}
		}
		if item.Status == Failed && item.stage <= mountStage && item.serves == "" && strings.HasPrefix(item.Path, ns.path) {
			ns.unread = append(ns.unread, item.Path)
		}
	}
	for _, acl := range ns.policies {
		if acl.rules == nil {
			continue
		}
		rules := acl.rules.Rules
		if acl.name == policy.DefaultName {
			rules = slices.DeleteFunc(slices.Clone(rules), func(r policy.Rule) bool { return p.isInitial(acl.rules, r) })
		}
		acl.lacks = slices.Concat(acl.lacks, reached(rules, gaps), p.withoutRoute(rules))
	}
}

// reached returns the gaps at or below which rules grant something, for any values of their templates.
func reached(rules []policy.Rule, gaps []string) (found []string) {
	granted := policy.NewACL(&policy.Policy{Rules: rules})
	templated := slices.DeleteFunc(placeRules("", &policy.Policy{Rules: rules}, false), func(r placedRule) bool {
		return r.Capabilities.Has(policy.Deny) || !literalTemplate.MatchString(r.Path)
	})
	for _, gap := range gaps {
		meets := func(r placedRule) bool { return commonPaths(r, placedRule{steps: stepsOf(gap+"*", false)}) != nil }
		if granted.Reaches(gap) || slices.ContainsFunc(templated, meets) {
			found = append(found, gap)
		}
	}
	return found
}

// withoutRoute returns the paths outside of mounts that rules ask for, and that do not exist here.
func (p *Plan) withoutRoute(rules []policy.Rule) (paths []string) {
	for _, r := range rules {
		if r.Capabilities.Has(policy.Deny) {
			continue
		}
		if i := slices.IndexFunc(absent, func(start string) bool { return strings.HasPrefix(r.Path, start) }); i >= 0 {
			paths = append(paths, absent[i])
		} else if strings.HasPrefix(r.Path, "sys/") && !strings.ContainsAny(r.Path, "*+") {
			if _, exists := p.options.API.Route(r.Path); !exists {
				paths = append(paths, r.Path)
			}
		}
	}
	return paths
}
