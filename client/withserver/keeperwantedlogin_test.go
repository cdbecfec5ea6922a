package withserver_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/sleep"
)

// "run" logs in before it starts its Keeper, whose first Login therefore returns at once. The real ones take four seconds. The replacement
// is planned, so nobody waits for it.
func TestAPlannedReplacementWaitsForASlowLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 4*time.Hour)
		login := c.machine("1h", "270m")
		var delay time.Duration
		p := &pool{overlap: 70 * time.Minute}
		slowLogin := func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			if err := sleep.For(ctx, delay); err != nil {
				return nil, err
			}
			delay = 4 * time.Second
			return login(ctx, c)
		}
		k := c.keep("", client.KeeperConfig{Login: slowLogin, Handover: p.handOver})
		defer k.Stop()

		<-k.Changes()
		if got := p.lives[1]; got != 4*time.Hour {
			t.Errorf("the second credential can live for %v, want 4h", got)
		}
	})
}

// The token and the credential have the same max TTL, so the token is always a little short of a whole life.
func TestAKeeperDoesNotLogInForEachCredentialThatIsRevokedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "24h"), Handover: (&pool{overlap: 70 * time.Minute}).handOver})
		defer k.Stop()

		for range 600 {
			c.must("sys/leases/revoke-prefix/db", nil)
			k.Check()
			time.Sleep(time.Second)
		}

		if got := c.count("PUT auth/approle/login"); got > 3 {
			t.Errorf("got %d logins in ten minutes, want one in five minutes at most", got)
		}
	})
}

// The cluster is away for one login, and back for the fetch that follows. The first credential has more than an hour and a half left then.
func TestAnOutageThatEndsAfterTheLoginDoesNotShortenTheNextOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 4*time.Hour)
		login, logins := c.machine("1h", "241m"), 0
		p := &pool{overlap: 70 * time.Minute}
		interrupted := func(ctx context.Context, with *client.Client) (*client.Secret, error) {
			logins++
			c.set(logins == 2)
			defer c.set(false)
			return login(ctx, with)
		}
		k := c.keep("", client.KeeperConfig{Login: interrupted, Handover: p.handOver})
		defer k.Stop()

		c.serve(p, 5*time.Hour)
	})
}

// The logins fail as they do in an outage, but the cluster serves all other calls.
func TestLoginsThatStayUnavailableLeaveTheOverlapToTheOldToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5*time.Minute, 4*time.Hour)
		login, start := c.machine("1h", "6h"), time.Now()
		onlyFirst := func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			if time.Since(start) > 0 {
				return nil, &client.Error{Code: client.Unavailable}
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
