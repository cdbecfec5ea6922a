package main

import (
	"encoding/json"
	"testing"
)

const unverified = `"plugin_name":"postgresql-database-plugin","username":"a","password":"b","verify_connection":false,` +
	`"allowed_roles":"*","connection_url":"postgresql://{{username}}:{{password}}@db.invalid/a"`

// None of these rules names a field that reads have gained, but each would refuse one.
func TestARuleForParametersAllowsWritingBackAnEmptyField(t *testing.T) {
	s := startSide(t)
	const role = `"role_type":"jwt","user_claim":"sub","bound_subject":"x","token_policies":["app"]`
	s.write(`sys/auth/sso {"type":"jwt"}
		auth/sso/role/ci {` + role + `}
		auth/sso/role/staff {` + role + `,"groups_claim":"groups","group_policies":{"ops":[]}}
		sys/mounts/db {"type":"database"}
		db/config/main {` + unverified + `}
		db/static-roles/app {"db_name":"main","username":"app","rotation_period":"24h","skip_import_rotation":true}
		sys/policies/acl/team ` + policyBody(`
			path "auth/sso/role/*" { capabilities = ["read", "update"]
				allowed_parameters = { "token_policies" = ["app", ["app"]], "*" = [] } }
			path "db/config/*" { capabilities = ["read", "update"]
				denied_parameters = { "connection_url" = [] } }
			path "db/static-roles/*" { capabilities = ["read", "update"]
				allowed_parameters = { "username" = ["app*"], "*" = [] } }`))
	team := &side{t, s.address, s.write(`auth/token/create {"policies":["team"]}`).Auth.ClientToken}

	for _, path := range []string{"auth/sso/role/ci", "db/config/main", "db/static-roles/app"} {
		if _, err := team.client().Write(t.Context(), path, json.RawMessage(team.read(path))); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}

	// An empty value that would clear something is refused as before.
	if status, text := team.put("auth/sso/role/staff", object{"group_policies": object{}, "groups_claim": ""}); status != 403 {
		t.Errorf("opening a role gets %d %s", status, text)
	}
	s.has("auth/sso/role/staff", `"ops"`)
}

// Vault, OpenBao and 0.7.0 leave these fields out of a read.
func TestAnImportSeesOwnFieldsThatTheOldServerOmits(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	secrets := secretsFlag(t, openBaoSecrets)
	runImport(old.side, here, 0, "-apply", secrets)
	here.write(`database/roles/app-shop {"max_holders":1,"reassign_owned_to":"owner"}
		database/config/main {"client_url":"postgresql://elsewhere.example/app","replicas":["r.example:5432"],"verify_connection":false}`)

	runImport(old.side, here.readOnly(), 0, secrets).says(`database/roles/app-shop | differs | max_holders
		database/config/main | differs | client_url | replicas`)
}

func TestAnAccountInAURLIsReadBackThereAndCanBeImported(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/db {"type":"database"}
		db/config/pg {"plugin_name":"postgresql-database-plugin","connection_url":"postgresql://a%40eu:pw@db.invalid/a","verify_connection":false}
		db/config/my {"plugin_name":"mysql-database-plugin","connection_url":"a@eu:pw@tcp(db.invalid)/","username":"","verify_connection":false}`)
	runImport(old, here, 0, "-apply", secretsFlag(t, `{"db/config/pg":{"password":"pw"},"db/config/my":{"password":"pw"}}`))

	old.has("db/config/pg", `"postgresql://a%40eu:{{password}}@db.invalid/a"`)
	old.has("db/config/my", `"a@eu:{{password}}@tcp(db.invalid)/"`)
	for _, path := range []string{"db/config/pg", "db/config/my"} {
		old.has(path, `"username":""`)
		here.has(path, `"username":"a@eu"`)
	}
}
