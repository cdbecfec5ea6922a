package httpapi_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// adminPolicy is an administrator's policy.
const adminPolicy = `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`

// tenant is a namespace that contains one resource of each kind.
type tenant struct {
	path string // with a trailing slash; "" for the root
	id   string

	admin string // a token whose policy grants everything
	owner string // a token with the root policy

	lease    string // the ID of a lease of the lease engine, at mount
	login    string // lease ID of bearer
	target   string // a lease with an external target, in db
	bearer   string
	accessor string
	wrapping string
	policy   string
	mount    string // its name is unique among the namespaces
	auth     string // the same for an auth method
	job      string
	role     string // a token role
	child    string // a namespace below it, "" if there is none
}

// tenancy returns a rig with the namespaces a, a/c and b, and one resource of each kind in them and in the root.
func tenancy(t *testing.T) (*rig, map[string]*tenant) {
	t.Helper()
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
	r.Fake.Inject(fake.Fault{Action: fake.Destroy})

	tenants := make(map[string]*tenant)
	for _, path := range []string{"", "a/", "b/", "a/c/"} {
		if path != "" {
			parent, name := "", strings.TrimSuffix(path, "/")
			if at := strings.LastIndex(name, "/"); at >= 0 {
				parent, name = name[:at], name[at+1:]
			}
			made := r.root("POST", "sys/namespaces/"+name, "", inNamespace(parent))
			want(t, "make namespace "+path, made, 200)
			if made.data()["path"] != path {
				t.Fatalf("got %s, want the path %q", made.text, path)
			}
		}
		tenants[path] = r.tenant(path)
	}

	tenants["a/"].child = "c"
	return r, tenants
}

// tenant creates the resources of a namespace.
func (r *rig) tenant(path string) *tenant {
	r.t.Helper()
	name := strings.ReplaceAll("in-"+path, "/", "-") + "x"
	n := &tenant{path: path, policy: name, mount: name, auth: name, role: name}
	r.State.Read(func(v *fsm.View) { n.id = v.NamespaceByPath(path).ID })

	in := inNamespace(path)
	must := func(method, path, body string) reply {
		r.t.Helper()
		got := r.root(method, path, body, in)
		if got.status/100 != 2 {
			r.t.Fatalf("%s %s in %q: got %d %s", method, path, n.path, got.status, got.text)
		}
		return got
	}

	must("POST", "sys/mounts/locks", `{"type":"lease"}`)
	must("POST", "sys/mounts/db", `{"type":"fake"}`)
	must("POST", "sys/mounts/"+n.mount, `{"type":"lease"}`)
	must("POST", "sys/auth/"+n.auth, `{"type":"approle"}`)
	must("PUT", "sys/policies/acl/admin", policyBody(adminPolicy))
	must("PUT", "sys/policies/acl/"+n.policy, policyBody(adminPolicy))
	must("PUT", "sys/policies/password/"+n.policy, policyBody(`length = 20 rule "charset" { charset = "abc" }`))

	token := func(policy string) *tokens.Created {
		return r.NewToken(r.Root(), tokens.Request{Namespace: n.id, Policies: []string{policy}, NoDefaultPolicy: true, TTL: time.Hour})
	}
	n.admin, n.owner = token("admin").Bearer, token("root").Bearer
	made := token("admin")
	n.bearer, n.accessor, n.login = made.Bearer, made.Token.Accessor, made.Lease.ID

	n.lease = must("POST", n.mount+"/a", `{"data":{"note":"of `+path+`"}}`).str("lease_id")
	n.target = must("GET", "db/creds/ci", "").str("lease_id")
	n.wrapping = r.wrapped("GET", "sys/mounts", "root", "", in)

	// This job does not end, because its target is unreachable.
	must("GET", "db/creds/revoked", "")
	n.job = must("PUT", "sys/leases/revoke-prefix/db/creds/revoked", "").header.Get("X-Leasehold-Job")
	return n
}

func policyBody(text string) string {
	body, err := json.Marshal(map[string]string{"policy": text})
	if err != nil {
		panic(err)
	}
	return string(body)
}

// inventory returns the state of all namespaces.
func (r *rig) inventory() string {
	ids := []string{""}
	r.State.Read(func(v *fsm.View) {
		for _, ns := range v.Namespaces() {
			ids = append(ids, ns.ID)
		}
	})

	var all strings.Builder
	for _, id := range ids {
		all.WriteString(r.inventoryOf(id))
	}
	return all.String()
}

// inventoryOf returns the state of the namespace with an ID, without its jobs.
func (r *rig) inventoryOf(ns string) string {
	r.t.Helper()
	var buf bytes.Buffer
	note := func(v any) {
		text, err := json.Marshal(v)
		if err != nil {
			r.t.Fatal(err)
		}
		fmt.Fprintf(&buf, "%T %s\n", v, text)
	}

	r.State.Read(func(v *fsm.View) {
		note(v.Namespace(ns))
		for _, m := range v.Mounts(ns) {
			note(m)
		}
		for _, name := range v.Policies(ns) {
			note(v.Policy(ns, name))
		}
		for _, name := range v.PasswordPolicies(ns) {
			note(v.PasswordPolicy(ns, name))
		}
		v.Ascend(ns, "", func(l *lease.Lease) bool {
			note(l)
			fmt.Fprintln(&buf, v.EffectiveStatus(l, r.Clock.Now()))
			return true
		})
		v.Tokens("", func(t *lease.Token) bool {
			if t.Namespace == ns {
				note(t)
				fmt.Fprintln(&buf, v.TokenAlive(t, r.Clock.Now()))
			}
			return true
		})
	})
	return buf.String()
}

// seen returns a response without the parts that always differ: the request's ID, the name in the request, and the number
// of a job.
func (a reply) seen(name string) string {
	text := a.text
	if id := a.str("request_id"); id != "" {
		text = strings.ReplaceAll(text, id, "ID")
	}
	whole := regexp.MustCompile(`\b` + regexp.QuoteMeta(name) + `\b`) // "c" does not match inside "namespace"
	return fmt.Sprintf("%d %t %s", a.status, a.header["X-Leasehold-Job"] != nil, whole.ReplaceAllString(text, "V"))
}
