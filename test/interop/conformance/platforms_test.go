//go:build integration

package conformance

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
)

// platformClients are the programs that log workloads in, with the requests that they send, as their sources have them, and what they
// need in the responses. A login's token is that of the requests after it.
var platformClients = []row{
	{command: "the agent of Vault and OpenBao, and its injector", requests: []sent{
		{"GET", "sys/health?standbycode=299&sealedcode=299&uninitcode=299&performancestandbycode=299&drsecondarycode=299", "", 0,
			"initialized:b sealed:b version:s"},
		{"PUT", "auth/PODS/login", `{"jwt":"POD","role":"shop"}`, 200, authFields},
		{"PUT", "auth/token/renew-self", `{"increment":0}`, 200, authFields},
		{"GET", "sys/internal/ui/mounts/VERSIONS/data/app", "", 200, "data.path:s data.type:s data.options.version:s"},
		{"GET", "VERSIONS/data/app", "", 200, "data.data.password:s data.metadata.version:n"},
		{"GET", "HOOKS/creds/ci", "", 200, renewFields + " data.login:*"}}},
	{command: "the CSI provider, whose login carries its dead token", requests: []sent{
		{"POST", "auth/PODS/login", `{"jwt":"POD","role":"shop"}`, 200, authFields},
		{"PUT", "auth/token/revoke-self", "", 204, ""},
		{"GET", "VALUES/app", "", 403, "errors:l"},
		{"POST", "auth/PODS/login", `{"jwt":"POD","role":"shop"}`, 200, authFields},
		{"GET", "VALUES/app", "", 200, "data.password:s"}}},
	{command: "Spring Vault", requests: []sent{
		{"POST", "auth/PODS/login", `{"jwt":"POD","role":"shop"}`, 200, authFields},
		{"GET", "sys/internal/ui/mounts/VERSIONS/app,cloud", "", 200, "data.path:s data.options.version:s"},
		{"GET", "VERSIONS/data/app,cloud", "", 404, "errors:l"},
		{"GET", "HOOKS/creds/ci", "", 200, renewFields},
		{"PUT", "sys/renew", `{"lease_id":"LAST","increment":"3600"}`, 200, renewFields}}},
	{command: "Ansible, whose second login does not own the lease", requests: []sent{
		{"POST", "auth/JOBS/login", `{"jwt":"JOB","role":"ci"}`, 200, authFields},
		{"GET", "HOOKS/creds/ci", "", 200, renewFields},
		{"POST", "auth/JOBS/login", `{"jwt":"JOB","role":"ci"}`, 200, authFields},
		{"POST", "sys/leases/renew", `{"lease_id":"LAST"}`, 400, "errors:l"}}},
	{command: "the Secrets Operator", requests: []sent{
		{"PUT", "auth/PODS/login", `{"jwt":"POD","role":"shop"}`, 200, authFields},
		{"GET", "sys/seal-status", "", 200, "version:s sealed:b"},
		{"PUT", "auth/token/renew-self", "null", 200, authFields},
		{"PUT", "auth/token/renew-self", `{"increment":0}`, 200, authFields},
		{"GET", "auth/token/lookup-self", "", 200, tokenFields},
		{"GET", "VALUES/app", "", 200, "data.password:s"},
		{"GET", "HOOKS/creds/ci", "", 200, renewFields},
		{"PUT", "sys/leases/renew", `{"increment":3600,"lease_id":"LAST"}`, 200, renewFields},
		{"PUT", "auth/token/revoke-self", "", 204, ""}}},
	{command: "External Secrets", requests: []sent{
		{"PUT", "auth/PODS/login", `{"jwt":"POD","role":"shop"}`, 200, authFields},
		{"GET", "auth/token/lookup-self", "", 200, "data.type:s data.ttl:n data.expire_time:s"},
		{"PUT", "VERSIONS/metadata/pushed/a", `{"custom_metadata":{"managed-by":"external-secrets"}}`, 204, ""},
		{"PUT", "VERSIONS/data/pushed/a", `{"data":{"a":"b"},"options":{"cas":0}}`, 200, "data.version:n"},
		{"GET", "VERSIONS/metadata/pushed/a", "", 200, "data.custom_metadata.managed-by:s"},
		{"GET", "VERSIONS/metadata/pushed?list=true", "", 200, "data.keys:l"},
		{"DELETE", "VERSIONS/metadata/pushed/a", "", 204, ""},
		{"GET", "VERSIONS/data/app", "", 200, "data.data.password:s"},
		{"PUT", "auth/token/revoke-self", "", 204, ""}}},
	{command: "Terraform's provider", requests: []sent{
		{"PUT", "auth/JOBS/login", `{"jwt":"JOB","role":"ci"}`, 200, authFields},
		{"GET", "auth/token/lookup-self", "", 200, tokenFields},
		{"POST", "auth/token/create", `{"ttl":"1200s","explicit_max_ttl":"1200s","display_name":"terraform","renewable":false}`,
			200, authFields},
		{"GET", "sys/seal-status", "", 200, "version:s"},
		{"GET", "sys/internal/ui/mounts/VERSIONS/data/app", "", 200, "data.path:s data.options.version:s"},
		{"GET", "VERSIONS/data/app", "", 200, "data.data.password:s"}}},
	{command: "vault-action", requests: []sent{
		{"POST", "auth/JOBS/login", `{"jwt":"JOB","role":"ci"}`, 200, authFields},
		{"GET", "HOOKS/creds/ci", "", 200, renewFields},
		{"GET", "VALUES/app", "", 200, "data.password:s"}}},
	{command: "GitLab's secrets:vault", requests: []sent{
		{"GET", "sys/health", "", 0, "initialized:b sealed:b"},
		{"PUT", "auth/JOBS/login", `{"jwt":"JOB"}`, 200, authFields},
		{"GET", "VERSIONS/data/app", "", 200, "data.data.password:s"}}},
}

// TestPlatformClients replays what programs of platforms send when they log in and read what a workload needs, through each node.
func TestPlatformClients(t *testing.T) {
	api, issuer, s := kubetest.New(t), jwttest.New(t), newService(t, healthy)
	api.Reviewers = []string{"reviewer"}
	values, versions, engine := mount(t, "kv", nil), mount(t, "kv-v2", nil), hooks(t, s, nil)
	call(t, "PUT", values+"/app", map[string]any{"password": "p"}).want(204)
	call(t, "PUT", versions+"/data/app", map[string]any{"data": map[string]any{"password": "p"}}).want(200)

	rules := policy(t, `path "`+values+`/*" { capabilities = ["read"] }
path "`+versions+`/data/app*" { capabilities = ["read"] }
path "`+versions+`/+/pushed/*" { capabilities = ["create", "read", "update", "delete", "list"] }
path "`+engine+`/creds/*" { capabilities = ["read"] }
path "auth/token/create" { capabilities = ["update"] }`)

	pods := authMethod(t, "kubernetes", nil)
	call(t, "PUT", "auth/"+pods+"/config",
		map[string]any{"kubernetes_host": api.URL, "kubernetes_ca_cert": api.CA(), "token_reviewer_jwt": "reviewer"}).want(204)
	call(t, "PUT", "auth/"+pods+"/role/shop",
		map[string]any{"bound_service_account_names": "web", "bound_service_account_namespaces": "shop",
			"audience": "leasehold", "token_policies": rules, "token_ttl": "1h"}).want(204)
	jobs := platform(t, issuer, map[string]any{"token_policies": rules})

	fill := strings.NewReplacer("VALUES", values, "VERSIONS", versions, "HOOKS", engine, "PODS", pods, "JOBS", jobs,
		"POD", api.Pod("shop", "web", "leasehold"), "JOB", issuer.Token(t, workload))

	for _, r := range platformClients {
		t.Run(r.command, func(t *testing.T) {
			onEachNode(t, func(t *testing.T, node int) {
				token, last := anonymous, ""
				for _, s := range r.requests {
					q := request{node: node, method: s.method, path: "/v1/" + fill.Replace(s.path), token: token,
						header: map[string]string{"X-Vault-Request": "true", "X-Vault-Namespace": ""}}
					if s.body != "" {
						q.body = strings.ReplaceAll(fill.Replace(s.body), "LAST", last)
					}

					got := send(t, q)
					if s.status != 0 { // that of sys/health depends on the node
						got.want(s.status)
					}
					for _, need := range strings.Fields(s.needs) {
						checkField(t, got, need)
					}

					if id, _ := got.get("lease_id").(string); id != "" {
						last = id
					}
					if strings.HasSuffix(s.path, "/login") {
						token = got.text("auth.client_token")
					}
				}
			})
		})
	}
}
