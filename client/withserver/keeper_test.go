package withserver_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
)

// keep starts a Keeper with the given Client token, "" for none.
func (c *cluster) keep(token string, config client.KeeperConfig) *client.Keeper {
	c.t.Helper()
	if config.Fetch == nil {
		config.Fetch = fetch
	}
	k, err := c.client(token).Keep(c.t.Context(), config)
	if err != nil {
		c.t.Fatal(err)
	}
	return k
}

// quiet is an OnError that fails the test.
func (c *cluster) quiet(err error) { c.t.Errorf("OnError: %v", err) }

// works reports whether the Keeper's current login exists at the target.
func (c *cluster) works(k *client.Keeper) bool {
	c.t.Helper()
	secret, err := k.Secret(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return slices.Contains(c.Fake.Living(), secret.Data["username"].(string))
}

// wantMade fails the test unless made credentials have been created at the target, and living of them still exist.
func (c *cluster) wantMade(made, living int) {
	c.t.Helper()
	if got := len(c.Fake.Calls(fake.Create)); got != made {
		c.t.Errorf("%d credentials were made, want %d", got, made)
	}
	if got := c.Fake.Living(); len(got) != living {
		c.t.Errorf("%d credentials live at the target, want %d", len(got), living)
	}
}

// wantLiving fails the test unless this number of credentials exists at the target a moment later.
func (c *cluster) wantLiving(want int) {
	c.t.Helper()
	time.Sleep(5 * time.Second)
	if got := c.Fake.Living(); len(got) != want {
		c.t.Errorf("%d credentials live at the target, want %d", len(got), want)
	}
}

func (c *cluster) wantLogins(want int) {
	c.t.Helper()
	if got := c.count("PUT auth/approle/login"); got != want {
		c.t.Errorf("%d logins, want %d", got, want)
	}
}

// Over days, beyond the max TTL of leases and tokens, the Keeper's login is always valid, and there is time to change
// over to each new one. At the end nothing is left.
func TestKeeperNeverHasAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 12*time.Hour)
		k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "30h"), OnError: c.quiet})
		first, err := k.Secret(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		before, changes, read := first.Data["username"].(string), 0, make(chan struct{})
		go func() {
			defer close(read)
			for secret := range k.Changes() {
				changes++
				if !slices.Contains(c.Fake.Living(), before) {
					t.Errorf("change %d: the old login was gone already", changes)
				}
				before = secret.Data["username"].(string)
			}
		}()

		for range 3 * 24 * 60 {
			time.Sleep(time.Minute)
			if !c.works(k) {
				t.Fatal("the credential does not work")
			}
		}

		stopped := k.Stop()
		<-read
		// 72 hours have six limits of 12 hours, and a few more if a token has expired first
		if changes < 6 || changes > 9 {
			t.Errorf("%d changes, want 6 to 9", changes)
		}

		// A token of 30 hours serves two credentials. It would cut the third short.
		c.wantLogins(4)
		if stopped != nil {
			t.Error(stopped)
		}
		c.wantMade(changes+1, 0)

		if _, err := k.Secret(t.Context()); err == nil {
			t.Error("after Stop there is a credential still")
		}
		if err := k.Err(); err != nil {
			t.Errorf("Err after Stop: got %v, want nil", err)
		}
	})
}

// One revocation leads to exactly one new credential, and one new login if the token was revoked too, no matter how
// many users report the old one at the same time, and even if the response to the first attempt is lost.
func TestKeeperReplacesWhatWasRevoked(t *testing.T) {
	for name, test := range map[string]struct {
		token  bool // the token is revoked, and the lease with it
		asked  bool // a hundred users call Check
		lost   int  // lost responses
		within time.Duration
		logins int
	}{
		"the lease":                           {within: client.DefaultCheckInterval + 2*time.Second, logins: 1},
		"the lease, and many complain":        {asked: true, within: time.Second, logins: 1},
		"the lease, and answers get lost":     {asked: true, lost: 2, within: 10 * time.Second, logins: 1},
		"the token":                           {token: true, within: client.DefaultCheckInterval + 2*time.Second, logins: 2},
		"the token, and many complain":        {token: true, asked: true, within: time.Second, logins: 2},
		"the token, and all answers are lost": {token: true, asked: true, lost: 5, within: 20 * time.Second, logins: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, time.Hour, 24*time.Hour)
				k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "48h")})
				defer k.Stop()
				for range 100 { // nothing is wrong, so nothing is replaced
					k.Check()
				}
				time.Sleep(10 * time.Minute)
				c.wantMade(1, 1)

				old, err := k.Secret(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				if test.token {
					self, err := k.Client().LookupSelf(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					c.must("auth/token/revoke-accessor", map[string]any{"accessor": self.Data.Accessor})
				} else {
					c.must("sys/leases/revoke/"+old.LeaseID, nil)
				}
				c.mu.Lock()
				c.loses = test.lost
				c.mu.Unlock()

				start := time.Now()
				if test.asked {
					var users sync.WaitGroup
					for range 100 {
						users.Go(k.Check)
					}
					users.Wait()
				}
				secret := <-k.Changes()
				if took := time.Since(start); took > test.within {
					t.Errorf("another credential came after %v, want %v at most", took, test.within)
				}
				switch now, err := k.Secret(t.Context()); {
				case err != nil:
					t.Errorf("Secret after the change: %v", err)
				case now != secret:
					t.Errorf("Secret = %v, want the credential that Changes gave, %v", now, secret)
				case now.LeaseID == old.LeaseID:
					t.Errorf("lease after the change = %s, want another than the revoked one", now.LeaseID)
				}

				time.Sleep(time.Hour)
				if more := len(k.Changes()); more > 0 {
					t.Errorf("%d more changes, want none", more)
				}
				if !c.works(k) {
					t.Error("an hour later the credential does not work")
				}
				if living := c.Fake.Living(); len(living) != 1 {
					t.Errorf("%d logins at the target, want 1", len(living))
				}
				c.wantLogins(test.logins)
				c.wantOneKey()
			})
		})
	}
}

// wantOneKey fails the test unless all attempts to fetch the second credential have the same key and are numbered.
func (c *cluster) wantOneKey() {
	c.t.Helper()
	first, _, _ := strings.Cut(c.keys[0], " ")
	key, _, _ := strings.Cut(c.keys[1], " ")
	for i, got := range c.keys[1:] {
		if want := fmt.Sprint(key, " ", i+1); got != want {
			c.t.Errorf("attempt %d has the key %q, want %q", i+1, got, want)
		}
		if key == first {
			c.t.Errorf("attempt %d has the key %q of the first credential, want another", i+1, key)
		}
	}
}

// An outage that ends before the lease expires changes nothing, even if the renewals were given up already; a longer
// one leads to one new credential. Meanwhile the Keeper returns no expired credential.
func TestKeeperOutlastsAnOutage(t *testing.T) {
	for name, test := range map[string]struct {
		from, until  time.Duration // since the lease was created, which lasts ten minutes
		made, logins int
	}{
		"short":                      {4 * time.Minute, 8 * time.Minute, 1, 1},
		"until just before the end":  {4 * time.Minute, 9*time.Minute + 20*time.Second, 1, 1},
		"longer than the lease":      {4 * time.Minute, 15 * time.Minute, 2, 1},
		"longer than the token, too": {4 * time.Minute, 40 * time.Minute, 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 10*time.Minute, 24*time.Hour)
				login, failures := c.machine("30m", "48h"), new(atomic.Int32)
				k := c.keep("", client.KeeperConfig{Login: login, OnError: func(error) { failures.Add(1) }})

				time.Sleep(test.from)
				c.set(true)
				for start := time.Now(); time.Since(start) < test.until-test.from; time.Sleep(20 * time.Second) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					if _, err := k.Secret(ctx); err == nil && time.Since(start)+test.from > 10*time.Minute+time.Second {
						t.Error("there is a credential after its end")
					} else if err != nil && (!errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "refused")) {
						t.Errorf("got %v, want what is wrong, and that the context has ended", err)
					}
					cancel()
				}

				c.set(false)
				time.Sleep(31 * time.Second)
				if !c.works(k) {
					t.Error("half a minute after the outage the credential does not work")
				}

				time.Sleep(30 * time.Minute)
				c.wantMade(test.made, 1)
				c.wantLogins(test.logins)
				if n := failures.Load(); n == 0 || n > 250 {
					t.Errorf("OnError was called %d times, want some", n)
				}

				if err := k.Stop(); err != nil {
					t.Error(err)
				}
				c.wantMade(test.made, 0)
			})
		})
	}
}

// While the target fails, or every new credential is revoked at once, attempts become rare.
func TestKeeperSparesATargetThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "48h")})
		c.Fake.Inject(fake.Fault{Action: fake.Create})
		c.must("sys/leases/revoke-prefix/db", nil)
		k.Check()
		time.Sleep(time.Hour)
		if n := c.count("GET db/creds/app"); n < 100 || n > 3*250 { // the Client tries each call three times
			t.Errorf("%d requests in an hour in which the target failed, want one in 15 to 30 s, and its repeats", n)
		}

		c.Fake.Heal()
		time.Sleep(40 * time.Second)
		if !c.works(k) {
			t.Error("after the failure the credential does not work")
		}
		if len(c.Fake.Living()) != 1 {
			t.Errorf("after the failure the target has %v, want one login", c.Fake.Living())
		}

		before := c.count("GET db/creds/app")
		for range 600 {
			c.must("sys/leases/revoke-prefix/db", nil)
			k.Check()
			time.Sleep(time.Second)
		}
		if n := c.count("GET db/creds/app") - before; n < 5 || n > 40 {
			t.Errorf("%d new credentials while all were revoked for ten minutes, want 5 to 40", n)
		}
		c.wantLogins(1)
		k.Stop()
	})
}
