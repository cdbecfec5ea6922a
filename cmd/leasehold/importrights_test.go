package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/importer"
)

func TestImportGivesNothingToThoseWhoAreHereAlready(t *testing.T) {
	old, here := startSide(t), startSide(t)
	for _, name := range []string{"of-role", "of-token", "team-a", "of-other", "of-twin", "of-half", "changed", "free"} {
		old.write("sys/policies/acl/" + name + " " + policyBody(`path "secret/*" { capabilities = ["read"] }`))
	}
	const both = `sys/auth/approle {"type":"approle"}
		auth/approle/role/twin {"token_policies":"of-twin","role_id":"twin"}
		auth/approle/role/half {"token_policies":"of-half,of-role","role_id":"half"}
		`
	old.write(both + `auth/approle/role/other {"token_policies":"of-other","token_num_uses":1}
		auth/approle/role/new {"token_policies":"of-role"}`)
	here.write(both + `auth/approle/role/other {"token_policies":"of-other"}
		sys/policies/acl/changed ` + policyBody(`path "a" { capabilities = ["read"] }`) + `
		sys/auth/staff {"type":"userpass"}
		auth/staff/users/ann {"password":"correct-horse","token_policies":"of-role,changed"}
		auth/token/roles/teams {"allowed_policies_glob":"team-*"}
		auth/token/create {"policies":["of-token"]}`)

	closed := here.behind(func(w http.ResponseWriter, r *http.Request) bool {
		return refuse(w, r, "auth/token/accessors", http.StatusForbidden)
	})
	runImport(old, closed, 2).says("sys/policies/acl/free | withheld | auth/token/accessors/, which could not be read")
	runImport(old, here, 0, "-apply").says(`sys/policies/acl/of-role | withheld | auth/staff/users/ann
		sys/policies/acl/of-token | withheld | the token with the accessor
		sys/policies/acl/team-a | withheld | auth/token/roles/teams
		sys/policies/acl/of-other | withheld | auth/approle/role/other
		sys/policies/acl/of-half | withheld | auth/approle/role/half
		auth/approle/role/new | withheld`)
	here.has("sys/policies/acl?list=true", `["changed","default","free","of-twin","root"]`)
	runImport(old, here, 0, "-apply", "-overwrite").says("sys/policies/acl/changed | withheld | auth/staff/users/ann")
	here.has("sys/policies/acl?list=true", `["changed","default","free","of-other","of-twin","root"]`)
}

func TestImportWithholdsWhatMeansMoreHere(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	here.write(`sys/mounts/database {"type":"database"}
		database/config/main {"plugin_name":"postgresql-database-plugin","allowed_roles":"*","username":"boss","password":"p",` +
		`"connection_url":"postgresql://{{username}}:{{password}}@127.0.0.1:1/other","verify_connection":false}`)
	old.set(`LIST sys/policies/acl {"keys":["billing","default","pods","by-path"]}
		GET sys/policies/acl/default ` + policyBody(`path "secret/data/billing/keys/*" { capabilities = ["list"] }`) + `
		GET sys/policies/acl/by-path ` + policyBody(`path "kv1/{{identity.entity.aliases.userpass.name}}" { capabilities = ["read"] }`) + `
		GET sys/policies/acl/pods ` +
		policyBody(`path "kv1/{{identity.entity.aliases.auth_kubernetes_a5ef32da.name}}" { capabilities = ["read"] }`))
	runImport(old.side, here.readOnly(), 0).says(`database/roles/app-shop | withheld | database/config/main, which differs
		database/static-roles/legacy | withheld
		auth/approle/role/billing | withheld | rule for secret/data/billing/keys/*
		auth/kubernetes/role/pods | login role: new
		sys/policies/acl/by-path | withheld | by its path
		sys/policies/acl/pods | policy: new | allow_slashes_in_identity_templates`)

	for _, path := range []string{"database/config", "database/config/main"} {
		closed := old.behind(func(w http.ResponseWriter, r *http.Request) bool { return refuse(w, r, path, http.StatusForbidden) })
		runImport(closed, here.readOnly(), 2).says("database/roles/app-shop | withheld | could not be read")
	}
}

// With the default policy alone, the lookup of another token's lease responds as if it had ended.
func TestDrainCountsLeasesThatItCannotLookUp(t *testing.T) {
	old := startSide(t)
	token := old.write("demo/x {}\nsys/policies/acl/lists " + policyBody(`path "sys/*" { capabilities = ["read", "list", "sudo"] }`) + `
		auth/token/create {"policies":["lists"]}`).Auth.ClientToken
	var left importer.Remaining
	json.Unmarshal([]byte(runImport(&side{t, old.address, token}, old, 2, "-drain").stdout), &left)

	last := len(left.Mounts) - 1
	if last < 0 || left.Mounts[last].Mount != "demo/" {
		t.Errorf("mounts = %+v, want demo/ as the last", left.Mounts)
	}
	if !strings.Contains(strings.Join(left.Errors, ""), "needs update") {
		t.Errorf("errors = %q, want why the lease's end is not known: needs update", left.Errors)
	}
}

func TestImportWithholdsRolesWhoseLeasesWouldLastLonger(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET sys/auth/approle/tune {"default_lease_ttl":3600,"max_lease_ttl":3600}`)
	here.write(`sys/auth/approle {"type":"approle"}
		sys/auth/kubernetes {"type":"kubernetes","config":{"max_lease_ttl":"1h"}}
		sys/mounts/database {"type":"database","config":{"default_lease_ttl":"2h","max_lease_ttl":"24h"}}`)
	runImport(old.side, here.readOnly(), 0).says(`auth/approle/role/billing | withheld | auth/approle/, which differs
		database/roles/app-shop | withheld | database/, which differs
		auth/kubernetes/role/pods | login role: new`)
	runImport(old.side, here, 0, "-apply", "-overwrite").says("auth/approle/role/billing | (created)")
	here.has("sys/auth/approle/tune", `"max_lease_ttl":3600`)
}

func TestImportHeedsRulesBesideTheRolesOwn(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET sys/policies/acl/default ` + policyBody(`path "kv1/shop/keys/*" { capabilities = ["list"] }`) + `
		GET sys/policies/acl/pods ` +
		policyBody(`path "kv1/{{identity.entity.aliases.auth_kubernetes_a5ef32da.name}}/*" { capabilities = ["read"] }`) + `
		LIST identity/entity/id {"keys":["o"]}
		GET identity/entity/id/o {"id":"o","name":"operator","aliases":[{"name":"operator","mount_accessor":"auth_userpass_72b61a6a"}]}
		LIST team/identity/group/id {"keys":["guests"]}
		GET team/identity/group/id/guests {"id":"guests","name":"guests","policies":["limits"],"member_entity_ids":["o"]}`)
	closed := old.behind(func(w http.ResponseWriter, r *http.Request) bool {
		return refuse(w, r, "team/sys/policies/acl", http.StatusForbidden)
	})
	runImport(closed, here.readOnly(), 2).says(`auth/kubernetes/role/pods | withheld | rule for kv1/shop/keys/*
		auth/userpass/users/operator | withheld | unknown rules in the policy limits`)
}

func TestImportRedirectsNoRoleThatIsOnlyHere(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	const role = `{"creation_statements":"CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'","db_name":`
	here.write(`sys/auth/jwt {"type":"jwt"}
		auth/jwt/config {"jwks_url":"https://127.0.0.1:1/keys","skip_jwks_validation":true}
		auth/jwt/role/admin {"role_type":"jwt","user_claim":"sub","bound_subject":"admin"}
		sys/mounts/database {"type":"database"}
		database/roles/apart ` + role + `"other"}`)
	runImport(old.side, here.readOnly(), 0, "-overwrite").says(`auth/jwt/config | withheld | auth/jwt/role/admin
		database/config/main | needs a secret`)
	here.write("database/roles/mine " + role + `"main"}`)
	runImport(old.side, here, 0, "-apply", secretsFlag(t, openBaoSecrets)).says("database/config/main | withheld | database/roles/mine")
	here.has("database/config/main", "null")
}
