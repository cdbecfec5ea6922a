package importer

import (
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/policy"
)

// warnOfWiderRules adds a warning to each policy of a namespace that allows more here than in Vault, although its text is the same.
func (p *Plan) warnOfWiderRules(ns *namespace) {
	for _, name := range slices.Sorted(maps.Keys(ns.policies)) {
		acl := ns.policies[name]
		if acl.rules == nil || !acl.item.works() {
			continue
		}

		// The policy is checked alone, and with the default policy, which nearly every token has too. Only the warnings of compareListing
		// matter here: what callers lose is found for each login role.
		p.compareListing([]*aclPolicy{acl})
		if byDefault := ns.policies[policy.DefaultName]; byDefault != nil && byDefault != acl {
			p.compareListing([]*aclPolicy{acl, byDefault})
		}

		// A policy also reaches the mounts of the namespaces below its own.
		for _, below := range p.namespaces {
			for _, m := range below.mounts {
				if strings.HasPrefix(m.path, ns.path) && m.item.works() {
					compareWriting(acl, m)
				}
			}
		}
	}
}

// routeParameter matches a parameter in the path of a route.
var routeParameter = lazy.Regexp(`\{\w+\}`)

// looseWrites describes the paths of a mount at which the two servers tell create and update apart differently. Here the capability gains,
// without the capability other, allows a write that Vault refuses. exact means that other, without gains, creates an object in Vault but
// not here. patterns is nil if the mount has no such paths.
func looseWrites(m *mount) (patterns []string, gains, other string, exact bool) {
	switch m.mountType {
	// Vault needs update for every write. This server needs it only to change what exists.
	case "aws", "rabbitmq":
		for _, route := range m.spec.Routes() {
			if route.Operation == backend.Write {
				patterns = append(patterns, routeParameter().ReplaceAllString(route.Path, "+"))
			}
		}
		return patterns, "create", "update", false

	// Vault needs update for every write. Here a new object needs create.
	case "cert":
		return []string{"certs/+", "crls/+"}, "create", "update", true

	// Vault needs create for a new role. Here every write needs update.
	case "token":
		return []string{"roles/+"}, "update", "create", true
	}
	return nil, "", "", false
}

// compareWriting finds the rules that have only one of create and update where the two servers tell these apart differently. It warns of
// what they gain, and notes what they lose in acl.lacks.
func compareWriting(acl *aclPolicy, m *mount) {
	patterns, gains, other, exact := looseWrites(m)
	if patterns == nil {
		return
	}

	rules := acl.rooted()
	var wider []string
	for _, pattern := range patterns {
		pattern = m.path + pattern
		route := rootedRule{Rule: policy.Rule{Path: pattern}, steps: stepsOf(pattern, false)}
		for _, at := range route.meetings(rules, nil) {
			// No object has an empty name.
			if strings.HasSuffix(at.path, "/") {
				continue
			}

			granted := at.acl(rules).Capabilities(at.path)
			shown := strings.ReplaceAll(at.path, string(unusual), "*")
			switch a, b := slices.Contains(granted, gains), slices.Contains(granted, other); {
			case a && !b && !slices.Contains(wider, shown):
				wider = append(wider, shown)
			case b && !a && exact:
				acl.lacks = append(acl.lacks, "creating "+shown+" without "+gains)
			}
		}
	}

	if wider != nil {
		acl.item.warn("it grants more here: %s without %s allows writes to %s that the old server refuses", gains, other, some(wider))
	}
}

// compareListing adds a warning to those of a token's policies that allow a LIST which Vault refuses, and returns the LISTs that the token
// loses. The servers differ where one rule matches a folder only without its slash, and another one matches it too.
func (p *Plan) compareListing(set []*aclPolicy) (lost []string) {
	// owners has the policy of each rule, at the same index. key names the set among the results that are known already.
	var key string
	var rules []rootedRule
	var owners []*aclPolicy
	for _, acl := range set {
		key += acl.namespace + "\x00" + acl.name + "\x00"
		for _, r := range acl.rooted() {
			rules, owners = append(rules, r), append(owners, acl)
		}
	}
	if known, ok := p.listings[key]; ok {
		return known
	}

	ownerOf := func(at meeting, pattern string) *aclPolicy {
		return owners[slices.IndexFunc(rules, func(r rootedRule) bool { return at.pattern(r) == pattern })]
	}

	for _, at := range folders(rules) {
		if !p.listable(at.path) {
			continue
		}

		acl := at.acl(rules)
		oldRule, shown := listRuleOfVault(acl, at.path), strings.ReplaceAll(at.path, string(unusual), "*")
		granted := at.capabilities(rules, oldRule)

		// Where the list may need sudo, the servers are compared both without and with it.
		for _, sudo := range slices.Compact([]bool{false, p.mayNeedSudo(at.path)}) {
			here := acl.Check(policy.Request{Path: at.path, Capability: policy.List, Sudo: sudo})
			switch allowed := granted.Has(policy.List) && (!sudo || granted.Has(policy.Sudo)); {
			case allowed && !here.Allowed && here.Rule != oldRule:
				lost = append(lost, "they can no longer list "+shown)
			case !allowed && here.Allowed:
				for i, r := range rules {
					if at.pattern(r) == here.Rule && (r.Capabilities.Has(policy.List) || (sudo && r.Capabilities.Has(policy.Sudo))) {
						warnOfListing(owners[i], ownerOf(at, oldRule), shown)
					}
				}
			}
		}
	}

	slices.Sort(lost)
	p.listings[key] = slices.Compact(lost)
	return p.listings[key]
}

// mayNeedSudo reports whether a sample folder can stand for one whose list needs sudo.
func (p *Plan) mayNeedSudo(folder string) bool {
	// An unusual character in the sample stands for any text within its segment.
	var pattern rootedRule
	for _, s := range literalSteps(folder) {
		if s.char == unusual {
			s = step{many: true}
		}
		pattern.steps = append(pattern.steps, s)
	}

	var routes []route
	for _, path := range p.options.API.SudoLists {
		r := parseRoute(path)
		r.slashes, r.lists = true, true
		routes = append(routes, r)
	}

	return slices.ContainsFunc(p.namespaces, func(ns *namespace) bool {
		return slices.ContainsFunc(newArea(ns.path, routes).routes, pattern.meets)
	})
}

// warnOfListing warns that the policy granting allows a LIST of a folder here, which the policy limiting prevents at the old server.
func warnOfListing(granting, limiting *aclPolicy, folder string) {
	if granting == limiting {
		granting.item.warn("it grants more here: it allows a LIST of %s that the old server refuses", folder)
		return
	}
	granting.item.warn("it grants more here: together with the %s policy, it allows a LIST of %s that the old server refuses",
		limiting.name, folder)
	if limiting.name != policy.DefaultName {
		limiting.item.warn("it restricts less here: it does not prevent the LIST of %s that the %s policy allows", folder, granting.name)
	}
}

// folders returns the folders, with a slash at their end, whose LIST the two servers may decide differently: one rule matches the folder
// only without that slash, and another one in either form.
func folders(rules []rootedRule) (all []meeting) {
	for _, r := range rules {
		if r.isGlob() || strings.HasSuffix(r.Path, "/") {
			continue
		}
		for _, other := range rules {
			if other.Path == r.Path || !(r.Capabilities | other.Capabilities).Has(policy.List) {
				continue
			}
			for _, path := range folderPaths(r, other) {
				bare := strings.TrimSuffix(path, "/")
				filled := map[string]string{other.Path: other.filledFor(path, false), r.Path: r.filledFor(bare, true)}
				all = append(all, meeting{bare + "/", filled})
			}
		}
	}
	return all
}

// folderPaths returns paths that r matches and other does too, with or without a further slash.
func folderPaths(r, other rootedRule) (paths []string) {
	folder := r
	folder.steps = append(slices.Clone(r.steps), step{char: '/'})
	for _, form := range other.forms() {
		paths = append(paths, witnesses(folder, form)...)
	}
	return append(paths, witnesses(r, other)...)
}

// listRuleOfVault returns the pattern by which Vault decides a LIST. It takes the first match, whatever that grants: the exact path
// with its slash, then without it, then a wildcard for the path with its slash, then without it.
func listRuleOfVault(acl *policy.ACL, folder string) string {
	acl = acl.ByRankAlone()
	bare := strings.TrimSuffix(folder, "/")

	// A read is checked only to find the rule that ranks highest for each form of the path.
	with := acl.Check(policy.Request{Path: folder, Capability: policy.Read}).Rule
	without := acl.Check(policy.Request{Path: bare, Capability: policy.Read}).Rule
	if with == "" || (with != folder && without == bare) {
		return without
	}
	return with
}

// listable reports whether a folder may have a list here. In doubt it may.
func (p *Plan) listable(folder string) bool {
	ns := p.namespaceOf(folder)
	path, m := strings.TrimPrefix(folder, ns.path), ns.mountOf(folder)
	switch {
	case strings.HasPrefix(path, "identity/"), strings.HasPrefix(path, "cubbyhole/"), m != nil && !m.item.works():
		return false

	// A sample with an unusual character stands for many folders, and any of them may have a list.
	case strings.ContainsRune(path, unusual):
		return true
	case m != nil && m.spec != nil:
		_, _, err := m.spec.Find(backend.List, strings.TrimSuffix(strings.TrimPrefix(folder, m.path), "/"))
		return err == nil
	case m != nil, strings.HasPrefix(path, "sys/"):
		return p.options.API.Lists(path)
	}
	return true
}
