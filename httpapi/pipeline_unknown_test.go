package httpapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

// TestT5_EveryRouteByEveryWayInObeysEveryRule sends an unknown parameter to every route. These tests are about the forms that it can take.

// exchange is a request, and the status and a text of its response.
type exchange struct {
	method, path, body string
	status             int
	text               string
}

func (r *rig) wantExchanges(t *testing.T, exchanges ...exchange) {
	t.Helper()
	for _, e := range exchanges {
		got := r.root(e.method, e.path, e.body)
		if said := strings.Join(got.errors(), " ") + got.text; got.status != e.status || !strings.Contains(said, e.text) {
			t.Errorf("%s %s %.200s: got %d %s, want %d with %q", e.method, e.path, e.body, got.status, got.text, e.status, e.text)
		}
	}
}

func TestAWriteWithAnUnknownParameterIsRefusedWithTheRightSpelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "auth/approle", "mounts/database").wantExchanges(t,
			exchange{"POST", "auth/approle/role/a", `{"token_bound_cidr":"10.0.0.0/8"}`, 400, `did you mean "token_bound_cidrs"?`},
			exchange{"GET", "auth/approle/role/a", "", 404, ""},
			exchange{"POST", "auth/token/roles/a", `{"token_policies":"ci"}`, 400, "policies with allowed_policies"},
			exchange{"POST", "auth/approle/role/a", `{"colour":"red"}`, 400, "use one of: token_ttl"},
			exchange{"POST", "auth/token/create", `{"policy":"ci"}`, 400, `did you mean "policies"?`},
			exchange{"POST", "database/roles/a", `{"allowed_roles":"a"}`, 400, "allowed_roles belongs to database/config/{name}"},
			exchange{"POST", "sys/init", `{"root_token_pgp_key":"a key"}`, 400, `"root_token_pgp_key" is not known here`},

			exchange{"POST", "sys/mounts/a", `{"type":"lease","max_lease_ttl":"1h"}`, 400, "it belongs inside config"},
			exchange{"POST", "sys/mounts/a", `{"type":"lease","config":{"max_ttl":"1h"}}`, 400, `"max_ttl" is not known inside config`},
			exchange{"POST", "sys/auth/a", `{"type":"userpass","config":"{\"user_lockout_config\":{\"threshold\":3}}"}`, 400,
				`inside user_lockout_config: did you mean "lockout_threshold"?`})
	})
}

func TestEmptyAndHarmlessParametersPassInSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "auth/approle").wantSteps(t,
			step{"auth/approle/role/a", `{"a":null,"b":"","c":0,"d":false,"e":[],"f":{},"g":"0","h":"false","i":"0s","j":0.0}`, ""},
			step{"auth/approle/role/a", `{"role_name":"a","mount_point":"approle","enable_local_secret_ids":true}`, ""},
			step{"auth/approle/role/a", `{"description":"a text"}`, ""},
			step{"sys/auth/approle/tune", `{"override_pinned_version":true}`, ""},
			step{"sys/policies/password/a", `{"policy":"length = 20\nrule \"charset\" { charset = \"abcdefgh\" }",
				"entropy_source":"platform"}`, ""},
			step{"sys/mounts/a", `{"type":"kv","plugin_name":"kv","config":{"options":null,"plugin_version":"v1"}}`, ""})
	})
}

func TestTheRoleOfALoginMayAskForRenewableTokens(t *testing.T) {
	const renewable = `"token_renewable":"true","renewable":true`

	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "auth/approle", "auth/userpass").wantExchanges(t,
			exchange{"POST", "auth/approle/role/a", `{` + renewable + `}`, 204, ""},
			exchange{"POST", "auth/userpass/users/a", `{"password":"secret",` + renewable + `}`, 204, ""},
			exchange{"POST", "auth/userpass/login/a", `{"password":"secret"}`, 200, `"renewable":true`})
	})
}

func TestAParameterInTheOtherPartOfARequestIsHonouredOrRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "mounts/kv", "mounts/lease").wantExchanges(t,
			exchange{"POST", "auth/token/create?ttl=5m", "", 400, `"ttl" is in the query`},
			exchange{"POST", "auth/token/create?ttl=5m&nothing=", `{"ttl":300}`, 200, ""},
			exchange{"POST", "kv/a?cas=0", `{"key":"value"}`, 400, `"cas" is in the query`},

			exchange{"POST", "kv/a", `{"cas":0,"dry_run":true}`, 204, ""},
			exchange{"DELETE", "kv/a?dry_run=true", "", 400, `"dry_run" is not known here`},
			exchange{"DELETE", "kv/a", `{"versions":[1]}`, 400, `"versions" is not known here`},
			exchange{"GET", "kv/a", "", 200, "dry_run"},

			exchange{"PUT", "lease/a?ttl=5m", "", 200, `"lease_duration":300`},
			exchange{"PUT", "lease/a?ttl=5m", `{"ttl":"1h"}`, 400, "send it once"})
	})
}

func TestAReadThatIssuesIsRefusedLikeAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "mounts/database").wantExchanges(t,
			exchange{"GET", "database/creds/a?tll=5m", "", 400, `did you mean "ttl"?`},
			exchange{"GET", "database/creds/a", `{"tll":"5m"}`, 400, `did you mean "ttl"?`})
	})
}

func TestLoginsLookupsAndRenewalsIgnoreExtras(t *testing.T) {
	const ignored = "unrecognized parameters: [extra]"

	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/userpass", "mounts/lease")
		r.root("POST", "auth/userpass/users/ann", `{"password":"secret"}`)
		ofLease := fmt.Sprintf(`{"extra":1,"lease_id":%q}`, r.root("POST", "lease/a", "").str("lease_id"))
		ofToken := fmt.Sprintf(`{"extra":1,"token":%q}`, r.root("POST", "auth/token/create", `{"ttl":"1h"}`).object("auth")["client_token"])

		r.wantExchanges(t,
			exchange{"POST", "auth/userpass/login/ann", `{"password":"secret","extra":1}`, 200, ignored},
			exchange{"POST", "sys/leases/lookup", ofLease, 200, ignored},
			exchange{"POST", "sys/renew", ofLease, 200, ignored},
			exchange{"POST", "auth/token/lookup", ofToken, 200, ignored},
			exchange{"POST", "auth/token/renew", ofToken, 200, ignored},
			exchange{"LIST", "auth/userpass/users?extra=1", "", 200, ignored})
	})
}

func TestABatchWithAnUnknownParameterIsRefusedWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/lease")
		id := r.root("POST", "lease/a", "").str("lease_id")
		items := fmt.Sprintf(`"items":[{"operation":"revoke","lease_id":%q}]`, id)

		r.wantExchanges(t,
			exchange{"POST", "sys/leases/batch", `{"dry_run":true,` + items + `}`, 400, `"dry_run" is not known here`},
			exchange{"POST", "sys/leases/batch?dry_run=true", `{` + items + `}`, 400, `"dry_run" is not known here`},
			exchange{"POST", "sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id), 200, ""},
			exchange{"POST", "sys/leases/batch", `{"dry_run":false,` + items + `}`, 200, ""})
	})
}

func TestAMisplacedCASIsRefusedExceptTerraforms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "mounts/kv-v2").wantExchanges(t,
			exchange{"POST", "kv-v2/data/a", `{"data":{},"cas":0,"options":{}}`, 200, `"version":1`},
			exchange{"POST", "kv-v2/data/a", `{"data":{},"cas":0}`, 400, "it belongs inside options"},
			exchange{"POST", "kv-v2/data/a", `{"data":{},"cas":7,"options":{}}`, 400, "leave it out, also in Terraform"},
			exchange{"POST", "kv-v2/data/a", `{"data":{},"options":{"cass":7}}`, 400, `did you mean "cas"?`},
			exchange{"POST", "kv-v2/data/a", `{"data":{},"cas":1,"options":{"cas":1}}`, 200, `"version":2`},
			exchange{"POST", "kv-v2/data/b", `{"data":{},"cas":1}`, 400, "it belongs inside options"},
			exchange{"POST", "kv-v2/data/b", `{"data":{},"cas":1,"options":{}}`, 200, `"version":1`},
			exchange{"POST", "kv-v2/metadata/a", `{"metadata_cas":0}`, 400, "is not known here"},
			exchange{"POST", "sys/policies/acl/a", `{"policy":"# none","cas":0}`, 400, "is not known here"})
	})
}

func TestASettingWithoutEffectThatSeemsToRestrictIsRefused(t *testing.T) {
	const postgres = `"plugin_name":"postgresql-database-plugin","verify_connection":false,"connection_url":"postgresql://a:b@db/a"`

	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "auth/approle", "auth/userpass", "mounts/database").wantExchanges(t,
			exchange{"POST", "database/config/a", `{` + postgres + `,"allowed_networks":"10.0.0.0/8"}`, 400, "has no effect"},
			exchange{"POST", "database/config/a", `{` + postgres + `,"tls":false,"ca_cert":"0"}`, 204, ""},

			exchange{"POST", "sys/auth/approle/tune", `{"user_lockout_config":{"lockout_threshold":"3"}}`, 400, "locks nobody out"},
			exchange{"POST", "sys/auth/approle/tune", `{"user_lockout_config":{"lockout_disable":true}}`, 204, ""},
			exchange{"POST", "sys/auth/userpass/tune", `{"user_lockout_config":{"lockout_threshold":"3"}}`, 204, ""},

			exchange{"POST", "sys/mounts/a", `{"type":"lease","options":{"max_lease_ttl":"1h"}}`, 400, "it belongs inside config"},
			exchange{"POST", "sys/mounts/a", `{"type":"kv-v2","options":{"cas_required":"true"}}`, 400, "the path config"},
			exchange{"POST", "sys/mounts/a", `{"type":"kv","options":{"verison":"2"}}`, 400, "it is called version"},
			exchange{"POST", "sys/mounts/a", `{"type":"kv","options":{"version":"2","type":"kv-v2"}}`, 204, ""},

			exchange{"POST", "sys/storage/raft/join", `{"leader_api_addr":"https://a.invalid","non_voter":true}`, 400, "non_voter"})
	})
}

// The tests in backend/all do the same for the fields of engines.
func TestWhatAReadReturnsIsKnownToTheWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/userpass", "mounts/kv-v2", "mounts/database")
		r.root("POST", "sys/mounts/database/freeze", `{"reason":"a test"}`)

		for _, object := range [][2]string{
			{"auth/token/roles/a", `{"allowed_policies":"ci","period":"1h","bound_cidrs":"10.0.0.0/8"}`},
			{"sys/policies/acl/a", `{"policy":"# none"}`},
			{"sys/policy/a", ""},
			{"sys/policies/password/a", `{"policy":"length = 20\nrule \"charset\" { charset = \"abcdefgh\" }"}`},
			{"sys/namespaces/team", `{"custom_metadata":{"a":"b"}}`},
			{"sys/mounts/database", ""},
			{"sys/mounts/kv-v2/tune", `{"description":"a text"}`},
			{"sys/auth/userpass", ""},
			{"sys/auth/userpass/tune", `{"user_lockout_config":{"lockout_threshold":"3"}}`},
			{"sys/quotas/config", ""},
			{"sys/quotas/lease-count/a", `{"max_leases":100}`},
			{"sys/quotas/rate-limit/a", `{"rate":1000}`},
			{"sys/quotas/storage/team", `{"max_bytes":100000000}`},
			{"sys/leases/history/config", ""},
			{"kv-v2/data/a", `{"data":{"a":"b"}}`},
			{"kv-v2/metadata/a", ""},
		} {
			path, body := object[0], object[1]
			if body != "" {
				r.root("POST", path, body)
			}

			read := r.root("GET", path, "")
			want(t, path, read, 200)
			shown, _ := json.Marshal(read.data())

			// A mount cannot be enabled twice, so the status does not tell.
			if got := r.root("POST", path, string(shown)); strings.Contains(got.text, "is not known") {
				t.Errorf("%s: got %s", path, got.text)
			}
		}
	})
}
