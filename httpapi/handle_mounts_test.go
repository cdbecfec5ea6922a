package httpapi_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// newRigWithAuthMethods returns a rig with an auth method at each of the paths.
func newRigWithAuthMethods(t *testing.T, paths ...string) *rig {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
	for _, path := range paths {
		want(t, path, r.root("POST", "sys/auth/"+path, `{"type":"approle"}`), 204)
	}
	return r
}

func TestADenialOfAnAuthMethodCoversBothPathsForTuning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithAuthMethods(t, "apps")
		for denied, allowed := range map[string]bool{
			"sys/auth/*": false, "sys/auth/apps/tune": false, "sys/auth/+/tune": false, "sys/auth/other/*": true, "sys/*": true,
		} {
			token := r.policyToken("tuner", `path "sys/mounts/*" { capabilities = ["read", "update", "sudo"] }
				path "`+denied+`" { capabilities = ["deny"] }`)
			for _, method := range []string{"GET", "POST"} {
				if got := r.call(method, "sys/mounts/auth/apps/tune", token, ""); isDenied(got) == allowed {
					t.Errorf("%s with a denial of %s: got %d %s", method, denied, got.status, got.text)
				}
			}

			reported := r.root("POST", "sys/capabilities", `{"token": "`+token+`", "path": "sys/mounts/auth/apps/tune"}`)
			want(t, "its capabilities", reported, 200)
			if strings.Contains(reported.text, `"deny"`) == allowed {
				t.Errorf("the capabilities with a denial of %s: got %s", denied, reported.text)
			}
		}
	})
}

func TestT29_ATokenSeesOnlyTheAuthMethodsThatItMayKnowOf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithAuthMethods(t, "ours", "public", "theirs")
		want(t, "tune", r.root("POST", "sys/auth/public/tune", `{"listing_visibility":"unauth"}`), 204)

		for readable, visible := range map[string]string{
			"secret/*": "public/", "auth/ours/role/*": "ours/ public/", "sys/auth": "ours/ public/ theirs/ token/",
		} {
			token := r.policyToken("reader", `path "`+readable+`" { capabilities = ["read"] }`)
			methods, _ := r.call("GET", "sys/internal/ui/mounts", token, "").data()["auth"].(map[string]any)
			if got := strings.Join(slices.Sorted(maps.Keys(methods)), " "); got != visible {
				t.Errorf("with a rule for %s: got %q, want %q", readable, got, visible)
			}
		}
	})
}

func TestOptionsCannotSetAMountsSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithAuthMethods(t, "apps")
		const options = `"options":{"config.listing_visibility":"unauth"}`
		want(t, "enable", r.root("POST", "sys/mounts/jobs", `{"type":"lease",`+options+`}`), 204)
		want(t, "tune", r.root("POST", "sys/auth/apps/tune", `{`+options+`}`), 204)

		says(t, "the public mounts", r.call("GET", "sys/internal/ui/mounts", "", ""), 200, `"data":{"auth":{},"secret":{}}`)
	})
}

func TestADenialOfAnAuthMethodInANamespaceCoversThePathsForSecretsEngines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithAuthMethods(t)
		for _, team := range []string{"shop", "billing"} {
			want(t, team, r.root("POST", "sys/namespaces/"+team, ""), 200)
			want(t, team, r.root("POST", team+"/sys/auth/apps", `{"type":"approle"}`), 204)
		}
		token := r.policyToken("tuner", `path "+/sys/mounts/*" { capabilities = ["read", "update", "sudo"] }
			path "shop/sys/auth/*" { capabilities = ["deny"] }`)

		for _, path := range []string{"sys/mounts/auth/apps/tune", "sys/mounts/auth/apps"} {
			want(t, "the denied "+path, r.call("GET", "shop/"+path, token, ""), 403)
			want(t, "the denied "+path+" by header", r.call("GET", path, token, "", inNamespace("shop")), 403)
			want(t, "its neighbour's "+path, r.call("GET", "billing/"+path, token, ""), 200)
		}
	})
}

// Terraform reads auth methods like this, and the list shows the token the same anyway.
func TestATokenThatListsAuthMethodsReadsOneDespiteADenial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithAuthMethods(t, "apps")
		token := r.policyToken("reader", `path "sys/mounts/*" { capabilities = ["read"] }
			path "sys/auth" { capabilities = ["read"] }
			path "sys/auth/*" { capabilities = ["deny"] }`)

		want(t, "the read", r.call("GET", "sys/mounts/auth/apps", token, ""), 200)
	})
}

func TestAnAppRoleHasOneNameInEverySpelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithAuthMethods(t, "apps")
		want(t, "the role", r.root("POST", "auth/apps/role/Jenkins", `{"token_ttl":"1h"}`), 204)

		lower, capital := r.root("GET", "auth/apps/role/jenkins/role-id", ""), r.root("GET", "auth/apps/role/JENKINS/role-id", "")
		want(t, "its ID", capital, 200)
		if lower.data()["role_id"] != capital.data()["role_id"] {
			t.Errorf("got two roles: %s and %s", lower.text, capital.text)
		}

		token := r.policyToken("others", `path "auth/apps/*" { capabilities = ["update"] }
			path "auth/apps/role/jenkins/*" { capabilities = ["deny"] }`)
		want(t, "past a denial", r.call("POST", "auth/apps/role/Jenkins/secret-id", token, ""), 403)

		// The path of a rule stays literal, so one with a capital matches nothing.
		rule := `path "auth/apps/role/Jenkins/secret*" { capabilities = ["update"] }`
		wantAdvice(t, "a grant", r.root("PUT", "sys/policies/acl/capital", policyBody(rule)), "write the name in lower case")
	})
}
