package importer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
)

// existingPrincipal is a login role, a user or a token that the new server has already. It can name a policy that does not exist yet,
// and would get whatever the import writes under that name.
type existingPrincipal struct {
	name        string // the path of a role or a user, or the words by which a message names a token
	isToken     bool   // it is a token, and not a role or a user
	policies    []string
	policyGlobs []string // the allowed_policies_glob of a token role
}

// canHave reports whether the principal has a policy, or can give it to a token.
func (e *existingPrincipal) canHave(policyName string) bool {
	return slices.Contains(e.policies, policyName) || matchesAny(e.policyGlobs, policyName)
}

// overwrites reports whether an object differs here, and the import is to replace what differs.
func (p *Plan) overwrites(item *Item) bool {
	return item.Status == Differs && p.options.Overwrite
}

// policiesToWrite returns the policies of a namespace that Apply would write.
func (p *Plan) policiesToWrite(ns *namespace) (toWrite []*aclPolicy) {
	for _, acl := range ns.policies {
		writable := acl.item != nil && acl.item.write != nil
		if !writable {
			continue
		}
		if acl.item.Status == New || p.overwrites(acl.item) {
			toWrite = append(toWrite, acl)
		}
	}
	return toWrite
}

// principalSearch looks in one namespace of the new server for the principals that can have one of some policies.
type principalSearch struct {
	plan      *Plan
	namespace *namespace
	policies  []*aclPolicy // the policies that Apply would write
}

// readExistingPrincipals finds the principals that can have a policy which Apply would write. If it cannot read all of them, these
// policies are withheld.
func (p *Plan) readExistingPrincipals(ctx context.Context, ns *namespace) {
	toWrite := p.policiesToWrite(ns)
	if !ns.here || len(toWrite) == 0 {
		return
	}

	search := principalSearch{plan: p, namespace: ns, policies: toWrite}
	search.findRoles(ctx)

	// Tokens matter only for a new policy. Those with a policy that exists may come from imported roles, and are meant to follow it.
	isNew := func(acl *aclPolicy) bool { return acl.item.Status == New }
	if slices.ContainsFunc(toWrite, isNew) {
		search.findTokens(ctx)
	}
}

// findRoles searches the roles and users of all auth methods.
func (s principalSearch) findRoles(ctx context.Context) {
	methodsPath := s.namespace.path + "sys/auth"
	methods, err := s.plan.to.read(ctx, methodsPath)
	if err != nil {
		s.fail(methodsPath, err)
	}

	for _, listPath := range roleLists(s.namespace.path, methods) {
		s.findInList(ctx, listPath, func(name string) (*existingPrincipal, error) {
			return s.readRole(ctx, listPath+name)
		})
	}
}

// roleLists returns the paths at which the auth methods of a namespace here list their roles and users.
func roleLists(namespace string, methods values) (paths []string) {
	for _, methodPath := range methods.names() {
		methodType := typeOf(methods.object(methodPath))
		for _, k := range kinds {
			isRoleOrUser := k.stage == loginStage && k.name != celKind
			if isRoleOrUser && k.belongsTo(methodType) {
				paths = append(paths, namespace+"auth/"+methodPath+k.path)
			}
		}
	}
	return paths
}

func (s principalSearch) readRole(ctx context.Context, path string) (*existingPrincipal, error) {
	role, err := s.plan.to.read(ctx, path)
	if err != nil {
		return nil, err
	}
	return &existingPrincipal{name: path, policies: namedPolicies(role), policyGlobs: role.texts("allowed_policies_glob")}, nil
}

func (s principalSearch) findTokens(ctx context.Context) {
	s.findInList(ctx, s.namespace.path+"auth/token/accessors/", func(accessor string) (*existingPrincipal, error) {
		return s.readToken(ctx, accessor)
	})
}

// readToken looks up a token by its accessor. One that has ended since it was listed is returned without policies.
func (s principalSearch) readToken(ctx context.Context, accessor string) (*existingPrincipal, error) {
	token := &existingPrincipal{name: "the token with the accessor " + accessor, isToken: true}

	response, err := s.plan.to.write(ctx, s.namespace.path+"auth/token/lookup-accessor", values{"accessor": accessor})
	if isInvalidAccessor(err) {
		return token, nil
	}
	if err != nil {
		return nil, err
	}

	token.policies = values(response.Data).texts("policies")
	return token, nil
}

func isInvalidAccessor(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && strings.Contains(refused.Reason(), "invalid accessor")
}

// findInList calls read for each key of a list, and adds the principals that can have one of the policies to the namespace.
func (s principalSearch) findInList(ctx context.Context, listPath string, read func(key string) (*existingPrincipal, error)) {
	keys, _, listErr := s.plan.to.list(ctx, listPath)

	found := make([]*existingPrincipal, len(keys))
	readErrs := make([]error, len(keys))
	s.plan.progress.each(ctx, len(keys), func(i int) {
		principal, err := read(keys[i])
		if err != nil {
			readErrs[i] = err
			return
		}
		if s.matches(principal) {
			found[i] = principal
		}
	})

	// One error is enough to withhold the policies, so only the first is reported.
	firstErr := cmp.Or(listErr, cmp.Or(readErrs...))
	if firstErr != nil {
		s.fail(listPath, firstErr)
	}

	for _, principal := range found {
		if principal != nil {
			s.namespace.existingPrincipals = append(s.namespace.existingPrincipals, principal)
		}
	}
}

// matches reports whether a principal can have one of the policies.
func (s principalSearch) matches(principal *existingPrincipal) bool {
	return slices.ContainsFunc(s.policies, func(acl *aclPolicy) bool { return principal.canHave(acl.name) })
}

// fail adds a list that could not be read to the plan. It makes all the policies depend on that list, so settle withholds them.
func (s principalSearch) fail(path string, err error) {
	unread := s.plan.add(&Item{Kind: "list", Path: path, stage: mountStage})
	unread.fail(err)

	for _, acl := range s.policies {
		acl.item.needs = append(acl.item.needs, need{on: unread})
	}
}

// withholdPoliciesOfExistingPrincipals withholds the policies that would give rights to someone who does not have them at the old
// server. logins are the old server's roles and users in the namespace.
func (p *Plan) withholdPoliciesOfExistingPrincipals(ns *namespace, logins []*login) {
	if len(ns.existingPrincipals) == 0 {
		return
	}

	// A withheld policy can block a role that exists here. Then that role's other policies must be withheld too, so the check is
	// repeated until it finds nothing more.
	for {
		withheldAny := false
		matching := p.matchingLogins(logins)

		for _, acl := range p.policiesToWrite(ns) {
			affected := principalsGainingRights(ns, acl, matching)
			if len(affected) > 0 {
				acl.item.block(Withheld, "it would grant its rights to "+some(affected)+" here: if that is intended, write it by hand")
				withheldAny = true
			}
		}

		if !withheldAny {
			return
		}
	}
}

// matchingLogins reports, by path, which roles and users exist here, and are or will be as at the old server with nothing that blocks them.
func (p *Plan) matchingLogins(logins []*login) map[string]bool {
	matching := map[string]bool{}
	for _, l := range logins {
		blockedAs, _ := p.loginBlocker(l)
		matching[l.Path] = blockedAs == "" && p.willMatch(l.Item)
	}
	return matching
}

// willMatch reports whether an object exists here, and has the old server's settings already or gets them by an overwrite.
func (p *Plan) willMatch(item *Item) bool {
	return item.Status == Same || p.overwrites(item)
}

// principalsGainingRights returns the names of the existing principals to which writing a policy would give rights that they may not
// have at the old server. matching is the result of matchingLogins.
func principalsGainingRights(ns *namespace, acl *aclPolicy, matching map[string]bool) (names []string) {
	for _, principal := range ns.existingPrincipals {
		// A token with a policy that exists here already may come from an imported role, and is meant to follow that policy.
		followsPolicy := principal.isToken && acl.item.Status != New
		intended := matching[principal.name] || followsPolicy

		if principal.canHave(acl.name) && !intended {
			names = append(names, principal.name)
		}
	}
	return names
}

// withholdRedirectingConfigs withholds the settings of a mount that would redirect a role here which the old server does not have in
// that form. configs are the mount's settings and connections, and oldRoles the old server's roles of the kind k.
func (p *Plan) withholdRedirectingConfigs(ctx context.Context, m *mount, k *kind, configs, oldRoles []*Item) {
	var redirecting []*Item
	for _, config := range configs {
		if p.redirects(m, config) {
			redirecting = append(redirecting, config)
		}
	}
	if len(redirecting) == 0 {
		return
	}

	// Any name will do to ask whether this server has a route for such roles.
	kindExistsHere := m.fields(k.path+"x") != nil
	if !kindExistsHere {
		return
	}

	roles, err := p.readUnmatchedRoles(ctx, m.path+k.path, oldRoles)
	if err != nil {
		for _, config := range redirecting {
			config.fail(err)
		}
		return
	}

	for _, config := range redirecting {
		affected := rolesUsing(config, roles)
		if len(affected) > 0 {
			config.block(Withheld, "it would also apply to "+some(affected)+" here: if that is intended, write it by hand")
		}
	}
}

// redirects reports whether Apply would give the roles of m another target, or make them trust another issuer, by writing config.
func (p *Plan) redirects(m *mount, config *Item) bool {
	if !p.wouldWrite(config) {
		return false
	}

	if config.Kind == connectionKind {
		isNew := config.changed == nil
		return isNew || leadsElsewhere(config)
	}

	// The settings of an auth method name its issuer, except with cert, where each role has its own.
	return m.item.Kind == authMethod && m.mountType != "cert"
}

// existingRole is a role that the new server has already.
type existingRole struct {
	path   string
	fields values // nil if the role was not read, or was deleted after it was listed
}

// readUnmatchedRoles reads the roles in a list of the new server, except those that are or will be the same as one of oldRoles.
func (p *Plan) readUnmatchedRoles(ctx context.Context, listPath string, oldRoles []*Item) ([]existingRole, error) {
	matching := map[string]bool{}
	for _, role := range oldRoles {
		matching[role.name] = p.willMatch(role)
	}

	names, _, listErr := p.to.list(ctx, listPath)
	names = slices.DeleteFunc(names, func(name string) bool { return matching[name] })

	roles := make([]existingRole, len(names))
	readErrs := make([]error, len(names))
	p.progress.each(ctx, len(names), func(i int) {
		roles[i].path = listPath + names[i]
		roles[i].fields, readErrs[i] = p.to.read(ctx, roles[i].path)
	})
	return roles, cmp.Or(listErr, cmp.Or(readErrs...))
}

// rolesUsing returns the paths of the roles to which a connection or the settings of a mount apply.
func rolesUsing(config *Item, roles []existingRole) (paths []string) {
	for _, role := range roles {
		// Where a mount has only one target, both names are empty, so the config applies to every role.
		if role.fields != nil && role.fields.text("db_name") == config.name {
			paths = append(paths, role.path)
		}
	}
	return paths
}
