package withserver_test

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// Whichever of the four limits comes first, and although the token may need renewals during the overlap.
func TestTheOldCredentialWorksForTheWholeOverlap(t *testing.T) {
	seed := testseed.Get(t)
	for run := range uint64(testsize.Pick(8, 40)) {
		rng := rand.New(rand.NewPCG(seed, run))
		seconds := func(least, most int) time.Duration { return time.Duration(least+rng.IntN(most-least+1)) * time.Second }
		s := struct{ TTL, Max, TokenTTL, TokenMax, Overlap, Fetch time.Duration }{
			seconds(60, 120), seconds(120, 400), seconds(15, 120), seconds(120, 400), seconds(1, 30), seconds(0, 3),
		}

		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, s.TTL, s.Max)
			k := c.keep("", client.KeeperConfig{
				Login: c.machine(s.TokenTTL.String(), s.TokenMax.String()), Overlap: s.Overlap,
				Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
					time.Sleep(s.Fetch)
					return fetch(ctx, c)
				},
			})
			defer k.Stop()

			old, _ := k.Secret(t.Context())
			results := make(chan error, 4)
			for range cap(results) {
				id := old.LeaseID
				old = <-k.Changes()
				time.AfterFunc(s.Overlap-time.Millisecond, func() {
					found, err := c.client(lessortest.RootToken).LookupLease(t.Context(), id)
					if err == nil && found.Data.Status != client.StatusActive {
						err = client.ErrLeaseExpired
					}
					results <- err
				})
			}

			for i := range cap(results) {
				if err := <-results; err != nil {
					t.Errorf("%+v: credential %d at the end of the overlap: %v", s, i+1, err)
				}
			}
		})
	}
}

func TestKeepersThatStartTogetherDoNotChangeOverTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 100*time.Second, 150*time.Second)
		start, changed := time.Now(), make(chan time.Duration, 30)
		for range cap(changed) {
			k := c.keep(lessortest.RootToken, client.KeeperConfig{OnError: c.quiet})
			defer k.Stop()
			go func() {
				<-k.Changes()
				changed <- time.Since(start)
			}()
		}

		var times []time.Duration
		for range cap(changed) {
			times = append(times, <-changed)
		}
		first, last := slices.Min(times), slices.Max(times)
		if last-first < 10*time.Second {
			t.Errorf("got changes from %v to %v, want them spread over at least 10 s", first, last)
		}
		if first < 110*time.Second {
			t.Errorf("the first change came after %v, want at least 110 s", first)
		}
		if last > 140*time.Second {
			t.Errorf("the last change came after %v, want at most 140 s", last)
		}
	})
}

func TestAKeeperBelievesThatSomebodyHasShortenedItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		k := c.keep(lessortest.RootToken, client.KeeperConfig{NoReplace: true, OnError: c.quiet})
		defer k.Stop()
		secret, _ := k.Secret(t.Context())
		c.must("sys/leases/renew", map[string]any{"lease_id": secret.LeaseID, "increment": "1m"})
		time.Sleep(5 * time.Minute)
		if !c.works(k) {
			t.Error("the lease has expired")
		}
	})
}

func TestAKeeperIgnoresACheckThatARenewalHasOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, time.Minute, time.Hour)
		lateLookups := transportFunc(func(r *http.Request) (*http.Response, error) {
			response, err := w.RoundTrip(r)
			if err == nil && r.URL.Path == "/v1/sys/leases/lookup" {
				err = delay(r, 9*time.Second)
			}
			return response, err
		})

		c := newClient(t, client.Config{Token: lessortest.RootToken, Transport: lateLookups})
		k, err := c.Keep(t.Context(), client.KeeperConfig{Fetch: fetch, OnError: w.quiet})
		if err != nil {
			t.Fatal(err)
		}
		defer k.Stop()

		time.Sleep(5 * time.Minute)
		if got := w.count("PUT sys/leases/renew"); got > 11 {
			t.Errorf("got %d renewals in five TTLs, want about 10", got)
		}
	})
}

func TestTheChecksOfKeepersShareBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 15*time.Second, time.Hour)
		c := w.client(lessortest.RootToken)
		for range 30 {
			k, err := c.Keep(t.Context(), client.KeeperConfig{Fetch: fetch, OnError: w.quiet})
			if err != nil {
				t.Fatal(err)
			}
			defer k.Stop()
			time.Sleep(330 * time.Millisecond)
		}
		w.must("sys/quotas/rate-limit/all", map[string]any{"rate": 10, "group_by": "token"})
		before := w.count("")
		time.Sleep(time.Minute)
		if got := w.count("") - before; got > 3*60 {
			t.Errorf("got %d requests in a minute, want three a second at most", got)
		}
		w.wantMade(30, 30)
	})
}

func TestTheBatchesOfKeepersStayInTheirNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, time.Minute, time.Hour)
		c := w.client(lessortest.RootToken)
		for _, namespace := range []string{"blue", "green"} {
			w.must("sys/namespaces/"+namespace, nil)
			w.must(namespace+"/sys/mounts/names", map[string]any{"type": "lease"})
			take := func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				return c.Issue(ctx, namespace+"/names/a", client.IssueRequest{TTL: "1m"})
			}
			for range 3 {
				k, err := c.Keep(t.Context(), client.KeeperConfig{Fetch: take, OnError: w.quiet})
				if err != nil {
					t.Fatal(err)
				}
				defer k.Stop()
			}
		}

		time.Sleep(3 * time.Minute)
		if issued := w.count("POST blue/") + w.count("POST green/"); issued != 6 {
			t.Errorf("got %d leases, want 6", issued)
		}
		if w.count("PUT sys/leases/lookup") > 0 {
			t.Errorf("got %d single checks, want 0", w.count("PUT sys/leases/lookup"))
		}
	})
}
