package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/lease"
)

// says checks the status of a response, and that its text contains all parts.
func says(t *testing.T, what string, got reply, status int, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got.text, part) {
			t.Errorf("%s: got %d %s, want %q in it", what, got.status, got.text, part)
		}
	}
	if got.status != status {
		t.Errorf("%s: got %d %s, want %d", what, got.status, got.text, status)
	}
}

// TestQuotaOfLeases: a full quota refuses new leases and logins with Vault's text, says who can change it, and refuses neither
// renewals nor revocations. Nobody who may change it is refused, from the login on.
func TestQuotaOfLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		token := r.policyToken("work", `path "locks/*" { capabilities = ["create", "update"] }`)

		says(t, "none", r.root("LIST", "sys/quotas/lease-count", ""), 404)
		says(t, "write", r.root("POST", "sys/quotas/lease-count/team", `{"path":"locks/","max_leases":3}`), 204)

		var last reply
		for i := range 3 {
			last = r.call("POST", "locks/build", token, `{"ttl":"1h"}`)
			says(t, "issue", last, 200)
			if warned := strings.Contains(last.text, `the quota \"team\" is 100 % used: 3 of 3 leases`); warned != (i == 2) {
				t.Errorf("lease %d: %s, want a warning with the third only", i+1, last.text)
			}
		}

		full := r.call("POST", "locks/build", token, `{"ttl":"1h"}`)
		says(t, "beyond", full, 429, `1 error occurred:\n\t* request path \"locks/build\": lease count quota exceeded\n\n`,
			`allows 3 leases below \"locks/\"`,
			"sys/quotas/lease-count/team")
		if full.header.Get("Retry-After") == "" {
			t.Error("the refusal has no Retry-After")
		}

		says(t, "root", r.root("POST", "locks/build", `{"ttl":"1h"}`), 200)
		got := r.root("GET", "sys/quotas/lease-count/team", "")
		says(t, "read", got, 200)
		if text := fmt.Sprint(got.data()); text != "map[counter:4 include_secrets:false "+
			"inheritable:false max_leases:3 name:team path:locks/ role: type:lease-count]" {
			t.Errorf("the quota is %s", text)
		}

		usage := r.root("GET", "sys/quotas/usage", "")
		says(t, "usage", usage, 200, `"counter":4`, `"users":[{"display_name":"token","auth":"`, `"leases":3}`)
		says(t, "usage with a negative limit", r.root("GET", "sys/quotas/usage?limit=-1", ""), 200, `"counter":4`)

		id := fmt.Sprint(last.body["lease_id"])
		says(t, "renew", r.root("POST", "sys/leases/renew", `{"lease_id":"`+id+`","increment":"2h"}`), 200)
		says(t, "revoke", r.root("POST", "sys/leases/revoke-prefix/locks", ""), 202)
		says(t, "after that", r.call("POST", "locks/build", token, `{"ttl":"1h"}`), 200)

		says(t, "for logins", r.root("POST", "sys/quotas/lease-count/logins", `{"path":"auth/userpass","role":"ann","max_leases":1}`), 204)
		login := func() reply { return r.call("POST", "auth/userpass/login/ann", "", `{"password":"correct horse"}`) }
		says(t, "a login", login(), 200)
		says(t, "another", login(), 429, `request path \"auth/userpass/login/ann\": lease count quota exceeded`,
			`logins with the role \"ann\"`)

		says(t, "let her change it", r.root("PUT", "sys/policies/acl/dev",
			`{"policy":"path \"sys/quotas/lease-count/logins\" { capabilities = [\"update\"] }"}`), 204)
		says(t, "whoever may change it", login(), 200)

		says(t, "delete", r.root("DELETE", "sys/quotas/lease-count/logins", ""), 204)
		says(t, "delete again", r.root("DELETE", "sys/quotas/lease-count/logins", ""), 204)
		says(t, "gone", r.root("GET", "sys/quotas/lease-count/logins", ""), 404)
	})
}

func TestTheRightToChangeAQuotaDoesNotExemptFromAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		allow := func(quota string) {
			rules := `path "locks/*" { capabilities = ["create", "update"] }
				path "sys/quotas/lease-count/` + quota + `" { capabilities = ["update"] }`
			says(t, "policy", r.root("PUT", "sys/policies/acl/dev", fmt.Sprintf(`{"policy":%q}`, rules)), 204)
		}
		allow("team")
		says(t, "for the path", r.root("POST", "sys/quotas/lease-count/team", `{"path":"locks/","max_leases":1}`), 204)
		says(t, "for the role", r.root("POST", "sys/quotas/lease-count/ann",
			`{"path":"auth/userpass","role":"ann","include_secrets":true,"max_leases":3}`), 204)

		login := r.call("POST", "auth/userpass/login/ann", "", `{"password":"correct horse"}`)
		says(t, "login", login, 200)
		token := fmt.Sprint(login.body["auth"].(map[string]any)["client_token"])
		issue := func() reply { return r.call("POST", "locks/build", token, `{"ttl":"1h"}`) }

		says(t, "within both", issue(), 200)
		says(t, "beyond the quota that she may change", issue(), 429, "sys/quotas/lease-count/team")

		// All items of a batch are admitted before the first is applied, while the role's quota still has room.
		one := item("issue", "path", "locks/build")
		r.results(token, strings.Repeat(one+",", 9)+one)
		says(t, "after a batch", r.root("GET", "sys/quotas/lease-count/ann", ""), 200, `"counter":2`)

		says(t, "she raises it", r.call("POST", "sys/quotas/lease-count/team", token, `{"max_leases":2}`), 204)
		says(t, "within both again", issue(), 200)
		says(t, "beyond both", issue(), 429)

		allow("*")
		says(t, "when she may change both", issue(), 200)
	})
}

// TestQuotaInput: what cannot be meant is refused, with Vault's texts.
func TestQuotaInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		for _, c := range []struct {
			body   string
			status int
			text   string
		}{
			{`{"path":"locks/a/b/","max_leases":"5"}`, 204, ""},
			{`{"path":"nope/","max_leases":5}`, 400, `invalid mount path \"nope/\"`},
			{`{"path":"locks/"}`, 400, "'max_leases' is invalid"},
			{`{"path":"locks/","max_leases":-1}`, 400, "'max_leases' is invalid"},
			{`{"path":"locks/","role":"x","max_leases":5}`, 400, `Mount path \"locks/\" is not a valid auth method`},
			{`{"path":"auth/token","role":"x","max_leases":5}`, 400, `Mount path \"auth/token/\" does not support use`},
			{`{"path":"auth/userpass/login","role":"x","max_leases":5}`, 400, "nothing below it"},
			{`{"path":"locks/","include_secrets":true,"max_leases":5}`, 400, "quotas with a role"},
			{`{"path":"","max_leases":1}`, 200, "none is revoked"},
		} {
			says(t, c.body, r.root("POST", "sys/quotas/lease-count/q", c.body), c.status, c.text)
		}
		says(t, "the same place", r.root("POST", "sys/quotas/lease-count/other", `{"max_leases":5}`), 400, `exists under the name \"q\"`)

		says(t, "one setting", r.root("POST", "sys/quotas/config", `{"enable_rate_limit_response_headers":true}`), 204)
		says(t, "another", r.root("POST", "sys/quotas/config", `{"warn_at":50}`), 204)
		says(t, "the others are as they were", r.root("GET", "sys/quotas/config", ""), 200,
			`"enable_rate_limit_response_headers":true`, `"sys/health"`, `"warn_at":50`)
		says(t, "no exceptions", r.root("POST", "sys/quotas/config", `{"rate_limit_exempt_paths":[]}`), 204)
		says(t, "none", r.root("GET", "sys/quotas/config", ""), 200, `"rate_limit_exempt_paths":[]`)
		says(t, "misspelt", r.root("POST", "sys/quotas/config", `{"warnat":70}`), 400, "did you mean")
		says(t, "nonsense", r.root("POST", "sys/quotas/config", `{"warn_at":500}`), 400, "from 1 to 100")
	})
}

// TestRateLimit: a rate limit refuses with Vault's text and headers, by address, token or role, and never locks out who may change it.
func TestRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		one := r.policyToken("one", `path "locks/*" { capabilities = ["create", "update"] }`)
		other := r.policyToken("two", `path "locks/*" { capabilities = ["create", "update"] }`)
		says(t, "headers", r.root("POST", "sys/quotas/config", `{"enable_rate_limit_response_headers":true}`), 204)
		says(t, "write", r.root("POST", "sys/quotas/rate-limit/all", `{"rate":1.4,"interval":"1h","block_interval":"2h"}`), 204)
		says(t, "the first", r.call("POST", "locks/x", one, `{"ttl":"1h"}`), 200)
		refused := r.call("POST", "locks/x", one, "{")
		says(t, "the second", refused, 429, `{"errors":["request path \"locks/x\": rate limit quota exceeded"]}`)
		if after := refused.header.Get("Retry-After"); after != "7200" {
			t.Errorf("a blocked client gets Retry-After %q, want 7200", after)
		}
		if refused.header.Get("X-Ratelimit-Limit") != "" {
			t.Errorf("a blocked client gets %v, want no X-Ratelimit-Limit", refused.header)
		}
		says(t, "health", r.call("GET", "sys/health", "", ""), 200)
		says(t, "read it", r.root("GET", "sys/quotas/rate-limit/all", ""), 200,
			`"rate":1.4,"interval":3600,"block_interval":7200,"group_by":"ip"`, `"inheritable":true`)
		says(t, "delete it", r.root("DELETE", "sys/quotas/rate-limit/all", ""), 204)

		says(t, "by token", r.root("POST", "sys/quotas/rate-limit/t", `{"path":"locks","rate":2,"interval":60,"group_by":"token"}`), 204)
		for _, token := range []string{one, other} {
			for left := 1; left >= -1; left-- {
				got := r.call("POST", "locks/x", token, `{"ttl":"1h"}`)
				status := map[bool]int{true: 200, false: 429}[left >= 0]
				if got.status != status {
					t.Errorf("%d left: got status %d, want %d", left, got.status, status)
				}
				if got.header.Get("X-Ratelimit-Remaining") != fmt.Sprint(max(left, 0)) {
					t.Errorf("%d left: got %v, want %d remaining", left, got.header, max(left, 0))
				}
			}
		}
		says(t, "for a login role",
			r.root("POST", "sys/quotas/rate-limit/ann", `{"path":"auth/userpass/","role":"ann","rate":1,"interval":60}`), 204)
		says(t, "ann", r.call("POST", "auth/userpass/login/ann", "", `{"password":"correct horse"}`), 200)
		says(t, "ann again", r.call("POST", "auth/userpass/login/ann", "", `{"password":"correct horse"}`),
			429, "rate limit quota exceeded")
		says(t, "bob", r.call("POST", "auth/userpass/login/bob", "", `{"password":"x"}`), 400)
		for _, body := range []string{
			`{}`, `{"rate":0}`, `{"rate":"NaN"}`, `{"rate":-1}`, `{"rate":1,"group_by":"hat"}`, `{"rate":1,"path":"nope/"}`,
		} {
			says(t, body, r.root("POST", "sys/quotas/rate-limit/bad", body), 400, "invalid")
		}
	})
}

// TestLongLivedLeasesAreWarnedOf: a mount or role whose leases would live for the system's 32 days says so when it is written. The response
// keeps Vault's status.
func TestLongLivedLeasesAreWarnedOf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)

		for _, c := range []struct {
			path, body string
			warned     bool
		}{
			{"sys/mounts/locks", `{"type":"lease"}`, true},
			{"sys/mounts/brief", `{"type":"lease","config":{"default_lease_ttl":"1h"}}`, false},
			{"sys/mounts/locks/tune", `{"default_lease_ttl":"2h"}`, false},
			{"sys/mounts/locks/tune", `{"default_lease_ttl":"768h"}`, true},
			{"auth/userpass/users/bob", `{"password":"correct horse"}`, true},
			{"auth/userpass/users/eve", `{"password":"correct horse","token_ttl":"1h"}`, false},
			{"auth/token/roles/ci", `{"allowed_policies":"dev"}`, true},
			{"auth/token/roles/ci", `{"token_explicit_max_ttl":"1h"}`, false},
		} {
			got := r.root("POST", c.path, c.body)
			if warned := strings.Contains(got.header.Get("X-Leasehold-Warning"), "32 days"); got.status != 204 {
				t.Errorf("%s %s: got %d %s, want 204", c.path, c.body, got.status, got.text)
			} else if warned != c.warned {
				t.Errorf("%s %s: got %v, want a warning: %v", c.path, c.body, got.header, c.warned)
			}
		}
	})
}

// TestARateLimitOnSysHoldsBelowIt, like one on a mount.
func TestARateLimitOnSysHoldsBelowIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		says(t, "write", r.root("POST", "sys/quotas/rate-limit/sys", `{"path":"sys/","rate":1,"interval":"1h"}`), 204)
		want(t, "the first", r.root("GET", "sys/mounts", ""), 200)
		want(t, "the second", r.root("GET", "sys/auth", ""), 429)
		want(t, "another path", r.root("GET", "auth/token/lookup-self", ""), 200)
		want(t, "health", r.call("GET", "sys/health", "", ""), 200)
		says(t, "read it", r.root("GET", "sys/quotas/rate-limit/sys", ""), 200, `"path":"sys/"`)
	})
}
