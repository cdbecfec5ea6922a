package withserver_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestShortLeasesOutliveAFrozenNode(t *testing.T) {
	for _, n := range []int{1, 30} {
		synctest.Test(t, func(t *testing.T) {
			w, all := withLeases(t, "names/a", n, 10*time.Second)
			var frozen atomic.Value // the first node that is called
			renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
				frozen.CompareAndSwap(nil, r.URL.Host)
				if r.URL.Host == frozen.Load() {
					<-r.Context().Done()
					return nil, r.Context().Err()
				}
				return w.RoundTrip(r)
			}, all)
			time.Sleep(20 * time.Second)
			wantRunning(t, renewers)
		})
	}
}

func TestShortLeasesOutliveAFailoverThatEndsJustInTime(t *testing.T) {
	for _, frozen := range []string{"", "n1:8200"} {
		synctest.Test(t, func(t *testing.T) {
			w, all := withLeases(t, "names/a", 100, 15*time.Second)
			elected := time.Now().Add(12250 * time.Millisecond)
			renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
				switch {
				case r.URL.Host == frozen:
					return nil, delay(r, time.Hour)
				case time.Now().Before(elected):
					return unavailable(), nil
				}
				return w.RoundTrip(r)
			}, all)
			time.Sleep(20 * time.Second)
			wantRunning(t, renewers)
		})
	}
}

func TestASecretThatWasFetchedEarlierIsRenewedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "names/a", 1, time.Minute)
		time.Sleep(30 * time.Second)
		renewers := keepAll(t, w.RoundTrip, all)
		time.Sleep(time.Minute)
		wantRunning(t, renewers)
	})
}

func TestARenewerIsRestartedWithTheFirstSecretAndASmallIncrement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "names/a", 1, 10*time.Minute)
		first := keepAll(t, w.RoundTrip, all)
		time.Sleep(14 * time.Minute)
		first[0].Stop()
		second := keepWith(t, w.client(lessortest.RootToken), client.RenewerConfig{Increment: time.Minute}, all)
		time.Sleep(10 * time.Minute)
		wantRunning(t, second)
	})
}

// Its first renewal comes at once and gains little, which must not look like the max TTL.
func TestAnOlderPeriodicTokenIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, time.Minute, time.Hour)
		token := w.must("auth/token/create", map[string]any{"period": "1m", "policies": []string{"default"}})
		time.Sleep(45 * time.Second)
		renewers := keepWith(t, w.client(lessortest.RootToken), client.RenewerConfig{Increment: time.Hour}, []*client.Secret{token})
		time.Sleep(3 * time.Minute)
		wantRunning(t, renewers)
	})
}

func TestAShortCallLeavesAFrozenNodeForAnUnhealthyOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, time.Minute, time.Hour)
		transport := transportFunc(func(r *http.Request) (*http.Response, error) {
			switch {
			case r.URL.Host == "n1:8200":
				return nil, delay(r, time.Hour)
			case mentions(r, "sys/health"):
				return unavailable(), nil
			}
			return w.RoundTrip(r)
		})
		c := newClient(t, client.Config{Transport: transport, Address: "http://n1:8200,http://n2:8200", Timeout: 3 * time.Second})
		if _, err := c.Read(t.Context(), "sys/seal-status", nil); err != nil {
			t.Error(err)
		}
	})
}

func TestShortLeasesAndTokensOutliveASlowNetwork(t *testing.T) {
	for _, ttl := range []time.Duration{15 * time.Second, 30 * time.Second} {
		for _, n := range []int{0, 1, 20} {
			synctest.Test(t, func(t *testing.T) {
				w, all := withLeases(t, "names/a", n, ttl)
				if n == 0 {
					all = append(all, w.must("auth/token/create", map[string]any{"period": ttl.String(), "policies": []string{"default"}}))
				}
				renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
					if r.URL.Host == "n3:8200" { // quick, but of no use
						return unavailable(), nil
					}
					return w.respondAfter(r, ttl/9)
				}, all)
				time.Sleep(2 * ttl)
				wantRunning(t, renewers)
			})
		}
	}
}

func TestASlowRenewalOutlivesABriefPauseOfItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "db/creds/app", 1, 15*time.Second)
		var checks atomic.Int64
		renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
			var d time.Duration
			switch {
			case mentions(r, "renew"):
				d = 2700 * time.Millisecond // there is no time to repeat it
			case r.URL.Host == "n1:8200" && checks.Add(1) == 2:
				d = time.Second
			}
			return w.respondAfter(r, d)
		}, all)
		time.Sleep(15 * time.Second)
		wantRunning(t, renewers)
	})
}

func TestARenewalLeavesAFrozenNodeSoonAfterTheElection(t *testing.T) {
	for election := 1600 * time.Millisecond; election < 3*time.Second; election += 200 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			w, all := withLeases(t, "names/a", 1, 15*time.Second)
			elected := sync.OnceValue(func() time.Time { return time.Now().Add(election) })
			renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
				switch late := time.Since(elected()); {
				case r.URL.Host == "n1:8200":
					return nil, delay(r, time.Hour)
				case late < 0:
					return unavailable(), nil
				case late > 1500*time.Millisecond:
					t.Errorf("%s was called %s after the election", r.URL, late)
				}
				return w.RoundTrip(r)
			}, all)
			time.Sleep(14 * time.Second)
			wantRunning(t, renewers)
		})
	}
}

// After a slow renewal, a lease lives longer than the client knows. That must not count as the next renewal, which needs as
// much time again.
func TestCredentialsOutliveSeveralSlowRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "db/creds/app", 20, time.Minute)
		renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
			if mentions(r, "renew") {
				if err := delay(r, 12*time.Second); err != nil {
					return nil, err
				}
			}
			return w.RoundTrip(r)
		}, all)
		time.Sleep(4 * time.Minute)
		wantRunning(t, renewers)
	})
}

func TestALostLookupBesideACredentialThatHangsIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "db/creds/app", 50, time.Minute)
		w.Fake.Inject(fake.Fault{Action: fake.Renew, Name: all[0].Data["username"].(string), Until: make(chan struct{})})
		var lookups atomic.Int64
		renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
			if mentions(r, `"lookup"`) && lookups.Add(1) <= 3 { // once at each node
				return nil, io.ErrUnexpectedEOF
			}
			return w.RoundTrip(r)
		}, all)
		time.Sleep(65 * time.Second)
		wantRunning(t, renewers[1:])
	})
}

func TestACredentialThatHangsEndsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "db/creds/app", 50, time.Minute)
		w.Fake.Inject(fake.Fault{Action: fake.Renew, Name: all[0].Data["username"].(string), Until: make(chan struct{})})
		renewers := keepAll(t, w.RoundTrip, all)
		time.Sleep(2 * time.Minute)
		wantRunning(t, renewers[1:])
	})
}

func TestLeasesAreLookedUpBeforeTheirBatchTimesOut(t *testing.T) {
	for _, timeout := range []time.Duration{5 * time.Second, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w, all := withLeases(t, "db/creds/app", 25, 5*time.Minute)
			for _, secret := range all {
				w.Fake.Inject(fake.Fault{Action: fake.Renew, Name: secret.Data["username"].(string), Until: make(chan struct{})})
			}
			for range 25 {
				all = append(all, w.must("names/a", map[string]any{}))
			}
			c := newClient(t, client.Config{Token: lessortest.RootToken, Transport: w, Address: "http://n1:8200", Timeout: timeout})
			renewers := keepWith(t, c, client.RenewerConfig{}, all)
			time.Sleep(5 * time.Minute)
			wantRunning(t, renewers[25:])
		})
	}
}

func TestShortLeasesOutliveTheSlowTargetOfLongOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "db/creds/app", 50, time.Minute)
		for _, secret := range all {
			w.Fake.Inject(fake.Fault{Action: fake.Renew, Name: secret.Data["username"].(string), Until: make(chan struct{})})
		}
		for range 20 {
			all = append(all, w.must("names/a", map[string]any{"ttl": "10s"}))
		}
		renewers := keepAll(t, w.RoundTrip, all)
		time.Sleep(2 * time.Minute)
		wantRunning(t, renewers[50:])
	})
}

func TestNoRenewalIsSentAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "names/a", 200, time.Minute)
		var stopped atomic.Int64
		renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
			body, _ := io.ReadAll(r.Body)
			for _, secret := range all[:stopped.Load()] {
				if strings.Contains(string(body), secret.LeaseID) {
					t.Errorf("%s was renewed after Stop had returned", secret.LeaseID)
				}
			}
			r.Body = io.NopCloser(strings.NewReader(string(body)))
			return w.RoundTrip(r)
		}, all)

		time.Sleep(28500 * time.Millisecond) // some of them wait for others
		for _, r := range renewers[:100] {
			time.Sleep(10 * time.Millisecond)
			synctest.Wait()
			r.Stop()
			stopped.Add(1)
		}
		time.Sleep(5 * time.Second)
	})
}

func TestARenewalLeavesANodeThatFreezesAfterAGoodHealthCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, all := withLeases(t, "db/creds/app", 1, 15*time.Second)
		var checks atomic.Int64
		renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
			var d time.Duration
			switch renewal := mentions(r, "renew"); {
			case r.URL.Host == "n1:8200" && (renewal || checks.Add(1) > 1):
				d = time.Hour
			case renewal:
				d = time.Second
			}
			return w.respondAfter(r, d)
		}, all)
		time.Sleep(15 * time.Second)
		wantRunning(t, renewers)
	})
}

func TestALeaseOutlastsAFreezeDuringARenewal(t *testing.T) {
	for _, takes := range []time.Duration{time.Second, 2100 * time.Millisecond, 5 * time.Second, 9 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ttl := 4 * (4*time.Second + 2*takes)
			ttl = ttl.Truncate(time.Second) + time.Second
			w, all := withLeases(t, "db/creds/app", 1, ttl)
			frozen := sync.OnceValue(func() time.Time { return time.Now().Add(takes - time.Millisecond) })
			renewers := keepAll(t, func(r *http.Request) (*http.Response, error) {
				var d time.Duration
				if mentions(r, "renew") {
					d = takes
				}
				if r.URL.Host == "n1:8200" && time.Until(frozen()) < d {
					d = time.Hour
				}
				return w.respondAfter(r, d)
			}, all)

			time.Sleep(ttl)
			wantRunning(t, renewers)
		})
	}
}
