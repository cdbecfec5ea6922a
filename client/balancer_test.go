package client_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

func TestNothingIsLostBehindABalancer(t *testing.T) {
	seed := testseed.Get(t)
	for run := range uint64(testsize.Pick(36, 180)) {
		rng := rand.New(rand.NewPCG(seed, run))
		upTo := func(d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
		s := scenario{
			balancer: []string{"tcp", "haproxy", "nginx"}[run%3], fault: []string{"killed", "frozen", "cut off"}[run/3%3],
			h2: run/9%2 == 0, wrapped: rng.IntN(4) == 0, at: time.Second + upTo(20*time.Second),
			election: upTo(2) * upTo(1500*time.Millisecond), noticed: upTo(15 * time.Second), hold: upTo(2) * 1500 * time.Millisecond,
		}
		if s.balancer == "nginx" {
			s.noticed = time.Hour
		}
		synctest.Test(t, func(t *testing.T) { holdThrough(t, s, rng) })
	}
}

func holdThrough(t *testing.T, s scenario, rng *rand.Rand) {
	leases, locks := 1+rng.IntN(3), rng.IntN(2)
	b := newBalanced(t, s, rng)
	config := b.config()
	if s.wrapped {
		config.Transport = b.wrappedTransport()
	}
	c := newClient(t, config)

	for i := range leases {
		r := keepLease(t, c, i)
		defer func() {
			if r.Stop(); r.Err() != nil {
				t.Errorf("%+v: a lease was lost: %v", s, r.Err())
			}
		}()
	}

	for range locks {
		held, err := c.Lock("locks/a", client.LockConfig{Grace: 5 * time.Second}).Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if held.Err() != nil {
				t.Errorf("%+v: %v", s, held.Err())
			}
			_ = held.Release() // it may run out first
		}()
	}

	time.Sleep(45 * time.Second)
}

func keepLease(t *testing.T, c *client.Client, n int) *client.Renewer {
	secret := &client.Secret{LeaseID: fmt.Sprint("names/b/", n), LeaseDuration: 15, Renewable: true}
	r, err := c.KeepRenewed(t.Context(), secret, client.RenewerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func withBothProtocols(t *testing.T, test func(t *testing.T, h2 bool)) {
	for name, h2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, h2) }) })
	}
}

func TestLeavingAConnectionCutsNoCallAndLeaksNothing(t *testing.T) {
	for _, test := range []struct {
		status int
		body   string
		leaves bool
	}{
		{502, "<html>", true}, {503, "<html>", true}, {504, "", true}, {503, `{"errors":["the cluster has no leader"]}`, true},
		{503, `{"errors":["too many requests wait for this target"]}`, false}, {502, `{"errors":["the database is down"]}`, false},
	} {
		withBothProtocols(t, func(t *testing.T, h2 bool) {
			f := newFront(t, h2, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/v1/slow" {
					http.Error(w, test.body, test.status)
					return
				}
				w.(http.Flusher).Flush()
				linger(r, 30*time.Second)
				io.WriteString(w, "{}")
			})
			config := f.config()
			config.MaxRetries = client.NoRetries
			c := newClient(t, config)

			go func() {
				for range 4 {
					time.Sleep(time.Second)
					_, _ = c.Read(t.Context(), "fails", nil)
				}
			}()

			_, err := c.Read(t.Context(), "slow", nil)
			synctest.Wait()
			if err != nil {
				t.Errorf("%+v: the slow call failed: %v", test, err)
			}
			if f.dialed.Load() > 2 != test.leaves {
				t.Errorf("%+v: %d connections were made, want more than 2 only if the client leaves them", test, f.dialed.Load())
			}
			if test.leaves && f.open.Load() > 0 {
				t.Errorf("%+v: %d connections are open, want none", test, f.open.Load())
			}
		})
	}
}

func TestHedgesSpareASlowClusterAndLeakNothing(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, h2 bool) {
		var requests atomic.Int32
		f := newFront(t, h2, func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			linger(r, time.Second)
			grant(w, nil)
		})
		defer keepLease(t, newClient(t, f.config()), 0).Stop()
		time.Sleep(15 * time.Second)
		requests.Store(0)
		time.Sleep(20 * time.Second)
		if requests.Load() > 3 {
			t.Errorf("got %d requests, want at most 3: one for each half TTL", requests.Load())
		}
		if f.open.Load() != 1 {
			t.Errorf("got %d open connections, want 1", f.open.Load())
		}
	})
}

func TestATokenWithLimitedUsesIsNotHedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		c := newClient(t, client.Config{Token: "t", Transport: wire(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodGet {
				return respond(200, `{"lease_id":"a/1","renewable":true,"lease_duration":15,
					"data":{"num_uses":5,"ttl":15,"renewable":true}}`), nil
			}
			requests.Add(1)
			return hangs(r)
		})})

		keeper, err := c.Keep(t.Context(), client.KeeperConfig{
			Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) { return c.Read(ctx, "a", nil) },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer keeper.Stop()

		time.Sleep(13 * time.Second)
		if requests.Load() != 2 {
			t.Errorf("got %d renewals, want one of the lease and one of the token", requests.Load())
		}
	})
}

func TestAProxysErrorMayHaveHappened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{502, 504} {
			cluster := &asked{node: func(r *http.Request) (*http.Response, error) {
				if r.URL.Host == "a" {
					return respond(status, "<html>"), nil
				}
				return respond(200, "{}"), nil
			}}
			c := newClient(t, client.Config{Address: "http://a,http://b", Transport: cluster})

			if _, err := c.Unwrap(t.Context(), "w"); client.CodeOf(err) != client.Uncertain {
				t.Errorf("%d: unwrap: got %v, want an uncertain error", status, err)
			}
			if len(cluster.hosts) != 1 {
				t.Errorf("%d: the unwrap asked %q, want one request", status, cluster.hosts)
			}

			if _, err := c.RenewLease(t.Context(), "x", 0); err != nil {
				t.Errorf("%d: renew: %v", status, err)
			}
			if len(cluster.hosts) != 2 {
				t.Errorf("%d: asked %q, want one renewal at the other address", status, cluster.hosts)
			}
		}
	})
}

// net/http would repeat these requests unchanged.
func TestARequestOnAConnectionThatBreaksIsNotReplayed(t *testing.T) {
	for path, want := range map[string][]string{"db/creds/app": {"1", "2"}, "ns/sys/wrapping/unwrap": {""}} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var got []string
			c := newServerInMemory(t, func(_ http.ResponseWriter, r *http.Request) {
				mu.Lock()
				defer mu.Unlock()
				if r.URL.Path != "/v1/"+path {
					return
				}
				if got = append(got, r.Header.Get("Idempotency-Key-Attempt")); len(got) == 1 {
					panic(http.ErrAbortHandler)
				}
			})

			_, _ = c.Read(t.Context(), "connect", nil)
			var err error
			if len(want) == 1 {
				_, err = c.Write(t.Context(), path, nil)
			} else {
				_, err = c.Read(t.Context(), path, nil)
			}

			synctest.Wait()
			if !slices.Equal(got, want) {
				t.Errorf("%s: attempts = %q, want %q", path, got, want)
			}
			if (err == nil) != (len(want) == 2) {
				t.Errorf("%s: error = %v, want success only after a second attempt", path, err)
			}
		})
	}
}

func TestAWaiterLeavesAStoppingNodeUnnoticed(t *testing.T) {
	withBothProtocols(t, func(t *testing.T, h2 bool) {
		f := firstConnectionGets(t, h2, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Connection", "close")
			http.Error(w, `{"errors":["try again"]}`, http.StatusServiceUnavailable)
		})
		acquireWithin(t, f, time.Second, client.LockConfig{OnError: func(err error) { t.Error(err) }})
	})
}

func TestWaitersAndStreamsLeaveANodeThatHangs(t *testing.T) {
	hang := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}
	withBothProtocols(t, func(t *testing.T, h2 bool) {
		acquireWithin(t, firstConnectionGets(t, h2, hang), 36*time.Second, client.LockConfig{})
	})
	withBothProtocols(t, func(t *testing.T, h2 bool) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, err := range newClient(t, firstConnectionGets(t, h2, hang).config()).Events(ctx, client.EventFilter{}) {
			if err == nil {
				return
			}
			t.Error(err)
		}
	})
}

// firstConnectionGets returns an address whose other connections lead to a healthy node.
func firstConnectionGets(t *testing.T, h2 bool, handle http.HandlerFunc) *front {
	var first atomic.Value
	return newFront(t, h2, func(w http.ResponseWriter, r *http.Request) {
		switch first.CompareAndSwap(nil, r.RemoteAddr); {
		case first.Load() == r.RemoteAddr:
			handle(w, r)
		case r.URL.Path == "/v1/sys/leases/events":
			io.WriteString(w, "data: {}\n\n")
		default:
			grant(w, nil)
		}
	})
}

func acquireWithin(t *testing.T, f *front, limit time.Duration, config client.LockConfig) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	held, err := newClient(t, f.config()).Lock("locks/a", config).Acquire(ctx)
	if err == nil {
		err = held.Release()
	}
	if err != nil {
		t.Error(err)
	}
}

func TestARenewerLearnsOfLimitedUsesFromTheIssuance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var renewals atomic.Int32
		c := newClient(t, client.Config{Token: "t", Transport: wire(func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodGet {
				renewals.Add(1)
				return hangs(r)
			}
			response := respond(200, "{}")
			response.Header = http.Header{client.UseSpentHeader: {"true"}}
			return response, nil
		})})

		if _, err := c.Read(t.Context(), "names/b", nil); err != nil {
			t.Fatal(err)
		}

		defer keepLease(t, c, 0).Stop()
		time.Sleep(13 * time.Second)
		if renewals.Load() != 1 {
			t.Errorf("got %d renewals, want 1", renewals.Load())
		}
	})
}

func TestACallWithoutRetriesGetsPastHandshakesThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		f := newFront(t, true, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/a" {
				calls.Add(1)
			}
			grant(w, nil)
		})
		f.onDial = func(host string) {
			if host == "conn1" || host == "conn2" {
				f.silence(host)
			}
		}

		config := f.config()
		config.MaxRetries, config.Timeout = client.NoRetries, 4*time.Second
		if _, err := newClient(t, config).Write(t.Context(), "a", nil); err != nil {
			t.Errorf("write: %v", err)
		} else if calls.Load() != 1 {
			t.Errorf("got %d requests, want 1", calls.Load())
		}
	})
}

// The command line has no retries by default, and "run" has its lease by the time of this look-up.
func TestAHolderWithoutRetriesRepeatsTheLookUpOfItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookUps atomic.Int32
		nodeDies := wire(func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/v1/auth/token/lookup-self" && lookUps.Add(1) <= 4 {
				return nil, io.ErrUnexpectedEOF
			}
			return respond(200, `{"lease_id":"a/1","renewable":true,"lease_duration":15,"data":{}}`), nil
		})
		c := newClient(t, client.Config{Token: "t", MaxRetries: client.NoRetries, Transport: nodeDies})
		keeper, err := c.Keep(t.Context(), client.KeeperConfig{
			Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) { return c.Read(ctx, "a", nil) },
		})
		if err != nil {
			t.Fatal(err)
		}
		_ = keeper.Stop()
	})
}
