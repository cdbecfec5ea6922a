package withserver_test

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/sleep"
)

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

// The old token can still give a credential of almost a day, so the program need not wait for an auth method that does not respond.
func TestALoginThatHangsDoesNotHoldUpAReplacementThatTheOldTokenCanGive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("1h", "24h")
		var hangs atomic.Bool
		k := c.keep("", client.KeeperConfig{Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			if hangs.Load() {
				return nil, cmp.Or(sleep.For(ctx, 30*time.Second), errors.New("the identity provider does not respond"))
			}
			return login(ctx, c)
		}})
		defer k.Stop()
		time.Sleep(10 * time.Minute)

		hangs.Store(true)
		c.must("sys/leases/revoke-prefix/db", nil)
		start := time.Now()
		k.Check()
		<-k.Changes()

		if took := time.Since(start); took >= 10*time.Second {
			t.Errorf(`the next credential came after %v, want less than the 10s after which "run -restart" exits`, took)
		}
	})
}

// The target fails for long enough that a replacement is tried. Afterwards the renewals work again, and the lease has most of a day left.
func TestAKeeperStopsReplacingACredentialThatIsRenewedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		c.must("sys/quotas/lease-count/one", map[string]any{"path": "db/", "max_leases": 1})
		k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "24h")})
		defer k.Stop()

		c.Fake.Inject(fake.Fault{Action: fake.Renew})
		time.Sleep(53 * time.Minute)
		c.Fake.Heal()
		time.Sleep(7 * time.Minute)
		c.wantMade(1, 1)

		before := c.count("GET db/creds/app")
		time.Sleep(time.Hour)
		if got := c.count("GET db/creds/app") - before; got > 0 {
			t.Errorf("got %d requests for another credential in an hour in which the first was healthy, want none", got)
		}
	})
}

// Without the default policy, a token may neither look its lease up nor renew it. That is no sign of a revocation.
func TestAKeeperUsesACredentialThatItMayNotRenewUntilItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("24h", "24h")
		c.must("auth/approle/role/app", map[string]any{"token_no_default_policy": true})
		k := c.keep("", client.KeeperConfig{Login: login})
		defer k.Stop()

		time.Sleep(30 * time.Minute)
		c.wantMade(1, 1)

		time.Sleep(35 * time.Minute)
		c.wantMade(2, 1)
	})
}

// The target is down for long enough that a replacement is tried. Its login succeeds and its fetch fails, and then the renewals work again.
// The token of that login has little time left when the credential is really due.
func TestATokenFromAFailedReplacementDoesNotCutTheNextCredentialShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10*time.Minute, 4*time.Hour)
		p := &pool{overlap: 70 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: c.machine("1h", "4h"), Handover: p.handOver})
		defer k.Stop()

		c.Fake.Inject(fake.Fault{Action: fake.Renew})
		c.Fake.Inject(fake.Fault{Action: fake.Create})
		time.Sleep(6 * time.Minute)

		// The quota makes sure that a renewal succeeds before a fetch does.
		c.must("sys/quotas/lease-count/one", map[string]any{"path": "db/", "max_leases": 1})
		c.Fake.Heal()
		time.Sleep(3 * time.Minute)
		c.must("sys/quotas/lease-count/one", map[string]any{"path": "db/", "max_leases": 100})

		<-k.Changes()
		if got := p.lives[1]; got < 3*time.Hour {
			t.Errorf("the second credential, after %v, can live for %v, want about 4h", p.times[1].Sub(p.times[0]), got)
		}
	})
}

// The role of the login has the wrong policy for a moment, and a token keeps the policies with which it was made.
func TestAKeeperLogsInAgainIfItsNewTokenIsDeniedTheCredential(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10*time.Minute, 4*time.Hour)
		p := &pool{overlap: 70 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: c.machine("1h", "4h"), Handover: p.handOver})
		defer k.Stop()

		c.must("auth/approle/role/app", map[string]any{"token_policies": "misspelt"})
		for c.count("PUT auth/approle/login") < 2 {
			time.Sleep(time.Minute)
		}
		c.must("auth/approle/role/app", map[string]any{"token_policies": "app"})

		for start := time.Now(); time.Since(start) < 2*time.Hour; time.Sleep(time.Minute) {
			if k.Remaining() == 0 {
				ended := time.Now()
				<-k.Changes()
				t.Fatalf("there was no credential for %v, from %v after the role was corrected", time.Since(ended), ended.Sub(start))
			}
		}
	})
}
