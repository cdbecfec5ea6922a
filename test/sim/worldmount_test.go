package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

// A mount is at one of these paths. All mounts use the same paths and names, each in its own namespace.
const homePath, otherPath = "secrets", "moved"

// The roles of a mount.
const (
	shortRole = "app"
	longRole  = "long" // its leases outlast a run
	soloRole  = "solo" // with max_holders
)

// mount is an engine with a target of its own.
type mount struct {
	judge.Mount
	kind
	model     model
	namespace string
	roles     []string

	// Guarded by world.mu:
	path    string
	stale   []func(time.Duration) // its stored password may not work; these end that trouble
	orphans bool                  // its target may have credentials that only an operator's comparison removes

	lostChanges bool // its database has, so its static passwords may be refused until they are rotated
}

func (w *world) newMount(i int, rng *rand.Rand) (*mount, error) {
	m := &mount{kind: targetKinds[w.plan.Kinds[i]], path: homePath, roles: []string{shortRole, longRole}}
	m.Name, m.namespace = fmt.Sprint(w.plan.Kinds[i], i+1), []string{pick(rng, []string{"", "", "blue"}), "green"}[i]
	var err error
	if m.model, err = m.start(w.env, m.Name, rng); err != nil {
		return nil, err
	}

	m.Nodes, m.Repairs, m.IsOwn = m.model.Nodes(), m.repairs, m.model.IsOwnAccount

	for _, name := range bystanders {
		m.Bystanders = append(m.Bystanders, m.model.Bystander(name, firstPassword)...)
		for _, node := range m.Nodes {
			m.model.LogIn(node, name, firstPassword)
		}
	}

	if m.holders {
		m.roles = append(m.roles, soloRole)
	}
	if w.plan.Statics && m.isDatabase() {
		m.Statics = []judge.Static{
			{Name: "one", Accounts: staticAccounts[:1], FirstHash: target.Hash(firstPassword)},
			{Name: "two", Accounts: staticAccounts[1:], FirstHash: target.Hash(firstPassword)},
		}
	}
	return m, nil
}

func (m *mount) isDatabase() bool { return m.model.MountType() == "database" }

func (m *mount) root() caller { return asRoot(m.namespace) }

// anyMount returns a random mount.
func (a *actor) anyMount() *mount { return pick(a.rng, a.mounts) }

// pathOf returns where a mount was last seen.
func (w *world) pathOf(m *mount) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.path
}

func (a *actor) writeAt(m *mount, path string, fields map[string]any) reply {
	return a.write(m.root(), a.pathOf(m)+"/"+path, fields)
}

// lacks reports whether something below a mount does not exist, and whether that is known.
func (a *actor) lacks(m *mount, path string) (missing, known bool) {
	secret, r := a.read(m.root(), a.pathOf(m)+"/"+path)
	return secret == nil, r.ok()
}

// provide creates whatever a mount lacks, from its namespace to a token, and reports whether it is complete.
func (a *actor) provide(m *mount) bool {
	if !a.provideNamespace(m) || !a.provideEngine(m) || !a.provideConnection(m) {
		return false
	}
	for _, role := range m.roles {
		if missing, known := a.lacks(m, "roles/"+role); !known || (missing && !a.writeRole(m, role)) {
			return false
		}
	}
	for _, s := range m.Statics {
		if missing, known := a.lacks(m, "static-roles/"+s.Name); !known || (missing && !a.createStatic(m, s)) {
			return false
		}
	}
	return a.writePolicy(m, allowsAll) && a.createToken(m)
}

func (a *actor) provideNamespace(m *mount) bool {
	if m.namespace == "" {
		return true
	}
	return a.call(asRoot(""), "create the namespace "+m.namespace, func(ctx context.Context, c *api.Client) error {
		_, err := c.PutNamespace(ctx, m.namespace, nil)
		return err
	}).ok()
}

// locate notes where a mount is, and returns the mounts of its namespace; nil if they are not known.
func (a *actor) locate(m *mount) map[string]any {
	list, _ := a.read(m.root(), "sys/mounts")
	if list == nil {
		return nil
	}
	for _, path := range []string{homePath, otherPath} {
		if list.Data[path+"/"] != nil {
			a.record(func(*judge.History) { m.path = path })
		}
	}
	return list.Data
}

func (a *actor) provideEngine(m *mount) bool {
	list := a.locate(m)
	if list == nil {
		return false
	}

	if list[locksPath+"/"] == nil {
		fields := map[string]any{"type": "lock", "config": map[string]any{"max_lease_ttl": "8s", "default_lease_ttl": "6s"}}
		if !a.write(m.root(), "sys/mounts/"+locksPath, fields).ok() {
			return false
		}
	}

	if list[a.pathOf(m)+"/"] != nil {
		return true
	}
	// With these settings, the time in which everything is destroyed after a fault is short.
	settings := map[string]any{"revoke_backoff": "1s", "revoke_backoff_max": "3s", "revoke_timeout": "5s", "revoke_attempts": 100}
	if !a.chance(4) {
		settings["reconcile_interval"] = "1m"
	}

	r := a.write(m.root(), "sys/mounts/"+a.pathOf(m), map[string]any{"type": m.model.MountType(), "config": settings})
	a.event(r.Call, judge.Enable, m.Name, "")
	a.set(r.Call, judge.FrozenKey(m.Name), "")
	a.suspect(m)
	return r.ok()
}

// suspect notes that a mount may have no password that works, until provideConnection has succeeded.
func (w *world) suspect(m *mount) {
	end := w.trouble(m.Name)
	w.record(func(*judge.History) { m.stale = append(m.stale, end) })
}

// connections returns the writes that connect a mount. A database has a second connection with the same account.
func (m *mount) connections() (paths []string, fields map[string]any) {
	path, fields := m.model.Connection()
	if m.isDatabase() {
		return []string{path, "config/spare"}, fields
	}
	return []string{path}, fields
}

// provideConnection sets a password at the target and writes it to the mount, if the stored one is in doubt.
func (a *actor) provideConnection(m *mount) bool {
	var stale []func(time.Duration)
	a.record(func(*judge.History) { stale = m.stale })
	if len(stale) == 0 {
		return true
	}

	a.tell("an administrator resets Leasehold's account at %s", m.Name)
	m.model.ResetOwnAccount()
	paths, fields := m.connections()
	direct := *a
	direct.flaky = false // an attempt that arrives late would put this password back after a rotation
	if slices.ContainsFunc(paths, func(path string) bool { return !direct.writeAt(m, path, fields).ok() }) {
		return false
	}
	if m.model.MountType() == "aws" && !a.writeAt(m, "config/lease", map[string]any{"lease": "20s", "lease_max": "1h"}).ok() {
		return false
	}

	recovery := time.Duration(0)
	if a.begin > 0 { // calls may have failed meanwhile
		recovery = recoveryTime
		if !a.retry(m) {
			return false
		}
	}

	for _, end := range stale {
		end(recovery)
	}
	a.record(func(*judge.History) { m.stale = m.stale[len(stale):] })
	return true
}

func (a *actor) retry(m *mount) bool {
	return a.write(m.root(), "sys/leases/retry", map[string]any{"mount": a.pathOf(m)}).ok()
}

// writeRole creates a role, or gives it other rights.
func (a *actor) writeRole(m *mount, role string) bool {
	variant := a.rng.IntN(4)
	path, fields := m.model.Role(role, variant)
	if m.model.MountType() != "aws" { // where all roles have the same
		maps.Copy(fields, map[string]any{"default_ttl": map[string]string{shortRole: "12s", longRole: "20m", soloRole: "8s"}[role]})
		fields["max_ttl"] = "1h"
	}
	if m.isDatabase() {
		fields["db_name"] = map[bool]string{true: "spare", false: "main"}[role == longRole]
	}
	holders := 0
	if role == soloRole {
		holders = pick(a.rng, []int{1, 1, 2})
		fields["max_holders"] = holders
	}
	r := a.writeAt(m, path, fields)
	a.set(r.Call, judge.DeletedKey(m.Name, role), "")
	a.set(r.Call, judge.RightsKey(m.Name, role), m.model.Rights(variant))
	a.set(r.Call, judge.HoldersKey(m.Name, role), strconv.Itoa(holders))
	return r.ok()
}
