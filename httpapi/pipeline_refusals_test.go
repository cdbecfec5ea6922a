package httpapi_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestACASInTheQueryIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/kv-v2")
		want(t, "the first version", r.root("POST", "kv-v2/data/a", `{"data":{"key":"kept"}}`), 200)

		for _, query := range []string{"?cas=0", "?cas=7"} {
			says(t, query, r.root("POST", "kv-v2/data/a"+query, `{"data":{"key":"lost"}}`), 400, "cas")
		}
		says(t, "the secret", r.root("GET", "kv-v2/data/a", ""), 200, "kept")
	})
}

func TestAMisnamedBlankPolicyGivesNoRootToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, body := range []string{`{"policy":""}`, `{"token_policies":"","ttl":"1h"}`, `{"policies":"[]","ttl":"1h"}`} {
			says(t, body, r.root("POST", "auth/token/create", body), 400, "a policy name is blank")
		}
	})
}

func TestALeaseIDWithADamagedNamespaceIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		defer r.Lead()()

		shop, root := leases["shop"], leases[""]
		for what, text := range map[string]string{
			"cut short": shop[:len(shop)-1], "with a full stop": shop + ".", "of the root, with a full stop": root + ".",
		} {
			want(t, what, r.root("PUT", "sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q,"sync":true}`, text)), 400, "invalid lease ID")
		}
	})
}

func TestAParameterThatContradictsThePathIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/userpass", "mounts/lease")
		want(t, "the user", r.root("POST", "auth/userpass/users/ann", `{"password":"secret"}`), 204)
		kept := r.root("POST", "lease/others", `{"ttl":"1h"}`).str("lease_id")

		want(t, "the same name", r.root("POST", "auth/userpass/users/ann", `{"username":"ann"}`), 204)
		want(t, "another name", r.root("POST", "auth/userpass/users/ann", `{"username":"bob","token_policies":"admin"}`), 400)
		if got := r.root("GET", "auth/userpass/users/ann", ""); strings.Contains(got.text, "admin") {
			t.Error("ann has got the policy that was meant for bob")
		}

		want(t, "a narrower prefix", r.root("PUT", "sys/leases/revoke-prefix/lease", `{"path_prefix":"lease/mine"}`), 400)
		if !r.isActive("", kept) {
			t.Error("a lease outside of path_prefix has ended")
		}
	})
}

func TestABlankTurnsNoSafeguardOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/kv-v2")
		want(t, "the namespace", r.root("POST", "sys/namespaces/shop", ""), 200)

		for _, c := range []struct{ path, stored, blank, kept string }{
			{"sys/quotas/lease-count/a", `{"path":"shop/","max_leases":5}`, `{"max_leases":5,"inheritable":""}`, `"inheritable":true`},
			{"kv-v2/config", `{"cas_required":true}`, `{"cas_required":""}`, `"cas_required":true`},
			{"kv-v2/metadata/a", `{"max_versions":100}`, `{"max_versions":""}`, `"max_versions":100`},
		} {
			want(t, c.path, r.root("POST", c.path, c.stored), 204)
			r.root("POST", c.path, c.blank)
			says(t, c.path+" after "+c.blank, r.root("GET", c.path, ""), 200, c.kept)
		}
	})
}

// The command line sends each value as a text.
func TestAListMayBeItsJSONAsAText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "auth/userpass").wantExchanges(t,
			exchange{"POST", "auth/userpass/users/ann", `{"password":"secret","token_policies":"[\"a\", \"b\"]"}`, 204, ""},
			exchange{"GET", "auth/userpass/users/ann", "", 200, `"token_policies":["a","b"]`},
			exchange{"POST", "auth/userpass/users/ann", `{"token_policies":"[]"}`, 204, ""},
			exchange{"GET", "auth/userpass/users/ann", "", 200, `"token_policies":[]`})
	})
}

func TestADenyWithAStrayEndIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/database", "mounts/kv", "auth/userpass")
		want(t, "the namespace", r.root("POST", "sys/namespaces/shop", ""), 200)
		write := func(denied string) reply { return r.root("PUT", "sys/policies/acl/p", policyBody(denyOf(denied))) }

		for _, dead := range []string{
			"sys/mounts/kv/", "sys/auth/userpass/", "database/creds/admin/", "database/roles/reader ", "auth/userpass/users/ann/",
			"sys/namespaces/shop/", "shop/sys/mounts/kv/", "sys/leases/revoke-prefix/database/", "auth/token/create/a/", "database/cred/a",
		} {
			says(t, dead, write(dead), 400, "denies nothing")
		}
		for _, list := range []string{
			"sys/policies/acl/", "database/roles/", "auth/userpass/users/", "kv/shop/", "sys/namespaces/", "database/library/a",
		} {
			want(t, list, write(list), 204)
		}
	})
}

func TestADenyForAWildcardCertificateIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const path = "teams/data/certs/*.example.com"
		r := newRigWithSecrets(t)
		want(t, "the secret", r.root("POST", path, `{"data":{"key":"a"}}`), 200)

		text := `path "teams/*" { policy = "read" }` + "\n" + denyOf(path)
		want(t, "the policy", r.root("PUT", "sys/policies/acl/p", policyBody(text)), 200)
		want(t, "a read", r.call("GET", path, r.policyToken("p", text), ""), 403)

		says(t, "a suffix", r.root("PUT", "sys/policies/acl/p", policyBody(denyOf("teams/data/certs/*.pem"))), 400, "denies nothing")
	})
}

func TestACallWhoseBodyIsUnreadableIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := crowdedRig(t)
		token, _ := r.newTokenOf("")
		want(t, "a team's limit", r.root("POST", "sys/quotas/rate-limit/shop", `{"path":"shop/","rate":100}`), 204)
		want(t, "everybody's", r.root("POST", "sys/quotas/rate-limit/all", `{"rate":2,"interval":"1h"}`), 204)

		for _, status := range []int{400, 400, 429} {
			want(t, "a renewal", r.call("PUT", "sys/leases/renew", token, "{x"), status)
		}
	})
}

func TestAFollowerPassesOnThatBlanksWereTyped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, follower := lockRig(t)
		defer r.Lead()()

		const path, body = "auth/token/roles/new", `{"allowed_policies":""}`
		typed := func(req *http.Request) { req.Header.Set(client.TypedBlanksHeader, "true") }
		says(t, "typed", ask(t, follower, "POST", path, lessortest.RootToken, body, typed), 400, "allowed_policies is blank")
		want(t, "from a library", ask(t, follower, "POST", path, lessortest.RootToken, body), 204)
	})
}

func TestAFolderIsNotDeletedAsTheSecretOfItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/kv", "mounts/kv-v2")
		for secret, folder := range map[string]string{"kv/app": "kv/app/", "kv-v2/data/app": "kv-v2/metadata/app/"} {
			r.root("POST", secret, `{"data":{"key":"kept"}}`)
			r.root("DELETE", folder, "")
			says(t, folder, r.root("GET", secret, ""), 200, "kept")
		}
	})
}

func TestKubernetesNamesThatAreSeparatedBySpacesAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const body = `{"bound_service_account_names":"app","bound_service_account_namespaces":"prod staging"}`
		says(t, "the role", newRigWithMounts(t, "auth/kubernetes").root("POST", "auth/kubernetes/role/app", body), 400, "commas")
	})
}

func TestATypedBlankPassesOnlyForATextThatRestrictsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const path, role = "auth/jwt/role/ci", `"role_type":"jwt","user_claim":"sub","bound_claims":{"owner":"acme"},"token_ttl":"10m"`
		r, typed := newRigWithMounts(t, "auth/jwt", "auth/approle"), header(client.TypedBlanksHeader, "true")

		spellings := map[string]string{"bound_subject": "JSON", "token_policies": "token_policies=[]", "num_uses": "num_uses=0"}
		for name, spelling := range spellings {
			says(t, name, r.root("POST", path, `{`+role+`,"`+name+`":""}`, typed), 400, spelling)
		}
		want(t, "a harmless text", r.root("POST", path, `{`+role+`,"token_type":""}`, typed), 204)
		want(t, "the blanks of guides", r.root("POST", "auth/approle/role/a", `{"period":"","secret_id_ttl":""}`, typed), 204)
	})
}

// A shell turns ["admin","ops"] without outer quotes into the first of these.
func TestPoliciesInOneTextAreSeparatedByCommas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		write := func(list string) reply {
			return r.root("POST", "auth/token/roles/a", `{"allowed_policies_glob":"*","disallowed_policies":`+strconv.Quote(list)+`}`)
		}

		for _, list := range []string{`[admin,ops]`, `["admin",""]`, `['admin','ops']`, `admin ops`} {
			want(t, list, write(list), 400)
		}
		for _, list := range []string{`admin, ops`, `["admin","a name with spaces"]`} {
			want(t, list, write(list), 204)
		}
	})
}

func TestAHostWhosePrefixHasLostADigitIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "auth/approle").wantExchanges(t,
			exchange{"POST", "auth/approle/role/a", `{"secret_id_bound_cidrs":"10.0.0.5/2"}`, 400, "covers all of 0.0.0.0/2"},
			exchange{"POST", "auth/approle/role/a", `{"token_bound_cidrs":"10.0.0.5/3"}`, 400, "covers all of 0.0.0.0/3"},
			exchange{"POST", "auth/approle/role/a", `{"token_bound_cidrs":"10.0.0.5/24,0.0.0.0/0,fc00::/7"}`, 204, ""})
	})
}

// The command line makes a list of a key that is repeated.
func TestATypedListOfBlanksIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, typed := newRigWithMounts(t, "auth/approle"), header(client.TypedBlanksHeader, "true")
		for _, list := range []string{`["",""]`, `","`} {
			says(t, list, r.root("POST", "auth/approle/role/a", `{"secret_id_bound_cidrs":`+list+`}`, typed), 400, "is blank")
		}
	})
}

func TestATypedBlankPeriodGivesNoTokenThatNeverExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := newRig(t).root("POST", "auth/token/create", `{"period":""}`, header(client.TypedBlanksHeader, "true"))
		says(t, "the token", got, 400, "period is blank")
	})
}

// A file or a here-document may begin with white space.
func TestAJSONListInATextMayBeIndented(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRig(t).wantExchanges(t,
			exchange{"POST", "auth/token/roles/a", `{"allowed_policies_glob":"*","disallowed_policies":"  [\"admin\",\"ops\"]"}`, 204, ""},
			exchange{"POST", "auth/token/create/a", `{"policies":["admin"]}`, 400, "admin"})
	})
}

func TestATypedBlankDoesNotMoveAQuotaToTheWholeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const path, body = "sys/quotas/rate-limit/q", `{"path":"","rate":400}`
		r := newRig(t)
		says(t, "typed", r.root("POST", path, body, header(client.TypedBlanksHeader, "true")), 400, "path is blank")
		want(t, "from Terraform", r.root("POST", path, body), 204)
	})
}

func TestAMisspeltHeaderOfTheNamespaceIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, follower := lockRig(t)
		defer r.Lead()()

		write := func(name string) reply {
			return ask(t, follower, "POST", "sys/policy/p", lessortest.RootToken, `{"policy":"# none"}`, header(name, "shop"))
		}
		for _, name := range []string{"X-Vault-Namspace", "x-vault-ns", "Vault-Namespace", "X-Bao-Namespace"} {
			says(t, name, write(name), 400, "X-Vault-Namespace")
		}
		want(t, "the policy", r.root("GET", "sys/policy/p", ""), 404)
		want(t, "a proxy's header", write("X-Namespace"), 204)
	})
}

func TestAnAccessorIsNotRevokedAsAToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		token, accessor := r.newTokenOf("")

		says(t, "the accessor", r.root("POST", "auth/token/revoke", `{"token":"`+accessor+`"}`), 400, "this is an accessor")
		want(t, "its token", r.root("POST", "auth/token/revoke", `{"token":"`+token+`"}`), 204)
	})
}

func TestATypedBlankKeepsAStoredPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/approle")
		want(t, "the role", r.root("POST", "auth/approle/role/a", `{"token_period":"1h"}`), 204)
		want(t, "the blank", r.root("POST", "auth/approle/role/a", `{"token_period":""}`, header(client.TypedBlanksHeader, "true")), 400)
	})
}

func TestACommaInAnItemOfDisallowedPoliciesIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const body = `{"allowed_policies_glob":["*"],"disallowed_policies":["admin,ops"]}`
		want(t, "the role", newRig(t).root("POST", "auth/token/roles/a", body), 400)
	})
}
