//go:build integration

package conformance

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestClientsForms makes calls that published scripts and Terraform make, with the unmodified clients and each through another
// node.
func TestClientsForms(t *testing.T) {
	semantic := regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+$`)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		for node := 1; node <= 3; node++ {
			for what, ask := range map[string]func() (map[string]any, error){
				"seal-status": at(node).SealStatus, "health": at(node).Health,
			} {
				if v := fmt.Sprint(must[map[string]any](t)(ask())["version"]); !semantic.MatchString(v) {
					t.Errorf("%s: version %q, want a semantic one: Terraform's provider panics on any other", what, v)
				}
			}
			_, err := at(node).LookupAccessor("none")
			refused(t, at(node), err, 400)
			_, err = at(node).RenewAccessor("none", 0)
			refused(t, at(node), err, 400)
			_, err = at(node).CapabilitiesAccessor("none", "a")
			refused(t, at(node), err, 400)
			_, err = at(node).Capabilities("none", "a")
			refused(t, at(node), err, 400)
		}

		name := "my " + unique("policy") + " [x]"
		ok(t, at(0).PutPolicy(name, `path "a" { capabilities = ["read"] }`))
		if text := must[string](t)(at(1).GetPolicy(name)); !strings.Contains(text, "read") {
			t.Errorf("policy %q: got %q", name, text)
		}
		ok(t, at(2).DeletePolicy(name))
		ok(t, at(0).DeletePolicy(name))

		path := unique("forms")
		ok(t, at(0).Mount(path, "kv-v1", "1h", "2h"))
		ok(t, at(1).KVPut(path, "a/b", map[string]any{"x": "y"}))
		if got := must[map[string]any](t)(at(2).KVGet(path, "a/b")); got["x"] != "y" {
			t.Errorf("read %v from a mount of type kv-v1", got)
		}
		ok(t, at(0).Unmount(path))

		parent := must[*secret](t)(at(0).CreateToken(tokenRequest{Policies: []string{"root"}, TTL: "1h"})).Auth.ClientToken
		child := newTokenBy(t, parent, map[string]any{"policies": []string{"default"}, "ttl": "1h"}).text("auth.client_token")
		ok(t, at(1).RevokeOrphan(parent))
		if found := must[*secret](t)(at(2).LookupToken(child)); found.Data["orphan"] != true {
			t.Errorf("right after revoke-orphan its child is %v", found.Data)
		}
		ok(t, at(0).RevokeTree(child))
	})
}

// TestFormsThroughEachNode makes calls for which the Go clients have no methods, as curl and scripts send them.
func TestFormsThroughEachNode(t *testing.T) {
	for node := 1; node <= 3; node++ {
		t.Run(fmt.Sprint("node ", node), func(t *testing.T) {
			ask := func(method, path, token string, body any, header map[string]string) *reply {
				t.Helper()
				return send(t, request{node: node, method: method, path: "/v1/" + path, token: token, body: body, header: header})
			}
			endedLeaseForms(t, ask)
			namespaceForms(t, ask)
			oldParameterNames(t, ask)
			byteOrderMarks(t, ask)
		})
	}
}

type asker = func(method, path, token string, body any, header map[string]string) *reply

// endedLeaseForms: the owner of an ended lease gets the error "lease not found", which makes clients fetch a new secret.
func endedLeaseForms(t *testing.T, ask asker) {
	t.Helper()
	path := mount(t, "lease", nil)
	rules := policy(t, `path "`+path+`/*" { capabilities = ["update"] }`)
	token := newToken(t, map[string]any{"policies": []string{rules, "default"}, "ttl": "500ms"})
	token.wantGet("auth.lease_duration", 1)
	token = newToken(t, map[string]any{"policies": []string{rules, "default"}, "ttl": 3600.0})
	mine := token.text("auth.client_token")
	id := ask("POST", path+"/a", mine, nil, nil).want(200).text("lease_id")
	foreign := issue(t, path+"/a", nil)
	ask("PUT", "sys/leases/renew", mine, map[string]any{"lease_id": id}, nil).want(200)
	ask("PUT", "sys/leases/revoke-prefix/"+path+"/a", "", map[string]any{"sync": true}, nil).want(204)
	for _, id := range []string{id, foreign, path + "/none/0123456789abcdefghijABCD"} {
		ask("PUT", "sys/leases/renew", mine, map[string]any{"lease_id": id}, nil).wantError(400, "lease not found")
		ask("PUT", "sys/leases/lookup", mine, map[string]any{"lease_id": id}, nil).wantError(400, "invalid lease")
	}
	ask("GET", "auth/token/lookup", "", nil, nil).want(200).wantGet("data.policies", []any{"root"})
	ask("POST", "auth/token/renew/"+mine, "", nil, nil).want(200).wantGet("auth.client_token", mine)
}

// namespaceForms patches a namespace, lists all levels of namespaces, and uses a namespace's token for its own paths without
// naming the namespace.
func namespaceForms(t *testing.T, ask asker) {
	t.Helper()
	name := unique("forms")
	ask("POST", "sys/namespaces/"+name, "", map[string]any{"custom_metadata": map[string]any{"a": "b"}},
		map[string]string{"X-Vault-Namespace": "root"}).want(200)
	merge := map[string]string{"Content-Type": "application/merge-patch+json"}
	ask("PATCH", "sys/namespaces/"+name, "", map[string]any{"custom_metadata": map[string]any{"c": "d"}}, merge).want(200).
		wantGet("data.custom_metadata.a", "b").wantGet("data.custom_metadata.c", "d")
	if list := ask("GET", "sys/namespaces?scan=true", "", nil, nil).want(200); !strings.Contains(list.body, `"`+name+`/"`) {
		t.Errorf("the scan shows %s, want %s/ in it", list.body, name)
	}
	token := ask("POST", name+"/auth/token/create", "", map[string]any{"policies": []string{"default"}}, nil).want(200).
		text("auth.client_token")
	ask("GET", "auth/token/lookup-self", token, nil, nil).want(200)
	ask("POST", "auth/token/renew-self", token, nil, nil).want(200)
	ask("POST", "auth/token/revoke-self", token, nil, nil).want(204)
	ask("DELETE", "sys/namespaces/"+name, "", nil, nil).want(202)
}

// oldParameterNames: the old names of address restrictions still work, and an unknown name gets a warning.
func oldParameterNames(t *testing.T, ask asker) {
	t.Helper()
	path := unique("forms")
	ask("POST", "sys/auth/"+path, "", map[string]any{"type": "approle"}, nil).want(204)
	defer ask("DELETE", "sys/auth/"+path, "", nil, nil)

	ask("POST", "auth/"+path+"/role/ci", "", map[string]any{"bound_cidr_list": "10.1.2.3/32"}, nil).want(204)
	ask("GET", "auth/"+path+"/role/ci", "", nil, nil).want(200).wantGet("data.secret_id_bound_cidrs", []any{"10.1.2.3/32"})
	ask("GET", "auth/"+path+"/role/ci/local-secret-ids", "", nil, nil).want(200).wantGet("data.local_secret_ids", false)

	list := "auth/" + path + "/role/ci/bound-cidr-list"
	ask("POST", list, "", map[string]any{"bound_cidr_list": "10.1.2.4/32"}, nil).want(204)
	ask("GET", list, "", nil, nil).want(200).wantGet("data.bound_cidr_list", []any{"10.1.2.4/32"})
	ask("DELETE", list, "", nil, nil).want(204)

	ask("POST", "auth/token/tidy", "", nil, nil).want(202)
	for _, role := range []string{"auth/" + path + "/role/ci", "auth/token/roles/" + path} {
		r := ask("POST", role, "", map[string]any{"allowed_policy": "dev"}, nil).want(400)
		if !strings.Contains(fmt.Sprint(r.strings("errors")), "allowed_policy") {
			t.Errorf("%s: got %s, want a refusal of allowed_policy", role, r.body)
		}
	}

	ask("POST", "auth/token/roles/"+path, "", map[string]any{"token_bound_cidrs": "127.0.0.0/8"}, nil).want(204)
	token := ask("POST", "auth/token/create/"+path, "", map[string]any{"policies": []string{"default"}}, nil).want(200).
		text("auth.client_token")
	ask("POST", "auth/token/lookup", "", map[string]any{"token": token}, nil).want(200).wantGet("data.bound_cidrs", []any{"127.0.0.0/8"})
	ask("POST", "auth/token/revoke", "", map[string]any{"token": token}, nil).want(204)
	ask("DELETE", "auth/token/roles/"+path, "", nil, nil).want(204)
}

// byteOrderMarks: bodies with a byte-order mark or in UTF-16 are accepted, because PowerShell writes such files.
func byteOrderMarks(t *testing.T, ask asker) {
	t.Helper()
	path := mount(t, "kv", nil)
	wide := "\xff\xfe"
	for _, c := range `{"x":"y"}` {
		wide += string(c) + "\x00"
	}
	for _, body := range []string{"\ufeff" + `{"x":"y"}`, wide} {
		ask("POST", path+"/a", "", body, nil).want(204)
		ask("GET", path+"/a", "", nil, nil).want(200).wantGet("data.x", "y")
	}

	// Within a value, the mark is a part of the data.
	ask("POST", path+"/a", "", `{"x":"\ufeffy"}`, nil).want(204)
	ask("GET", path+"/a", "", nil, nil).want(200).wantGet("data.x", "\ufeffy")

	for _, at := range []string{"sys", "auth/token"} {
		ask("GET", at+"?help=1", "", nil, nil).want(200)
	}
}
