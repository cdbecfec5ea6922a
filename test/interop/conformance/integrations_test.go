//go:build integration

package conformance

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
	"github.com/leasehold/leasehold/test/harness"
)

// callerAt returns a function like call, for one node and token.
func callerAt(t *testing.T, node int, token string) func(method, path string, body any) *reply {
	return func(method, path string, body any) *reply {
		t.Helper()
		return send(t, request{node: node, method: method, path: "/v1/" + path, token: token, body: body})
	}
}

// Vault's agent logs in again if the error of its Go client contains "invalid token".
func TestTheAgentRecognizesADeadToken(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		token := newToken(t, map[string]any{"policies": "default", "ttl": "1h"}).text("auth.client_token")
		for _, dead := range []bool{false, true} {
			c := as(at, token)
			_, err := c.Write("sys/mounts/forbidden", map[string]any{"type": "kv"})
			refused(t, c, err, 403)
			if strings.Contains(err.Error(), "invalid token") != dead {
				t.Errorf("got %v, want the token called invalid: %t", err, dead)
			}
			call(t, "POST", "auth/token/revoke", map[string]any{"token": token}).want(204)
		}
	})
}

func TestBoundary(t *testing.T) {
	creds := hooks(t, newService(t, healthy), nil) + "/creds/ci"
	var rules strings.Builder
	for _, path := range []string{creds, "auth/token/lookup-self", "auth/token/renew-self", "auth/token/revoke-self",
		"sys/capabilities-self", "sys/leases/renew", "sys/leases/revoke"} {
		rules.WriteString(`path "` + path + `" { capabilities = ["read", "update"] }` + "\n")
	}
	params := map[string]any{"policies": policy(t, rules.String()), "no_default_policy": true, "no_parent": true, "period": "1h"}
	onEachNode(t, func(t *testing.T, node int) {
		ask := callerAt(t, node, newToken(t, params).text("auth.client_token"))
		ask("GET", "auth/token/lookup-self", nil).want(200).wantGet("data.orphan", true).wantGet("data.period", 3600)
		granted := ask("POST", "sys/capabilities-self", `{"paths":"sys/leases/renew,sys/leases/revoke"}`).want(200)
		checkField(t, granted, "data.sys/leases/renew:l")
		checkField(t, granted, "data.sys/leases/revoke:l")
		ask("PUT", "auth/token/renew-self", `{"increment":0}`).want(200).wantGet("auth.lease_duration", 3600)
		id := ask("GET", creds, nil).want(200).text("lease_id")
		ask("PUT", "sys/leases/renew", map[string]any{"lease_id": id, "increment": 0}).want(200)
		ask("PUT", "auth/token/revoke-self", nil).want(204)
	})
}

func TestNomad(t *testing.T) {
	issuer, values := jwttest.New(t), mount(t, "kv", nil)
	jobs := platform(t, issuer, nil)
	accessor := call(t, "GET", "sys/auth/"+jobs, nil).want(200).text("data.accessor")
	rules := policy(t, `path "`+values+`/{{identity.entity.aliases.`+accessor+`.metadata.job}}/*" { capabilities = ["read"] }`)
	call(t, "POST", "auth/"+jobs+"/role/ci", map[string]any{"role_type": "jwt", "bound_audiences": "vault.io",
		"bound_claims": map[string]any{"nomad_namespace": "default"}, "user_claim": "/nomad_job_id", "user_claim_json_pointer": true,
		"claim_mappings": map[string]any{"nomad_job_id": "job"}, "token_period": "1h", "token_policies": rules}).want(204)
	for job, status := range map[string]int{"shop": 200, "shop/nightly": 403} { // a value with a slash counts as missing
		call(t, "PUT", values+"/"+job+"/db", `{"password":"p"}`).want(204)
		onEachNode(t, func(t *testing.T, node int) {
			jwt := issuer.Token(t, jwttest.Claims{"aud": "vault.io", "nomad_namespace": "default", "nomad_job_id": job})
			login := callerAt(t, node, anonymous)("PUT", "auth/"+jobs+"/login", map[string]any{"role": "", "jwt": jwt}).want(200)
			ask := callerAt(t, node, login.text("auth.client_token"))
			ask("GET", values+"/"+job+"/db", nil).want(status)
			ask("GET", values+"/other/db", nil).want(403)
		})
	}
}

// TestTerraformFields sends what Terraform's provider adds for the versions 1.15 to 1.18, and reads back what it compares.
func TestTerraformFields(t *testing.T) {
	call(t, "GET", "sys/seal-status", nil).want(200).wantGet("version", "1.18.0")
	write := func(path string, body map[string]any) *reply {
		t.Helper()
		if got := call(t, "PUT", path, body); got.status != 200 { // with warnings
			got.want(204)
		}
		return call(t, "GET", path, nil).want(200)
	}
	api, db := kubetest.New(t), mount(t, "database", nil)
	ca, _, _ := machineCert(t)
	write(db+"/config/main", map[string]any{"plugin_name": "postgresql-database-plugin", "verify_connection": false, "allowed_roles": "*",
		"connection_url": "postgresql://{{username}}:{{password}}@" + strings.TrimPrefix(api.URL, "https://") + "/app", // never dialed
		"username":       "admin", "password": "p", "tls_ca": ca, "auth_type": ""}).wantGet("data.connection_details.tls_ca", ca)
	write(db+"/static-roles/app", map[string]any{"db_name": "main", "username": "app", "rotation_statements": []string{},
		"rotation_schedule": "0 0 1 1 *", "rotation_window": 3600, "skip_import_rotation": true}).
		wantGet("data.rotation_schedule", "0 0 1 1 *").wantGet("data.rotation_window", 3600)

	// It sends these even if the user has not set them.
	write("auth/"+authMethod(t, "kubernetes", nil)+"/config", map[string]any{"kubernetes_host": api.URL, "kubernetes_ca_cert": api.CA(),
		"token_reviewer_jwt": "reviewer", "use_annotations_as_alias_metadata": false})
	write("auth/"+authMethod(t, "cert", nil)+"/certs/web",
		map[string]any{"certificate": ca, "allowed_common_names": "*", "ocsp_enabled": false, "ocsp_max_retries": 4})
	write("auth/"+authMethod(t, "jwt", nil)+"/config", map[string]any{"oidc_discovery_url": jwttest.New(t).URL, "jwks_pairs": []any{}})
}

// vault-java-driver and node-vault send no sync, and accept only 204.
func TestJavaAndNodeClientsRevoke(t *testing.T) {
	own, err := harness.StartPrepared(3, "93", func(string) ([]string, error) {
		return append(harness.Steady(), "LEASEHOLD_VAULT_STATUS_CODES=true"), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	shared := cluster
	cluster = own
	t.Cleanup(func() {
		own.Wipe()
		cluster = shared
	})
	path := mount(t, "lease", nil) + "/a"
	onEachNode(t, func(t *testing.T, node int) {
		ask, hour := callerAt(t, node, ""), map[string]any{"ttl": "1h"}
		ask("PUT", "sys/leases/revoke/"+issue(t, path, hour), nil).want(204)
		ask("PUT", "sys/leases/revoke", map[string]any{"lease_id": issue(t, path, hour)}).want(204)
		ask("PUT", "sys/revoke-prefix/"+path, nil).want(204)
	})
}
