//go:build !race

// One goroutine does everything here, so the race detector could find nothing, and would take ten times as long.

package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestS20_KeysAreForgottenAfterADay: the table of keys is limited, and expired keys are removed in small steps.
func TestS20_KeysAreForgottenAfterADay(t *testing.T) {
	limit := keyLimit(t)
	w := newWorld(t)
	issue := func(n int) fsm.Result {
		g := grant(fmt.Sprintf("locks/%d/1", n), rootHash, 30*time.Hour)
		g.Idempotency = &command.Idempotency{Key: []byte(fmt.Sprint(n))}
		return w.one(&command.Issue{Grant: g})
	}

	for n := range limit {
		if r := issue(n); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	if r := issue(limit); r.Err == nil || r.Err.Code != lease.Limited {
		t.Errorf("beyond the bound: %v, want a refusal that ends with the day", r.Err)
	}
	if r := issue(5); !r.Repeated {
		t.Errorf("a known key in a full table: %+v, want the first answer", r)
	}

	w.advance(24 * time.Hour)
	if r := issue(limit); r.Err == nil {
		t.Error("one entry forgot the whole table")
	}

	for range limit / 8 {
		w.must(&command.Tick{})
	}
	if r := issue(limit); r.Err != nil {
		t.Errorf("after a day: %v", r.Err)
	}
	w.check()
}

// TestS20_BriefKeysMakeRoom: keys that clients generate by themselves are short-lived. However many there are, they never cause
// an error for a lease, and never displace a key that is kept for a day.
func TestS20_BriefKeysMakeRoom(t *testing.T) {
	limit := keyLimit(t)
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: 4})
	n := 0
	issue := func(key string, ttl time.Duration) fsm.Result {
		n++
		g := grant(fmt.Sprintf("locks/%d/1", n), rootHash, 30*time.Hour)
		g.Idempotency = &command.Idempotency{Key: []byte(key), Ttl: int64(ttl)}
		return w.one(&command.Issue{Grant: g})
	}

	issue("day", 0)
	for i := range limit + 2 {
		switch r := issue(fmt.Sprint(i), 10*time.Minute); {
		case r.Err != nil:
			t.Fatalf("key %d: %v", i, r.Err)
		case r.Repeated:
			t.Fatalf("key %d: got the repeat %+v, want a new lease", i, r)
		}
	}

	for key, kept := range map[string]bool{"day": true, fmt.Sprint(limit + 1): true, "2": true, "1": false} {
		if r := issue(key, 10*time.Minute); r.Repeated != kept {
			t.Errorf("key %s: got %+v, want it known: %v", key, r, kept)
		}
	}
	w.check()

	w.advance(10 * time.Minute)
	for range limit / 8 {
		w.must(&command.Tick{})
	}
	if r := issue(fmt.Sprint(limit+1), 10*time.Minute); r.Repeated {
		t.Errorf("after ten minutes: got %+v, want another lease", r)
	}
	if r := issue("day", 0); !r.Repeated {
		t.Errorf("a key that is kept for a day: got %+v, want the first answer", r)
	}
	w.check()
}

// keyLimit returns how many keys are kept: the documented number, unless -short lowers it.
func keyLimit(t *testing.T) int {
	if !testing.Short() {
		return 100_000
	}
	const limit = 4000
	fsm.Limits{"idempotencyMax": limit}.UseIn(t)
	return limit
}
