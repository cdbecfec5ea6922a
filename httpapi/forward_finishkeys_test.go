package httpapi_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm/table/idempotency"
	"github.com/leasehold/leasehold/internal/lease"
)

// The table of short-lived keys is full of keys that last longer than that of the call. One more arrives at the next
// leader before the call is back.
func TestS25_ACallWhoseKeyIsDroppedTakesEffectOnce(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		const size = 10
		usual := idempotency.IdempotencyMax
		idempotency.IdempotencyMax = size
		defer func() { idempotency.IdempotencyMax = usual }()

		items := make([]string, size)
		for i := range items {
			items[i] = item("issue", "path", "plain/a")
		}
		fill := f.root("POST", "sys/leases/batch", batchBody(items...), header("Idempotency-Key", "n"), header("Idempotency-Key-TTL", "10m"))
		want(t, "batch", fill, 200)

		f.loseResponse.Store(true)
		f.afterwards = func() {
			term := f.Proposer.Term()
			f.nodes["n1"].change(func(n *node) { n.leader, n.ready, n.term = "n1", true, term })
			other := f.root("POST", "plain/a", "", header("Idempotency-Key", "other"), header("Idempotency-Key-TTL", "10m"))
			want(t, "another client", other, 200)
		}

		got := f.ask("GET", "db/creds/r", "root", "", header("Idempotency-Key", "k"), header("Idempotency-Key-TTL", "5m"))
		want(t, "issue", got, 200)
		f.wantCount("db/", 1)
		if living := f.Fake.Living(); len(living) != 1 {
			t.Errorf("one call has made the credentials %v", living)
		}
	})
}

func TestS25_ALeaseThatIsAboutToEndIsNotIssuedAgain(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		f.loseResponse.Store(true)
		f.afterwards = func() { f.Clock.Advance(electionTime) }
		want(t, "issue", f.ask("GET", "db/creds/r?ttl=1s", "root", ""), 409)
	})
}

// pausedCreation holds back its first creation until thaw is closed.
type pausedCreation struct {
	backend.Target
	used atomic.Bool
	thaw chan struct{}
}

func (p *pausedCreation) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	if !p.used.Swap(true) {
		<-p.thaw
	}
	return p.Target.Create(ctx, in)
}

// The client has reached the leader, which is paused in its call to the target. The client gives up, which that node does not see (a
// balancer, a cut link), repeats its key at the next leader, and gets a password. Then the first leader thaws.
func TestS25_AThawedEntryNodeKeepsThePasswordOfARepeat(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			target := fake.New()
			if !fenced {
				target.IgnoreFences()
			}
			paused := &pausedCreation{Target: target, thaw: make(chan struct{})}
			engine := target.With(paused)
			engine.Type, engine.Fenced = "paused", fenced
			f := newFailover(t, "n2", "n2", engine)
			f.Enable("p/", "paused", lease.MountConfig{})

			key := header("Idempotency-Key", "k")
			first := later(func() reply { return f.root("GET", "p/creds/r", "", key) })
			synctest.Wait()

			f.depose()
			time.Sleep(5 * time.Second)

			got := f.ask("GET", "p/creds/r", "root", "", key)
			want(t, "the repeat", got, 200)

			before := f.Lease(got.str("lease_id"))
			close(paused.thaw)
			want(t, "the first call", <-first, 504)
			after := f.Lease(before.ID)
			if after.Fence != before.Fence {
				t.Errorf("the thawed node has changed the fence from %v to %v", before.Fence, after.Fence)
			}
			if after.Status != lease.Active {
				t.Errorf("the lease's status after the thaw = %v, want active", after.Status)
			}
		})
	}
}
