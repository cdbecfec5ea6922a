package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/backend/engine/lock"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// teamsRig has the tenants shop and bank, each with a child namespace called ci, and a follower.
type teamsRig struct {
	*rig
	follower http.Handler
	admin    map[string]string // for each namespace, a token whose policy grants everything there
}

func newTeamsRig(t *testing.T, o lessortest.Options) *teamsRig {
	o.Backends = append(o.Backends, approle.New(), userpass.New(), kv.New(), lock.New(), jwt.New(jwt.Options{Dialer: dialtest.New(t)}))
	r := &teamsRig{rig: newRigWith(t, o), admin: make(map[string]string)}
	r.follower = r.serverOf(r.newFollower(r.State, r.server.PeerHandler()), r.Core).Handler()

	const everything = `path "*" { capabilities = ["create", "read", "update", "delete", "list", "patch", "sudo"] }`
	for _, tenant := range []string{"shop", "bank"} {
		r.must("POST", "sys/namespaces/"+tenant, "")
		r.must("POST", tenant+"/sys/namespaces/ci", "")

		for _, ns := range []string{tenant, tenant + "/ci"} {
			r.must("POST", ns+"/sys/policies/acl/admin", fmt.Sprintf(`{"policy":%q}`, everything))
			r.admin[ns] = r.must("POST", ns+"/auth/token/create", `{"policies":["admin"]}`).object("auth")["client_token"].(string)
		}
	}
	return r
}

// must makes a request with the root token that has to succeed.
func (r *teamsRig) must(method, path, body string) reply {
	r.t.Helper()
	got := r.root(method, path, body)
	if got.status/100 != 2 {
		r.t.Fatalf("%s %s: got %d %s", method, path, got.status, got.text)
	}
	return got
}

// asAdmin makes a request in a namespace with the token of its administrator, through the follower.
func (r *teamsRig) asAdmin(ns, method, path, body string, edit ...func(*http.Request)) reply {
	r.t.Helper()
	return ask(r.t, r.follower, method, ns+"/"+path, r.admin[ns], body, edit...)
}

// appRole creates a role with a policy in the auth method of a namespace, and returns the body of its login.
func (r *teamsRig) appRole(ns, policy string) string {
	r.t.Helper()
	role := ns + "/auth/approle/role/" + policy
	r.must("POST", role, `{"token_policies":["`+policy+`"],"secret_id_num_uses":10000}`)
	return fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`,
		r.must("GET", role+"/role-id", "").data()["role_id"], r.must("POST", role+"/secret-id", "").data()["secret_id"])
}

func TestOnlyLoginsWrapWithoutAToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTeamsRig(t, lessortest.Options{})
		r.must("POST", "shop/sys/auth/approle", `{"type":"approle"}`)
		r.must("POST", "shop/sys/auth/oidc", `{"type":"jwt"}`)
		login := r.appRole("shop", "default")
		wrapping := r.wrapped("GET", "shop/sys/mounts", r.admin["shop"], "")
		lookup := `{"token":"` + wrapping + `"}`

		calls := [][3]string{
			{"GET", "shop/sys/internal/ui/mounts"}, {"GET", "nowhere/sys/internal/ui/mounts"},
			{"POST", "shop/sys/wrapping/lookup", lookup}, {"POST", "shop/auth/oidc/oidc/auth_url", `{}`},
		}
		for _, row := range httpapi.Rows() {
			if row.Open && !row.Local && row.Pattern != "sys/init" && row.Pattern != "sys/generate-root" {
				calls = append(calls, [3]string{row.Method, sample(row)})
			}
		}

		before := r.State.Applied()
		for _, c := range calls {
			for _, token := range []string{"", "made-up", wrapping, r.admin["bank"]} {
				for _, node := range []http.Handler{r.server.Handler(), r.follower} {
					want(t, c[0]+" "+c[1], ask(t, node, c[0], c[1], token, c[2], wrapFor("768h")), 403)
				}
			}
		}
		if r.State.Applied() != before {
			t.Errorf("the refused requests have written %d log entries", r.State.Applied()-before)
		}

		r.wrapped("POST", "shop/auth/approle/login", "", login)
		r.wrapped("GET", "shop/sys/internal/ui/mounts", r.admin["shop"], "")
		r.wrapped("POST", "shop/sys/wrapping/lookup", r.admin["shop"], lookup)
		want(t, "a lookup that is not wrapped", r.call("POST", "shop/sys/wrapping/lookup", "", lookup), 200)
		want(t, "a probe, which ignores the header", r.call("GET", "sys/seal-status", "", "", wrapFor("1m")), 200)
	})
}

func TestMessagesAboutUnknownParametersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		var unknown strings.Builder
		for i := range 100 {
			fmt.Fprintf(&unknown, `"%03d%s":1,`, i, strings.Repeat("x", 1000))
		}

		for path, status := range map[string]int{"auth/token/create": 400, "auth/token/lookup": 200} {
			got := r.root("POST", path, "{"+unknown.String()+`"ttl":0}`)
			says(t, path, got, status, "000x", " and 92 more")
			if len(got.text) > 8<<10 {
				t.Errorf("%s: the response has %d bytes", path, len(got.text))
			}
		}
	})
}

func TestALeaseQuotaCountsOnlyWrappedDataOfTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTeamsRig(t, lessortest.Options{})
		wrap := func(ns string) reply { return r.asAdmin(ns, "POST", "sys/wrapping/wrap", `{"k":"v"}`, wrapFor("1h")) }
		bodyOf := func(wrapped reply) string { return fmt.Sprintf(`{"token":%q}`, wrapped.object("wrap_info")["token"]) }

		// The two administrators' tokens take two of the four leases.
		r.must("POST", "sys/quotas/lease-count/shop", `{"path":"shop/","max_leases":4,"inheritable":true}`)
		first := wrap("shop")
		says(t, "the last that fits", wrap("shop/ci"), 200, "4 of 4 leases")
		says(t, "one more", wrap("shop"), 429, "lease count quota exceeded")
		want(t, "one more in the child namespace", wrap("shop/ci"), 429)
		want(t, "another tenant", wrap("bank"), 200)

		response := r.asAdmin("shop", "GET", "sys/mounts", "", wrapFor("1h"))
		want(t, "the response of another call", response, 200)
		want(t, "its rewrap", r.asAdmin("shop", "POST", "sys/wrapping/rewrap", bodyOf(response)), 200)

		rewrapped := r.asAdmin("shop", "POST", "sys/wrapping/rewrap", bodyOf(first))
		want(t, "the rewrap of a token that counts", rewrapped, 200)
		says(t, "the quota", r.must("GET", "sys/quotas/lease-count/shop", ""), 200, `"counter":4`)
		want(t, "one more after the rewrap", wrap("shop"), 429)

		want(t, "unwrap", r.asAdmin("shop", "POST", "sys/wrapping/unwrap", bodyOf(rewrapped)), 200)
		want(t, "one more after the unwrap", wrap("shop"), 200)
		r.wrapped("POST", "shop/sys/wrapping/wrap", lessortest.RootToken, `{"k":"v"}`)
	})
}
