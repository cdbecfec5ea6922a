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
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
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
			defer k.Stop()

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

			for i, got := range p.lives {
				if want := min(s.Max, s.TokenMax); got != want {
					t.Errorf("credential %d could live for %v, want %v", i+1, got, want)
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

		// The second token has waited for more than two minutes by then, and would cut the credential short too.
		c.wantLogins(3)
		if got := p.lives[1]; got != 10*time.Minute {
			t.Errorf("the second credential can live for %v, want 10m", got)
		}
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

				c.set(outage > 0)
				select {
				case <-k.Done():
					t.Fatalf("the Keeper has ended during the outage: %v", k.Err())
				case <-time.After(outage):
				}

				c.set(false)
				if err := k.Err(); err == nil || !strings.Contains(err.Error(), "the token is gone") {
					t.Errorf("got %v, want that the token is gone", err)
				}
				if len(p.users) != 1 {
					t.Errorf("got the users %v, want none for the last moment of the token", p.users)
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

// A static role has a ttl of 0 for as long as its rotation is due, as while its database is down.
func TestAnOverdueSecretWithoutALeaseIsReadLessAndLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		p := &pool{}
		k := c.keep("", client.KeeperConfig{
			Login: c.machine("1h", "24h"), Handover: p.handOver,
			Fetch: func(context.Context, *client.Client) (*client.Secret, error) {
				return &client.Secret{Data: map[string]any{"username": "a", "ttl": wholeSeconds(0)}}, nil
			},
		})

		time.Sleep(time.Hour)
		k.Stop()

		if reads := len(p.users); reads > 720 {
			t.Errorf("got %d reads in an hour, want one in five seconds at most", reads)
		}
	})
}

// The first two credentials have the same token. The third needs a new one, while the first is still in its overlap.
func TestATokenStaysUntilTheOverlapsOfAllItsCredentialsAreOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Minute, 10*time.Minute)
		p := &pool{overlap: 4 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: c.machine("5m", "16m"), Handover: p.handOver})
		defer k.Stop()
		second := <-k.Changes()
		c.wantLogins(1)

		time.Sleep(time.Minute)
		c.must("sys/leases/revoke/"+second.LeaseID, nil)
		<-k.Changes()
		c.wantLogins(2)

		// The first has more than two minutes of its overlap left.
		c.wantLiving(2)
	})
}

// These are the values that "run -file" has by default for a role with a TTL of 1 h and a max TTL of 2 h.
func TestAShortLifeKeepsWhatItCanOfTheReserveForAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 2*time.Hour)
		p := &pool{overlap: 48 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: c.machine("1h", "24h"), Handover: p.handOver})
		defer k.Stop()

		time.Sleep(47 * time.Minute)
		c.set(true)
		time.Sleep(20 * time.Minute)
		c.set(false)

		c.serve(p, 70*time.Minute)
	})
}

func TestAHandoverHoldsTwoCredentialsAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		p := &pool{overlap: 24 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: c.machine("1h", "24h"), Handover: p.handOver})
		defer k.Stop()

		for minute := range 90 {
			if living := c.Fake.Living(); len(living) > 2 {
				t.Fatalf("%d credentials live after %d minutes, want two at most", len(living), minute)
			}
			time.Sleep(time.Minute)
		}
	})
}
