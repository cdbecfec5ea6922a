package importer

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/policy"
)

// Where ACL policies are, and their two fields that allow further characters in the values of templates.
const (
	aclPath        = "sys/policies/acl/"
	slashesField   = "allow_slashes_in_identity_templates"
	wildcardsField = "allow_wildcards_in_identity_templates"
)

// aclPolicy is a policy that one of the two servers has in a namespace, or both.
type aclPolicy struct {
	name      string
	namespace string // the path of its namespace
	item      *Item  // its item in the plan; nil if only the new server has it
	// rules are those at the old server, with templates as literal text; nil if they are not known.
	rules *policy.Policy
	lacks []string // what it grants that will not be here
}

// PolicyKind is the Kind of an ACL policy.
const PolicyKind = "policy"

var policies = kind{name: PolicyKind, path: aclPath, stage: policyStage}

// builtInPolicies are the names of the policies that cannot be written.
var builtInPolicies = []string{policy.RootName, policy.WrappingName, "control-group"}

// readPolicies adds the ACL policies of a namespace to the plan, and notes the names of those that exist only here.
func (p *Plan) readPolicies(ctx context.Context, ns *namespace) {
	ns.policies = map[string]*aclPolicy{}
	names, _, err := p.from.list(ctx, ns.path+aclPath)
	var namesHere []string
	if err == nil && ns.here {
		namesHere, _, err = p.to.list(ctx, ns.path+aclPath)
	}
	if err != nil {
		// Without both lists, it is not known what a role's policies grant. As a guard, the failure withholds the namespace's login roles.
		ns.unreadPolicies = &aclPolicy{item: p.newItem(&ns.location, policies.name, aclPath, policyStage).fail(err)}
		ns.guards = append(ns.guards, ns.unreadPolicies.item)
	}

	for _, name := range slices.Concat(names, namesHere) {
		if !slices.Contains(builtInPolicies, name) {
			ns.policies[name] = &aclPolicy{name: name, namespace: ns.path}
		}
	}

	p.progress.each(ctx, len(names), func(i int) {
		if acl := ns.policies[names[i]]; acl != nil {
			p.readPolicy(ctx, ns, acl)
		}
	})
}

// readPolicy reads a policy at both servers, and compares the two. It adds no item if the policy was deleted after it was listed.
func (p *Plan) readPolicy(ctx context.Context, ns *namespace, acl *aclPolicy) {
	path := aclPath + acl.name
	old, err := p.from.read(ctx, ns.path+path)
	if old == nil && err == nil {
		return
	}

	item := p.newItem(&ns.location, policies.name, path, policyStage)
	acl.item, item.name, item.old = item, acl.name, old
	var here values
	if err == nil && ns.here {
		here, err = p.to.read(ctx, item.Path)
	}
	if err != nil {
		item.fail(err)
	} else {
		text := old.text("policy")
		if p.from.leasehold {
			text = ns.withoutPaths(text)
		}

		// The rules are parsed even for a policy that cannot be copied, to find what callers lose with it. An error is ignored here,
		// since the comparison below reports a policy that cannot be parsed.
		acl.rules, _ = parseLiterally(text)
	}

	switch {
	case acl.name == policy.DefaultName:
		p.compareDefault(ns, acl, here)
	case err == nil:
		p.comparePolicy(ns, item, path, here)
	}
}

// comparePolicy sets the status of a policy other than default, and how it is written. here is the new server's response for it.
func (p *Plan) comparePolicy(ns *namespace, item *Item, path string, here values) {
	table, text := ns.fields(path), item.old.text("policy")
	want := p.translate(item, &ns.location, table, item.old)
	if want == nil {
		return
	}

	parsed, err := policy.Parse("", text)
	if err != nil {
		item.set(Withheld, "%v", err)
		return
	}
	if !p.from.leasehold && !checkForeignTemplates(ns, item, parsed) {
		return
	}

	// The policy needs the auth methods that its templates name, because it is written with their accessors here.
	for _, match := range aliasTemplate().FindAllStringSubmatch(text, -1) {
		switch m := p.byAccessor[match[2]]; {
		case m != nil && m.fields != nil:
			item.needs = append(item.needs, need{on: m.item})
		case m != nil:
			item.warn("its templates for %s get no values here", m.path)
		case ns.unreadMounts != nil:
			item.needs = append(item.needs, need{on: ns.unreadMounts})
		case strings.HasPrefix(match[2], "auth_"):
			item.warn("its templates name the accessor %s, which belongs to no known auth method", match[2])
		}
	}

	want["policy"] = p.rewriteAccessors(text)
	have, _ := known(table, here)
	addOmitted(table, want, have)
	item.warnOfUncompared(table, want, have)
	item.setCompared(here != nil, differences(table, want, have, nil))

	item.write = func(ctx context.Context) error {
		// The auth methods exist by now, so the accessors of the new ones are known too.
		want["policy"] = p.rewriteAccessors(text)
		return p.send(ctx, item, item.Path, request(table, want, have))
	}
	p.checkWrite(item, &ns.location, item.Path, request(table, want, have))
}

// refuseFlawsAtMounts refuses the policies that this server would refuse once the mounts exist. checkWrite has found the other flaws.
func (p *Plan) refuseFlawsAtMounts() {
	for _, ns := range p.namespaces {
		for _, acl := range ns.policies {
			if acl.rules == nil || acl.name == policy.DefaultName || !p.wouldWrite(acl.item) {
				continue
			}

			// A policy that would be written has been parsed before.
			parsed, _ := policy.Parse("", acl.item.old.text("policy"))
			if flaws := parsed.FlawsAt(func(path string) policy.Place { return p.placeOf(ns, path) }); len(flaws) > 0 {
				p.refuse(acl.item, flaws[0].Err())
			}
		}
	}
}

// placeOf returns where a path of a namespace's policy leads here.
func (p *Plan) placeOf(from *namespace, path string) policy.Place {
	path = from.path + path
	ns := p.namespaceOf(path)
	place := policy.Place{Namespace: strings.TrimPrefix(ns.path, from.path)}

	if m := ns.mountOf(path); m != nil && m.spec != nil && m.item.works() {
		place.Mount = strings.TrimPrefix(m.path, ns.path)
		for _, r := range m.spec.Routes() {
			place.Routes = append(place.Routes, r.Path)
		}
	}
	return place
}

// namespaceOf returns the innermost namespace on a path.
func (p *Plan) namespaceOf(path string) *namespace {
	ns := p.namespaces[0]
	for _, other := range p.namespaces {
		if strings.HasPrefix(path, other.path) && len(other.path) > len(ns.path) {
			ns = other
		}
	}
	return ns
}

// lostToDenies returns the denies among a token's rules that take effect only here, because in Vault a wider grant outranks them.
func lostToDenies(rules []rootedRule) (lost []string) {
	for _, r := range rules {
		// No other deny can be outranked by a grant that covers it.
		if r.Capabilities != policy.Deny || !r.isGlob() || !strings.Contains(r.Path, "+") {
			continue
		}

		takesAway := func(at meeting) bool {
			here := at.acl(rules)
			return here.Check(policy.Request{Path: at.path}).Rule == at.pattern(r) && grantsMore(here.ByRankAlone(), here, at.path)
		}
		if slices.ContainsFunc(r.meetings(rules, nil), takesAway) {
			lost = append(lost, "the deny for "+asWritten(r.Path)+" takes effect here, while a wider rule overrides it at the old server")
		}
	}
	return lost
}

// checkForeignTemplates reports whether the templates in a policy of Vault or OpenBao grant no more here than there. If they do grant more,
// it withholds the policy.
func checkForeignTemplates(ns *namespace, item *Item, parsed *policy.Policy) bool {
	for _, named := range parsed.AuthMounts() {
		if m := ns.mountOf(ns.path + named.Path); named.Path != "" && m != nil && m.path == ns.path+named.Path {
			item.set(Withheld, "its templates name %s by its path, which grants nothing at the old server, but would here", m.path)
			return false
		}
	}

	// An old server that does not show this field takes a value with a slash, which this one does not by default.
	if _, asks := item.old[slashesField]; parsed.Templated() && !asks {
		item.warn("here its templates treat a value that contains a / as missing, unless the policy sets %s", slashesField)
	}
	return true
}

// anyTemplate matches a template of any kind. Its group is the text between the braces.
var anyTemplate = lazy.Regexp(`\{\{\s*(identity\.[^{}"]*?)\s*\}\}`)

// parseLiterally parses a policy to see what it grants and denies, even if it has templates that this server does not support. Each
// {{template}} becomes the literal text <template>.
func parseLiterally(text string) (*policy.Policy, error) {
	return policy.Parse("", anyTemplate().ReplaceAllString(text, "<$1>"))
}

// restricts reports whether a rule does more than grant: it denies, grants nothing, or has conditions.
func restricts(r policy.Rule) bool {
	return r.Capabilities.Has(policy.Deny) || r.Capabilities == 0 || len(r.Allowed)+len(r.Denied)+len(r.Required) > 0 ||
		r.MinWrap+r.MaxWrap > 0 || r.Own
}

// sample returns a path that a rule matches, and that a narrower rule is unlikely to match.
func sample(r policy.Rule) string {
	return strings.NewReplacer("*", string(unusual), "+", string(unusual)).Replace(r.Path)
}

// grantsMore reports whether a has a capability at a path that b does not have.
func grantsMore(a, b *policy.ACL, path string) bool {
	others := b.Capabilities(path)
	return slices.ContainsFunc(a.Capabilities(path), func(c string) bool { return c != "deny" && !slices.Contains(others, c) })
}

func hasRule(p *policy.Policy, rule policy.Rule) bool {
	return slices.ContainsFunc(p.Rules, func(r policy.Rule) bool { return sameRule(r, rule) })
}

// sameRule reports whether two rules are equal apart from their line numbers.
func sameRule(a, b policy.Rule) bool {
	a.Line = b.Line
	return reflect.DeepEqual(a, b)
}
