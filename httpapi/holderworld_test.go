package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// holderNamespaces are those of newHolderRig.
var holderNamespaces = []string{"", "team/", "team/eu/", "shop/"}

// newHolderRig returns a rig whose namespaces each have the engines db and jobs, and the policy staff, which allows everything.
func newHolderRig(t *testing.T, level uint32) *rig {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{userpass.New()}, FeatureLevel: level})
	for _, path := range []string{"sys/namespaces/team", "team/sys/namespaces/eu", "sys/namespaces/shop"} {
		want(t, "the namespace", r.root("POST", path, ""), 200)
	}

	rules := policyBody(`path "*" { capabilities = ["create", "read", "update", "sudo"] }`)
	for _, ns := range holderNamespaces {
		want(t, "the policy", r.root("PUT", ns+"sys/policies/acl/staff", rules), 204)
		want(t, "the engine db", r.root("POST", ns+"sys/mounts/db", `{"type":"fake"}`), 204)
		want(t, "the engine jobs", r.root("POST", ns+"sys/mounts/jobs", `{"type":"lease"}`), 204)
	}
	return r
}

// person is a user of a userpass method.
type person struct{ namespace, method, user string }

func (p person) name() string { return p.method + "-" + p.user }

// auth returns the criterion for the person's method, with its namespace.
func (p person) auth() string {
	return strings.TrimSuffix(lease.NamespaceName(p.namespace), "/") + "/auth/" + p.method
}

// query returns the parameters that select the person.
func (p person) query() string {
	return url.Values{"auth": {p.auth()}, "display_name": {p.name()}}.Encode()
}

// enrol creates a person, and their auth method unless that exists.
func (r *rig) enrol(p person) {
	r.t.Helper()
	r.root("POST", p.namespace+"sys/auth/"+p.method, `{"type":"userpass"}`)

	path := p.namespace + "auth/" + p.method + "/users/" + p.user
	want(r.t, "the user", r.root("POST", path, `{"password":"secret","policies":"staff"}`), 204)
}

// logInAs returns the token of a new login.
func (r *rig) logInAs(p person) string {
	r.t.Helper()
	return r.bearerIn(r.call("POST", p.namespace+"auth/"+p.method+"/login/"+p.user, "", `{"password":"secret"}`))
}

// createWith returns a token with the policy staff that another creates at a path, such as "team/auth/token/create-orphan".
func (r *rig) createWith(creator, path, name string) string {
	r.t.Helper()
	return r.bearerIn(r.call("POST", path, creator, fmt.Sprintf(`{"policies":["staff"],"ttl":"2h","display_name":%q}`, name)))
}

func (r *rig) bearerIn(got reply) string {
	r.t.Helper()
	if got.status != 200 {
		r.t.Fatalf("a new token: got %d %s", got.status, got.text)
	}
	return got.body["auth"].(map[string]any)["client_token"].(string)
}

// dataOf decodes the data of a successful response.
func dataOf[T any](t testing.TB, got reply) T {
	t.Helper()
	var envelope struct{ Data T }
	if err := json.Unmarshal([]byte(got.text), &envelope); err != nil || got.status != 200 {
		t.Fatalf("got %d %s: %v", got.status, got.text, err)
	}
	return envelope.Data
}

// found returns the sorted IDs of the leases that a search in a namespace finds.
func (r *rig) found(namespace, query string) (ids []string) {
	r.t.Helper()
	for _, l := range dataOf[client.FoundLeases](r.t, r.root("GET", namespace+"sys/leases/search?"+query, "")).Leases {
		ids = append(ids, l.ID)
	}
	return sorted(ids)
}

// gone is found for the history.
func (r *rig) gone(namespace, query string) (ids []string) {
	r.t.Helper()
	for _, e := range dataOf[client.HistoryPage](r.t, r.root("GET", namespace+"sys/leases/history?limit=1000&"+query, "")).Leases {
		ids = append(ids, e.LeaseID)
	}
	return sorted(ids)
}

func sorted(ids []string) []string { return slices.Sorted(slices.Values(ids)) }
