package withserver_test

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
)

const renewalsOfLocks = "PUT sys/leases/renew"

var noLeader = responding(http.StatusServiceUnavailable, `{"errors":["no leader"]}`)

// An election among Consul's servers made every holder give up (hashicorp/consul#1162).
func TestAHolderOutlastsAnOutageOfHalfItsTTL(t *testing.T) {
	for name, outage := range map[string]fault{"no leader": noLeader, "refused": refusing, "silent": silent, "lost": losingResponses} {
		t.Run(name, func(t *testing.T) {
			withLocks(t, func(t *testing.T, c *cluster) {
				l := c.link()
				held := mustHold(t, l.lock().Acquire)
				time.Sleep(4500 * time.Millisecond) // the worst moment: just before a renewal
				l.set(outage)
				time.Sleep(lockTTL / 2)
				l.set(nil)
				time.Sleep(2 * lockTTL)
				if err := held.Err(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A holder that was cut off went on beside its successor (hashicorp/consul#1843), and one that met an unexpected error was never
// told (kubernetes/kubernetes#23731).
func TestTheContextEndsBeforeTheLeaseWhateverHappens(t *testing.T) {
	for name, cut := range map[string]fault{
		"refused": refusing, "silent": silent, "no leader": noLeader,
		"a proxy's page":           responding(http.StatusOK, "<html>"),
		"an empty response":        responding(http.StatusNoContent, ""),
		"a renewal without ttl_ms": responding(http.StatusOK, `{"lease_id":"locks/a/x","lease_duration":3600,"renewable":true}`),
		"denied":                   responding(http.StatusForbidden, `{"errors":["permission denied"]}`),
		"a transport that ignores its context": func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
			time.Sleep(2 * lockTTL)
			return refusing(r, pass)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLocks(t, func(t *testing.T, c *cluster) {
				l := c.link()
				stuck := func(error) { time.Sleep(2 * lockTTL) }
				held := mustHold(t, l.Lock(lockName, client.LockConfig{OnError: stuck}).Acquire)
				waiter, end := queue(t, c.link().lock().Acquire), time.Now().Add(lockTTL)

				l.set(cut)
				<-held.Context().Done()
				if left := time.Until(end); left < lockTTL/10+lockTTL/50 {
					t.Errorf("the context ends %v before the lease, want at least the grace and the margin", left)
				}
				if len(waiter) > 0 {
					t.Error("the waiter has the lock when the context ends, want it only later")
				}
				if !errors.Is(held.Err(), client.ErrLockLost) {
					t.Errorf("got %v, want ErrLockLost", held.Err())
				}

				<-waiter
				time.Sleep(4 * lockTTL) // for the goroutines that the test has held up
			})
		})
	}
}

// Consul's client reported a lock as lost and went on renewing it, so that nobody led (hashicorp/consul#2371).
func TestALostLockIsNotRenewed(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		l := c.link()
		held := mustHold(t, l.lock().Acquire)
		l.set(losingResponses) // the server goes on extending the lease
		<-held.Context().Done()
		l.set(nil)
		renewals := c.count(renewalsOfLocks)
		time.Sleep(lockTTL + 2*time.Second)
		if more := c.count(renewalsOfLocks) - renewals; more > 0 {
			t.Errorf("got %d more renewals, want none", more)
		}
		if len(c.lockState().Holders) > 0 {
			t.Errorf("the state is %+v, want no holder", c.lockState())
		}
	})
}

func TestTheDeadlineCountsFromTheRequest(t *testing.T) {
	withLocks(t, func(t *testing.T, c *cluster) {
		first, l := mustHold(t, c.link().lock().Acquire), c.link()
		l.set(func(r *http.Request, pass http.RoundTripper) (*http.Response, error) {
			defer time.Sleep(3 * time.Second) // the response is slow
			return pass.RoundTrip(r)
		})

		waiter := queue(t, l.lock().Acquire)
		time.Sleep(12 * time.Second) // within its first call
		_ = first.Release()
		end := time.Now().Add(lockTTL)
		held := <-waiter

		if margin := end.Sub(held.Deadline()); margin < lockTTL/50 || margin > lockTTL/10 {
			t.Errorf("the deadline is %v before the lease's end, want from 2 to 10 %% of the TTL", margin)
		}

		time.Sleep(4 * lockTTL)
		if err := held.Err(); err != nil {
			t.Errorf("with responses that take a fifth of the TTL: %v", err)
		}

		l.set(nil)
		time.Sleep(lockTTL)
	})
}
