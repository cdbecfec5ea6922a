package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/lessor/tokens"
)

func TestGoldenTokenRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTranscript(t)

		s.say("there are none", "LIST", "auth/token/roles", "")
		s.say("read one that is not there", "GET", "auth/token/roles/ci", "")

		s.say("make one", "POST", "auth/token/roles/ci",
			`{"allowed_policies":"dev,ops","disallowed_policies":["root"],"allowed_policies_glob":["dev-*"],`+
				`"orphan":true,"path_suffix":"v1","token_period":"30m","token_num_uses":5,"token_bound_cidrs":["192.0.2.0/24","10.0.0.0/8"],"token_type":"service"}`)
		s.say("read it", "GET", "auth/token/roles/ci", "")

		s.say("change some of it", "PUT", "auth/token/roles/ci",
			`{"renewable":false,"token_num_uses":0,"token_no_default_policy":true,"token_explicit_max_ttl":7200}`)
		s.say("the rest stays", "GET", "auth/token/roles/ci", "")

		s.say("one of few words", "POST", "auth/token/roles/plain", `{}`)
		s.say("read it", "GET", "auth/token/roles/plain", "")

		s.say("old names", "POST", "auth/token/roles/old", `{"period":60,"explicit_max_ttl":"1h","bound_cidrs":"10.0.0.0/8"}`)
		s.say("are shown again", "GET", "auth/token/roles/old", "")
		s.say("old and new names", "POST",
			"auth/token/roles/old", `{"period":60,"token_period":120}`)
		s.say("the new one counts", "GET", "auth/token/roles/old", "")

		s.say("list", "LIST", "auth/token/roles", "")
		s.say("list as the Go client does", "GET", "auth/token/roles?list=true", "")
		s.say("a page", "GET", "auth/token/roles?list=true&limit=1&after=ci", "")

		s.say("make a token", "POST", "auth/token/create/ci", `{"policies":["dev"]}`)
		s.say("with all that is allowed", "POST", "auth/token/create/ci", `{"ttl":"10m","period":"1h","explicit_max_ttl":"3h"}`)
		s.say("with what is not allowed", "POST", "auth/token/create/ci", `{"policies":["admin"]}`)
		s.say("by a role that is not there", "POST", "auth/token/create/none", "")

		s.say("batch tokens", "POST", "auth/token/roles/batch", `{"token_type":"batch"}`)
		s.say("aliases of entities", "POST", "auth/token/roles/alias", `{"allowed_entity_aliases":["ann"]}`)
		s.say("no network", "POST", "auth/token/roles/net", `{"token_bound_cidrs":["10.0.0.0/99"]}`)
		s.say("a suffix that cannot be", "POST", "auth/token/roles/suffix", `{"path_suffix":"a b"}`)
		s.say("no name", "POST", "auth/token/roles/a/b", `{}`)
		s.say("the wrong verb", "GET", "auth/token/create/ci", "")

		s.say("delete", "DELETE", "auth/token/roles/ci", "")
		s.say("delete what is not there", "DELETE", "auth/token/roles/ci", "")
		s.say("it is gone", "GET", "auth/token/roles/ci", "")
	})
}

// TestTokensByRole checks that the caller does not need the policies that a role grants, and that the tokens' leases are
// below the role's path.
func TestTokensByRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Lead()
		want(t, "policy", r.root("PUT", "sys/policies/acl/dev", policyBody(`path "sys/mounts" { capabilities = ["read"] }`)), 204)
		want(t, "role", r.root("POST", "auth/token/roles/ci",
			`{"allowed_policies":["dev"],"orphan":true,"path_suffix":"v1","token_bound_cidrs":["192.0.2.0/24"]}`), 204)
		caller := r.policyToken("caller", `path "auth/token/create/ci" { capabilities = ["update"] }`)

		want(t, "without the role", r.call("POST", "auth/token/create", caller, `{"policies":["dev"]}`), 403)
		want(t, "by another role", r.call("POST", "auth/token/create/other", caller, `{"policies":["dev"]}`), 403)

		made := r.call("POST", "auth/token/create/ci", caller, "")
		want(t, "by the role", made, 200)
		auth, _ := made.body["auth"].(map[string]any)
		token := auth["client_token"].(string)
		tok := r.Token(token)
		if !slices.Equal(tok.Policies, []string{"default", "dev"}) {
			t.Errorf("policies = %v, want default and dev", tok.Policies)
		}
		if tok.Role != "ci" {
			t.Errorf("role = %q, want ci", tok.Role)
		}
		if !tok.Orphan() {
			t.Errorf("got the token %+v, want an orphan", tok)
		}
		if auth["orphan"] != true {
			t.Errorf("got %s, want it to tell of an orphan", made.text)
		}

		want(t, "it is used", r.call("GET", "sys/mounts", token, "", from("192.0.2.9:1")), 200)
		want(t, "from another network", r.call("GET", "sys/mounts", token, "", from("198.51.100.9:1")), 403)
		look := r.call("GET", "auth/token/lookup-self", token, "", from("192.0.2.9:1"))
		if look.data()["role"] != "ci" {
			t.Errorf("lookup-self: got %s, want the role ci", look.text)
		}
		if look.data()["path"] != "auth/token/create/ci/v1" {
			t.Errorf("lookup-self: got %s, want the role's path with its suffix", look.text)
		}

		// An orphan created with a role outlives its creator, and is revoked with the role's prefix.
		want(t, "the caller ends", r.root("POST", "auth/token/revoke", `{"token":"`+caller+`"}`), 204)
		want(t, "its token lives", r.call("GET", "sys/mounts", token, "", from("192.0.2.9:1")), 200)

		want(t, "another suffix", r.root("PUT", "sys/leases/revoke-prefix/auth/token/create/ci/v2", ""), 202)
		want(t, "is not meant", r.call("GET", "sys/mounts", token, "", from("192.0.2.9:1")), 200)
		want(t, "the prefix", r.root("PUT", "sys/leases/revoke-prefix/auth/token/create/ci/v1", ""), 202)
		want(t, "ends it", r.call("GET", "sys/mounts", token, "", from("192.0.2.9:1")), 403)
	})
}

// TestT5_RolesAreNoWayToRoot checks that neither the name of a role nor its settings give a caller more permissions.
func TestT5_RolesAreNoWayToRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Lead()
		const name = "create-orphan" // the end of a path that creates orphans
		want(t, "role", r.root("POST", "auth/token/roles/"+name, `{"allowed_policies":["root"]}`), 204)
		want(t, "role", r.root("POST", "auth/token/roles/any", `{"allowed_policies_glob":"*","disallowed_policies":["x"]}`), 204)
		caller := r.policyToken("caller", `path "auth/token/create/*" { capabilities = ["update"] }`)
		sudo := r.policyToken("sudoer", `path "auth/token/create/*" { capabilities = ["update", "sudo"] }`)

		for _, token := range []string{caller, sudo} {
			for path, body := range map[string]string{name: "", "any": `{"policies":["root"]}`} {
				got := r.call("POST", "auth/token/create/"+path, token, body)
				want(t, path, got, 400, "root tokens may not be created without parent token being root")
			}
		}

		got := r.call("POST", "auth/token/create/any", caller, `{"policies":["default"],"no_parent":true}`)
		want(t, "an orphan by a role that makes none", got, 400)

		for _, body := range []string{`{"id":"mine"}`, `{"period":"1h"}`} {
			want(t, body, r.call("POST", "auth/token/create/any", caller, body), 400)
			want(t, body+" with sudo", r.call("POST", "auth/token/create/any", sudo, body), 200)
		}

		// Rules about parameters also apply to roles.
		checked := r.policyToken("checked",
			`path "auth/token/roles/*" { capabilities = ["update"] denied_parameters = { "allowed_policies" = ["admin*"] } }`)
		want(t, "allowed", r.call("POST", "auth/token/roles/x", checked, `{"allowed_policies":["dev"]}`), 204)
		want(t, "denied", r.call("POST", "auth/token/roles/x", checked, `{"allowed_policies":["dev","admin-1"]}`), 403)
	})
}

// TestTokenRolesOfTenants checks that a tenant sees and changes only its own roles, and that the tokens belong to its
// namespace.
func TestTokenRolesOfTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tenants := tenancy(t)
		r.Lead()

		for path, n := range tenants {
			in := inNamespace(path)
			want(t, "write in "+path,
				r.call("POST", "auth/token/roles/of-all", n.admin, fmt.Sprintf(`{"allowed_policies":[%q]}`, n.policy), in), 204)
			want(t, "write in "+path, r.call("POST", "auth/token/roles/of-"+n.policy, n.admin, `{}`, in), 204)
		}

		for path, n := range tenants {
			in := inNamespace(path)
			got := r.call("LIST", "auth/token/roles", n.admin, "", in)
			if want := fmt.Sprintf(`"keys":["of-all","of-%s"]`, n.policy); !strings.Contains(got.text, want) {
				t.Errorf("in %q: got %s, want %s", path, got.text, want)
			}

			made := r.call("POST", "auth/token/create/of-all", n.admin, `{"no_default_policy":true}`, in)
			want(t, "create in "+path, made, 200)
			auth, _ := made.body["auth"].(map[string]any)
			tok := r.Token(auth["client_token"].(string))
			if tok.Namespace != n.id {
				t.Errorf("in %q: the token's namespace = %q, want %q", path, tok.Namespace, n.id)
			}
			if !slices.Equal(tok.Policies, []string{n.policy}) {
				t.Errorf("in %q: the token's policies = %v, want only %s", path, tok.Policies, n.policy)
			}

			for other, o := range tenants {
				if other == path {
					continue
				}
				for _, verb := range []string{"GET", "DELETE"} {
					got := r.call(verb, "auth/token/roles/of-"+o.policy, n.admin, "", in)
					if got.status != map[string]int{"GET": 404, "DELETE": 204}[verb] {
						t.Errorf("%s in %q of a role of %q: got %d %s", verb, path, other, got.status, got.text)
					}
				}
				want(t, "create", r.call("POST", "auth/token/create/of-"+o.policy, n.admin, "", in), 400, "unknown role of-"+o.policy)
			}
		}

		for path, n := range tenants {
			want(t, "its own in "+path, r.call("GET", "auth/token/roles/of-"+n.policy, n.admin, "", inNamespace(path)), 200)
		}

		// The administrator of a parent namespace needs sudo in the child, and becomes the parent of the tokens created there.
		admin := r.NewToken(r.Root(), tokens.Request{Policies: []string{"above"}, NoDefaultPolicy: true, TTL: time.Hour})
		for caps, status := range map[string]int{`"update"`: 400, `"update", "sudo"`: 200} {
			r.policyToken("above", `path "a/auth/token/create/of-all" { capabilities = [`+caps+`] }`)
			got := r.call("POST", "auth/token/create/of-all", admin.Bearer, "", inNamespace("a"))
			want(t, "from above with "+caps, got, status)
			if status == 400 {
				want(t, "from above", got, 400, "root or sudo privileges required to directly generate a token in a child namespace")
				continue
			}

			auth, _ := got.body["auth"].(map[string]any)
			tok := r.Token(auth["client_token"].(string))
			if tok.Parent != admin.Token.Hash {
				t.Errorf("from above: parent = %q, want the caller, %q", tok.Parent, admin.Token.Hash)
			}
			if tok.Namespace != tenants["a/"].id {
				t.Errorf("from above: namespace = %q, want that of a/, %q", tok.Namespace, tenants["a/"].id)
			}
			if !slices.Equal(tok.Policies, []string{"default", tenants["a/"].policy}) {
				t.Errorf("from above: policies = %v, want default and the role's", tok.Policies)
			}
		}
	})
}

func TestNoSlipYieldsARootTokenThatNeverExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "a role without lists", r.root("POST", "auth/token/roles/plain", `{"orphan":true}`), 204)
		want(t, "a role with a blank name", r.root("POST", "auth/token/roles/blank", `{"allowed_policies":[""]}`), 400)

		for _, c := range []struct {
			path, body string
			status     int
		}{
			{"create", `{"policies":[""]}`, 400},
			{"create", `{"policies":["app"," "],"ttl":"1h"}`, 400},
			{"create-orphan", `{"policies":""}`, 400},
			{"create", `{"policies":[]}`, 400},
			{"create/plain", `{}`, 400},

			// These inherit on purpose, as Terraform does, or ask for root.
			{"create", `{}`, 200},
			{"create", `{"policies":null}`, 200},
			{"create", `{"policies":[],"ttl":"20m"}`, 200},
			{"create/plain", `{"ttl":"20m"}`, 200},
			{"create/plain", `{"policies":["root"]}`, 200},
		} {
			want(t, c.path+" "+c.body, r.root("POST", "auth/token/"+c.path, c.body), c.status)
		}
	})
}
