package httpapi_test

import (
	"testing"

	"github.com/leasehold/leasehold/fsm/table/idempotency"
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
