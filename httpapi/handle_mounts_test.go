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
