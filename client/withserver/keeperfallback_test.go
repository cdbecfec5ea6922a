package withserver_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/sleep"
)

// The target fails renewals, but still creates users, and the login's provider is down. The credential ends within the hour, however far
// away its limit is. The token is good for many hours.
func TestUnavailableLoginsDoNotLetACredentialExpireThatIsNoLongerRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("1h", "25h")
		var down atomic.Bool
		p := &pool{overlap: 70 * time.Minute}
		k := c.keep("", client.KeeperConfig{
			Handover: p.handOver,
			Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				if down.Load() {
					return nil, &client.Error{Code: client.Unavailable}
				}
				return login(ctx, c)
			},
		})
		defer k.Stop()
		time.Sleep(3 * time.Hour)

		down.Store(true)
		c.Fake.Inject(fake.Fault{Action: fake.Renew})
		secret, err := k.Secret(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		first, err := k.Client().LookupLease(t.Context(), secret.LeaseID)
		if err != nil {
			t.Fatal(err)
		}
		end := time.Now().Add(time.Duration(first.Data.TTL) * time.Second)

		<-k.Changes()
		if left := time.Until(end); left < 5*time.Minute {
			t.Errorf("the first credential had %v left when the second came, want at least 5m", left)
		}
	})
}

// As TestAnOutageThatEndsAfterTheLoginDoesNotShortenTheNextOverlap, with a credential that cannot be renewed.
func TestAnOutageThatEndsAfterTheLoginDoesNotCutAnUnrenewableCredentialShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		login, logins := c.machine("1h", "61m"), 0
		p := &pool{overlap: 24 * time.Minute}
		interrupted := func(ctx context.Context, with *client.Client) (*client.Secret, error) {
			logins++
			c.set(logins == 2)
			defer c.set(false)
			return login(ctx, with)
		}
		k := c.keep("", client.KeeperConfig{Login: interrupted, Fetch: fetchUnrenewable, Handover: p.handOver})
		defer k.Stop()

		<-k.Changes()
		if got := p.lives[1]; got < 2*p.overlap {
			t.Errorf("the second credential can live for %v, which is too little for an overlap of %v; want 1h", got, p.overlap)
		}
	})
}

// The provider does not respond, so each login takes all the time that it is given. The old token could have fetched at any time.
func TestLoginsThatHangLeaveTheWholeOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 4*time.Hour)
		login, start := c.machine("1h", "6h"), time.Now()
		onlyFirst := func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			if time.Since(start) > 0 {
				_ = sleep.For(ctx, time.Minute)
				return nil, &client.Error{Code: client.Uncertain}
			}
			return login(ctx, c)
		}
		p := &pool{overlap: 70 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: onlyFirst, Handover: p.handOver})
		defer k.Stop()

		<-k.Changes()
		if left := 4*time.Hour - time.Since(start); left < p.overlap {
			t.Errorf("the first credential had %v left when the second came, want the overlap of %v", left, p.overlap)
		}
	})
}
