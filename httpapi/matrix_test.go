package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// The matrix test requests every path of the route table and of the engines, with every kind of token and in every spelling
// of the path. It compares the results with a second, deliberately simple description of the permissions. Requests that are
// allowed have almost no effect.

// cell is a path with a method.
type cell struct {
	method, path, body string
	capability         policy.Capability // required by the method; if there are several, any one suffices
	sudo               bool
	open, anyToken     bool
	optionalToken      bool   // anyToken, or no token at all
	opens              bool   // it unwraps responses
	home               bool   // it concerns the caller or a single lease, so a token of a namespace below may use it from here
	alias              string // the path's old alias
	folds              bool   // the last segment is a name that is converted to lower case
	also               string // another valid path for the same resource
	ofMount            bool
}

func (c *cell) name() string { return c.method + " " + c.path }

// cells returns all paths to test: those of the table, without those that exist only in the root namespace, and some of
// every class of the engines. auth is the path of an auth method, login a login path of it.
func cells(auth, login string, inRoot bool) []cell {
	aliases := map[string]string{
		"sys/leases/renew": "sys/renew", "sys/leases/revoke": "sys/revoke", "sys/policies/acl": "sys/policy",
		"sys/leases/revoke-prefix": "sys/revoke-prefix", "sys/leases/revoke-force": "sys/revoke-force",
	}
	bodies := map[string]string{
		"sys/leases/lookup": `{"lease_id":"locks/a/x"}`,
		"sys/leases/renew":  `{"lease_id":"locks/a/x"}`, "sys/renew": `{"lease_id":"locks/a/x"}`,
		"sys/leases/revoke": `{"lease_id":"locks/a/x"}`, "sys/revoke": `{"lease_id":"locks/a/x"}`,
		"auth/token/create": `{"type":"batch"}`, "auth/token/create-orphan": `{"type":"batch"}`,
	}

	var all []cell
	for _, row := range httpapi.Rows() {
		if row.RootOnly && !inRoot {
			continue
		}
		c := cell{method: row.Method, path: sample(row), capability: row.Capability, sudo: row.Sudo, open: row.Open,
			anyToken: row.AnyToken, optionalToken: row.Anybody, opens: row.Opens, folds: row.Folds, home: row.OfSelf || row.OneLease}
		if row.Method == "POST" {
			c.body = bodies[row.Path]
		}
		if row.Path == "sys/namespaces/*" {
			c.path = "sys/namespaces/two/parts" // which creates and deletes nothing
		}
		base, _, _ := strings.Cut(row.Path, "/*")
		if old := aliases[base]; old != "" {
			c.alias = old + strings.TrimPrefix(c.path, base)
		}
		all = append(all, c)
	}

	write := policy.Create | policy.Update
	for _, c := range []cell{
		{method: "POST", path: "locks/m", capability: write},
		{method: "GET", path: "locks/m", capability: policy.Read},
		{method: "GET", path: "db/creds/r", capability: policy.Read},
		{method: "POST", path: "db/creds/r", capability: write},
		{method: "GET", path: "db/config", capability: policy.Read},
		{method: "POST", path: "db/config", body: `{"value":"x"}`, capability: write},
		{method: "DELETE", path: "db/config", capability: policy.Delete},
		{method: "LIST", path: "db/config", capability: policy.List},
		{method: "GET", path: "secret/there", capability: policy.Read},
		{method: "GET", path: "secret/none", capability: policy.Read},
		{method: "LIST", path: "secret", capability: policy.List},
		{method: "POST", path: "secret/there", body: `{"a":1}`, capability: policy.Update},
		{method: "POST", path: "secret/none", body: ``, capability: policy.Create},
		{method: "DELETE", path: "secret/none", capability: policy.Delete},
		{method: "PATCH", path: "secret/there", capability: policy.Patch},
		{method: "GET", path: auth + "/role/ci", capability: policy.Read, folds: true},
		{method: "LIST", path: auth + "/role", capability: policy.List},
		{method: "POST", path: auth + "/role/ci", body: `{"token_ttl":"abc"}`, capability: policy.Update, folds: true},
		{method: "POST", path: auth + "/role/none", body: `{"token_ttl":"abc"}`, capability: policy.Create, folds: true},
		{method: "POST", path: auth + "/login", body: login, open: true},
		{method: "GET", path: auth + "/login", capability: policy.Read},
		{method: "LIST", path: "auth/people/users", capability: policy.List},
		{method: "GET", path: "auth/people/users/bob", capability: policy.Read, folds: true},
		{method: "POST", path: "auth/people/users/bob", body: `{"token_ttl":"abc"}`, capability: policy.Update, folds: true},
		{method: "POST", path: "auth/people/users/none", body: `{}`, capability: policy.Create, folds: true},
		{method: "DELETE", path: "auth/people/users/none", capability: policy.Delete, folds: true},
		{method: "POST", path: "auth/people/users/bob/policies", body: `{"token_policies":"x"}`,
			capability: policy.Update, also: "auth/people/users/BOB/policies"},
		{method: "GET", path: "nope/x", capability: policy.Read},
		{method: "GET", path: "sys/nope", capability: policy.Read},
		{method: "DELETE", path: "sys/leases/lookup", capability: policy.Delete},
	} {
		c.ofMount = true
		all = append(all, c)
	}

	return all
}

// byDefault contains what the default policy grants. For leases it grants access to the caller's own ones; any other lease
// gets the response for an unknown one, as for callers with access to all.
var byDefault = map[string]bool{
	"GET auth/token/lookup-self": true, "POST auth/token/renew-self": true,
	"POST auth/token/revoke-self": true, "POST sys/capabilities-self": true,
	"GET sys/internal/ui/resultant-acl": true, "POST sys/wrapping/wrap": true,
	"POST sys/wrapping/lookup": true, "POST sys/wrapping/unwrap": true,
	"POST sys/leases/lookup": true, "POST sys/leases/renew": true, "POST sys/renew": true,
	"POST sys/leases/revoke": true, "POST sys/revoke": true,
}

const (
	allVerbs = `"create", "read", "update", "delete", "list", "patch"`
	verbs    = policy.Create | policy.Read | policy.Update | policy.Delete | policy.List | policy.Patch
)

// grant returns a function that writes a rule for a path.
func grant(caps string) func(path string) string {
	return func(path string) string { return fmt.Sprintf("path %q { capabilities = [%s] }\n", path, caps) }
}

// only returns a function that reports what a rule for the path allows.
func only(has policy.Capability, sudo bool) func(*cell) bool {
	return func(c *cell) bool { return c.open || c.anyToken || (c.capability&has != 0 && (sudo || !c.sudo)) }
}

// deniedByName is what a token may do whose policy denies the path: only what needs no token.
func deniedByName(c *cell) bool { return c.open }

// bearer is a kind of token.
type bearer struct {
	name string
	make func() string // creates a new one
	rule func(path string) string
	// policy is the name of the policy for the tested path; "" if there is none.
	policy string
	home   string // ID of its namespace
	may    func(c *cell) bool
	// invalid means that it gets the same response as a request without a token.
	invalid bool
	// wide means that its rules apply to more than the path.
	wide bool
}

// matrix is a rig with one token of each kind. Their policies are written again for each cell.
type matrix struct {
	*rig
	bearers []*bearer
	live    map[string]string // bearer secrets by kind
}

// newMatrix returns a matrix for the namespace at path, which it creates if necessary, with the resources that the cells use.
func newMatrix(t *testing.T, path string) (*matrix, []cell) {
	t.Helper()
	m := &matrix{
		rig:  newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New(), kv.New(), userpass.New()}}),
		live: make(map[string]string),
	}
	for i, end := range slashes(path) {
		m.namespace(fmt.Sprint("above", i), path[:end+1])
	}
	m.namespace("beside", "beside/")
	in := m.tenant(path)
	want(t, "mount", m.root("POST", "sys/mounts/secret", `{"type":"kv"}`, inNamespace(path)), 204)
	want(t, "a value", m.root("POST", "secret/there", `{"a":1}`, inNamespace(path)), 204)
	want(t, "an auth method", m.root("POST", "sys/auth/people", `{"type":"userpass"}`, inNamespace(path)), 204)
	want(t, "a user", m.root("POST", "auth/people/users/bob", `{"password":"a password"}`, inNamespace(path)), 204)
	m.Lead()
	return m, cells("auth/"+in.auth, m.approle(in), path == "")
}

// slashes returns the positions of all slashes in a path.
func slashes(path string) (at []int) {
	for i := range path {
		if path[i] == '/' {
			at = append(at, i)
		}
	}
	return at
}

// invalidTokens returns the kinds of tokens that are invalid.
func (m *matrix) invalidTokens() []*bearer {
	short := m.NewToken(m.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Minute}).Bearer
	m.Clock.Advance(2 * time.Minute)
	revoked := m.NewToken(m.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour}).Bearer
	want(m.t, "revoke", m.root("POST", "auth/token/revoke", `{"token":"`+revoked+`"}`), 204)
	spent := m.NewToken(m.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour, NumUses: 1}).Bearer
	want(m.t, "spend", m.call("GET", "sys/mounts", spent, ""), 200)
	bound := m.boundToken("10.0.0.0/8", "root")
	var list []*bearer
	for name, token := range map[string]string{
		"none": "", "unknown": "lhs.unknown", "expired": short, "revoked": revoked, "spent": spent, "bound to another network": bound,
	} {
		list = append(list, &bearer{name: name, make: func() string { return token },
			may: func(c *cell) bool { return c.open || (c.optionalToken && token == "") }, invalid: true})
	}
	return list
}

// validTokens returns the kinds of valid tokens.
func (m *matrix) validTokens() []*bearer {
	list := []*bearer{
		{name: "no policy", rule: func(string) string { return grant(allVerbs)("other/path") }, may: only(0, false)},
		{name: "create only", rule: grant(`"create"`), may: only(policy.Create, false)},
		{name: "read only", rule: grant(`"read"`), may: only(policy.Read, false)},
		{name: "update without sudo", rule: grant(`"update"`), may: only(policy.Update, false)},
		{name: "delete only", rule: grant(`"delete"`), may: only(policy.Delete, false)},
		{name: "list only", rule: grant(`"list"`), may: only(policy.List, false)},
		{name: "sudo alone", rule: grant(`"sudo"`), may: only(0, false)},
		{name: "all without sudo", rule: grant(allVerbs), may: only(verbs, false)},
		{name: "sudo", rule: grant(allVerbs + `, "sudo"`), may: only(verbs, true)},
		{name: "deny over grant", wide: true, may: deniedByName, rule: func(path string) string {
			return grant(allVerbs+`, "sudo"`)("*") + grant(`"deny"`)(path) + grant(`"deny"`)(path+"/")
		}},
		{name: "deny over a longer path's grant", may: deniedByName, rule: func(path string) string {
			return grant(allVerbs+`, "sudo"`)(path+"/more") + grant(`"deny"`)(path+"*")
		}},
	}

	limited := &bearer{name: "limited use", rule: grant(allVerbs + `, "sudo"`), may: only(verbs, true)}
	limited.make = func() string { return m.token(limited, 1) }
	bound := &bearer{name: "bound to its network", rule: limited.rule, may: limited.may}
	bound.make = func() string { return m.boundToken("192.0.0.0/16", bound.policy) }
	list = append(list, limited, bound)

	for i, b := range list {
		b.policy = fmt.Sprint("p", i)
		if b.make == nil {
			b.make = func() string { return m.token(b, 0) }
		}
	}

	return append(list,
		&bearer{name: "default", make: func() string {
			return m.NewToken(m.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour}).Bearer
		}, may: func(c *cell) bool {
			return c.open || c.anyToken || byDefault[c.name()]
		}},
		&bearer{
			name: "wrapping", make: func() string { return m.wrapped("GET", "sys/policy", "root", "") },
			may: func(c *cell) bool { return c.open || c.opens },
		},
		&bearer{name: "of a child namespace", wide: true, may: func(c *cell) bool { return c.open || c.home }, make: func() string {
			return m.NewToken(m.Root(), tokens.Request{Namespace: "beside", Policies: []string{"root"}, TTL: time.Hour}).Bearer
		}},
	)
}

// token creates a token that has only the policy of its kind.
func (m *matrix) token(b *bearer, uses int) string {
	return m.NewToken(m.Root(),
		tokens.Request{Namespace: b.home, Policies: []string{b.policy}, NoDefaultPolicy: true, TTL: time.Hour, NumUses: uses}).Bearer
}

// boundToken creates a token that is bound to a network, as logins can.
func (m *matrix) boundToken(network, name string) string {
	m.t.Helper()
	bearer := "bound-to-" + network + "-" + name
	hash, err := m.Barrier.HashToken(bearer)
	if err != nil {
		m.t.Fatal(err)
	}
	if t := m.Token(bearer); t == nil {
		const path = "auth/token/create"
		tok := &lease.Token{Hash: hash, Accessor: "of-" + hash[:20], Path: path, Policies: []string{name}, BoundCIDRs: []string{network},
			LeaseID: lease.NewID(path, "h"+hash, "")}
		_, err := m.Proposer.Propose(m.t.Context(), &command.CreateToken{Token: fsm.TokenRecord(tok), Ttl: int64(time.Hour)})
		if err != nil {
			m.t.Fatal(err)
		}
	}
	return bearer
}

// alive returns a token of a kind. It creates a new one if the last one was used up.
func (m *matrix) alive(b *bearer) string {
	secret, ok := m.live[b.name]
	if ok && !b.invalid {
		t := m.Token(secret)
		m.State.Read(func(v *fsm.View) { ok = t != nil && v.TokenAlive(t, m.Clock.Now()) && t.NumUses != lease.SpentUses })
	}
	if !ok {
		secret = b.make()
		m.live[b.name] = secret
	}
	return secret
}

// write writes the policies of all kinds for a path.
func (m *matrix) write(path string) {
	m.t.Helper()
	for _, b := range m.bearers {
		if b.policy == "" {
			continue
		}
		if err := m.Policies.Put(m.t.Context(), b.home, b.policy, b.rule(path)); err != nil {
			m.t.Fatal(err)
		}
	}
}
