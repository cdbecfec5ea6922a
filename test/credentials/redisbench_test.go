//go:build integration

package credentials

import (
	"crypto/rand"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/redis"
)

// BenchmarkRedisLogins creates b.N users through Leasehold, and as many with a bare client that sends the same command and keeps
// no lease. Both sides have 32 clients and 32 connections, and they take turns. Leases without a target show what the log allows:
// each takes one entry, and a user takes two.
//
//	go test -tags=integration -run=NONE -bench=RedisLogins -benchtime=8000x ./test/credentials
func BenchmarkRedisLogins(b *testing.B) {
	if b.N < clients*rounds {
		return // every benchmark first runs once with b.N = 1
	}

	srv := dbtest.StartRedis(b)
	e := startWith(b).redis("redis", map[string]any{"nodes": srv.Addr, "max_open_connections": clients})
	e.write("sys/mounts/plain", map[string]any{"type": "lease"})
	bare := dbtest.StartRedis(b).Client(dbtest.RedisUser, dbtest.RedisPassword)
	defer bare.Close()

	var issued, made, plain tally
	n, lead := b.N/rounds, e.leader()
	for range rounds {
		issued.time(n, func() { e.fillAt(b, clients, n, "app") })
		made.time(n, func() {
			inParallel(b, clients, n, func(int) error {
				cmd := []any{"ACL", "SETUSER", "bare-" + rand.Text(), "reset", "resetchannels", "on", "#" + redis.Hash(rand.Text())}
				for _, rule := range redisRules {
					cmd = append(cmd, rule)
				}
				return bare.Do(b.Context(), cmd...).Err()
			})
		})
		plain.time(n, func() {
			inParallel(b, clients, n, func(int) error {
				if r := e.send(lead, "POST", "plain/a", `{"ttl":"1h"}`); r.status != 200 {
					b.Errorf("a lease without a target: got %v", r)
				}
				return nil
			})
		})
	}

	b.ReportMetric(0, "ns/op") // the total time of all sides means nothing
	b.Logf("%s users issued a second, %.0f by a bare client; %.0f leases without a target",
		rateAndShare(issued, made), made.rate(), plain.rate())
}
