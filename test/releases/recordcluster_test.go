//go:build manual

package releases

import (
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/test/harness"
)

// awaitLevel waits for a command of level 2 to work, because a new cluster may serve before it has raised its feature level.
func (r *recorder) awaitLevel() {
	if r.has(hasAudit) {
		r.await(r.asRoot("POST", "sys/storage/raft/join-token", object{"node_id": "n4"}))
	}
}

// restoreOnce takes the new cluster through a restore, which leaves traces in its state and in the nodes' files. A release with locks is
// spared, since it would grant none for ten minutes.
func (r *recorder) restoreOnce() {
	if r.has(hasAudit) && !r.has(hasLocks) {
		r.must(r.asRoot("POST", "sys/storage/raft/snapshot", r.get("sys/storage/raft/snapshot").raw))
		r.await(r.asRoot("DELETE", "sys/storage/raft/hold", nil))
	}
}

// changeSealKey has everything that is stored so far sealed with the second key, and takes the first one from the nodes.
func (r *recorder) changeSealKey() {
	if !r.has(hasSealKeys) {
		return
	}
	r.nodes.stop()
	r.nodes.writeFile("seal.key", strings.Join(sealKeys, "\n"))
	r.nodes.start(frequentSnapshots...)

	key, err := seal.ParseStaticKey(sealKeys[1])
	check(r.t, err)
	r.await(r.asRoot("POST", "sys/seal-key/use", object{"key": key.ID()}))
	r.await(r.asRoot("POST", "sys/seal-key/finish", nil))
	r.nodes.writeFile("seal.key", sealKeys[1])
}

// await repeats a call until it succeeds.
func (r *recorder) await(c call) {
	r.t.Helper()
	var last answer
	if !harness.Poll(func() bool { last = r.nodes.send(c); return last.Status < 300 }) {
		r.t.Fatalf("%v: got %v, want a success", c, last)
	}
}

// fillPolicies writes the policies that tokens and mounts of this part use.
func (r *recorder) fillPolicies() {
	r.store("sys/policies/acl/"+r.name("app"), object{"policy": fmt.Sprintf(`
		path "%[1]s-kv/*"       { capabilities = ["read", "list"] }
		path "%[1]s-kv/private" { capabilities = ["deny"] }
		path "%[1]s-leases/+/x" {
			capabilities        = ["update"]
			required_parameters = ["ttl"]
			denied_parameters   = { "max_ttl" = [] }
			max_wrapping_ttl    = "24h"
		}
		path "%[1]s-leases/own"  { capabilities = ["update"] }
		path "%[1]s-full/*"      { capabilities = ["update"] }
		path "auth/token/create" { capabilities = ["update"] }
		path "sys/leases/revoke" {
			capabilities = ["update"]
			lease_scope  = "own"
		}`, r.part)})
	r.store("sys/policies/acl/"+r.name("json"), object{"policy": `{"path": {"sys/mounts": {"capabilities": ["read"]}}}`})
	r.write("sys/policies/acl/"+r.name("deleted"), object{"policy": `path "*" { capabilities = ["read"] }`})
	r.must(r.asRoot("DELETE", "sys/policies/acl/"+r.name("deleted"), nil))
	r.readBack("sys/policies/acl?list=true", "sys/policies/acl/default")

	if r.has(hasOddDurations) {
		r.store("sys/policies/acl/"+r.name("days"), object{"policy": `path "*" {
			capabilities     = ["read"]
			max_wrapping_ttl = "1.5d"
		}`})
	}

	if r.has(hasRotation) {
		r.store("sys/policies/password/"+r.name("digits"), object{"policy": "length = 24\n" + `rule "charset" { charset = "0123456789" }`})
		r.readBack("sys/policies/password?list=true")
	}
}

// fillSettings writes the settings of the whole cluster. The late part changes some of them, and leaves others as the snapshot has them.
func (r *recorder) fillSettings() {
	r.readBack("sys/mounts", "sys/auth")
	if !r.has(hasAudit) {
		return
	}

	file, socket := r.name("file"), r.name("socket")
	r.write("sys/audit/"+file, object{"type": "file", "description": "nowhere", "options": object{"file_path": "discard"}})
	r.write("sys/audit/"+socket, object{"type": "socket", "options": object{"address": r.Services.Audit, "prefix": socket + ":"}})
	r.readBack("sys/audit")
	r.ask(r.asRoot("POST", "sys/audit-hash/"+file, object{"input": "made-up"}))
	r.ask(r.asRoot("POST", "sys/audit-hash/"+socket, object{"input": "made-up"}))

	r.write("sys/storage/raft/join-token", object{"node_id": r.name("node")})
	change := map[string]object{"early": {"max_trailing_logs": 1234}, "late": {"server_stabilization_time": "12s"}}
	r.store("sys/storage/raft/autopilot/configuration", change[r.part])

	if r.has(hasHistory) {
		change = map[string]object{"early": {"duration": "100h"}, "late": {"max_bytes": 32 << 20}}
		r.store("sys/leases/history/config", change[r.part])
	}
}

// fillNamespaces makes a namespace with one below it, and deletes another.
func (r *recorder) fillNamespaces() {
	team := r.name("team")
	r.store("sys/namespaces/"+team, object{"custom_metadata": object{"owner": "shop"}})
	r.store(team+"/sys/namespaces/inner", nil)
	r.write("sys/namespaces/"+r.name("deleted"), nil)
	r.must(r.asRoot("DELETE", "sys/namespaces/"+r.name("deleted"), nil))
	harness.Eventually(r.t, "the namespace is deleted", func() bool {
		return r.nodes.send(r.asRoot("GET", "sys/namespaces/"+r.name("deleted"), nil)).Status == 404
	})
	r.readBack("sys/namespaces?list=true")

	inner := team + "/inner/"
	r.store(team+"/sys/policies/acl/tenant", object{"policy": `path "inner/*" { capabilities = ["read", "update"] }`})
	r.write(inner+"sys/mounts/kv", object{"type": "kv"})
	r.write(inner+"sys/mounts/leases", object{"type": "lease"})
	r.write(inner+"kv/secret", object{"value": "of a tenant"})
	r.readBack(inner+"sys/mounts", inner+"sys/policies/acl/default")

	// A login in the outer namespace holds a lease in the inner one.
	r.write(team+"/sys/auth/approle", object{"type": "approle"})
	r.write(team+"/auth/approle/role/ci", object{"role_id": "made-up", "token_policies": "tenant", "token_ttl": "48h"})
	secretID := r.text(r.write(team+"/auth/approle/role/ci/secret-id", nil), "data", "secret_id")
	token := r.logIn(call{Path: team + "/auth/approle/login", Body: object{"role_id": "made-up", "secret_id": secretID}}, team+"/")
	held := r.must(call{Method: "POST", Path: inner + "leases/held", Token: token, Body: object{"ttl": "24h"}})
	r.ask(r.asRoot("POST", inner+"sys/leases/lookup", object{"lease_id": r.text(held, "lease_id")}))
	r.ask(call{Method: "GET", Path: inner + "kv/secret", Token: token})
	r.askInVain(call{Method: "GET", Path: r.name("kv") + "/plain", Token: token})
}

// fillQuotas writes each kind of quota. One is full, so it refuses as long as it counts the stored leases.
func (r *recorder) fillQuotas() {
	if !r.has(hasQuotas) {
		return
	}

	full := r.mount("full", object{"type": "lease"})
	r.store("sys/quotas/lease-count/"+full, object{"path": full + "/", "max_leases": 1})
	token := r.token(r.asRoot("POST", "auth/token/create", object{"policies": []string{r.name("app")}, "ttl": "48h"}))
	r.lookUp(r.must(call{Method: "POST", Path: full + "/only", Token: token}))
	r.askInVain(call{Method: "POST", Path: full + "/another", Token: token})

	r.store("sys/quotas/lease-count/"+r.name("team"), object{"path": r.name("team") + "/", "max_leases": 100, "inheritable": true})
	r.store("sys/quotas/lease-count/"+r.name("login"),
		object{"path": "auth/" + r.name("approle") + "/", "role": "ci", "max_leases": 50, "include_secrets": true})
	r.store("sys/quotas/rate-limit/"+r.name("rate"),
		object{"path": r.name("kv") + "/", "rate": 5000, "interval": "2s", "block_interval": "3s"})
	r.readBack("sys/quotas/lease-count?list=true", "sys/quotas/rate-limit?list=true")

	change := map[string]object{
		"early": {"enable_rate_limit_response_headers": true},
		"late":  {"rate_limit_exempt_paths": []string{"sys/leader"}},
	}
	r.store("sys/quotas/config", change[r.part])

	if r.has(hasStorageQuota) {
		r.store("sys/quotas/storage/"+r.name("team"), object{"max_bytes": 8 << 20})
	}
}
