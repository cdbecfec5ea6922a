//go:build faults

package credentials

import (
	"context"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// TestRedisNoOrphanAfterLeaderKills kills the leader while clients on all nodes ask for users. In the end each Redis node has
// exactly the users of the leases, and every acknowledged login works (S12).
func TestRedisNoOrphanAfterLeaderKills(t *testing.T) {
	kills := envInt(t, "LEASEHOLD_KILLS", 100)
	nodes := []*dbtest.Redis{dbtest.StartRedis(t), dbtest.StartRedis(t), dbtest.StartRedis(t)}
	e := startWith(t, shortIntents).redis("redis", map[string]any{"nodes": dbtest.Addrs(nodes...)})

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var acknowledged sync.Map
	var issued atomic.Int64
	for w := range 6 {
		clients.Go(func() {
			for ctx.Err() == nil {
				if c, _ := e.ask(ctx, w%3+1, "app", 0); c != nil {
					acknowledged.Store(c.username, c.password)
					issued.Add(1)
				}
				time.Sleep(rand.N(20 * time.Millisecond))
			}
		})
	}

	// Whether a kill interrupts an issuance is a matter of chance, so the kills go on until enough have.
	for n := 0; n < kills || e.abandoned() < kills/4; n++ {
		if n == 20*max(kills, 10) {
			t.Fatalf("%d kills left only %d intents to resolve", n, e.abandoned())
		}

		before := issued.Load()
		harness.Eventually(t, "logins are issued", func() bool { return issued.Load() > before+20 })
		lead := e.leader()
		e.strike(lead)
		e.script("start", strconv.Itoa(lead))
	}

	stop()
	clients.Wait()

	harness.Eventually(t, "each node has exactly the users of the leases", func() bool { return e.inLine(t, nodes) })
	for _, n := range nodes {
		c := n.Client("", "")
		defer c.Close()
		for name, password := range acknowledged.Range {
			if err := c.Do(t.Context(), "AUTH", name, password).Err(); err != nil {
				t.Errorf("%s was acknowledged, and %s says: %v", name, n.Addr, err)
			}
		}
	}

	if orphans := e.logged("an orphan was destroyed"); orphans > 0 {
		t.Errorf("%d users were found in no lease and no intent", orphans)
	}
	t.Logf("%d logins acknowledged, %d intents resolved", issued.Load(), e.abandoned())
}

// inLine reports whether each node has exactly the users of the leases.
func (e *engine) inLine(t *testing.T, nodes []*dbtest.Redis) bool {
	leases := e.leases(t, "app")
	for _, n := range nodes {
		users := map[string]bool{}
		for _, name := range n.Users("-lh-") {
			users[name[strings.LastIndexByte(name, '-')+1:]] = true
		}
		if !maps.Equal(users, leases) {
			return false
		}
	}
	return true
}
