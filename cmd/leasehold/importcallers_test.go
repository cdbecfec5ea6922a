package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func refusingAt(s *side, path string) *side {
	return s.behind(func(w http.ResponseWriter, r *http.Request) bool { return refuse(w, r, path, http.StatusForbidden) })
}

func (r *imported) notYes(role string) {
	r.t.Helper()
	for _, item := range r.Items {
		if item.Path == role {
			if item.Callers.CanMove == "yes" {
				r.t.Errorf("%s: got callers %+v, want partly or no", role, *item.Callers)
			}
			return
		}
	}
	r.t.Errorf("%s is not in the plan", role)
}

func TestCallersOfATreeThatDoesNotArrive(t *testing.T) {
	start := func(t *testing.T) (*openBao, *side) {
		old, here := startOpenBao(t), startSide(t)
		old.setPolicies(map[string]string{"default": openBaoDefault, "app": rules("secret/data/billing/* read")})
		return old, here
	}

	t.Run("withheld", func(t *testing.T) {
		old, here := start(t)
		old.set(`GET secret/config {"cas_required":false,"delete_version_after":"0s","max_versions":0,"metadata_cas_required":true}`)
		got := runImport(old.side, here, 0, "-apply")
		got.says("secret/ | kv tree: withheld")
		here.has("secret/data/billing/api", "null")
		got.notYes("auth/approle/role/app")
	})

	t.Run("config is 403", func(t *testing.T) {
		old, here := start(t)
		got := runImport(refusingAt(old.side, "secret/config"), here, 2)
		got.says("secret/ | kv tree: withheld")
		got.notYes("auth/approle/role/app")
	})

	t.Run("write of config fails", func(t *testing.T) {
		old, here := start(t)
		old.set(`GET secret/config {"max_versions":20}`)
		got := runImport(old.side, here.behind(func(w http.ResponseWriter, r *http.Request) bool {
			return !reads(r) && refuse(w, r, "secret/config", http.StatusForbidden)
		}), 2, "-apply")
		got.says("secret/ | kv tree: new (skipped)")
		got.notYes("auth/approle/role/app")
	})
}

func TestCallersOfAnAWSRoleThroughSTS(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET sys/mounts {"aws/":{"type":"aws"}}
		GET aws/config/root {"access_key":"AKIAEXAMPLE","region":"us-east-1"}
		LIST aws/roles {"keys":["deploy"]}
		GET aws/roles/deploy {"credential_type":"assumed_role","role_arns":["arn:aws:iam::123456789012:role/deploy"]}`)
	old.setPolicies(map[string]string{"default": openBaoDefault, "plain": rules("aws/creds/deploy read"),
		"sts": rules("aws/sts/deploy read update")})
	got := runImport(refusingAt(old.side, "aws/config/root"), here.readOnly(), 2)
	got.says("auth/approle/role/plain | {partly")
	got.notYes("auth/approle/role/sts")
}

func TestCallersOfATokenRoleThatDoesNotArrive(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault, "scheduler": rules("auth/token/create/nomad update")})
	old.set(`GET auth/token/roles/nomad {"allowed_policies":["default"],"orphan":true,"token_type":"batch"}`)
	got := runImport(old.side, here, 0, "-apply")
	got.says("auth/token/roles/nomad | unsupported")
	got.notYes("auth/approle/role/scheduler")
}

func TestPlanWarnsOfCreateAloneBehindAnExactRule(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault,
		"queues": rules("rabbitmq/roles/app* create", "rabbitmq/roles/app create update"),
		"tokens": rules("auth/token/roles/ci* update", "auth/token/roles/ci read")})
	got := runImport(old.side, here, 0, "-apply")
	token := here.write(`auth/token/create {"policies":["queues","tokens"]}`).Auth.ClientToken
	(&side{t, here.address, token}).write(`rabbitmq/roles/app2 {"tags":"administrator"}
		auth/token/roles/ci2 {"orphan":true}`)
	got.says("sys/policies/acl/queues | grants more here\nsys/policies/acl/tokens | grants more here")
}

func TestCallersWhoMakeSecretIDsOfARoleThatDoesNotArrive(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault, "app": rules("kv1/app read"),
		"ci": rules("auth/approle/role/app/secret-id update"), "other": rules("auth/approle/role/ci/secret-id update")})
	runImport(refusingAt(old.side, "auth/approle/role/app"), here.readOnly(), 2).
		says("auth/approle/role/ci | {partly not available here: auth/approle/role/app\nauth/approle/role/other | {yes")
}

func TestCallersOfPathsWithoutARoute(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	policies, want := map[string]string{"default": openBaoDefault}, ""
	add := func(verdict string, paths ...string) {
		for _, path := range paths {
			name := fmt.Sprint("p", len(policies))
			policies[name] = rules(path + " read list")
			want += "auth/approle/role/" + name + " | " + strings.ReplaceAll(verdict, "PATH", path) + "\n"
		}
	}
	add("{partly | PATH", "secret/detailed-metadata/*", "+/detailed-metadata/*", "database/roles/+/x", "auth/jwt/cel/*", "auth/token/x",
		"sys/monitor*", "sys/config/*", "team/sys/tools/*", "team/cubbyhole/*", "identity/oidc/token/+")
	add("{yes", "secret/metadata/", "secret/metadata/a/*", "secret/+/a/b", "database/roles/", "database/roles/+", "kv1/", "kv1/any/thing",
		"sys/leases/lookup/database/*", "sys/mounts", "auth/token/create", "team/sys/mounts", "not-mounted/*")
	old.setPolicies(policies)
	runImport(old.side, here.readOnly(), 0).says(want)
}

func TestCallersOfWhatStaysDifferentOrLacksItsSecret(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault, "app": rules("kv1/app read"), "beside": rules("kv1/beside read"),
		"shop": rules("database/creds/app-shop read"), "billing": rules("secret/data/billing/* update")})
	runImport(old.side, here, 0, "-apply").says(`auth/approle/role/app | {yes
		auth/approle/role/billing | {yes
		auth/approle/role/shop | {partly not available here: database/creds/app-shop
		auth/userpass/users/operator | needs a secret | {no`)

	here.write(`kv1/app {"colour":"red"}
		secret/config {"cas_required":true}`)
	runImport(old.side, here.readOnly(), 0).says(`auth/approle/role/app | {partly | kv1/app (differs)
		auth/approle/role/billing | {partly | secret/ (differs)
		auth/approle/role/beside | {yes`)
	runImport(old.side, here.readOnly(), 0, "-overwrite").says("auth/approle/role/app | {yes")

	here.write(`sys/auth/approle/tune {"max_lease_ttl":"1m"}`)
	runImport(old.side, here.readOnly(), 0).says("auth/approle/role/beside | {partly auth/approle/ differs here")
}

func TestNarrowRulesOfDefaultOutsideOfItsOwnMounts(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault + rules("team/kv/locked list", "+/data/locked list"),
		"below": rules("team/kv/* read"), "any": rules("+/data/* read")})
	runImport(old.side, here.readOnly(), 0).says(`auth/approle/role/below | withheld | rule for team/kv/locked
		auth/approle/role/any | withheld | rule for +/data/locked`)
}
