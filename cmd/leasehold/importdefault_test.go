package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/policy"
)

const oldAppRole = "auth_approle_87e25bcc"

func (s *side) accessor(method string) string {
	var m struct{ Accessor string }
	if err := json.Unmarshal([]byte(s.read("sys/auth/"+method)), &m); err != nil {
		s.t.Fatal(err)
	}
	return m.Accessor
}

func homeRule(method, capabilities string) string {
	return rules("kv1/home/{{identity.entity.aliases." + method + ".name}}/* " + capabilities)
}

func TestTemplatedRuleOfDefaultAddedByHand(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault + homeRule(oldAppRole, "read update"),
		"admin": rules("kv1/* create read update delete list")})
	runImport(old.side, here, 0, "-apply")
	runImport(old.side, here.readOnly(), 0).says("sys/policies/acl/default | aliases." + here.accessor("approle") + ".name")
	here.write("sys/policies/acl/default " + policyBody(policy.Default+homeRule(here.accessor("approle"), "read update")))
	runImport(old.side, here.readOnly(), 0).says("sys/policies/acl/default | same\nauth/approle/role/admin | login role: new | {yes")
}

func TestTemplatedRuleOfDefaultStaysLostAfterApply(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault + homeRule(oldAppRole, "read"),
		"shallow": rules("kv1/home/+/+ read")})
	runImport(old.side, here, 0, "-apply").says("auth/approle/role/shallow | {partly")
	runImport(old.side, here.readOnly(), 0).says("auth/approle/role/shallow | {partly")
}

func TestTemplatedRuleOfDefaultCopiedBeforeApply(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault + homeRule(oldAppRole, "read"), "app": rules("kv1/app read")})
	old.set(`GET auth/approle/role/app {"token_policies":["app"],"bind_secret_id":true}
		GET auth/approle/role/app/role-id {"role_id":"app-id"}`)
	const advice = "kv1/home/{{identity.entity.aliases.approle.name}}/*"
	runImport(old.side, here.readOnly(), 0).says("sys/policies/acl/default | lacks the rules for " + advice)
	here.write("sys/policies/acl/default " + policyBody(policy.Default+homeRule(oldAppRole, "read")))
	const missing = "sys/policies/acl/default | differs | names an accessor of the old server\nauth/approle/role/app | {partly"
	runImport(old.side, here, 0, "-apply").says(missing)
	runImport(old.side, here.readOnly(), 0).says(missing)

	here.write("sys/policies/acl/default " + policyBody(policy.Default+rules(advice+" read")))
	runImport(old.side, here.readOnly(), 0).says("sys/policies/acl/default | same\nauth/approle/role/app | {yes")
	id := here.write(`kv1/home/app-id/x {"a":"b"}
		auth/approle/role/app/secret-id {}`).Data["secret_id"]
	token := here.write(fmt.Sprintf(`auth/approle/login {"role_id":"app-id","secret_id":%q}`, id)).Auth.ClientToken
	(&side{t, here.address, token}).has("kv1/home/app-id/x", `"a":"b"`)
}

func TestDefaultPoliciesWithTheSameTextCanDiffer(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	text := policy.Default + homeRule("approle", "read") // a path has no value at the old server
	old.setPolicies(map[string]string{"default": text, "app": rules("kv1/app read")})
	here.write("sys/policies/acl/default " + policyBody(text))
	runImport(old.side, here.readOnly(), 0).says("sys/policies/acl/default | differs\nauth/approle/role/app | withheld")

	body := policyBody(policy.Default + homeRule(oldAppRole, "read"))
	old.set(`GET sys/policies/acl/default {"allow_slashes_in_identity_templates":true,` + body[1:])
	runImport(old.side, here.readOnly(), 0).
		says("sys/policies/acl/default | differs\nauth/approle/role/app | {partly | lacks allow_slashes")
}

func TestConditionAddedToDefaultHere(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	shared := rules("kv1/* read")
	old.setPolicies(map[string]string{"default": openBaoDefault + shared, "app": rules("secret/data/app read")})
	bounded := `path "kv1/app" { capabilities = ["read"]` + "\n" + `required_parameters = ["a"] }`
	here.write("sys/policies/acl/default " + policyBody(policy.Default+shared+bounded))
	runImport(old.side, here.readOnly(), 0).says("auth/approle/role/app | {partly | here restricts kv1/app")
}

func TestRandomBytesInDefault(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	random := rules("sys/tools/random update", "sys/tools/random/* update")
	early, _, _ := strings.Cut(openBaoDefault, `path "identity/oidc/`)
	old.setPolicies(map[string]string{"default": early + random, "app": rules("kv1/app read"), "dice": rules("sys/tools/random/* update")})
	runImport(old.side, here.readOnly(), 0).says(`sys/policies/acl/default | same
		auth/approle/role/app | {yes
		auth/approle/role/dice | {partly not available here: sys/tools/`)

	old.setPolicies(map[string]string{"default": openBaoDefault + random, "app": rules("kv1/app read")})
	runImport(old.side, here.readOnly(), 0).says("sys/policies/acl/default | differs\nauth/approle/role/app | {partly")
}
