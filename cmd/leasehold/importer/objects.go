package importer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
)

// location is a namespace or a mount.
type location struct {
	path      string // its path from the top of the import, with a slash at its end; "" for the top
	within    string // the path of its namespace; for a namespace, its own
	mountType string // the type by which the table of kinds knows the mount; "" for a namespace
	item      *Item  // its own item in the plan; nil for the top

	// here means that the new server has this location, with the same type. Nothing is read there otherwise: in another engine, the
	// same path could create a credential.
	here   bool
	fields func(path string) *field.Table // the parameters of a write below it; nil if there is no such route
	routes []route                        // the routes below it here; for a namespace, those of sys/
}

// newItem adds an object below a location to the plan. The object needs that location.
func (p *Plan) newItem(at *location, kind, path string, stage stage) *Item {
	item := &Item{Kind: kind, Path: at.path + path, at: at, stage: stage}
	if at.item != nil {
		item.needs = []need{{on: at.item}}
	}
	return p.add(item)
}

// readKind adds all objects of a kind at a location to the plan, and returns their items. A list that cannot be read gets an item too,
// which has no name.
func (p *Plan) readKind(ctx context.Context, at *location, k *kind) (items []*Item) {
	// A kind that is not listed has one object, without a name.
	names := []string{""}
	if k.listed() {
		var err error
		if names, _, err = p.from.list(ctx, at.path+k.path); err != nil {
			items = append(items, p.newItem(at, k.name, k.path, k.stage).fail(err))
		} else if k.stage == loginStage && at.here {
			p.warnOfLoginsOnlyHere(ctx, at, k, names)
		}
	}

	found := make([]*Item, len(names))
	p.progress.each(ctx, len(names), func(i int) { found[i] = p.readObject(ctx, at, k, names[i]) })
	return append(items, slices.DeleteFunc(found, func(item *Item) bool { return item == nil })...)
}

// warnOfLoginsOnlyHere names who can log in here but not at the old server, such as a user who was deleted after an earlier import.
func (p *Plan) warnOfLoginsOnlyHere(ctx context.Context, at *location, k *kind, old []string) {
	names, _, err := p.to.list(ctx, at.path+k.path)
	if err != nil {
		at.item.warn("%s could not be compared: %v", k.path, err)
	}

	known := map[string]bool{}
	for _, name := range old {
		known[strings.ToLower(name)] = true
	}
	names = slices.DeleteFunc(names, func(name string) bool { return known[strings.ToLower(name)] })
	if len(names) > 0 {
		at.item.warn("only the new server has these in %s, and an import does not remove them: %s", k.path, some(names))
	}
}

// read returns the fields of an object at a server, in the form of a request; nil if it does not exist. An object of an unreadable kind,
// which Vault does not show, has no fields.
func (k *kind) read(ctx context.Context, s *server, path string) (values, error) {
	response, err := s.read(ctx, path)
	if k.unreadable && client.CodeOf(err) == client.Unsupported {
		return values{}, nil
	}

	// Servers also show settings that were never written, with all fields empty. These count as not existing.
	if response == nil || (!k.listed() && response.unset()) {
		return nil, err
	}

	if k.decode != nil && !s.leasehold {
		k.decode(response)
	}
	if k.adjust != nil {
		k.adjust(response)
	}

	if k.also != "" {
		more, err := s.read(ctx, path+"/"+k.also)
		if err != nil {
			return nil, err
		}
		response.merge(more)
	}
	return response, nil
}

// readObject reads an object at both servers, compares the two, and adds it to the plan. It returns nil if the old server does not have the
// object, and there is nothing to say about that.
func (p *Plan) readObject(ctx context.Context, at *location, k *kind, name string) *Item {
	response, err := k.read(ctx, p.from, at.path+k.path+name)
	if response == nil && err == nil {
		return p.settingsOnlyHere(ctx, at, k)
	}

	item := p.newItem(at, k.name, k.path+name, k.stage)
	item.kind, item.name, item.old = k, name, response
	if err != nil {
		return item.fail(err)
	}

	table := at.fields(k.path + name)
	want := p.translate(item, at, table, response)
	if want == nil {
		return item
	}

	var have values
	if at.here {
		if have, err = k.read(ctx, p.to, item.Path); err != nil {
			return item.fail(err)
		}
	}
	p.compare(item, at, k, table, want, have)
	return item
}

// settingsOnlyHere handles settings that the old server does not have. If an auth method has them here, it returns a withheld item, because
// others could log in with the method's roles. An engine only gets a warning, and the result is nil unless the read fails.
func (p *Plan) settingsOnlyHere(ctx context.Context, at *location, k *kind) *Item {
	if k.listed() || !at.here {
		return nil
	}

	here, err := k.read(ctx, p.to, at.path+k.path)
	if here == nil && err == nil {
		return nil
	}

	if at.item.Kind != authMethod && err == nil {
		at.item.warn("only the new server has settings at %s, and an import does not remove them", k.path)
		at.item.moreHere = true
		return nil
	}

	item := p.newItem(at, k.name, k.path, k.stage)
	if err != nil {
		return item.fail(err)
	}
	item.set(Withheld, "only the new server has these settings")
	return item
}

// translate returns the fields of a response in the form that this server accepts. If it cannot, it says why in item and returns nil.
func (p *Plan) translate(item *Item, at *location, table *field.Table, response values) values {
	if table == nil {
		item.set(Unsupported, "there is no %s here", item.Kind)
		return nil
	}

	want, unknown := known(table, response)
	if why := p.options.API.refusal(at.mountType, want); why != "" {
		item.set(Unsupported, "%s", why)
		return nil
	}
	if unknown != nil {
		item.set(Withheld, "%s would not be honored here", strings.Join(unknown, ", "))
		return nil
	}

	item.warnOfLeftBehind(table, response)
	return want
}

// compare sets the status of an object, and how it is written. response is what the new server has; nil if it has nothing.
func (p *Plan) compare(item *Item, at *location, k *kind, table *field.Table, want, response values) {
	secrets, given := k.secretsOf(item.old), p.options.Secrets.of(item.Path)
	for _, name := range given.names() {
		if table.Find(name) == nil {
			item.set(Failed, "the secrets file has a field that does not exist: %s", name)
			return
		}
	}

	// A password that came with the old server's connection string does not belong to another account from the secrets file.
	if given.has("username") && given["username"] != want["username"] {
		delete(want, "password")
	}
	have, _ := known(table, response)
	if response != nil {
		keepTLSOfNewServer(want, have)
	}

	// The object is compared as it would be written, with the fields of the secrets file.
	want.merge(given)
	addOmitted(table, want, have)
	item.warnOfUncompared(table, want, have)
	changed := differences(table, want, have, secrets)

	// A revocation list shows only its serial numbers, so these are compared instead.
	if response != nil && !alike(item.old["serials"], response["serials"]) {
		changed = append(changed, "serials")
	}
	item.setCompared(response != nil, changed)

	item.applies = have
	if item.Status == New || p.options.Overwrite {
		item.applies = want
	}
	warnOfSharedAccount(item, k, want, have, p.options.Overwrite)
	warnOfLostGroups(item, want, have)
	warnOfClearText(item, want)

	// A new object needs its secrets. So does an overwrite that replaces all fields, or changes the account or the target. Any other write
	// leaves out the secrets that may have been changed here.
	switch replaced := item.Status == Differs && p.options.Overwrite; {
	case response == nil, replaced && (k.whole || slices.Contains(changed, k.account) || leadsElsewhere(item)):
		item.askFor(secrets, want)
	default:
		for _, name := range changedHere {
			delete(want, name)
		}
	}

	body := request(table, want, have)
	p.checkWrite(item, at, item.Path, body)
	if !item.works() {
		return
	}

	item.write = func(ctx context.Context) error { return p.send(ctx, item, item.Path, body) }
	p.arrivePaused(item, body, have)

	// Without the old server's settings, finding no difference proves nothing.
	if k.unreadable && len(item.old) == 0 {
		item.warn("the old server does not show its settings: " +
			"if it has a password_policy or a username_template, add them to the secrets file")
		if item.Status == Same {
			item.set(NotCompared, "it exists here")
		}
	}
}

// warnOfLostGroups says what -overwrite does to a role that admits only some groups here, but has no map at the old server.
func warnOfLostGroups(item *Item, want, have values) {
	switch {
	case !have.has("group_policies") || want.has("group_policies"):
	case want.has("groups_claim"):
		item.warn("only the role here has group_policies, so -overwrite fails: without them it would admit people of any group")
	default:
		item.warn("only the role here has group_policies: -overwrite removes them, and the role then admits people of any group")
	}
}

// warnOfSharedAccount warns if both servers would use the same account at a target, so that a rotation by one breaks the other.
func warnOfSharedAccount(item *Item, k *kind, want, have values, overwrite bool) {
	// used is the account that this server has after Apply.
	old, used := item.old.text(k.account), want.text(k.account)
	if item.Status == Same || (item.Status == Differs && !overwrite) {
		used = have.text(k.account)
	}

	switch {
	case old == "" && k.unreadable:
		item.warn("the old server does not show its account: give Leasehold a different account")
	case old == "" || old != used:
	case k.name != staticKind:
		item.warn("both servers would use one account, and a rotation by one locks the other out: give Leasehold its own by "+
			"setting %s in the secrets file", k.account)
	case item.Status == New || have.has(pausedField):
		item.warn("both servers would use one account: it is paused here, and its password is outdated once the old server rotates it")
	default:
		item.warn("both servers rotate the password of one account: remove the role at the old server")
	}
}

// send writes to the new server, and adds its warnings to the item. It removes the object's secrets from warnings and errors.
func (p *Plan) send(ctx context.Context, item *Item, path string, body values) error {
	response, err := p.to.write(ctx, path, body)
	secrets := p.secretsIn(item, body)
	if err != nil {
		return errors.New(scrub(err.Error(), secrets))
	}
	for _, warning := range response.Warnings {
		item.warn("%s", scrub(warning, secrets))
	}
	return nil
}

// readObjects adds what is below a mount to the plan.
func (p *Plan) readObjects(ctx context.Context, m *mount) {
	// In kinds, settings and connections come before the roles that depend on them, so they are known when those roles are read.
	var configs []*Item
	for i := range kinds {
		k := &kinds[i]
		if !k.belongsTo(m.mountType) {
			continue
		}

		items := p.readKind(ctx, &m.location, k)
		for _, item := range items {
			p.checkInEngine(ctx, m, item, configs)
			item.needs = append(item.needs, m.needsOf(item, configs)...)
			item.target = connectionOf(item, configs)
		}

		if m.here && (k.stage == roleStage || k.stage == loginStage) {
			p.withholdRedirectingConfigs(ctx, m, k, configs, items)
		}

		switch k.stage {
		case configStage:
			configs = append(configs, items...)
		case loginStage:
			m.logins = append(m.logins, items...)
		}
	}

	if m.mountType == "kv" || m.mountType == "kv-v2" {
		p.readTree(ctx, m, configs)
	}
}

// connectionOf returns the connection that a role uses; nil if there is none. A connection without a name is used by all roles of its
// mount.
func connectionOf(role *Item, configs []*Item) *Item {
	for _, config := range configs {
		if config.Kind == connectionKind && (config.name == "" || config.name == role.old.text("db_name")) {
			return config
		}
	}
	return nil
}

// needsOf returns what an object below m depends on, among the settings of m, the password policies, and m itself.
func (m *mount) needsOf(item *Item, configs []*Item) (needs []need) {
	// The secrets file may name a password policy too, so both sets of fields are searched. If the list of password policies could not be
	// read, the object depends on that list.
	known := m.namespace.passwordPolicies
	for _, v := range []values{item.old, item.applies} {
		for _, name := range []string{v.text("password_policy"), v.object("credential_config").text("password_policy")} {
			if on := cmp.Or(known[name], known[""]); on != nil && name != "" {
				needs = append(needs, need{on: on})
			}
		}
	}

	for _, config := range configs {
		switch {
		case item.stage == loginStage:
			// With another issuer, or without a revocation list, others could log in.
			needs = append(needs, need{on: config, exactly: true})

		// Apart from login roles, only roles depend on a config, and only on their own connection. One without a name is that of all roles.
		case item.stage == configStage, config.Kind != connectionKind:
		case config.name != item.old.text("db_name") && config.name != "":
		case leadsElsewhere(config):
			// The role's callers would get credentials of another target.
			needs = append(needs, need{on: config, exactly: true})
		case m.here && !config.works():
			// It is not known where a connection of that name leads here.
			needs = append(needs, need{on: config})
		case item.Kind == staticKind, config.Status == Unsupported:
			// A static role needs its connection at once. Other roles can be written before theirs, unless it can never exist here.
			needs = append(needs, need{on: config})
		}
	}

	// If the mount keeps its longer TTLs here, the role's leases or tokens would last longer than at the old server.
	if m.longerTTLs && (item.stage == loginStage || (item.stage == roleStage && item.Kind != staticKind)) {
		needs = append(needs, need{on: m.item, exactly: true})
	}
	return needs
}

// targetFields are those that say where a connection leads.
var targetFields = []string{"plugin_name", "connection_url", "host", "port", "nodes", "sentinels", "sentinel_master_name", "connection_uri",
	"iam_endpoint", "sts_endpoint"}

// leadsElsewhere reports whether the connection of the same name here has another target.
func leadsElsewhere(connection *Item) bool {
	return slices.ContainsFunc(connection.changed, func(name string) bool { return slices.Contains(targetFields, name) })
}

// readQuotas adds the quotas of all namespaces to the plan. They are kept at the top.
func (p *Plan) readQuotas(ctx context.Context, top *namespace) {
	for i := range quotas {
		for _, item := range p.readKind(ctx, &top.location, &quotas[i]) {
			if strings.Trim(p.options.To.Namespace, "/") != "" && item.Status != Failed {
				item.set(Unsupported, "quotas can be written only in the root namespace")
			}

			// A quota needs the namespaces on its path, and the mount that it names. Parents come first, so the last match is the
			// innermost.
			scope := item.old.text("path") + "/"
			inner := top
			for _, ns := range p.namespaces {
				if ns.item != nil && strings.HasPrefix(scope, ns.path) {
					inner, item.needs = ns, append(item.needs, need{on: ns.item})
				}
			}

			// If the path goes on beyond that namespace and no mount matches, it may name something in a list that could not be read.
			unread := cmp.Or(inner.unreadMounts, inner.unreadChildren)
			if m := inner.mountOf(scope); m != nil {
				item.needs = append(item.needs, need{on: m.item})
			} else if unread != nil && strings.Trim(scope[len(inner.path):], "/*") != "" {
				item.needs = append(item.needs, need{on: unread})
			}
		}
	}
}
