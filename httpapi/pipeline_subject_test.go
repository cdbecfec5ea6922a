package httpapi_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// goneEnd is the end of a lease ID that is well-formed, and that no lease has.
const goneEnd = "/0YC32hlVYSVDUMa6WYISNrZ2"

// withParam returns a body with one parameter.
func withParam(name, value string) string { return `{"` + name + `":` + strconv.Quote(value) + `}` }

// isActive reports whether a lease of a namespace is valid.
func (r *rig) isActive(ns, id string) bool {
	return r.root("PUT", "sys/leases/lookup", withParam("lease_id", id), inNamespace(ns)).data()["status"] == "active"
}

// newTokenOf creates a token in a namespace, and returns its secret and its accessor.
func (r *rig) newTokenOf(ns string) (token, accessor string) {
	auth := r.root("POST", "auth/token/create", `{"ttl":"1h","policies":["default"]}`, inNamespace(ns)).object("auth")
	return auth["client_token"].(string), auth["accessor"].(string)
}

func (r *rig) works(token string) bool {
	return r.call("GET", "auth/token/lookup-self", token, "").status == 200
}

func TestALeaseIDLeadsToItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, follower, _ := crowdedRig(t)
		defer r.Lead()()

		for _, q := range []struct {
			method, path, body string
			status             int
			ends               bool
		}{
			{"PUT", "sys/leases/lookup", `{"lease_id":"$id"}`, 200, false},
			{"GET", "sys/leases/history/$id", "", 200, false},
			{"PUT", "sys/leases/renew", `{"lease_id":"$id"}`, 200, false},
			{"PUT", "sys/renew/$id", "", 200, false},
			{"PUT", "sys/leases/revoke/$id?preview=true", "", 200, false},
			{"PUT", "sys/leases/retry", `{"lease_id":"$id"}`, 202, false},
			{"PUT", "sys/leases/revoke", `{"lease_id":"$id","sync":true}`, 204, true},
			{"PUT", "sys/leases/revoke", `{"lease_id":" $id\r\n"}`, 202, true},
			{"PUT", "sys/revoke/$id", "", 202, true},
			{"PUT", "sys/leases/batch", batchBody(item("revoke", "lease_id", "$id")), 200, true},
			{"PUT", "sys/leases/revoke-prefix/$id", "", 400, false},
		} {
			for from, node := range map[string]http.Handler{"": follower, "shop": r.server.Handler()} {
				id := r.root("GET", "shop/eu/db/creds/app", "").str("lease_id")
				fill := strings.NewReplacer("$id", id).Replace
				what := fmt.Sprintf("%s %s in %q", q.path, q.body, from)

				want(t, what, ask(t, node, q.method, fill(q.path), lessortest.RootToken, fill(q.body), inNamespace(from)), q.status)
				if active := r.isActive("shop/eu", id); active == q.ends {
					t.Errorf("%s: the lease is active: %v", what, active)
				}
			}
		}
	})
}

func TestT29_ALeaseIDIsAuthorizedInItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		living := leases["shop"]
		gone := "db/creds/app" + goneEnd + living[strings.LastIndex(living, "."):]

		// Rights in the root namespace do not count, and the refusal shows neither the lease nor the name of its namespace.
		above := r.policyToken("above", `path "sys/*" { capabilities = ["update"] }`)
		for _, path := range []string{"sys/leases/lookup", "sys/leases/renew", "sys/leases/revoke", "sys/revoke"} {
			got := r.call("PUT", path, above, withParam("lease_id", living))
			want(t, path, got, 403)
			if other := r.call("PUT", path, above, withParam("lease_id", gone)); other.text != got.text {
				t.Errorf("%s: got %s for a lease that exists, and %s for one that does not", path, got.text, other.text)
			}
			if strings.Contains(fmt.Sprint(got.text, got.header), "shop") {
				t.Errorf("%s: got %s %v, want nothing of shop", path, got.text, got.header)
			}
		}

		// The rules for that namespace apply with their scope and their parameters, and see the ID without its line end.
		holder := r.policyToken("holder", `path "shop/db/creds/app" { capabilities = ["read"] }
path "shop/sys/leases/renew" { capabilities = ["update"]  lease_scope = "own" }
path "shop/sys/leases/lookup" { capabilities = ["update"]  denied_parameters = { lease_id = ["`+living+`"] } }`)
		own := r.call("GET", "shop/db/creds/app", holder, "").str("lease_id")
		want(t, "its own lease", r.call("PUT", "sys/leases/renew", holder, withParam("lease_id", own)), 200)
		want(t, "another's", r.call("PUT", "sys/leases/renew", holder, withParam("lease_id", living)), 400, "lease not found")
		want(t, "an allowed ID", r.call("PUT", "sys/leases/lookup", holder, withParam("lease_id", own)), 200)
		want(t, "a denied ID", r.call("PUT", "sys/leases/lookup", holder, withParam("lease_id", living+"\n")), 403)

		want(t, "a lease that is gone", r.root("PUT", "sys/leases/revoke", `{"lease_id":"`+gone+`","sync":true}`), 204)
	})
}

func TestALeaseIDLeadsNeitherSidewaysNorUpwards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		want(t, "policy", r.root("PUT", "shop/sys/policies/acl/all", withParam("policy", `path "*" { capabilities = ["update"] }`)), 204)
		tenant := r.root("POST", "shop/auth/token/create", `{"policies":["all"],"ttl":"1h"}`).object("auth")["client_token"].(string)

		for _, of := range []string{"", "blog"} {
			body := withParam("lease_id", leases[of])
			want(t, "by a tenant", r.call("PUT", "shop/sys/leases/revoke", tenant, body), 403)
			want(t, "by a tenant that names no namespace", r.call("PUT", "sys/leases/revoke", tenant, body), 403)
			want(t, "by the root token", r.root("PUT", "shop/sys/leases/revoke", body), 400)
			if !r.isActive(of, leases[of]) {
				t.Errorf("the lease of %q has ended", of)
			}
		}

		want(t, "below the tenant", r.call("PUT", "sys/leases/renew", tenant, withParam("lease_id", leases["shop/eu"])), 200)
	})
}

func TestT29_ATokenLeadsToItsNamespaceWhoMayAskThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, follower, _ := crowdedRig(t)
		above := r.policyToken("above", `path "auth/token/*" { capabilities = ["update", "sudo"] }`)
		below := r.policyToken("below", `path "shop/eu/auth/token/*" { capabilities = ["update", "sudo"] }`)

		for _, path := range []string{"lookup", "renew", "revoke", "revoke-orphan", "lookup-accessor", "renew-accessor", "revoke-accessor"} {
			token, accessor := r.newTokenOf("shop/eu")
			body, unknown := withParam("token", token+"\n"), withParam("token", "unknown")
			if strings.HasSuffix(path, "-accessor") {
				body, unknown = withParam("accessor", accessor+"\n"), withParam("accessor", goneEnd[1:])
			}

			got, ofUnknown := r.call("PUT", "auth/token/"+path, above, body), r.call("PUT", "auth/token/"+path, above, unknown)
			want(t, path+" without the right", got, ofUnknown.status, ofUnknown.errors()...)
			if got := r.root("PUT", "blog/auth/token/"+path, body); got.status < 400 {
				t.Errorf("%s from a sibling: got %d, want a refusal", path, got.status)
			}
			if !r.works(token) {
				t.Errorf("%s: the token has ended too early", path)
			}

			if got := ask(t, follower, "PUT", "auth/token/"+path, below, body); got.status >= 300 {
				t.Errorf("%s with the right: got %d %s, want a success", path, got.status, got.text)
			}
			if works := r.works(token); works == strings.HasPrefix(path, "revoke") {
				t.Errorf("%s with the right: the token works: %v", path, works)
			}
		}

		token, _ := r.newTokenOf("shop/eu")
		want(t, "a token in the path", r.call("GET", "auth/token/lookup/"+token, lessortest.RootToken, ""), 200)
	})
}

func TestACallThatFollowsItsSubjectIsCountedAndRecordedThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		token, _ := r.newTokenOf("shop")
		file := r.auditFile()
		want(t, "the limit", r.root("POST", "sys/quotas/rate-limit/shop", `{"path":"shop/","rate":3,"interval":"1h"}`), 204)

		want(t, "a lease", r.root("PUT", "sys/leases/lookup", withParam("lease_id", leases["shop"])), 200)
		lines, _ := auditLines(t, file)
		if got := lines[len(lines)-1].Request.Namespace.Path; got != "shop/" {
			t.Errorf("the record has the namespace %q, want shop/", got)
		}
		want(t, "a token", r.root("PUT", "auth/token/lookup", withParam("token", token)), 200)

		renewal := batchBody(item("renew", "lease_id", leases["shop"]))
		for _, status := range []string{`"status":200`, `"status":429`} {
			if got := r.root("PUT", "sys/leases/batch", renewal); !strings.Contains(got.text, status) {
				t.Errorf("a batch: got %s, want %s", got.text, status)
			}
		}
		want(t, "beyond the limit", r.root("PUT", "sys/leases/lookup", withParam("lease_id", leases["shop"])), 429)
		want(t, "another namespace", r.root("PUT", "sys/leases/lookup", withParam("lease_id", leases["blog"])), 200)
	})
}

func TestAResponseFromBelowIsUnwrappedWhereItWasAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		wrapped := r.root("PUT", "sys/leases/lookup", withParam("lease_id", leases["shop"]), header("X-Vault-Wrap-TTL", "1m"))
		token, _ := wrapped.object("wrap_info")["token"].(string)

		if got := r.root("PUT", "sys/wrapping/unwrap", withParam("token", token+"\n")); got.data()["id"] != leases["shop"] {
			t.Errorf("got %d %s, want the lease", got.status, got.text)
		}
	})
}

func TestWhatCannotBeALeaseIDOrATokenIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		id := leases[""]
		r.Enable("jobs/", "lease", lease.MountConfig{})
		r.issue("jobs"+goneEnd, lessortest.RootToken, "{}")

		for _, text := range []string{`"` + id + `"`, id[:len(id)-1], "db/creds/app", "v-app-user", id + " " + id, "\n", "jobs" + goneEnd} {
			want(t, text, r.root("PUT", "sys/leases/revoke", withParam("lease_id", text)), 400, "invalid lease ID")
		}
		batch := batchBody(item("revoke", "lease_id", "db"))
		if got := r.root("PUT", "sys/leases/batch", batch); !strings.Contains(got.text, `"status":400`) {
			t.Errorf("in a batch: got %s, want 400", got.text)
		}

		token, _ := r.newTokenOf("")
		for _, text := range []string{`"` + token + `"`, token[:len(token)-1], token + " " + token, "\n"} {
			for _, path := range []string{"lookup", "renew", "revoke", "revoke-orphan"} {
				want(t, path+" of "+text, r.root("PUT", "auth/token/"+path, withParam("token", text)), 400, "bad token")
			}
			want(t, "as the caller's", r.call("PUT", "auth/token/revoke", strings.TrimSpace(text), withParam("token", text)), 403)
		}
		want(t, "a token as accessor", r.root("PUT", "auth/token/revoke-accessor", withParam("accessor", token)), 400, "invalid accessor")

		// A chosen secret may look like a slip.
		want(t, "a chosen secret", r.root("POST", "auth/token/create", withParam("id", `'quoted'`)), 200)
		want(t, "its revocation", r.root("PUT", "auth/token/revoke", withParam("token", `'quoted'`)), 204)
		want(t, "a token that is gone", r.root("PUT", "auth/token/revoke", withParam("token", "gone")), 204)
	})
}

func TestOnlyAPrefixOfNoMountHasMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := crowdedRig(t)
		for prefix, missed := range map[string]bool{"database/creds": true, "db/creds/none": false, "auth/token/create/none": false} {
			got := r.root("PUT", "sys/leases/revoke-prefix/"+prefix, "")
			want(t, prefix, got, 202)
			if text := got.header.Get(client.MissedHeader); (text != "") != missed {
				t.Errorf("%s: got %q, want a miss: %v", prefix, text, missed)
			}
		}
	})
}
