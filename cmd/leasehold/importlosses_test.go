package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
)

// loginAs logs in with an AppRole.
func (s *side) loginAs(role string) *side {
	id := s.write("auth/approle/role/" + role + "/secret-id {}").Data["secret_id"]
	var r struct {
		ID string `json:"role_id"`
	}
	if err := json.Unmarshal([]byte(s.read("auth/approle/role/"+role+"/role-id")), &r); err != nil {
		s.t.Fatal(err)
	}
	return &side{s.t, s.address, s.write(fmt.Sprintf(`auth/approle/login {"role_id":%q,"secret_id":%q}`, r.ID, id)).Auth.ClientToken}
}

func (b *openBao) jwtAccessor() string {
	return regexp.MustCompile(`auth_jwt_\w+`).FindString(string(b.answers["GET sys/auth"].Answer))
}

func TestOwnTemplateWithoutAValueLimitsWiderRules(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	folder := func(accessor, selector string) string {
		return "kv1/{{identity.entity.aliases." + accessor + "." + selector + "}}/"
	}
	team := folder(oldAppRole, "metadata.team")
	old.setPolicies(map[string]string{
		"default": openBaoDefault,
		"app":     rules("kv1/* read list", team+"* create read update"),
		"billing": rules("kv1/* read list", folder(old.jwtAccessor(), "metadata.team")+"* read"), // held by the recorded JWT role ci
		"certain": rules("kv1/* read list", folder(oldAppRole, "metadata.role_name")+"* read"),
		"alone":   rules(team+"* read", team+"locked deny"),
	})
	old.set(`GET auth/approle/role/app {"token_policies":["app"],"bind_secret_id":true}
		GET auth/approle/role/app/role-id {"role_id":"app-id"}
		GET auth/token/roles/nomad {"allowed_policies":["certain"],"orphan":true}`)
	runImport(old.side, here, 0, "-apply").says(`auth/approle/role/app | {partly | limits the rule for kv1/*
		auth/jwt/role/ci | {partly | limits the rule for kv1/*
		auth/token/roles/nomad | {partly | limits the rule for kv1/*
		auth/approle/role/certain | {yes
		auth/approle/role/alone | {yes`)

	here.write(`kv1/shop/x {"a":"b"}`)
	_, err := here.loginAs("app").client().Read(t.Context(), "kv1/shop", map[string][]string{"list": {"true"}})
	if client.CodeOf(err) != client.Denied {
		t.Errorf("a LIST without the value: got %v, want it denied", err)
	}
}

func TestRulesWithCapitalsInANameAreLost(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	policies := map[string]string{"default": openBaoDefault, "ci": rules("auth/kubernetes/role/Pods update"),
		"denies": rules("auth/userpass/users/Boss deny"),
		"fine": rules("kv1/App read", "database/creds/App read", "auth/token/create/App update", "auth/approle/role/ci* read",
			"auth/kubernetes/role/{{identity.entity.aliases."+oldAppRole+".metadata.role_name}} read")}
	want := "auth/approle/role/ci | {partly\nauth/approle/role/fine | {yes\nauth/approle/role/denies | withheld\n" +
		"sys/policies/acl/denies | unsupported | denies nothing\n"
	for i, path := range []string{"auth/approle/role/MyApp/secret-id", "auth/+/role/My*", "auth/userpass/users/Ann/password",
		"sys/policies/acl/Shop", "sys/leases/revoke-prefix/auth/userpass/login/Ann",
		"auth/approle/role/{{identity.entity.aliases." + oldAppRole + ".metadata.app}}/secret-id"} {
		policies[fmt.Sprint("p", i)] = rules(path + " update")
		want += fmt.Sprintf("auth/approle/role/p%[1]d | {partly | %[2]s (capitals\nsys/policies/acl/p%[1]d | capitals\n", i, path)
	}
	old.setPolicies(policies)
	old.set(`GET auth/approle/role/ci {"token_policies":["ci"],"bind_secret_id":true}
		GET auth/approle/role/ci/role-id {"role_id":"ci-id"}`)
	got := runImport(old.side, here, 2, "-apply")
	got.says(want)
	got.warnsNotOf("fine")

	caller := here.loginAs("ci").client()
	for _, path := range []string{"auth/kubernetes/role/Pods", "auth/kubernetes/role/pods"} {
		if _, err := caller.Write(t.Context(), path, json.RawMessage(`{"token_ttl":"1h"}`)); client.CodeOf(err) != client.Denied {
			t.Errorf("%s: got %v, want it denied", path, err)
		}
	}
}

func TestUnreadListCountsForWhatIsNamedButNotFound(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault, "shop": rules("database/creds/app-shop read")})
	secrets := secretsFlag(t, `{"database/config/main":{"password":"example-password","verify_connection":false},
		"rabbitmq/config/connection":{"password_policy":"strict"}}`)
	runImport(refusingAt(old.side, "sys/policies/password"), here.readOnly(), 2, secrets).
		says(`database/config/main | withheld | sys/policies/password/, which could not be read
		rabbitmq/config/connection | withheld
		auth/approle/role/shop | {partly not available here: database/creds/app-shop`)

	old.set(`LIST sys/quotas/rate-limit {"keys":["all","kv"]}
		GET sys/quotas/rate-limit/all {"path":"","rate":100}
		GET sys/quotas/rate-limit/kv {"path":"team/kv/","rate":100}`)
	for _, list := range []string{"team/sys/mounts", "sys/namespaces"} {
		runImport(refusingAt(old.side, list), here.readOnly(), 2).
			says("sys/quotas/rate-limit/kv | withheld\nsys/quotas/rate-limit/all | new")
	}

	// A group of another namespace contains one whose members log in here.
	old.set(`GET auth/jwt/role/ci {"role_type":"jwt","user_claim":"sub","bound_subject":"ci","groups_claim":"groups"}
		LIST identity/group/id {"keys":["g"]}
		GET identity/group/id/g {"id":"g","name":"staff","parent_group_ids":["t"],"alias":{"mount_accessor":"` + old.jwtAccessor() + `"}}
		LIST team/identity/group/id {"keys":["t"]}
		GET team/identity/group/id/t {"id":"t","name":"team","policies":["hours"]}`)
	runImport(old.side, here.readOnly(), 0).says("auth/jwt/role/ci | {yes")
	for _, list := range []string{"team/identity/group", "team/sys/policies/rgp"} {
		runImport(refusingAt(old.side, list), here.readOnly(), 2).says("auth/jwt/role/ci | withheld | unknown rules")
	}
}

func TestTablesSayWhoLosesWhatAndWhatYesMeans(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault, "shop": rules("database/creds/app-shop read")})
	out := runImport(old.side, here.readOnly(), 0, "-format=table").stdout
	if !strings.Contains(out, `"yes" means that no loss was found`) {
		t.Errorf("the plan does not say what yes means:\n%s", out)
	}

	out = runImport(old.side, here, 0, "-apply", "-format=table").stdout
	if !strings.Contains(out, "not available here") {
		t.Errorf("after -apply: got\n%s\nwant the callers that lose something", out)
	}
	if regexp.MustCompile(`(?m)^auth/\S+\s+yes`).MatchString(out) {
		t.Errorf("after -apply: got\n%s\nwant no caller with yes", out)
	}
}

func TestSnapshotsWithoutSudoAreLost(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	const path = "sys/storage/raft/snapshot"
	old.setPolicies(map[string]string{
		"default": openBaoDefault,
		"backup":  rules(path + " read"),
		"restore": rules("sys/storage/* update"),
		"fine":    rules(path + " read sudo"),
		"barred":  rules("sys/storage/* read", path+" deny"),
		"both":    rules(path + " sudo"),
	})
	old.set(`GET auth/approle/role/both {"token_policies":["backup","both"]}`)
	plan := runImport(old.side, here.readOnly(), 0)
	plan.says(`auth/approle/role/backup | {partly | read on sys/storage/raft/snapshot also needs sudo
		sys/policies/acl/backup | also needs sudo
		auth/approle/role/restore | {partly | update on sys/storage/raft/snapshot also | snapshot-force
		auth/approle/role/fine | {yes
		auth/approle/role/barred | {yes
		auth/approle/role/both | {yes`)
	plan.warnsNotOf("fine", "barred")
}

func TestPlanPointsToVaultStatusCodes(t *testing.T) {
	here := startSide(t)
	for old, want := range map[*side]bool{startOpenBao(t).side: true, startSide(t): false} {
		if got := runImport(old, here, 0).Warnings; strings.Contains(fmt.Sprint(got), "vault_status_codes") != want {
			t.Errorf("got the warnings %q, want the setting named: %t", got, want)
		}
	}
}
