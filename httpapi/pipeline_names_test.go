package httpapi_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// logIn returns a token of a user with the password of ann. at is the path of the login.
func (r *rig) logIn(at string) string {
	r.t.Helper()
	got := r.call("POST", at, "", `{"password":"correct horse"}`)
	want(r.t, at, got, 200)
	auth, _ := got.body["auth"].(map[string]any)
	token, _ := auth["client_token"].(string)
	return token
}

// TestANameMeansOneThing: searches, revocations, the history and the rules of policies find a user in every spelling.
func TestANameMeansOneThing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		r.Enable("db/", "fake", lease.MountConfig{})
		accessor := r.root("GET", "sys/auth/userpass", "").data()["accessor"]
		denied := r.policyToken("others", `path "sys/leases/*" {
  capabilities = ["read", "update", "sudo"]
  denied_parameters = { "auth" = ["auth/userpass/ANN"], "role" = ["ann"], "mount" = ["auth/userpass"], "display_name" = ["userpass-ann"],
    "prefix" = ["auth/userpass/login/ann"], "label" = ["team:core"], "address" = ["10.0.0.1"] }
}`)
		spellings := []string{"auth=userpass/Ann", "auth=/auth/userpass/ANN/",
			"role=Ann", "role=Ann&mount=auth/userpass", "mount=/auth/userpass/",
			fmt.Sprint("mount=", accessor), "prefix=/auth/userpass/login/Ann", "display_name=userpass-Ann"}
		for _, query := range spellings {
			token := r.logIn("auth/userpass/login/Ann")
			says(t, query, r.root("GET", "sys/leases/search?"+query, ""), 200, `"role":"ann"`)
			want(t, query+", denied", r.call("POST", "sys/leases/revoke-search?"+query, denied, ""), 403)
			want(t, query, r.root("POST", "sys/leases/revoke-search?"+query, ""), 202)
			want(t, query+", the token", r.call("GET", "auth/token/lookup-self", token, ""), 403)
			r.Settle()
			says(t, query+", the history", r.root("GET", "sys/leases/history?"+query, ""), 200, `"role":"ann"`)
		}
		says(t, "the history by login", r.root("GET", "sys/leases/history?auth_role=Ann", ""), 200, `"role":"ann"`)
		for _, query := range []string{"label=team%3Dcore", "address=::ffff:10.0.0.1", "address=10.0.0.1/32"} {
			want(t, query, r.call("GET", "sys/leases/search?"+query, denied, ""), 403)
		}
		want(t, "another user", r.call("GET", "sys/leases/search?auth=userpass/Bob", denied, ""), 200)

		token := r.logIn("auth/userpass/login/ann")
		const prefix = "auth/userpass/login/Ann"
		says(t, "stats", r.root("GET", "sys/leases/stats?prefix="+prefix, ""), 200, `"active":1`)
		want(t, "a list", r.root("LIST", "sys/leases/lookup/"+prefix, ""), 200)
		want(t, "a denied prefix", r.call("PUT", "sys/leases/revoke-prefix/"+prefix, denied, ""), 403)

		secret := r.issue("db/creds/ann", lessortest.RootToken, "")
		says(t, "a role in two mounts", r.root("POST", "sys/leases/revoke-search", `{"role":"Ann"}`), 400, "name the mount too")
		want(t, "a secrets engine tells them apart", r.root("POST", "sys/leases/revoke-search", `{"role":"Ann","mount":"db"}`), 202)
		want(t, "also in a prefix", r.root("PUT", "sys/leases/revoke-prefix/db/creds/Ann", ""), 202)
		says(t, "its lease", r.root("PUT", "sys/leases/lookup", `{"lease_id":"`+secret+`"}`), 200, `"status":"active"`)
		want(t, "a prefix", r.root("PUT", "sys/revoke-prefix/"+prefix, ""), 202)
		want(t, "its token", r.call("GET", "auth/token/lookup-self", token, ""), 403)
	})
}

// TestRulesForNamesOfUsersAndQuotas: a rule holds however it, or the request, spells a name.
func TestRulesForNamesOfUsersAndQuotas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		token := r.policyToken("others", `path "auth/userpass/users/*" {
  capabilities = ["read"]
  denied_parameters = { "username" = ["Ann"] }
}
path "sys/quotas/*" {
  capabilities = ["update"]
  denied_parameters = { "role" = ["ann"], "path" = ["auth/userpass/login/ann"] }
}`)
		want(t, "a user", r.call("GET", "auth/userpass/users/ann", token, ""), 403)
		for _, fields := range []string{
			`"path":"auth/userpass","role":"ANN"`, `"path":"/auth/userpass/login/Ann/"`, `"path":"auth/userpass/login/ann/*"`,
		} {
			want(t, fields, r.call("POST", "sys/quotas/lease-count/q", token, `{"max_leases":1,`+fields+`}`), 403)
		}
		want(t, "another role",
			r.call("POST", "sys/quotas/lease-count/q", token, `{"max_leases":1,"path":"auth/userpass","role":"Bob"}`), 204)
	})
}

// TestQuotasForANameWithCapitals hold for the user that was created with it.
func TestQuotasForANameWithCapitals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		for kind, places := range map[string][]string{
			"lease-count": {`"max_leases":1,"path":"auth/userpass","role":"Ann"`, `"max_leases":1,"path":"auth/userpass/login/Ann"`},
			"rate-limit": {`"rate":1,"interval":"1h","path":"auth/userpass","role":"Ann"`,
				`"rate":1,"interval":"1h","path":"auth/userpass/login/A*"`},
		} {
			for _, fields := range places {
				want(t, fields, r.root("POST", "sys/quotas/"+kind+"/q", "{"+fields+"}"), 204)
				token := r.logIn("auth/userpass/login/Ann")
				want(t, fields, r.call("POST", "auth/userpass/login/ann", "", `{"password":"correct horse"}`), 429)
				want(t, "delete", r.root("DELETE", "sys/quotas/"+kind+"/q", ""), 204)
				want(t, "revoke", r.call("POST", "auth/token/revoke-self", token, ""), 204)
			}
		}
	})
}

// TestAWriteOfSomeFieldsKeepsAQuotasOthers, also if there are several at once.
func TestAWriteOfSomeFieldsKeepsAQuotasOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		r.namespace("n1", "team/")
		const leases, rate = "sys/quotas/lease-count/q", "sys/quotas/rate-limit/q"
		want(t, "create", r.root("POST", leases, `{"path":"auth/userpass","role":"ann","include_secrets":true,"max_leases":5}`), 204)
		want(t, "raise", r.root("POST", leases, `{"max_leases":9,"path":null}`), 204)
		says(t, "raised", r.root("GET", leases, ""), 200, `"path":"auth/userpass/","role":"ann"`, `"max_leases":9,"include_secrets":true`)
		want(t, "to the cluster", r.root("POST", leases, `{"path":"","role":"","max_leases":9}`), 204)
		says(t, "the cluster", r.root("GET", leases, ""), 200,
			`"path":"","role":"","inheritable":true,"max_leases":9,"include_secrets":false`)
		want(t, "to a namespace", r.root("POST", leases, `{"path":"team","max_leases":9}`), 204)
		says(t, "a namespace", r.root("GET", leases, ""), 200, `"path":"team/","role":"","inheritable":true`)

		want(t, "create", r.root("POST", rate, `{"path":"auth/userpass/login/*","rate":5}`), 204)
		var wg sync.WaitGroup
		for _, field := range []string{`"interval":60`, `"block_interval":9`, `"group_by":"token"`, `"additive":true`} {
			wg.Go(func() { want(t, field, r.root("POST", rate, `{"rate":7,`+field+`}`), 204) })
		}
		wg.Wait()
		says(t, "changed", r.root("GET", rate, ""), 200, `"path":"auth/userpass/login/*"`,
			`"rate":7,"interval":60,"block_interval":9,"group_by":"token"`, `"additive":true`)
	})
}

// TestCapabilitiesDecideOnStoredNames, as the call does.
func TestCapabilitiesDecideOnStoredNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		for i, c := range []struct{ method, stored, spelt string }{
			{"GET", "auth/userpass/users/ann", "auth/userpass/users/Ann"},
			{"GET", "sys/policies/acl/default", "sys/policy/Default"},
			{"PUT", "sys/leases/revoke-prefix/auth/userpass/login/ann", "sys/revoke-prefix/auth/userpass/login/Ann"},
		} {
			token := r.policyToken(fmt.Sprint("p", i), `path "*" { capabilities = ["read", "update", "sudo"] }
path "`+c.stored+`" { capabilities = ["deny"] }`)
			want(t, c.spelt, r.call(c.method, c.spelt, token, ""), 403)
			says(t, c.spelt, r.call("POST", "sys/capabilities-self", token, `{"path":"`+c.spelt+`"}`), 200, `"`+c.spelt+`":["deny"]`)
		}
	})
}
