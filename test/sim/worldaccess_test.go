package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

const overstep = "try what no policy allows"

var accessOperations = []operation{
	{name: "change the policy", times: 6, share: 30, run: (*actor).changePolicy},
	{name: "create a token", times: 3, share: 40, run: func(a *actor) { a.createToken(a.anyMount()) }},
	{name: "revoke a token", times: 2, share: 60, needs: "create a token", run: (*actor).revokeToken},
	{name: "reach into another namespace", times: 4, share: 40, run: (*actor).trespass},
	{name: overstep, times: 3, share: 40, run: onMount((*actor).tryForbidden)},
}

// The texts of the one policy that a namespace has for its applications.
const (
	allowsAll = `path "+/creds/*" { capabilities = ["read"] }
path "mutex/*" { capabilities = ["read", "update"] }
path "sys/leases/*" { capabilities = ["update", "sudo"] }
path "auth/token/create" { capabilities = ["update"] }`
	deniesWaits = allowsAll + `
path "+/creds/solo" { capabilities = ["deny"] }
path "mutex/job*" { capabilities = ["deny"] }`
)

const createTokenPath = "auth/token/create"

func allows(policy, path string) bool {
	if !strings.Contains(path, "/creds/") && !strings.HasPrefix(path, locksPath+"/") && path != createTokenPath {
		return false
	}
	waits := strings.HasSuffix(path, "/creds/"+soloRole) || strings.HasPrefix(path, locksPath+"/job")
	return policy == allowsAll || (policy == deniesWaits && !waits)
}

func policyKey(m *mount) string { return "policy " + m.namespace }

func (a *actor) writePolicy(m *mount, text string) bool {
	what := "let the policy app allow " + map[bool]string{true: "everything", false: "no waits"}[text == allowsAll]
	r := a.call(m.root(), what, func(ctx context.Context, c *api.Client) error { return c.PutPolicy(ctx, "app", text) })
	a.set(r.Call, policyKey(m), text)
	return r.ok()
}

// changePolicy takes rights away, and mostly gives them back: clients that are refused for the rest of a run would try little.
func (a *actor) changePolicy() {
	m := a.anyMount()
	if a.chance(2) {
		a.writePolicy(m, deniesWaits)
	} else {
		a.set(a.delete(m.root(), "sys/policies/acl/app").Call, policyKey(m), "")
	}
	if !a.chance(10) {
		a.wait(time.Second, 8*time.Second)
		a.writePolicy(m, allowsAll)
	}
}

// token is a token of an application. Its name begins with that of its parent.
type token struct {
	name, secret, accessor string
	mount                  *mount
}

func (t *token) hasBelowIt(name string) bool {
	return name == t.name || strings.HasPrefix(name, t.name+".")
}

func (w *world) tokensOf(m *mount) []*token {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.tokens), func(t *token) bool { return t.mount != m })
}

// anyToken returns one of the newest tokens of a mount's namespace, which may have been revoked; nil if there is none.
func (a *actor) anyToken(m *mount) *token {
	list := a.tokensOf(m)
	if len(list) == 0 {
		return nil
	}
	return list[max(len(list)-1-a.rng.IntN(3), 0)]
}

func (a *actor) createToken(m *mount) bool {
	as, name := m.root(), "t"
	parent := a.anyToken(m)
	asChild := parent != nil && a.name == "create a token" && a.chance(2)
	if asChild {
		as.token, name = parent.secret, parent.name+"."
	}
	name += fmt.Sprint(a.rng.IntN(1e6))

	var secret *api.Secret
	r := a.call(as, "create the token "+name, func(ctx context.Context, c *api.Client) (err error) {
		secret, err = c.CreateToken(ctx, api.TokenCreateRequest{Policies: []string{"app"}})
		return err
	})

	if r.ok() && asChild {
		a.granted(r.Call, parent, m, createTokenPath, false)
	}
	if r.ok() {
		a.set(r.Call, judge.TokenKey(name), policyKey(m))
		a.record(func(*judge.History) {
			a.tokens = append(a.tokens, &token{name, secret.Auth.ClientToken, secret.Auth.Accessor, m})
		})
	}
	return r.ok()
}

func (a *actor) revokeToken() {
	m := a.anyMount()
	t, how := a.anyToken(m), a.rng.IntN(3)
	if t == nil {
		return
	}

	known := a.tokensOf(m)
	r := a.call(m.root(), "revoke the token "+t.name, func(ctx context.Context, c *api.Client) error {
		switch how {
		case 0:
			return c.RevokeToken(ctx, t.secret)
		case 1:
			return c.RevokeAccessor(ctx, t.accessor)
		}
		return c.WithToken(t.secret).RevokeSelf(ctx)
	})

	a.ended(judge.Ending{Call: r.partial(), OfToken: true, Covers: func(c *judge.Credential) bool { return t.hasBelowIt(c.Token) }})
	for _, other := range known {
		if t.hasBelowIt(other.name) {
			a.set(r.partial(), judge.TokenKey(other.name), "")
		}
	}
}

// granted records that a token has got something at a path of a mount's namespace.
func (w *world) granted(call judge.Call, t *token, m *mount, path string, waited bool) {
	access := judge.Access{Call: call, Token: t.name, Path: path, Waited: waited, Allowed: func(policy string) bool {
		return t.mount == m && allows(policy, path)
	}}
	if strings.Contains(path, "/creds/") {
		access.Mount = m.Name
	}
	w.record(func(h *judge.History) { h.Accesses = append(h.Accesses, access) })
}

// trespass uses a token on the mount and the leases of another namespace. Whatever it ends, invariant 1 finds.
func (a *actor) trespass() {
	if len(a.mounts) < 2 {
		return
	}
	victim, t := a.mounts[0], a.anyToken(a.mounts[1])
	list := a.credentialsOf(victim)
	if t == nil || len(list) == 0 {
		return
	}
	a.issueAs(t, victim, shortRole)
	id := pick(a.rng, list).LeaseID
	as := caller{t.secret, pick(a.rng, []string{victim.namespace, t.mount.namespace})}
	for _, verb := range []string{"lookup", "renew"} {
		if a.write(as, "sys/leases/"+verb, map[string]any{"lease_id": id}).ok() {
			a.find(judge.Permitted, nil, "the token %s of another namespace was allowed to %s %s", t.name, verb, id)
		}
	}
	a.write(as, "sys/leases/revoke", map[string]any{"lease_id": id})
}

// tryForbidden sends some of the operator's requests with the token of an application.
func (a *actor) tryForbidden(m *mount) {
	t, at := a.anyToken(m), a.pathOf(m)+"/"
	if t == nil {
		return
	}

	as := caller{t.secret, m.namespace}
	read := func(path string) (judge.Call, bool) {
		secret, r := a.read(as, path)
		return r.Call, secret != nil
	}
	write := func(fields map[string]any) func(string) (judge.Call, bool) {
		return func(path string) (judge.Call, bool) {
			r := a.write(as, path, fields)
			return r.Call, r.ok()
		}
	}
	remove := func(path string) (judge.Call, bool) {
		r := a.delete(as, path)
		return r.Call, r.ok()
	}

	connection, _ := m.model.Connection()
	role, roleFields := m.model.Role(shortRole, 0)
	requests := []struct {
		path string
		send func(path string) (call judge.Call, granted bool)
	}{
		{at + "static-creds/one", read},
		{at + "static-creds/two", read},
		{at + connection, read},
		{"sys/policies/acl/app", read},
		{"sys/policies/acl/app", write(map[string]any{"policy": `path "*" { capabilities = ["read", "update", "sudo"] }`})},
		{at + role, write(roleFields)},
		{at + "rotate-role/one", write(nil)},
		{at + m.model.RotatePath(), write(nil)},
		{"sys/mounts/" + at + "freeze", write(map[string]any{"reason": "a test"})},
		{"sys/locks/break/" + locksPath + "/job", write(nil)},
		{"auth/token/create-orphan", write(map[string]any{"policies": []string{"app"}})},
		{"sys/step-down", write(nil)},
		{at + role, remove},
		{at + "static-roles/two", remove},
		{"sys/mounts/" + a.pathOf(m), remove},
	}

	for range 4 {
		request := pick(a.rng, requests)
		if call, granted := request.send(request.path); granted {
			a.granted(call, t, m, request.path, false)
		}
	}
}
