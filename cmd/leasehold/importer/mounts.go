package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// namespace is a namespace of the old server, with what the import has found in it.
type namespace struct {
	location
	mounts  []*mount // the old server's mounts, without the built-in engines
	builtIn []string // the paths of the old server's built-in engines, other than builtInPaths

	unreadMounts   *Item      // a list of mounts that could not be read; nil if there is none
	unreadChildren *Item      // the same for the list of its namespaces
	unreadSentinel *aclPolicy // stands for the Sentinel policies of roles if their list could not be read; otherwise nil

	passwordPolicies map[string]*Item      // the password policies by name; "" is their list, if that could not be read
	policies         map[string]*aclPolicy // the policies of both servers, by name
	unreadPolicies   *aclPolicy            // stands for each policy if their list could not be read; otherwise nil

	defaultLacks  string         // why tokens must not get this server's default policy; "" if they can
	defaultHere   *policy.Policy // this server's default policy, with the old server's accessors; nil if not known
	defaultLoses  []policy.Rule  // the rules of the old default policy that count as lost here, except denies
	defaultFaults []string       // why templates of the default policy here do not get their old values

	unread             []string             // the lists of mounts and namespaces, in it or below, that could not be read
	existingPrincipals []*existingPrincipal // those here that can have a policy which Apply would write
	guards             []*Item              // restrictions of logins that do not exist here, and lists that could hide some
}

// mount is an engine or an auth method of the old server.
type mount struct {
	location
	namespace    *namespace
	spec         *backend.Spec // nil for the token store, and if the mount cannot exist here
	accessor     string        // its accessor at the old server
	accessorHere string        // its accessor here; "" until the mount exists
	longerTTLs   bool          // its default or maximum TTL is longer here than at the old server
	logins       []*Item       // its login roles and users
}

// mountTables describe the two lists of mounts: the Kind of their items, where the list is read, and the prefix of their mounts' paths.
var mountTables = []struct{ kind, path, prefix string }{{"engine", "sys/mounts", ""}, {authMethod, "sys/auth", "auth/"}}

// builtIn are the types of the engines that Vault mounts by itself.
var builtIn = []string{"system", "identity", "cubbyhole", "agent_registry"}

// readNamespace adds a namespace with all that is in and below it to the plan.
func (p *Plan) readNamespace(ctx context.Context, ns *namespace) {
	p.namespaces = append(p.namespaces, ns)
	for _, r := range p.options.API.routesBelow("sys/") {
		r.before = "sys/" + r.before
		ns.routes = append(ns.routes, r)
	}

	// The order matters: objects in mounts need the password policies, and ACL policies need the accessors of the mounts.
	ns.passwordPolicies = map[string]*Item{}
	for _, item := range p.readKind(ctx, &ns.location, &passwordPolicies) {
		ns.passwordPolicies[item.name] = item
	}

	p.readMounts(ctx, ns)
	p.readPolicies(ctx, ns)
	p.readExistingPrincipals(ctx, ns)
	if !p.from.leasehold {
		p.readIdentities(ctx, ns)
	}

	// The quotas of all namespaces are kept in the top one. They are read after its children, because they need those and their mounts.
	p.readChildren(ctx, ns)
	if ns.item == nil {
		p.readQuotas(ctx, ns)
	}
}

var namespaces = kind{name: "namespace", path: "sys/namespaces/", stage: namespaceStage}

// readChildren adds the namespaces directly below parent to the plan, with all that is in and below them.
func (p *Plan) readChildren(ctx context.Context, parent *namespace) {
	names, about, err := p.from.list(ctx, parent.path+namespaces.path)
	if err != nil {
		parent.unreadChildren = p.newItem(&parent.location, namespaces.name, namespaces.path, namespaceStage).fail(err)
	}

	for _, key := range names {
		name := strings.Trim(key, "/")
		item := p.newItem(&parent.location, namespaces.name, namespaces.path+name, namespaceStage)
		item.depth = strings.Count(parent.path, "/")

		var have values
		var err error
		if parent.here {
			have, err = p.to.read(ctx, item.Path)
		}

		table := parent.fields(namespaces.path + name)
		switch {
		case name == "" || item.depth == maxDepth:
			item.set(Failed, "the name is empty, or nested too deeply")
			continue
		case err != nil:
			item.fail(err)
		default:
			if want := p.translate(item, &parent.location, table, about.object(key)); want != nil {
				p.compare(item, &parent.location, &namespaces, table, want, have)
			}
		}

		// The content is read even if the namespace cannot be written, so that the plan names all that is in it.
		path := parent.path + name + "/"
		item.contains = path
		p.readNamespace(ctx, &namespace{location: location{path: path, within: path, item: item, here: have != nil, fields: parent.fields}})
	}
}

// readMounts adds the engines and auth methods of a namespace to the plan, with the objects in those that can exist here.
func (p *Plan) readMounts(ctx context.Context, ns *namespace) {
	for _, table := range mountTables {
		old, err := p.from.read(ctx, ns.path+table.path)
		var here values
		if err == nil && ns.here {
			here, err = p.to.read(ctx, ns.path+table.path)
		}
		if err != nil {
			ns.unreadMounts = p.newItem(&ns.location, table.kind, table.path, mountStage).fail(err)
			continue
		}

		for _, path := range old.names() {
			entry := old.object(path)
			if entry == nil {
				continue
			}

			// A built-in engine is not copied. Its path is kept, to find the rules of policies that lead to it.
			if slices.Contains(builtIn, typeOf(entry)) {
				if !slices.Contains(builtInPaths, path) {
					ns.builtIn = append(ns.builtIn, path)
				}
				continue
			}

			item := p.newItem(&ns.location, table.kind, table.prefix+path, mountStage)
			item.old, item.contains = entry, item.Path
			m := &mount{location: location{path: item.Path, within: ns.path, item: item}, namespace: ns, accessor: entry.text("accessor")}
			ns.mounts, p.byAccessor[m.accessor] = append(ns.mounts, m), m

			if p.resolve(m, table.prefix != "", here.object(path)) {
				p.compareMount(ctx, m, table.path+"/"+strings.TrimSuffix(path, "/"), here.object(path))
				p.readObjects(ctx, m)
			}
		}
	}
}

// typeOf returns the type of a mount. In a namespace, those of built-in mounts have a prefix.
func typeOf(entry values) string { return strings.TrimPrefix(entry.text("type"), "ns_") }

// engine returns the Spec that serves a mount here, and the type by which the table of kinds knows the mount; nil and "" if this server has
// no such engine. auth says whether the mount is an auth method.
func (api API) engine(entry values, auth bool) (*backend.Spec, string) {
	// The error can be ignored, because servers show only texts in the options.
	options, _ := field.ParseStringMap(entry["options"])
	for _, spec := range api.Engines {
		if name := typeOf(entry); (spec.Auth != nil) != auth || (spec.Type != name && !slices.Contains(spec.Aliases, name)) {
			continue
		}

		// The options may select a variant, as version=2 does for kv. A variant is known by its first alias.
		if variant := spec.For(options); variant != spec {
			return variant, variant.Aliases[0]
		}
		return spec, spec.Type
	}
	return nil, ""
}

// resolve finds the engine and the routes of a mount, and reports whether it can exist here. If it cannot, its item says why. here is the
// new server's entry for the same path; nil if it has none.
func (p *Plan) resolve(m *mount, auth bool, here values) bool {
	m.accessorHere = here.text("accessor")

	// The token store has no Spec: its routes are among those outside of mounts.
	if auth && typeOf(m.item.old) == "token" {
		m.mountType, m.here, m.routes = "token", here != nil, p.options.API.routesBelow("auth/token/")
		m.fields = func(path string) *field.Table { return p.routeFields("auth/token/" + path) }
		return true
	}

	spec, name := p.options.API.engine(m.item.old, auth)
	if spec == nil {
		m.accessorHere = ""
		m.item.set(Unsupported, "there is no %s of type %s here", m.item.Kind, typeOf(m.item.old))
		return false
	}

	if _, other := p.options.API.engine(here, auth); here != nil && other != name {
		m.accessorHere = ""
		m.item.set(Withheld, "the path is in use here by a mount of type %s, not %s", other, name)
		return false
	}

	m.spec, m.mountType, m.here, m.routes = spec, name, here != nil, routesOf(spec)
	m.fields = func(path string) *field.Table {
		fields, _ := spec.Fields(backend.Write, path)
		return fields
	}
	return true
}

// settingsOf returns a mount's entry in the form of a request to tune it.
func settingsOf(entry values) values {
	settings := values{"description": entry["description"]}
	settings.merge(entry.object("config"))

	// The lockout settings are options here, and optionsOf converts them.
	delete(settings, lockoutField)
	return settings
}

// addUnset adds an empty value for each setting that only the mount here shows: a Leasehold leaves out those that are not set.
// A null would not clear them.
func addUnset(want, have values) {
	for name, value := range have {
		if _, shown := want[name]; shown {
			continue
		}
		switch value.(type) {
		case json.Number:
			want[name] = json.Number("0")
		case string:
			want[name] = ""
		case []any:
			want[name] = []any{}
		}
	}
}

// compareMount sets the status of a mount, and how it is enabled or tuned. route is the path that enables it, relative to the namespace,
// such as sys/mounts/secret.
func (p *Plan) compareMount(ctx context.Context, m *mount, route string, here values) {
	item, path, table := m.item, m.namespace.path+route, p.routeFields(route+"/tune")
	settings := settingsOf(item.old)
	if err := p.addSystemTTLs(ctx, path, settings); err != nil {
		item.warn("the old server's default TTLs could not be read: %v", err)
	}

	settingsHere := settingsOf(here)

	// Each server has its own description of the token store.
	if m.mountType == "token" {
		delete(settings, "description")
		delete(settingsHere, "description")
	}

	want := p.translate(item, &m.location, table, settings)
	if want == nil {
		return
	}

	// Options that the engine refuses make Apply fail only if the mount would be written.
	options := optionsOf(m)
	if m.spec != nil && m.spec.CheckOptions != nil {
		if err := m.spec.CheckOptions(options); err != nil {
			item.set(Unsupported, "%v", err)
			item.refused = here == nil || p.options.Overwrite
			return
		}
	}
	dropIdleOptions(m, options)

	have, _ := known(table, settingsHere)
	if p.from.leasehold {
		addUnset(want, have)
	}
	item.warnOfUncompared(table, want, have)
	warnOfFixedFlags(item, here)
	warnOfOtherTypeName(m, here)

	changed := differences(table, want, have, nil)

	// Roles are withheld while the mount has longer TTLs here: see needsOf.
	oldDefault, oldMax := ttlsOf(want)
	defaultHere, maxHere := ttlsOf(have)
	m.longerTTLs = here != nil && (defaultHere > oldDefault || maxHere > oldMax)

	// If any option differs, all of them are sent.
	if names := changedOptions(options, here.object("options")); names != nil {
		changed, want["options"] = append(changed, names...), options
	}

	// The token store always exists. It counts as new as long as none of the settings that differ has a value here.
	untuned := m.mountType == "token" && changed != nil && !slices.ContainsFunc(changed, have.has)
	item.setCompared(here != nil && !untuned, changed)

	body := request(table, want, have)
	item.write = func(ctx context.Context) error {
		if here != nil {
			return p.send(ctx, item, path+"/tune", body)
		}
		return p.enable(ctx, m, path, body, options)
	}
	p.checkWrite(item, &m.location, path+"/tune", body)
}

// enable creates a mount with its settings, and notes its accessor.
func (p *Plan) enable(ctx context.Context, m *mount, path string, settings values, options map[string]string) error {
	// The token store came with its namespace, so it is only tuned. Other mounts are enabled with their settings in the field config.
	route, body := path+"/tune", settings
	if m.mountType != "token" {
		route = path
		body = values{"type": typeOf(m.item.old), "description": settings["description"], "options": options, "config": settings}
		delete(settings, "description")
		delete(settings, "options")
		for _, name := range fixedFlags {
			body[name] = m.item.old.has(name)
		}
	}

	if err := p.send(ctx, m.item, route, body); err != nil {
		return err
	}

	// The templates of policies, which are written later, need the new accessor.
	created, err := p.to.read(ctx, path)
	if err != nil {
		return fmt.Errorf("it was written, but could not be read back: %w", err)
	}
	m.accessorHere = created.text("accessor")
	warnOfOtherTypeName(m, created)
	return nil
}

// ttlsOf returns the TTLs that a mount with these settings has here, in seconds.
func ttlsOf(settings values) (byDefault, longest int) {
	longest = cmp.Or(settings.number("max_lease_ttl"), int(lease.DefaultMax.Seconds()))
	return min(cmp.Or(settings.number("default_lease_ttl"), int(lease.DefaultTTL.Seconds())), longest), longest
}

// addSystemTTLs adds to a mount's settings the TTLs that it inherits from the old server's configuration, unless it would get the same ones
// here.
func (p *Plan) addSystemTTLs(ctx context.Context, path string, settings values) error {
	// Unlike the list of mounts, this response has the TTLs that are in effect.
	tuned, err := p.from.read(ctx, path+"/tune")
	longest := tuned.number("max_lease_ttl")
	for name, standard := range map[string]time.Duration{"max_lease_ttl": lease.DefaultMax, "default_lease_ttl": lease.DefaultTTL} {
		seconds := tuned.number(name)

		// A default that reaches the maximum is not copied, because the maximum caps the default here too.
		implied := name == "default_lease_ttl" && seconds >= longest
		if !settings.has(name) && seconds != 0 && seconds != int(standard.Seconds()) && !implied {
			settings[name] = tuned[name]
		}
	}
	return err
}

// mountOf returns the old server's mount in which a path lies; nil if there is none. The path includes the namespace.
func (ns *namespace) mountOf(path string) *mount {
	for _, m := range ns.mounts {
		if strings.HasPrefix(path, m.path) {
			return m
		}
	}
	return nil
}
