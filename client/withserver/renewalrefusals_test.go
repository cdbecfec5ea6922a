package withserver_test

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestRenewalsAtASlowServerWithoutBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "names/a", 300, 10*time.Second)
		renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
			switch r.URL.Path {
			case "/v1/sys/leases/batch":
				return refusal(http.StatusNotFound, `{"errors":["unsupported path"]}`), nil
			case "/v1/sys/leases/renew":
				time.Sleep(time.Second)
			}
			return w.RoundTrip(r)
		}, all)
		time.Sleep(20 * time.Second)
		wantRunning(t, renewers)
	})
}

// The second attempt of a refused item belongs to the same call, and comes when the rule has room again.
func TestRenewalsThatMeetARateLimitAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "names/a", 40, 15*time.Second) // all are due within a second
		w.must("sys/quotas/rate-limit/r", map[string]any{"path": "sys/leases/renew", "rate": 16})
		c := w.client(lessortest.RootToken)

		var renewed atomic.Int64
		for _, secret := range all {
			r, err := c.KeepRenewed(t.Context(), secret, client.RenewerConfig{
				OnRenew: func(*client.Secret) { renewed.Add(1) },
				OnError: func(err error) { t.Error(err) },
			})
			if err != nil {
				t.Fatal(err)
			}
			defer r.Stop()
		}

		time.Sleep(13 * time.Second)
		if renewed.Load() != int64(len(all)) {
			t.Errorf("%d of %d leases were renewed", renewed.Load(), len(all))
		}
	})
}

// A rate limit without a path counts a batch once, and programs with many leases depend on that.
func TestManyLeasesFitARateLimitOfTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "names/a", 75, 10*time.Minute)
		for role := range 75 {
			all = append(all, w.must("db/creds/app"+strconv.Itoa(role), map[string]any{}))
		}
		w.must("sys/quotas/rate-limit/r", map[string]any{"rate": 15, "interval": "1m", "block_interval": "5m"})
		renewers := keepAll(t, w.RoundTrip, all)
		time.Sleep(11 * time.Minute)
		wantRunning(t, renewers)
	})
}

func TestABatchThatIsTooLargeForAProxyIsSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "names/a", 1000, 10*time.Minute)
		w.must("sys/quotas/rate-limit/r", map[string]any{"rate": 100, "interval": "1m"})
		renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
			if r.ContentLength > 8<<10 {
				return refusal(http.StatusRequestEntityTooLarge, "too large"), nil
			}
			return w.RoundTrip(r)
		}, all)
		time.Sleep(10 * time.Minute)
		wantRunning(t, renewers)
	})
}

func TestRetriesOfRefusedItemsShareBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "db/creds/app", 100, 10*time.Minute)
		w.must("sys/quotas/rate-limit/renewals", map[string]any{"path": "sys/leases/renew", "rate": 12, "interval": "10s"})
		w.must("sys/quotas/rate-limit/all", map[string]any{"rate": 30, "interval": "1m", "block_interval": "5m"})
		renewers := keepAll(t, w.RoundTrip, all)
		time.Sleep(550 * time.Second)
		wantRunning(t, renewers)
		w.must("db/creds/app", map[string]any{}) // the program is not blocked
	})
}

// The leases need four of the rule's intervals, and the last one begins shortly before they would be given up.
func TestRenewalsUseTheLastIntervalOfARateLimit(t *testing.T) {
	for _, rate := range []int{28, 33} { // 33 leaves one lease, which is sent without a batch
		synctest.Test(t, func(t *testing.T) {
			w, all := withLeases(t, "names/a", 100, 15*time.Second)
			w.must("sys/quotas/rate-limit/r", map[string]any{"path": "sys/leases/renew", "rate": rate})
			renewers := keepAll(t, w.RoundTrip, all)
			time.Sleep(15 * time.Second)
			wantRunning(t, renewers)
		})
	}
}

func TestSlowResponsesWasteNoIntervalOfARateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "names/a", 60, 15*time.Second)
		w.must("sys/quotas/rate-limit/r", map[string]any{"path": "sys/leases/renew", "rate": 20})
		renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
			return w.respondAfter(r, 600*time.Millisecond)
		}, all)
		time.Sleep(15 * time.Second)
		wantRunning(t, renewers)
	})
}

func TestTheRecommendedRateLimitEndsNoLease(t *testing.T) {
	const leases = 150
	for _, c := range []struct{ ttl, interval int }{{15, 1}, {60, 1}, {100, 10}, {600, 10}, {1500, 10}, {1500, 60}} {
		synctest.Test(t, func(t *testing.T) {
			ttl := time.Duration(c.ttl) * time.Second
			w, all := withLeases(t, "names/a", leases, ttl)
			rate := leases * 10 * c.interval / c.ttl
			w.must("sys/quotas/rate-limit/r", map[string]any{"path": "sys/leases/renew", "rate": rate, "interval": c.interval})
			renewers := keepAll(t, w.RoundTrip, all)
			time.Sleep(ttl)
			wantRunning(t, renewers)
		})
	}
}

func TestTheRecommendedRateLimitWithoutAPathEndsNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "db/creds/app", 200, 15*time.Second)
		w.must("sys/quotas/rate-limit/r", map[string]any{"rate": 10})
		renewers := keepAll(t, w.RoundTrip, all)
		time.Sleep(time.Minute)
		wantRunning(t, renewers)
	})
}
