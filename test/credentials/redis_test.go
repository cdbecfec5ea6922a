//go:build integration

package credentials

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/test/harness"
)

// TestRedisFailoverAndRestart logs how long a restarted node differs from the leases. The leader's own loop runs the rounds.
//
//	LEASEHOLD_RESTARTS=20 go test -tags=integration -run=TestRedisFailoverAndRestart -v ./test/credentials
func TestRedisFailoverAndRestart(t *testing.T) {
	sentinel, nodes := dbtest.StartSentinel(t, 1)
	e := start(t).redis("redis", map[string]any{
		"sentinels": sentinel.Addr, "sentinel_master_name": dbtest.PrimaryName, "allowed_networks": "127.0.0.0/8"})
	old, promoted := nodes[0], nodes[1]
	c := e.issue(t, 2, "app", 0)
	old.Kill()
	sentinel.Do("SENTINEL", "FAILOVER", dbtest.PrimaryName)
	harness.Eventually(t, "the replica is promoted", func() bool {
		return strings.Contains(sentinel.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", dbtest.PrimaryName), promoted.Host+" ")
	})
	if _, err := promoted.Try(c.username, c.password, "SET", "app:a", "1"); err != nil {
		t.Errorf("the first write after the failover: %v", err)
	}
	old.Start()

	var worst time.Duration
	restarts := envInt(t, "LEASEHOLD_RESTARTS", 1)
	chance := rand.New(rand.NewPCG(testseed.Get(t), 0))
	for range restarts {
		var revoked *credential
		harness.Eventually(t, "a login is issued", func() bool { revoked, _ = e.ask(t.Context(), 1, "app", 0); return revoked != nil })
		old.Do("CONFIG", "REWRITE")
		if !old.Accepts(revoked.username, revoked.password) {
			t.Fatal("the node has not saved the user that is revoked while it is down")
		}
		leased := e.issue(t, 3, "app", 0)
		old.Kill()
		e.must(1, "POST", "sys/leases/revoke", `{"lease_id":"`+revoked.id+`","sync":false}`)
		harness.Eventually(t, "the other node loses the user", func() bool { return !promoted.Accepts(revoked.username, revoked.password) })
		time.Sleep(time.Duration(chance.Int64N(int64(time.Second)))) // so that the node returns at any point between two rounds
		old.Start()
		started := time.Now()
		harness.Eventually(t, "the node is in line with the leases", func() bool {
			return old.Accepts(leased.username, leased.password) && !old.Accepts(revoked.username, revoked.password)
		})
		worst = max(worst, time.Since(started))
	}
	t.Logf("%d restarts: the leased user worked and the revoked one was refused after %s at worst", restarts, worst.Round(time.Millisecond))
}
