//go:build manual

package neighbours

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/client"
)

// The scenarios in this file make calls that wait: for a target, a lock or each other.

// doNothing shows what the machine alone does to the quiet team.
func doNothing(l *loudTeam) {
	l.reached = append(l.reached, "none")
	l.sustain()
}

// sendBatchesToASlowDatabase fills the memory for issuances that wait, with batches of the largest size.
func sendBatchesToASlowDatabase(l *loudTeam) {
	batch := l.batchForASilentDatabase(client.MaxBatch)

	l.crowd(24, l.Nodes, func(node string, _ int) { l.send(node, batch) })
	l.sustain(evidence{"batches of 10,000 wait", l.waiting.current, 8})
}

// fillTheConnectionsToTheLeader has a follower forward more batches than it has connections for. Each waits for the database.
func fillTheConnectionsToTheLeader(l *loudTeam) {
	batch := l.batchForASilentDatabase(1)

	l.crowd(700, []string{l.follower}, func(node string, _ int) { l.send(node, batch) })
	l.sustain(evidence{"batches wait at a follower", l.waiting.current, 513})
}

// batchForASilentDatabase mounts a database that never responds, and returns a batch that asks it for credentials.
func (l *loudTeam) batchForASilentDatabase(items int) request {
	l.admin.mount("database", "database")
	l.admin.write("database/config/main", fields{
		"plugin_name": "postgresql-database-plugin", "allowed_roles": "*", "verify_connection": false, "username": "u", "password": "p",
		"connection_url": "postgresql://{{username}}:{{password}}@" + startSilentDatabase(l.b) + "/app?sslmode=disable",
	})
	l.admin.write("database/roles/app", fields{
		"db_name": "main", "default_ttl": "1m", "creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`,
	})

	item := fields{"operation": client.BatchIssue, "path": "database/creds/app"}
	return request{path: "sys/leases/batch", body: encode(fields{"items": slices.Repeat([]fields{item}, items)})}
}

// logInAtAHangingKubernetes has pods log in at ten mounts whose API server never responds.
func logInAtAHangingKubernetes(l *loudTeam) {
	apiServer := startService(l.b, reviewToken)

	var logins []request
	for i := range 10 {
		mount := fmt.Sprint("kubernetes-", i)
		logins = append(logins, request{path: "auth/" + mount + "/login", body: encode(l.admin.enableKubernetes(mount, apiServer))})
	}

	l.crowd(600, l.Nodes, func(node string, n int) { l.send(node, logins[n%len(logins)]) })
	l.sustain(evidence{"reviews hang", apiServer.hanging.peak, 64})
}

// renewAtHangingTargets fills the limits for calls that wait for targets, and for callers of the locks of leases.
func renewAtHangingTargets(l *loudTeam) {
	target := startService(l.b, "renew")

	var ids []string
	for i := range 16 {
		mount := fmt.Sprint("hooks-", i)
		l.admin.mountWebhook(mount, target)
		ids = append(ids, l.admin.issue(mount+"/creds/app", 10, time.Hour)...)
	}

	l.crowd(4500, l.Nodes, func(node string, n int) {
		l.send(node, request{path: "sys/leases/renew", body: encode(fields{"lease_id": ids[n%len(ids)]})})
	})
	l.sustain(evidence{"renewals wait", l.waiting.current, 500}, l.calls("get 503", "503", 1))
}

// renewInBatchesAtAHangingTarget fills the memory for renewals that wait, and the queue of batches.
func renewInBatchesAtAHangingTarget(l *loudTeam) {
	l.admin.mountWebhook("accounts", startService(l.b, "renew"))

	var items []fields
	for _, id := range l.admin.issue("accounts/creds/app", 200, time.Hour) {
		items = append(items, fields{"operation": client.BatchRenew, "lease_id": id})
	}
	batch := request{path: "sys/leases/batch", body: encode(fields{"items": slices.Repeat(items, 10)})}

	l.crowd(150, l.Nodes, func(node string, _ int) { l.send(node, batch) })
	l.sustain(evidence{"batches of 2,000 wait", l.waiting.current, 10}, l.refusedForSpace())
}

// waitForALock fills a follower's limit for calls that wait for locks, or its memory if that is full first.
func waitForALock(l *loudTeam) {
	l.liftRateLimit()
	l.admin.mount("locks", "lock")

	// One name cannot have all the waiters of a node.
	names := []string{"locks/a", "locks/b"}
	for _, name := range names {
		l.admin.write(name, fields{"ttl": "60s"})
	}

	body := encode(fields{"wait": "50s"})
	l.crowd(12_500, []string{l.follower}, func(node string, n int) { l.send(node, request{path: names[n%len(names)], body: body}) })
	l.sustain(evidence{"calls wait", l.waiting.peak, 1000}, l.refusedForSpace())
}

// openEventStreams takes all streams of each node. It needs many tokens for that, since the last streams are for those that have few.
func openEventStreams(l *loudTeam) {
	var streams []request
	for range 150 {
		token := l.admin.write("auth/token/create-orphan", fields{"policies": []string{"admin"}}).Auth.ClientToken
		streams = append(streams, request{path: "sys/leases/events", header: withToken(token), unread: true})
	}

	l.crowd(3300, l.Nodes, func(node string, n int) { l.send(node, streams[n/len(l.Nodes)%len(streams)]) })
	l.sustain(l.calls("streams", succeeded, 2900), l.calls("get 429", "429", 1))
}

// writeOneKey fills the memory for calls that are running, with writes that wait for each other.
func writeOneKey(l *loudTeam) {
	l.liftRateLimit()
	l.admin.mount("secret", "kv-v2")

	write := request{path: "secret/data/counter", body: encode(fields{"data": fields{"value": "1"}})}
	l.crowd(4300, []string{l.follower}, func(node string, _ int) { l.send(node, write) })
	l.crowd(300, []string{l.leader}, func(node string, _ int) { l.send(node, write) })
	l.sustain(evidence{"writes wait", l.waiting.peak, 1000}, l.calls("get 503", "503", 1))
}
