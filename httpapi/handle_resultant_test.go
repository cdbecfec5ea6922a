package httpapi_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/lessor/tokens"
)

func TestGoldenResultant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTranscript(t)
		s.policyToken("app", `
		path "db/creds/+" { capabilities = ["read"] }
		path "db/+/x*" { capabilities = ["update"] required_parameters = ["reason"] }
		path "db/*" { capabilities = ["list"] min_wrapping_ttl = "1m" max_wrapping_ttl = "1h" }
		path "db/config" { policy = "deny" }
		path "db/roles" { capabilities = ["create", "sudo"] allowed_parameters = { "ttl" = ["1h", 60] "*" = [] } denied_parameters = { "max_ttl" = [] } }
		path "nothing" {}
		path "*" { capabilities = ["read"] lease_scope = "own" }`)
		s.policyToken("more", `path "db/creds/+" { capabilities = ["list"] }`)
		made := s.NewToken(s.Root(), tokens.Request{Policies: []string{"app", "more", "default"}, TTL: time.Hour})
		token := s.name(made.Bearer, "made")
		s.sayAs(token, "what a token may do", "GET", "sys/internal/ui/resultant-acl", "")
		s.say("what root may do", "GET", "sys/internal/ui/resultant-acl", "")
		none := s.name(s.policyToken("none", `path "x" { policy = "read" }`), "none")
		s.sayAs(none, "without the policy default", "GET", "sys/internal/ui/resultant-acl", "")
		s.say("the wrong verb", "POST", "sys/internal/ui/resultant-acl", "")
	})
}

// TestTheRulesInForceNameWholePaths checks that the paths for a tenant's token begin with its namespace, whatever the
// namespace of the request.
func TestTheRulesInForceNameWholePaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.namespace("abc12", "team/")
		r.namespace("abc34", "team/inner/")
		if err := r.Policies.Put(t.Context(), "abc12", "app", `path "a" { policy = "read" } path "inner/*" { policy = "write" }
		path "+/b" { policy = "deny" } path "sys/internal/ui/resultant-acl" { policy = "read" }`); err != nil {
			t.Fatal(err)
		}
		token := r.NewToken(r.Root(),
			tokens.Request{Namespace: "abc12", Policies: []string{"app"}, NoDefaultPolicy: true, TTL: time.Hour}).Bearer

		for _, ns := range []string{"team", "team/inner"} {
			got := r.call("GET", "sys/internal/ui/resultant-acl", token, "", inNamespace(ns))
			want(t, ns, got, 200)
			for paths, names := range map[string][]string{
				"exact_paths": {"team/a", "team/sys/internal/ui/resultant-acl"}, "glob_paths": {"team/inner/", "team/+/b"},
			} {
				listed, _ := got.data()[paths].(map[string]any)
				for _, name := range names {
					if listed[name] == nil {
						t.Errorf("in %s: %s = %v, want %q among them", ns, paths, fmt.Sprint(listed), name)
					} else if len(listed) != len(names) {
						t.Errorf("in %s: %s = %v, want only %q", ns, paths, listed, names)
					}
				}
			}
		}
	})
}
