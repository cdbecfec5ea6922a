package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// TestT5_TenantsReachNothingOfTheCluster checks that the paths about the whole cluster do not exist for a tenant, whatever
// its policies allow, with the namespace in the header and in the path.
func TestT5_TenantsReachNothingOfTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tenants := tenancy(t)

		rows := 0
		for _, row := range httpapi.Rows() {
			if !row.RootOnly {
				continue
			}
			rows++

			served := row.Open && row.Method != "POST" // the status of this node, which is public
			for _, n := range []*tenant{tenants["a/"], tenants["a/c/"]} {
				for who, token := range map[string]string{"administrator": n.admin, "root": n.owner, "the root token": "root"} {
					what := fmt.Sprintf("%s %s by %s of %s", row.Method, row.Path, who, n.path)
					byHeader := r.call(row.Method, row.Path, token, `{"server_id":"n2"}`, inNamespace(n.path))
					if served {
						want(t, what, byHeader, 200)
					} else {
						want(t, what, byHeader, 404, multi("unsupported path"))
					}
					want(t, what+", by path", r.call(row.Method, n.path+row.Path, token, `{"server_id":"n2"}`),
						404, multi("unsupported path"))
					if token == "root" || row.Open {
						continue
					}
					want(t, what+", in the root namespace",
						r.call(row.Method, row.Path, token, `{"server_id":"n2"}`), 403, multi("permission denied"))
				}

				want(t, row.Path+" by nobody, by path", r.call(row.Method, n.path+row.Path, "", ""), 403, "permission denied")
				if !served {
					want(t, row.Path+" by nobody", r.call(row.Method, row.Path, "", "", inNamespace(n.path)), 403, "permission denied")
				}
			}
		}

		if rows < 10 {
			t.Errorf("only %d rows are about the cluster", rows)
		}
		r.node.change(func(n *node) {
			if n.stepped != 0 {
				t.Errorf("the leader stepped down %d times, want never", n.stepped)
			}
			if len(n.removed) != 0 {
				t.Errorf("%v were removed, want none", n.removed)
			}
		})
	})
}

// TestT29_NamespacesOutOfReachLookLikeNone checks that a tenant cannot find out which namespaces exist beside or above its own.
func TestT29_NamespacesOutOfReachLookLikeNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tenants := tenancy(t)
		a, c := tenants["a/"], tenants["a/c/"]

		for _, path := range []string{"sys/mounts", "sys/policies/acl/admin", "auth/token/lookup-self", "locks/a", "sys/nothing"} {
			never := r.call("GET", path, c.admin, "", inNamespace("never"))
			want(t, path, never, 403, multi("permission denied"))
			for _, beside := range []string{"b", "b/", "/b", "a", "", "never/c", "a/never", "b/c"} {
				if path == "auth/token/lookup-self" && (beside == "a" || beside == "") {
					continue // a token may ask for itself from a namespace above its own
				}
				got := r.call("GET", path, c.admin, "", inNamespace(beside))
				if got.text != never.text {
					t.Errorf("%s in %q: got %s, want %s", path, beside, got.text, never.text)
				}
				if got.status != never.status {
					t.Errorf("%s in %q: got status %d, want %d", path, beside, got.status, never.status)
				}
				if got.header.Get("X-Vault-Namespace") != "" {
					t.Errorf("%s in %q: got the namespace %q, want none", path, beside, got.header.Get("X-Vault-Namespace"))
				}

				if beside == "" {
					continue
				}
				byPath := r.call("GET", strings.Trim(beside, "/")+"/"+path, c.admin, "")
				if byPath.text != never.text {
					t.Errorf("%s in %q by path: got %s, want %s", path, beside, byPath.text, never.text)
				}
				if byPath.status != never.status {
					t.Errorf("%s in %q by path: got status %d, want %d", path, beside, byPath.status, never.status)
				}
			}
		}

		// Without a token nothing is revealed, even on paths that require none.
		for _, path := range []string{"sys/mounts", "auth/" + a.auth + "/login", "auth/never/login", "sys/wrapping/lookup"} {
			body := `{"role_id":"x","secret_id":"y","token":"lhs.unknown"}`
			there, never := r.call("PUT", path, "", body, inNamespace("b")), r.call("PUT", path, "", body, inNamespace("never"))
			if there.seen("b") != never.seen("never") {
				t.Errorf("%s by nobody: got %s and %s, want the same", path, there.seen("b"), never.seen("never"))
			}
		}

		// Below the tenant's own namespace an error may say what does not exist, since everything there belongs to the tenant.
		want(t, "below its own", r.call("GET", "sys/mounts", a.admin, "", inNamespace("a/never")), 404, "namespace not found")
		want(t, "the root token", r.root("GET", "sys/mounts", "", inNamespace("never")), 404, "namespace not found")
		got := r.call("GET", "sys/mounts", a.admin, "", inNamespace("/a/c"))
		want(t, "a child of its own", got, 200)
		if h := got.header.Get("X-Vault-Namespace"); h != "a/c/" {
			t.Errorf("got namespace %q, want a/c/", h)
		}
	})
}

func TestNamespacesListOnlyTheirChildren(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tenants := tenancy(t)
		for path, children := range map[string]string{"": "[a/ b/]", "a/": "[c/]"} {
			got := r.call("LIST", "sys/namespaces", tenants[path].admin, "", inNamespace(path))
			if keys := fmt.Sprint(got.data()["keys"]); keys != children {
				t.Errorf("the namespaces below %q: got %s, want %s", path, keys, children)
			}
		}
		for _, path := range []string{"b/", "a/c/"} {
			want(t, "no namespaces below "+path, r.call("LIST", "sys/namespaces", tenants[path].admin, "", inNamespace(path)), 404)
		}
	})
}

// TestIncludeChildNamespaces checks that an operator can count and list irrevocable leases in its namespace and, on
// request, below it, but never in others.
func TestIncludeChildNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tenants := tenancy(t)

		for path, n := range tenants {
			in := inNamespace(path)
			want(t, "tune", r.root("POST", "sys/mounts/db/tune", `{"revoke_attempts":1}`, in), 204)
			want(t, "revoke", r.root("PUT", "sys/leases/revoke", `{"lease_id":"`+n.target+`"}`, in), 202)
		}
		r.Settle()
		r.Clock.Advance(time.Minute)
		r.Settle()

		own := func(path string) []string { // the target, and the leases that the tenant's job revokes
			var ids []string
			r.State.Read(func(v *fsm.View) {
				v.Irrevocable(func(l *lease.Lease) bool {
					if l.Namespace == tenants[path].id {
						ids = append(ids, l.ID)
					}
					return true
				})
			})
			return ids
		}

		for path, below := range map[string][]string{"": {"", "a/", "b/", "a/c/"}, "a/": {"a/", "a/c/"}, "b/": {"b/"}, "a/c/": {"a/c/"}} {
			if len(own(path)) != 2 {
				t.Fatalf("%q has the irrevocable leases %v, want two", path, own(path))
			}
			var all []string
			for _, p := range below {
				all = append(all, own(p)...)
			}
			slices.Sort(all)

			for query, ids := range map[string][]string{
				"": own(path), "&include_child_namespaces=false": own(path), "&include_child_namespaces=true": all,
			} {
				count := r.call("GET", "sys/leases/count?type=irrevocable"+query, tenants[path].admin, "", inNamespace(path))
				if n := fmt.Sprint(count.data()["lease_count"]); n != fmt.Sprint(len(ids)) {
					t.Errorf("count in %q with %q: got %s, want %d", path, query, n, len(ids))
				}

				listed := r.call("GET", path+"sys/leases?type=irrevocable"+query, tenants[path].admin, "")
				var got []string
				leases, _ := listed.data()["leases"].([]any)
				for _, l := range leases {
					id := l.(map[string]any)["lease_id"].(string)
					got = append(got, id)
					if below, _ := l.(map[string]any)["namespace"].(string); !slices.Contains(own(path+below), id) {
						t.Errorf("list in %q with %q: %s is said to be in %q", path, query, id, below)
					}
				}
				slices.Sort(got)
				slices.Sort(ids)
				if !slices.Equal(got, ids) {
					t.Errorf("list in %q with %q: got %v, want %v", path, query, got, ids)
				}
			}
		}
	})
}

// TestTokensOfOtherNamespaces checks that a token's permissions in a namespace below its own come from its own policies,
// for the path relative to its own namespace. It needs sudo on that path to create tokens there, since names of policies
// have another meaning in that namespace.
func TestTokensOfOtherNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tenants := tenancy(t)
		a, in := tenants["a/"], inNamespace("a")

		for _, c := range []struct {
			what, rules string
			status      int
		}{
			{"a rule for the path in the parent", `path "auth/token/create" { capabilities = ["update", "sudo"] }`, 403},
			{"update", `path "a/auth/token/create" { capabilities = ["update"] }`, 400},
			{"update, and sudo on the path in the parent", `path "a/auth/token/create" { capabilities = ["update"] }
			path "auth/token/create" { capabilities = ["update", "sudo"] }`, 400},
			{"sudo", `path "a/auth/token/create" { capabilities = ["update", "sudo"] }`, 200},
			{"sudo on all of it", `path "a/*" { capabilities = ["update", "sudo"] }`, 200},
			{"sudo by a wildcard", `path "+/auth/token/create" { capabilities = ["update", "sudo"] }`, 200},
			{"sudo beside it", `path "b/*" { capabilities = ["update", "sudo"] }`, 403},
		} {
			// The policy has the same name as one in the child namespace that grants everything there.
			token := r.policyToken("admin", c.rules)
			for _, body := range []string{"", `{"policies":["admin"],"no_default_policy":true}`} {
				want(t, c.what, r.call("POST", "auth/token/create", token, body, in), c.status)
				want(t, c.what+", by path", r.call("POST", "a/auth/token/create", token, body), c.status)
			}
			for _, body := range []string{`{"no_parent":true,"policies":["admin"]}`, `{"period":"1h","policies":["admin"]}`} {
				want(t, c.what+" with "+body, r.call("POST", "auth/token/create", token, body, in), c.status)
			}
		}

		want(t, "a root token made by an administrator", r.call("POST", "auth/token/create", a.admin, `{"policies":["root"]}`, in), 400,
			"root tokens may not be created without parent token being root")
		want(t, "a token with an ID of its own", r.call("POST", "auth/token/create", a.owner, `{"id":"mine"}`, in), 400,
			"token IDs can only be manually specified in the root namespace")

		// Tokens that a tenant's root token creates belong to the tenant's namespace.
		made := r.call("POST", "auth/token/create-orphan", a.owner, `{"policies":["root"],"ttl":"1h"}`, in)
		want(t, "a tenant's root", made, 200)
		bearer, _ := made.object("auth")["client_token"].(string)
		want(t, "its root at home", r.call("GET", "sys/mounts", bearer, "", in), 200)
		want(t, "its root below", r.call("GET", "a/c/sys/mounts", bearer, ""), 200)
		for _, elsewhere := range []string{"", "b"} {
			want(t, "its root in "+elsewhere, r.call("GET", "sys/mounts", bearer, "", inNamespace(elsewhere)),
				403, multi("permission denied"))
		}

		// Revoking a parent token also revokes the tokens that it created in namespaces below.
		parent := r.NewToken(r.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour})
		made = r.call("POST", "auth/token/create", parent.Bearer, `{"policies":["admin"]}`, in)
		want(t, "a child in another namespace", made, 200)
		bearer, _ = made.object("auth")["client_token"].(string)
		want(t, "it serves", r.call("GET", "sys/mounts", bearer, "", in), 200)
		want(t, "the parent ends", r.call("POST", "auth/token/revoke-self", parent.Bearer, ""), 204)
		want(t, "it serves no more", r.call("GET", "sys/mounts", bearer, "", in), 403, "permission denied")
	})
}
