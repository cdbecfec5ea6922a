package withserver_test

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testseed"
	"github.com/leasehold/leasehold/internal/testsize"
)

// pool stands for a program that gets its credentials from a Handover, and uses each until the overlap has passed.
type pool struct {
	overlap time.Duration
	refuses atomic.Bool

	mu    sync.Mutex
	users []string
	times []time.Time
	lives []time.Duration
}

func (p *pool) handOver(next *client.Secret, life time.Duration) (time.Duration, error) {
	if p.refuses.Load() {
		return 0, errors.New("the disk is full")
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.users = append(p.users, next.Data["username"].(string))
	p.times = append(p.times, time.Now())
	p.lives = append(p.lives, life)
	return p.overlap, nil
}

// inUse returns the users that may have a connection.
func (p *pool) inUse() (users []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, user := range p.users {
		if i == len(p.users)-1 || time.Since(p.times[i+1]) < p.overlap {
			users = append(users, user)
		}
	}
	return users
}

// serve fails the test if a user that the pool may be using is gone at the target within the given time.
func (c *cluster) serve(p *pool, d time.Duration) {
	c.t.Helper()
	step := p.overlap / 10
	for start := time.Now(); time.Since(start) < d; time.Sleep(step) {
		synctest.Wait()
		for _, user := range p.inUse() {
			if !slices.Contains(c.Fake.Living(), user) {
				c.t.Fatalf("%s is gone after %v, while it is in use: the users are %v, since %v", user, time.Since(start), p.users, p.times)
			}
		}
	}
}

// Whichever of the two limits comes first, with overlaps above the TTL too, and wherever in a credential's life the outage falls.
func TestAHandoverLeavesTheWholeOverlapThroughOutagesOfHalfTheTTL(t *testing.T) {
	seed := testseed.Get(t)
	for run := range uint64(testsize.Pick(4, 40)) {
		rng := rand.New(rand.NewPCG(seed, run))
		seconds := func(least, most int) time.Duration { return time.Duration(least+rng.IntN(most-least+1)) * time.Second }
		s := struct{ TTL, Max, TokenMax, Overlap time.Duration }{seconds(30, 60), seconds(260, 400), seconds(260, 800), seconds(20, 90)}
		t.Logf("%+v", s)

		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, s.TTL, s.Max)
			p := &pool{overlap: s.Overlap}
			k := c.keep("", client.KeeperConfig{Login: c.machine(s.TTL.String(), s.TokenMax.String()), Handover: p.handOver})

			for range 10 {
				c.serve(p, seconds(60, 120))
				c.set(true)
				time.Sleep(s.TTL / 2)
				c.set(false)
			}

			c.serve(p, s.TTL)
			if err := k.Stop(); err != nil {
				t.Error(err)
			}
			c.wantMade(len(p.users), 0)

			for i, life := range p.lives {
				if want := min(s.Max, s.TokenMax); life < want-s.TTL {
					t.Errorf("credential %d could live for %v, want about %v", i+1, life, want)
				}
			}
		})
	}
}

func TestAHandoverSetsTheOverlapEvenBelowATenthOfTheTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 2*time.Hour)
		p := &pool{overlap: 20 * time.Second}
		k := c.keep("", client.KeeperConfig{Login: c.machine("1h", "24h"), Handover: p.handOver, OnError: c.quiet})
		defer k.Stop()

		<-k.Changes()
		c.wantLiving(2)
		time.Sleep(p.overlap)
		c.wantLiving(1)
	})
}

func TestAKeeperLogsInFirstIfItsTokenWouldCutTheNextCredentialShort(t *testing.T) {
	for name, test := range map[string]struct {
		tokenMax     string
		refused      bool
		logins, errs int
		whole        bool // the second credential can live for as long as the first
	}{
		"a token that lasts":      {tokenMax: "1h", logins: 1, whole: true},
		"a token that ends first": {tokenMax: "17m", logins: 2, whole: true},
		"and a login that fails":  {tokenMax: "17m", refused: true, logins: 1, errs: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, time.Minute, 10*time.Minute)
				login := c.machine("5m", test.tokenMax)
				var refuses atomic.Bool
				var errs atomic.Int32
				k := c.keep("", client.KeeperConfig{
					Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
						if refuses.Load() {
							return nil, errors.New("the secret ID has expired")
						}
						return login(ctx, c)
					},
					OnError: func(error) { errs.Add(1) },
				})
				defer k.Stop()

				refuses.Store(test.refused)
				id := (<-k.Changes()).LeaseID
				second, err := k.Client().LookupLease(t.Context(), id)
				if err != nil {
					t.Fatal(err)
				}

				if whole := second.Data.LimitedBy != client.LimitToken; whole != test.whole {
					t.Errorf("the second credential is limited by %q, want its whole life: %t", second.Data.LimitedBy, test.whole)
				}
				if got := int(errs.Load()); got != test.errs {
					t.Errorf("got %d errors, want %d", got, test.errs)
				}
				c.wantLogins(test.logins)
				c.wantMade(2, 2)
			})
		})
	}
}

func TestAFailedHandoverKeepsTheOldCredentialAndLeavesNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Minute, 10*time.Minute)
		login := c.machine("1h", "24h")
		p := &pool{overlap: 3 * time.Minute}

		p.refuses.Store(true)
		if _, err := c.client("").Keep(t.Context(), client.KeeperConfig{Fetch: fetch, Login: login, Handover: p.handOver}); err == nil {
			t.Fatal("Keep has succeeded, want the Handover's error")
		}
		c.wantMade(1, 0)

		p.refuses.Store(false)
		k := c.keep("", client.KeeperConfig{Login: login, Handover: p.handOver})
		defer k.Stop()
		p.refuses.Store(true)
		c.serve(p, 9*time.Minute)
		if got := c.Fake.Living(); len(got) > 2 {
			t.Errorf("%d credentials live, want the old one and at most one attempt", len(got))
		}

		p.refuses.Store(false)
		<-k.Changes()
		if !c.works(k) {
			t.Error("the next credential does not work")
		}
	})
}

func TestAHandoverWaitsForTheEndOfTheOnlyCredentialThatAQuotaAllows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Minute, 10*time.Minute)
		c.must("sys/quotas/lease-count/one", map[string]any{"path": "db/", "max_leases": 1})
		p := &pool{overlap: 3 * time.Minute}
		start := time.Now()
		k := c.keep("", client.KeeperConfig{Login: c.machine("5m", "12m"), Handover: p.handOver})
		defer k.Stop()

		c.serve(p, 9*time.Minute+30*time.Second)
		<-k.Changes()
		if took := time.Since(start); took < 10*time.Minute-2*time.Second || took > 10*time.Minute+3*time.Second {
			t.Errorf("the second credential came after %v, want the end of the first, at 10m", took)
		}
		c.wantLogins(2)
	})
}

func TestAHandoverWithoutALoginEndsOnlyWhenTheServerRefusesTheToken(t *testing.T) {
	for name, outage := range map[string]time.Duration{"at the token's limit": 0, "after a long outage": time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, time.Minute, time.Hour)
				token, err := c.machine("5m", "10m")(t.Context(), c.client(""))
				if err != nil {
					t.Fatal(err)
				}
				p := &pool{overlap: 3 * time.Minute}
				k := c.keep(token.Auth.ClientToken, client.KeeperConfig{Handover: p.handOver})
				defer k.Stop()

				// Another credential of this token would gain nothing.
				c.serve(p, 9*time.Minute+30*time.Second)
				c.wantMade(1, 1)

				c.set(true)
				select {
				case <-k.Done():
					t.Fatalf("the Keeper has ended during the outage: %v", k.Err())
				case <-time.After(outage):
				}

				c.set(false)
				if err := k.Err(); err == nil || !strings.Contains(err.Error(), "the token is gone") {
					t.Errorf("got %v, want that the token is gone", err)
				}
			})
		})
	}
}

func TestAHandoverWithoutALoginOutlastsAnOutageThatItsTokenOutlasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Minute, 24*time.Hour)
		token, err := c.machine("1h", "2h")(t.Context(), c.client(""))
		if err != nil {
			t.Fatal(err)
		}
		k := c.keep(token.Auth.ClientToken, client.KeeperConfig{Handover: (&pool{overlap: time.Minute}).handOver})
		defer k.Stop()

		c.set(true)
		time.Sleep(5 * time.Minute)
		c.set(false)
		time.Sleep(31 * time.Second)
		if !c.works(k) {
			t.Error("half a minute after the outage the credential does not work")
		}
	})
}

func TestAHandoverFollowsASecretWithoutALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		rotation := time.Now().Add(100 * time.Second)
		p := &pool{}
		k := c.keep("", client.KeeperConfig{
			Login: c.machine("1m", "3m"), Handover: p.handOver, OnError: c.quiet,
			Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				if _, err := c.LookupSelf(ctx); err != nil {
					return nil, err
				}
				if left := time.Until(rotation); left > 0 {
					return &client.Secret{Data: map[string]any{"username": "a", "ttl": wholeSeconds(left)}}, nil
				}
				return &client.Secret{Data: map[string]any{"username": "b", "ttl": wholeSeconds(time.Hour)}}, nil
			},
		})

		time.Sleep(10 * time.Minute)
		k.Check()
		if err := k.Stop(); err != nil {
			t.Error(err)
		}

		if late := p.times[slices.Index(p.users, "b")].Sub(rotation); late > time.Second {
			t.Errorf("the new password came %v after the rotation, want a second at most", late)
		}
		if reads := len(p.users); reads < 20 || reads > 30 {
			t.Errorf("got %d reads in ten minutes, want about one in 30 s", reads)
		}
	})
}

// wholeSeconds returns a duration as a response has it.
func wholeSeconds(d time.Duration) json.Number {
	return json.Number(strconv.Itoa(int(d / time.Second)))
}
