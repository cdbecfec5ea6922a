package httpapi_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestATokenIsOfferedOnlyTheNamespacesThatItMaySee(t *testing.T) {
	for name, c := range map[string]struct{ rules, want string }{
		"no rule":         {`path "one/*" { capabilities = ["read"] }`, "[]"},
		"one mount below": {`path "a/x/one/*" { capabilities = ["update"] }`, "[a/x/]"},
		"all mounts here": {`path "+/creds/app" { capabilities = ["read"] }`, "[]"},
		"the list":        {`path "sys/namespaces" { capabilities = ["list"] }`, "[a-b/ a/ b/]"},
		"all but one":     {`path "+/one/*" { capabilities = ["read"] } path "b/*" { capabilities = ["deny"] }`, "[a-b/ a/]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newScopeWorld(t)
				token := w.policyToken("some", c.rules)

				got := w.call("GET", "sys/internal/ui/namespaces?include_child_namespaces=true", token, "")

				if keys := fmt.Sprint(got.data()["keys"]); keys != c.want {
					t.Errorf("got %d %s, want %s", got.status, keys, c.want)
				}
			})
		})
	}
}

func TestATeamIsOfferedNoNamespaceBesideItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		w.root("POST", "a/sys/policies/acl/all", `{"policy":"path \"*\" { capabilities = [\"read\", \"list\"] }"}`)
		token := w.root("POST", "a/auth/token/create", `{"policies":["all"]}`).object("auth")["client_token"].(string)

		for _, from := range []string{"", "a/"} {
			if got := w.call("GET", from+"sys/internal/ui/namespaces", token, ""); fmt.Sprint(got.data()["keys"]) != "[a/x/]" {
				t.Errorf("asked in %q: got %d %s, want a/x/ alone", from, got.status, got.text)
			}
		}
		want(t, "asked in a neighbour", w.call("GET", "b/sys/internal/ui/namespaces", token, ""), 403)
	})
}

func TestFinishedExpiriesAreLeftOutOfTheJobsBeforeTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newScopeWorld(t)
		w.issue("one/a", lessortest.RootToken, "")
		want(t, "a revocation", w.root("PUT", "sys/leases/revoke-prefix/one", ""), 202)
		token := w.root("POST", "auth/token/create", `{"ttl":"1m"}`).object("auth")["client_token"].(string)
		w.issue("one/b", token, "")
		w.Clock.Advance(2 * time.Minute)
		w.Settle()

		for query, cause := range map[string]string{"": "token-expired", "&omit_expiries=true": "revoke-prefix"} {
			jobs := w.root("GET", "sys/leases/jobs?limit=1"+query, "").data()["jobs"].([]any)
			if len(jobs) != 1 || jobs[0].(map[string]any)["cause"] != cause {
				t.Errorf("with %q: got %v, want the job with the cause %s", query, jobs, cause)
			}
		}
	})
}
