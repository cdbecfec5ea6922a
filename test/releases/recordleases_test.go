//go:build manual

package releases

import (
	"github.com/leasehold/leasehold/test/harness"
)

// lookUp has the lease of an answer looked up, and returns its ID.
func (r *recorder) lookUp(issued answer) string {
	r.t.Helper()
	id := r.text(issued, "lease_id")
	r.ask(r.asRoot("POST", "sys/leases/lookup", object{"lease_id": id}))
	return id
}

// revokeInVain revokes a lease whose credential cannot be destroyed.
func (r *recorder) revokeInVain(id string) {
	r.t.Helper()
	if a := r.nodes.send(r.asRoot("POST", "sys/leases/revoke", object{"lease_id": id, "sync": true})); a.Status < 400 {
		r.t.Fatalf("revoke %s: got %v, want a failure", id, a)
	}
}

// job makes a call that opens a revocation job, and returns the job's path.
func (r *recorder) job(path string, body object) string {
	r.t.Helper()
	id := r.write(path, body).header.Get("X-Leasehold-Job")
	if id == "" {
		r.t.Fatalf("POST %s names no job", path)
	}
	r.readBack("sys/leases/jobs/" + id)
	return "sys/leases/jobs/" + id
}

// awaitField waits until a field in the data of a call's answer has a value.
func (r *recorder) awaitField(c call, name, value string) {
	r.t.Helper()
	var last answer
	if !harness.Poll(func() bool { last = r.nodes.send(c); return last.field("data", name) == value }) {
		r.t.Fatalf("%v: got %v, want %s %q", c, last, name, value)
	}
}

func (r *recorder) fillKV() {
	kv := r.mount("kv", object{"type": "kv", "description": "version 1"})
	r.write(kv+"/plain", object{"value": "replaced"})
	r.store(kv+"/plain", object{"value": r.name("sécret ✓"), "nested": object{"list": []any{1, true, nil}}})
	r.store(kv+"/folder/deep", object{"value": "deep"})
	r.write(kv+"/deleted", object{"value": "deleted"})
	r.must(r.asRoot("DELETE", kv+"/deleted", nil))
	r.readBack(kv + "/?list=true")
	if !r.has(hasKVVersions) {
		return
	}

	kv = r.mount("kv2", object{"type": "kv", "options": object{"version": "2"}})
	r.store(kv+"/config", object{"max_versions": 7})
	for _, value := range []string{"destroyed", "deleted", "older", "newest"} {
		r.write(kv+"/data/ann", object{"data": object{"value": value}})
	}
	r.write(kv+"/destroy/ann", object{"versions": []int{1}})
	r.write(kv+"/delete/ann", object{"versions": []int{2}})
	r.store(kv+"/metadata/ann", object{"custom_metadata": object{"owner": "ann"}, "delete_version_after": "1000h"})
	r.readBack(kv+"/data/ann", kv+"/data/ann?version=3", kv+"/metadata?list=true")
	r.use(r.asRoot("POST", kv+"/undelete/ann", object{"versions": []int{2}}))
	r.use(r.asRoot("GET", kv+"/data/ann?version=2", nil), "data.metadata.deletion_time")
}

// fillLeases makes leases that have no target: live ones, and those that have ended in each way.
func (r *recorder) fillLeases() {
	path := r.mount("leases", object{"type": "lease", "config": object{"default_lease_ttl": "24h", "max_lease_ttl": "500h"}})
	r.write("sys/mounts/"+path+"/tune", object{"description": "tuned", "revoke_concurrency": 3})

	kept := r.lookUp(r.write(path+"/kept", object{"data": object{"seat": "12A"}, "keep_data": true, "labels": object{"team": "shop"}}))
	r.write("sys/leases/renew", object{"lease_id": kept, "increment": "30h"})
	r.use(r.asRoot("POST", "sys/leases/renew", object{"lease_id": kept, "increment": "40h"}))
	r.lookUp(r.write(path+"/fixed", object{"ttl": "25h", "max_ttl": "26h", "renewable": false}))

	// A repeated call gets the lease of the first.
	repeated := r.asRoot("POST", path+"/repeated", object{"ttl": "24h"})
	repeated.Header = map[string]string{"Idempotency-Key": r.name("key")}
	r.lookUp(r.must(repeated))
	r.use(repeated, "lease_duration")

	// A lease ends with its token.
	holder := r.token(r.asRoot("POST", "auth/token/create", object{"policies": []string{r.name("app")}, "ttl": "48h"}))
	own := r.lookUp(r.must(call{Method: "POST", Path: path + "/own", Token: holder}))
	r.use(r.asRoot("POST", "auth/token/revoke", object{"token": holder}))
	r.useInVain(r.asRoot("POST", "sys/leases/renew", object{"lease_id": own}))

	r.fillEndedLeases(path)
	r.readBack("sys/leases/lookup/"+path+"?list=true", "sys/leases/lookup?list=true")

	// A mount keeps what it stores when it is moved.
	r.write("sys/mounts/"+r.name("unmoved"), object{"type": "kv"})
	r.write(r.name("unmoved/secret"), object{"value": "moved"})
	move := r.text(r.write("sys/remount", object{"from": r.name("unmoved"), "to": r.name("moved")}), "data", "migration_id")
	r.await(r.asRoot("GET", r.name("moved/secret"), nil))
	r.readBack(r.name("moved/secret"), "sys/remount/status/"+move)
}

// fillEndedLeases leaves finished jobs and a history.
func (r *recorder) fillEndedLeases(path string) {
	expired := r.text(r.write(path+"/expired", object{"ttl": "1s"}), "lease_id")
	revoked := r.text(r.write(path+"/revoked", nil), "lease_id")
	r.write("sys/leases/revoke", object{"lease_id": revoked, "sync": true})
	swept := r.text(r.write(path+"/swept/one", nil), "lease_id")
	r.awaitField(r.asRoot("GET", r.job("sys/leases/revoke-prefix/"+path+"/swept", nil), nil), "state", "finished")

	if r.has(hasHistory) {
		r.write(path+"/found", object{"labels": object{"ends": r.part}})
		r.awaitField(r.asRoot("GET", r.job("sys/leases/revoke-search", object{"label": "ends=" + r.part}), nil), "state", "finished")
		r.readBack("sys/leases/search?mount="+path, "sys/leases/history?prefix="+path)
	}

	for _, id := range []string{expired, revoked, swept} {
		lookup := r.asRoot("POST", "sys/leases/lookup", object{"lease_id": id})
		harness.Eventually(r.t, id+" is gone", func() bool { return r.nodes.send(lookup).Status == 400 })
		r.askInVain(lookup)
		if r.has(hasHistory) {
			r.readBack("sys/leases/history/" + id)
		}
	}
}

// fillLocks takes a lock, and both places of a semaphore, for as long as a lock can last.
func (r *recorder) fillLocks() {
	if !r.has(hasLocks) {
		return
	}

	path := r.mount("locks", object{"type": "lock", "config": object{"max_lease_ttl": "10m"}})
	r.lookUp(r.write(path+"/mutex", object{"ttl": "10m", "data": object{"host": "worker-1"}}))
	r.lookUp(r.write(path+"/semaphore", object{"ttl": "10m", "limit": 2}))
	r.lookUp(r.write(path+"/semaphore", object{"ttl": "10m", "limit": 2}))
	r.readBack(path+"/mutex", path+"/semaphore", "sys/locks")
}

// fillWebhook makes leases with a target: live ones, and ended ones that wait for each reason.
func (r *recorder) fillWebhook() {
	path := r.hookMount("hooks", object{"revoke_backoff": "1h", "revoke_backoff_max": "2h"})
	live := r.lookUp(r.hookLease(path, "live", "/hook"))
	r.use(r.asRoot("POST", "sys/leases/renew", object{"lease_id": live, "increment": "30h"}))
	r.use(r.asRoot("POST", "sys/leases/revoke", object{"lease_id": live, "sync": true}))
	r.use(r.asRoot("GET", path+"/creds/live", nil), "lease_id")

	// The service refuses one revocation for good, and fails another, which is tried again in an hour.
	for role, revokePath := range map[string]string{"irrevocable": "/refuses", "failing": "/fails"} {
		r.revokeInVain(r.lookUp(r.hookLease(path, role, revokePath)))
	}
	r.readBack("sys/leases?type=irrevocable", "sys/leases/count?type=irrevocable", path+"/roles?list=true")

	if r.has(hasLocks) {
		r.lookUp(r.hookLease(path, "single", "/hook"))
		r.write(path+"/roles/single", object{"max_holders": 1})
		r.askInVain(r.asRoot("GET", path+"/creds/single", nil))
	}

	// A freeze keeps a job open.
	frozen := r.hookMount("frozen", object{})
	r.lookUp(r.hookLease(frozen, "waits", "/hook"))
	r.write("sys/mounts/"+frozen+"/freeze", object{"reason": "a made-up outage"})
	job := r.job("sys/leases/revoke-prefix/"+frozen, nil)
	r.awaitField(r.asRoot("GET", job, nil), "state", "revoking")
	if r.has(hasHistory) {
		r.write(job, object{"paused": true, "rate": 5})
	}
}

// hookMount enables a webhook engine that may call the web services.
func (r *recorder) hookMount(name string, config object) string {
	path := r.mount(name, object{"type": "webhook", "config": config})
	r.store(path+"/config", object{"allowed_hosts": []string{r.Services.Web}, "timeout": "20s"})
	return path
}

// hookLease writes a role whose leases are revoked at a path of the web services, and takes a lease.
func (r *recorder) hookLease(mount, role, revokePath string) answer {
	web := "http://" + r.Services.Web
	r.store(mount+"/roles/"+role, object{
		"issue_url": web + "/hook", "renew_url": web + "/hook", "revoke_url": web + revokePath, "secret": hookSecret,
		"default_ttl": "24h", "max_ttl": "100h", "params": object{"scope": "read"},
	})
	return r.get(mount + "/creds/" + role)
}
