package httpapi_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/accessapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func denyOf(path string) string { return `path "` + path + `" { capabilities = ["deny"] }` + "\n" }

// newRigWithSecrets has versioned secrets at teams/, in the root namespace and in shop.
func newRigWithSecrets(t *testing.T) *rig {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New(), kv.New()}})
	want(t, "the auth method", r.root("POST", "sys/auth/apps", `{"type":"approle"}`), 204)
	want(t, "the namespace", r.root("POST", "sys/namespaces/shop", ""), 200)
	for _, ns := range []string{"", "shop/"} {
		want(t, "the mount", r.root("POST", ns+"sys/mounts/teams", `{"type":"kv-v2"}`), 204)
	}
	return r
}

func TestADenyThatAnotherPolicyCoversDenies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithSecrets(t)
		want(t, "the grant", r.root("PUT", "sys/policies/acl/reader", policyBody(`path "shop/teams/*" { policy = "read" }`)), 204)
		want(t, "the deny", r.root("PUT", "sys/policies/acl/limits", policyBody(denyOf("shop/teams/+/+/private/*"))), 204)
		created := r.root("POST", "auth/token/create", `{"policies":["reader","limits"],"ttl":"1h"}`)
		token := created.body["auth"].(map[string]any)["client_token"].(string)

		want(t, "beside the deny", r.call("GET", "teams/data/a/public", token, "", inNamespace("shop")), 404)
		want(t, "a read by header", r.call("GET", "teams/data/a/private/key", token, "", inNamespace("shop")), 403)
		want(t, "a list by path", r.call("LIST", "shop/teams/metadata/a/private", token, ""), 403)
		says(t, "the capabilities", r.call("POST", "sys/capabilities-self", token, `{"path":"shop/teams/data/a/private/key"}`), 200,
			`"capabilities":["deny"]`)
	})
}

func TestADenyThatCannotMatchIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithSecrets(t)

		for dead, right := range map[string]string{
			"teams/data/*/private":     "teams/data/+/private",
			"teams/private/*":          "teams/data/private/*",
			"shop/teams/private/*":     "shop/teams/data/private/*",
			"auth/apps/role/Jenkins/+": "auth/apps/role/jenkins/+",
		} {
			for _, path := range []string{"sys/policies/acl/dead", "sys/policy/dead"} {
				says(t, dead, r.root("PUT", path, policyBody(denyOf(dead))), 400, "denies nothing", right)
			}
			want(t, "the refused policy", r.root("GET", "sys/policies/acl/dead", ""), 404)

			if got := r.root("PUT", "sys/policies/acl/both", policyBody(denyOf(dead)+denyOf(right))); got.status >= 300 {
				t.Errorf("%s beside %s: got %d %s, want it stored", dead, right, got.status, got.text)
			}
		}

		wantAdvice(t, "a mount that does not exist yet", r.root("PUT", "sys/policies/acl/later", policyBody(denyOf("later/private/*"))), "")
	})
}

func TestARefusalOfAPolicyRevealsNoMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithSecrets(t)
		token := r.policyToken("author", `path "sys/policies/acl/*" { policy = "write" } path "sys/mounts" { policy = "read" }`)

		hidden := denyOf("shop/teams/private/*") + denyOf("auth/apps/role/Jenkins")
		want(t, "mounts that it may not list", r.call("PUT", "sys/policies/acl/p", token, policyBody(hidden)), 204)
		says(t, "one that it lists", r.call("PUT", "sys/policies/acl/p", token, policyBody(hidden+denyOf("teams/x"))), 400, "teams/data/x")
	})
}

func TestStoredPoliciesThatWouldBeRefusedAreDefects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithSecrets(t)
		token := r.policyToken("star", `path "teams/*" { policy = "read" }`+denyOf("teams/data/*/private"))
		want(t, "before its mount", r.root("PUT", "shop/sys/policies/acl/early", policyBody(denyOf("later/private"))), 204)
		want(t, "its mount", r.root("POST", "shop/sys/mounts/later", `{"type":"kv-v2"}`), 204)

		var got []string
		for _, defect := range accessapi.PolicyDefects(t.Context(), r.State, r.Router) {
			got = append(got, defect.Path)
		}
		if want := []string{"sys/policies/acl/star", "shop/sys/policies/acl/early"}; !slices.Equal(got, want) {
			t.Errorf("got the defects %q, want %q", got, want)
		}

		want(t, "its grant", r.call("GET", "teams/data/a", token, ""), 404)
		want(t, "a read of it", r.root("GET", "sys/policies/acl/star", ""), 200)
		want(t, "its deletion", r.root("DELETE", "sys/policies/acl/star", ""), 204)
	})
}

func TestCheckWriteRefusesAFlawedPolicy(t *testing.T) {
	const longerValues = `path "creds/{{identity.entity.aliases.people.name}}-*" { policy = "read" }`
	for text, refused := range map[string]bool{denyOf("a/*/b"): true, longerValues: true, denyOf("a/+/b"): false} {
		for path, field := range map[string]string{"sys/policies/acl/p": "policy", "sys/policy/p": "rules"} {
			if err := httpapi.CheckWrite("", path, map[string]any{field: text}); (err != nil) != refused {
				t.Errorf("%s at %s: got %v, want it refused: %v", text, path, err, refused)
			}
		}
	}
}

func TestTheRootPolicyHasEmptyRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		says(t, "root", newRig(t).root("GET", "sys/policy/root", ""), 200, `"rules":""`)
	})
}
