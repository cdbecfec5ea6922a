package httpapi_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
)

// rush makes a target hang and requests more credentials from it than may wait. It returns the number of requests that hang
// once all others were refused, and a function that lets them continue and waits for them.
func (p *pair) rush(ask func() reply) (hanging int, release func()) {
	p.t.Helper()
	const calls = 700
	heal := p.Fake.Hang(fake.Create)
	refused := make(chan reply, calls)
	var wg sync.WaitGroup
	release = func() { heal(); wg.Wait() }

	for range calls {
		wg.Go(func() { refused <- ask() })
	}
	synctest.Wait()
	if hanging = p.Fake.Running(""); hanging+len(refused) != calls {
		defer release()
		p.t.Fatalf("of %d calls %d hang and %d were refused: the rest is nowhere", calls, hanging, len(refused))
	}

	for range calls - hanging {
		got := <-refused
		want(p.t, "one too many", got, 503, "too many requests wait for this target: nothing was done, try again later")
		if got.header.Get("Retry-After") == "" {
			p.t.Error("one too many: 503 without Retry-After")
		}
	}
	return hanging, release
}

// TestL7_AHangingTargetHoldsUpNobodyElse checks that other requests through a follower are not affected, whether they are
// for another mount or for existing leases of the mount whose target hangs.
func TestL7_AHangingTargetHoldsUpNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.Enable("other/", "fake", lease.MountConfig{})
		p.sync()
		lock := p.via("POST", "locks/x", "root", `{"ttl":"1h"}`).str("lease_id")
		login := p.via("GET", "db/creds/r", "root", "").str("lease_id")

		hanging, release := p.rush(func() reply { return p.via("GET", "db/creds/r", "root", "") })
		if hanging < 500 {
			t.Errorf("%d calls wait for the target, want room for an ordinary rush: 500 at least", hanging)
		}

		begin := time.Now()
		for _, c := range []struct {
			what, method, path, body string
			status                   int
		}{
			{"a renewal", "PUT", "sys/leases/renew", `{"lease_id":"` + lock + `"}`, 200},
			{"a renewal at the same target", "PUT", "sys/leases/renew", `{"lease_id":"` + login + `"}`, 200},
			{"a look-up", "PUT", "sys/leases/lookup", `{"lease_id":"` + login + `"}`, 200},
			{"an issue without a target", "POST", "locks/y", "", 200},
			{"a change of the mount's configuration", "POST", "db/config", `{"value":"x"}`, 204},
			{"a revocation at the same target", "PUT", "sys/leases/revoke", `{"lease_id":"` + login + `"}`, 202},
		} {
			want(t, c.what, p.via(c.method, c.path, "root", c.body), c.status)
		}

		other := make(chan reply, 1)
		go func() { other <- p.via("GET", "other/creds/r", "root", "") }()
		synctest.Wait()
		if took := time.Since(begin); took != 0 {
			t.Errorf("the other requests waited for %v, want no wait", took)
		}
		if reached := p.Fake.Running("other/"); reached != 1 {
			t.Errorf("%d requests reached the other target, want 1", reached)
		}

		release()
		want(t, "an issue at another target", <-other, 200)
	})
}
