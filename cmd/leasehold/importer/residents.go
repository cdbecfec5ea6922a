package importer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
)

// resident is a login role or a token that the new server has already. It can name a policy that does not exist yet, and would get
// whatever the import writes under that name.
type resident struct {
	who          string // the path of a role
	token        bool
	names, globs []string
}

func (r *resident) reaches(policyName string) bool {
	return slices.Contains(r.names, policyName) || matchesAny(r.globs, policyName)
}

// duePolicies returns the policies of a namespace that Apply would write.
func (p *Plan) duePolicies(ns *namespace) (due []*aclPolicy) {
	for _, acl := range ns.policies {
		if item := acl.item; item != nil && item.write != nil && (item.Status == New || (item.Status == Differs && p.options.Overwrite)) {
			due = append(due, acl)
		}
	}
	return due
}

// readResidents finds those who name a policy that would be written. If it cannot, these policies are withheld.
func (p *Plan) readResidents(ctx context.Context, ns *namespace) {
	due := p.duePolicies(ns)
	if !ns.here || due == nil {
		return
	}
	failed := func(path string, err error) {
		unread := p.add(&Item{Kind: "list", Path: path, stage: mountStage}).fail(err)
		for _, acl := range due {
			acl.item.needs = append(acl.item.needs, need{on: unread})
		}
	}
	collect := func(path string, read func(key string) (*resident, error)) {
		keys, _, err := p.to.list(ctx, path)
		found, errs := make([]*resident, len(keys)), make([]error, len(keys))
		p.progress.each(ctx, len(keys), func(i int) {
			r, err := read(keys[i])
			errs[i] = err
			if err == nil && slices.ContainsFunc(due, func(acl *aclPolicy) bool { return r.reaches(acl.name) }) {
				found[i] = r
			}
		})
		if err = cmp.Or(err, cmp.Or(errs...)); err != nil {
			failed(path, err)
		}
		ns.residents = append(ns.residents, slices.DeleteFunc(found, func(r *resident) bool { return r == nil })...)
	}
	methods, err := p.to.read(ctx, ns.path+"sys/auth")
	if err != nil {
		failed(ns.path+"sys/auth", err)
	}
	for _, path := range roleLists(ns.path, methods) {
		collect(path, func(name string) (*resident, error) {
			role, err := p.to.read(ctx, path+name)
			return &resident{who: path + name, names: namedPolicies(role), globs: role.texts("allowed_policies_glob")}, err
		})
	}
	// The tokens with a policy that exists may be those of imported roles, which are meant to follow it.
	if slices.ContainsFunc(due, func(acl *aclPolicy) bool { return acl.item.Status == New }) {
		collect(ns.path+"auth/token/accessors/", func(accessor string) (*resident, error) { return p.readToken(ctx, ns, accessor) })
	}
}

// roleLists returns the paths at which the auth methods of a namespace here list their roles and users.
func roleLists(namespace string, methods values) (paths []string) {
	for _, path := range methods.names() {
		for i := range kinds {
			if k := &kinds[i]; k.stage == loginStage && k.name != celKind && k.belongsTo(typeOf(methods.object(path))) {
				paths = append(paths, namespace+"auth/"+path+k.path)
			}
		}
	}
	return paths
}

func (p *Plan) readToken(ctx context.Context, ns *namespace, accessor string) (*resident, error) {
	r := &resident{who: "the token with the accessor " + accessor, token: true}
	response, err := p.to.write(ctx, ns.path+"auth/token/lookup-accessor", values{"accessor": accessor})
	if refused, ok := errors.AsType[*client.Error](err); ok && strings.Contains(refused.Reason(), "invalid accessor") {
		return r, nil // it has ended meanwhile
	}
	if err == nil {
		r.names = values(response.Data).texts("policies")
	}
	return r, err
}

// protectResidents withholds the policies that would give rights to someone who does not have them at the old server. That can
// block a role which exists here, and then its other policies are withheld too.
func (p *Plan) protectResidents(ns *namespace, logins []*login) {
	for again := len(ns.residents) > 0; again; {
		again = false
		moved := map[string]bool{} // the roles that are, or will be, as at the old server
		for _, l := range logins {
			status, _ := p.loginBlocker(l)
			moved[l.Path] = status == "" && (l.Status == Same || (l.Status == Differs && p.options.Overwrite))
		}
		for _, acl := range p.duePolicies(ns) {
			var gainers []string
			for _, r := range ns.residents {
				if r.reaches(acl.name) && !moved[r.who] && (!r.token || acl.item.Status == New) {
					gainers = append(gainers, r.who)
				}
			}
			if gainers != nil {
				acl.item.block(Withheld, "it would grant its rights to "+some(gainers)+" here: if that is intended, write it by hand")
				again = true
			}
		}
	}
}

// redirects reports whether Apply would give the roles of m another target, or make them trust another issuer, by writing config.
func (p *Plan) redirects(m *mount, config *Item) bool {
	due := config.Status == New || config.Status == NeedsSecret || (config.Status == Differs && p.options.Overwrite)
	if config.Kind == connectionKind {
		return due && (config.changed == nil || leadsElsewhere(config))
	}
	return due && m.item.Kind == authMethod && m.mountType != "cert" // there, each role has its own issuer
}

// protectTargets withholds the settings of a mount that would redirect a role here which the old server does not have in that form.
// imported are the old server's roles of the kind k.
func (p *Plan) protectTargets(ctx context.Context, m *mount, k *kind, configs, imported []*Item) {
	configs = slices.DeleteFunc(slices.Clone(configs), func(config *Item) bool { return !p.redirects(m, config) })
	if len(configs) == 0 || m.fields(k.path+"x") == nil {
		return
	}
	moved := map[string]bool{}
	for _, role := range imported {
		moved[role.name] = role.Status == Same || (role.Status == Differs && p.options.Overwrite)
	}
	names, _, err := p.to.list(ctx, m.path+k.path)
	names = slices.DeleteFunc(names, func(name string) bool { return moved[name] })
	roles, errs := make([]values, len(names)), make([]error, len(names))
	p.progress.each(ctx, len(names), func(i int) { roles[i], errs[i] = p.to.read(ctx, m.path+k.path+names[i]) })
	for _, config := range configs {
		var gainers []string
		for i, role := range roles {
			if role != nil && role.text("db_name") == config.name { // both are empty where a mount has one target
				gainers = append(gainers, m.path+k.path+names[i])
			}
		}
		if err := cmp.Or(err, cmp.Or(errs...)); err != nil {
			config.fail(err)
		} else if gainers != nil {
			config.block(Withheld, "it would also apply to "+some(gainers)+" here: if that is intended, write it by hand")
		}
	}
}
