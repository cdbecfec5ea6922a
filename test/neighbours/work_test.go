//go:build manual

package neighbours

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"
)

// The scenarios in this file make calls that take much work or memory.

// createUsers keeps the leader hashing passwords.
func createUsers(l *loudTeam) {
	body := encode(l.admin.enableUserpass())

	l.crowd(200, l.Nodes, func(node string, n int) {
		l.send(node, request{path: fmt.Sprint("auth/userpass/users/user-", n), body: body})
	})
	l.sustain(l.calls("users created", succeeded, 20), evidence{"writes wait", l.waiting.peak, 64})
}

// useLargePolicies stores policies whose compiled forms do not fit into the cache together. Each token has another list of them, and is
// revoked at its first use.
func useLargePolicies(l *loudTeam) {
	const policies, rules, perToken = 60, 3500, 4

	for i := range policies {
		var text strings.Builder
		for rule := range rules {
			fmt.Fprintf(&text, "path \"secret/+/service-%d-%d/+/config/*\" { capabilities = [\"read\"] }\n", i, rule)
		}
		l.admin.write(fmt.Sprint("sys/policies/acl/services-", i), fields{"policy": text.String()})
	}

	var tokens atomic.Int64
	l.crowd(24, l.Nodes, func(node string, n int) {
		names := []string{fmt.Sprint("person-", n)}
		for i := range perToken {
			names = append(names, fmt.Sprint("services-", (n*perToken+i)%policies))
		}

		if token := l.send(node, request{path: "auth/token/create", body: encode(fields{"policies": names})}).Auth.Token; token != "" {
			l.send(node, request{path: "auth/token/lookup-self", header: withToken(token)})
			l.send(node, request{path: "auth/token/revoke-self", header: withToken(token), body: []byte("{}")})
			tokens.Add(1)
		}
	})
	l.sustain(evidence{"tokens with four of 60 policies of 250 KiB", counted(&tokens), policies / perToken})
}

// sendLargeWrites replaces values of the largest size, from more callers than have a turn at once.
func sendLargeWrites(l *loudTeam) {
	l.admin.mount("secret", "kv")

	l.crowd(150, l.Nodes, func(node string, n int) { l.send(node, request{path: fmt.Sprint("secret/", n%50), body: largeValue}) })
	l.sustain(l.calls("writes of 250 KiB", succeeded, 200), evidence{"at once", l.waiting.peak, 32})
}

// leaveBodiesUnfinished fills each node's memory for bodies that arrive.
func leaveBodiesUnfinished(l *loudTeam) {
	l.admin.mount("secret", "kv")

	write := request{path: "secret/large", body: encode(fields{"value": strings.Repeat("x", 1000<<10)}), unfinished: true}
	l.crowd(600, l.Nodes, func(node string, _ int) { l.send(node, write) })
	l.sustain(evidence{"bodies of 1 MiB wait", l.waiting.current, 200}, l.calls("get 503", "503", 1))
}

// leaveResponsesUnread fills each node's memory for responses. They are larger than the buffers of a socket.
func leaveResponsesUnread(l *loudTeam) {
	l.raiseQuotas()
	l.admin.mount("workers", "lease")
	l.admin.issue("workers/"+strings.Repeat("x", 200), 10_000, time.Hour)

	l.crowd(60, l.Nodes, func(node string, _ int) { l.send(node, request{path: "sys/leases/search?limit=10000", unread: true}) })
	l.sustain(l.calls("responses are not read", succeeded, 15), evidence{"searches wait", l.waiting.current, 6})
}

// searchManyLeases keeps each node building lists and statistics.
func searchManyLeases(l *loudTeam) {
	l.fillWithLeases(l.admin)

	paths := []string{"sys/leases/search?limit=10000&sort=-expire_time", "sys/leases/stats?by=label:team"}
	l.crowd(60, l.Nodes, func(node string, n int) { l.send(node, request{path: paths[n%len(paths)]}) })
	l.sustain(l.calls("searches among 50,000 leases", succeeded, 30), evidence{"at once", l.waiting.peak, 30})
}

// callFromManyAddresses takes all of the leader's windows of rate limits. Each address may make one call and makes only one, so a
// refusal shows that addresses have begun to share a window.
func callFromManyAddresses(l *loudTeam) {
	l.operator.write("sys/quotas/rate-limit/loud", fields{"path": "loud/", "rate": 1, "interval": "1h", "group_by": "ip"})

	l.crowd(16, []string{l.leader}, func(node string, n int) {
		address := netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
		l.send(node, request{path: "auth/token/lookup-self", header: http.Header{"X-Forwarded-For": {address.String()}}})
	})
	l.sustain(l.calls("addresses", succeeded, 99_000), l.calls("share a window", rateLimited, 1))
}

// writeLargeAuditRecords keeps the cluster's collector busy, within the rate limit. The calls take turns, so they do not fill its queue.
func writeLargeAuditRecords(l *loudTeam) {
	received := l.auditLargeCalls(300, 200<<10)
	l.sustain(received, evidence{"calls at once", l.waiting.peak, 100})
}

// fillTheAuditQueue fills the queue of the collector, or the memory for running calls, with calls that are too small to need a turn.
func fillTheAuditQueue(l *loudTeam) {
	l.liftRateLimit()

	received := l.auditLargeCalls(3000, 15<<10)
	refused := func() int { return l.outcomes.count("500") + l.outcomes.count("503") }
	l.sustain(received, evidence{"get 500 or 503", refused, 1})
}

// auditLargeCalls enables an audit device, and starts callers whose records have about so many bytes.
func (l *loudTeam) auditLargeCalls(callers, size int) (received evidence) {
	const collectorRate = 20 << 20

	var bytes atomic.Int64
	options := fields{"address": startCollector(l.b, collectorRate, &bytes)}
	l.operator.write("sys/audit/collector", fields{"type": "socket", "options": options})

	// Values are hashed, but the name of a parameter is recorded as it is sent.
	call := request{path: "sys/capabilities-self", body: encode(fields{"path": "secret", strings.Repeat("x", size): 1})}
	l.crowd(callers, []string{l.leader}, func(node string, _ int) { l.send(node, call) })

	return evidence{"MiB of records", func() int { return int(bytes.Load() >> 20) }, 200}
}

func withToken(token string) http.Header { return http.Header{"X-Vault-Token": {token}} }

func counted(n *atomic.Int64) func() int { return func() int { return int(n.Load()) } }
