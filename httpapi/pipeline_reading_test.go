package httpapi

import (
	"encoding/base64"
	"testing"

	"github.com/leasehold/leasehold/internal/policy"
)

// TestRulesOfRoutesCompareWhatIsMeant checks that a rule about a parameter applies to every spelling of the same value.
func TestRulesOfRoutesCompareWhatIsMeant(t *testing.T) {
	type params = map[string]any
	text := `path "*" { capabilities = ["sudo"] }`

	for _, test := range []struct {
		method, path, rule string
		params             params
		allowed            bool
	}{
		{"POST", "auth/token/roles/*", `denied_parameters = { allowed_policies = ["admin"] }`,
			params{"allowed_policies_glob": "AD*"}, false},
		{"POST", "auth/token/roles/*", `denied_parameters = { allowed_policies = ["admin"] }`,
			params{"allowed_policies_glob": "dev-*"}, true},
		{"POST", "auth/token/roles/*", `denied_parameters = { allowed_policies = ["adm*"] }`,
			params{"allowed_policies_glob": "*min"}, false},
		{"POST", "auth/token/roles/*", `denied_parameters = { allowed_policies_glob = [] }`, params{"allowed_policies": "dev"}, true},
		{"POST", "auth/token/roles/*", `allowed_parameters = { allowed_policies = ["dev-*"], "*" = [] }`,
			params{"allowed_policies_glob": "dev-a*"}, true},
		{"POST", "auth/token/roles/*", `allowed_parameters = { allowed_policies = ["dev-*"], "*" = [] }`,
			params{"allowed_policies_glob": "d*"}, false},
		{"POST", "auth/token/roles/*", `allowed_parameters = { allowed_policies = ["dev-*"] }`,
			params{"allowed_policies_glob": "dev-a"}, false},
		{"POST", "sys/policies/acl/*", `denied_parameters = { policy = ["*sudo*"] }`, params{"policy": text}, false},
		{"POST", "sys/policies/acl/*", `denied_parameters = { policy = ["*sudo*"] }`,
			params{"rules": base64.StdEncoding.EncodeToString([]byte(text))}, false},
		{"POST", "sys/policies/acl/*", `denied_parameters = { policy = ["*root*"] }`,
			params{"policy": base64.StdEncoding.EncodeToString([]byte(text))}, true},
		{"POST", "sys/mounts/*", `denied_parameters = { type = ["kv"] }`, params{"type": "kv-v1"}, false},
		{"POST", "sys/mounts/*", `denied_parameters = { type = ["kv"] }`, params{"type": "database"}, true},
		{"POST", "sys/auth/*", `denied_parameters = { lockout_disable = ["true"] }`,
			params{"options": params{"lockout_disable": "1"}}, false},
		{"POST", "sys/auth/*", `denied_parameters = { lockout_disable = ["true"] }`,
			params{"config": params{"user_lockout_config": params{"lockout_disable": true}}}, false},
		{"POST", "sys/audit/*", `denied_parameters = { options = [{ file_path = "stdout" }] }`,
			params{"options": params{"path": "stdout"}}, false},
		{"POST", "sys/audit/*", `denied_parameters = { options = [{ file_path = "stdout" }] }`,
			params{"options": params{"path": "/a"}}, true},
		{"POST", "sys/remount", `denied_parameters = { from = ["secret"] }`, params{"from": "secret/", "to": "x"}, false},
		{"POST", "sys/leases/revoke-force/*", `denied_parameters = { prefix = ["aws"] }`, nil, false},
	} {
		p, err := policy.Parse("p", `path "p" { capabilities = ["update"] `+test.rule+` }`)
		if err != nil {
			t.Fatal(err)
		}

		ep, _ := newRouter(routes).find(test.path)
		c := &call{request: request{params: test.params}, resource: resource{route: ep.rows[methodVerbs[test.method]], captured: "aws"}}
		d := policy.NewACL(p).Check(policy.Request{Path: "p", Capability: policy.Update, Params: test.params, Reading: (*reading)(c)})
		if d.Allowed != test.allowed {
			t.Errorf("%s %s with %v and %s: allowed %v, want %v", test.method, test.path, test.params, test.rule, d.Allowed, test.allowed)
		}
	}
}
