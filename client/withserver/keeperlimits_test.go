package withserver_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// appToken creates a token with the policy of the machine.
func (c *cluster) appToken(fields map[string]any) string {
	c.machine("1h", "1h")
	fields["policies"] = []string{"app"}
	return c.must("auth/token/create", fields).Auth.ClientToken
}

func TestTheOverlapHoldsWhenTheTokenEndsSoonAfterACredential(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const overlap = 30 * time.Second
		c := newCluster(t, time.Minute, 2*time.Minute)
		k := c.keep("", client.KeeperConfig{Login: c.machine("15s", "122s"), Overlap: overlap})
		defer k.Stop()
		old, _ := k.Secret(t.Context())
		for i := range 12 {
			user := old.Data["username"].(string)
			old = <-k.Changes()
			time.AfterFunc(overlap-time.Second, func() {
				if !slices.Contains(c.Fake.Living(), user) {
					t.Errorf("credential %d is gone before the end of the overlap", i+1)
				}
			})
		}
		time.Sleep(overlap)
	})
}

func TestAKeeperRevokesAnOrphanTokenThatItHasReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		login := c.machine("1m", "5m")
		c.must("auth/token/roles/job", map[string]any{"orphan": true})
		c.must("sys/policies/acl/app", map[string]any{"policy": `path "auth/token/create/job" { capabilities = ["update"] }`})
		k := c.keep("", client.KeeperConfig{Login: login, Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Write(ctx, "auth/token/create/job", map[string]any{"ttl": "1h"})
		}})

		first, _ := k.Secret(t.Context())
		all := []*client.Secret{first}
		for range 5 {
			all = append(all, <-k.Changes())
		}

		time.Sleep(time.Minute)
		stopped := k.Stop()
		for i, secret := range all {
			if found, err := c.client(secret.Auth.ClientToken).LookupSelf(t.Context()); err == nil {
				t.Errorf("Stop returned %v, but token %d is valid for another %d s", stopped, i+1, found.Data.TTL)
			}
		}
	})
}

func TestAKeeperFetchesWithItsValidTokenWhileLoginsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login, logins := c.machine("1h", "1h"), 0
		k := c.keep("", client.KeeperConfig{Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			if logins++; logins > 1 {
				return nil, errors.New("the identity provider is down")
			}
			return login(ctx, c)
		}})
		defer k.Stop()
		time.Sleep(31 * time.Minute)
		c.must("sys/leases/revoke-prefix/db", map[string]any{"sync": true})
		select {
		case <-k.Changes():
		case <-time.After(5 * time.Minute):
			t.Error("no credential for five minutes, although the token is valid for 24 more")
		}
	})
}

func TestAKeeperDoesNotChangeOverWhileLoginReturnsTheSameToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		token := c.appToken(map[string]any{"ttl": "1h", "explicit_max_ttl": "1h"})
		rotated := time.Now().Add(53 * time.Minute) // an agent writes the next token when a good tenth is left
		next := c.must("auth/token/create", map[string]any{"policies": []string{"app"}, "ttl": "24h"}).Auth.ClientToken
		k := c.keep("", client.KeeperConfig{Login: func(context.Context, *client.Client) (*client.Secret, error) {
			if time.Now().After(rotated) {
				token = next
			}
			return &client.Secret{Auth: &client.Auth{ClientToken: token}}, nil
		}})
		defer k.Stop()
		time.Sleep(65 * time.Minute)
		c.wantMade(2, 1)
	})
}

func TestAKeeperNoticesTheRevocationOfATokenThatIsNotRenewable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		k := c.keep(lessortest.RootToken, client.KeeperConfig{Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Write(ctx, "auth/token/create", map[string]any{"ttl": "1h", "renewable": false, "policies": []string{"default"}})
		}})
		defer k.Stop()
		first, _ := k.Secret(t.Context())
		time.Sleep(time.Minute)
		c.must("auth/token/revoke-accessor", map[string]any{"accessor": first.Auth.Accessor})
		select {
		case <-k.Changes():
		case <-time.After(10 * time.Minute):
			t.Error("the Keeper still hands out a token that was revoked ten minutes ago")
		}
	})
}

func TestALoweredTTLDoesNotEndALeaseThatIsRenewedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10*time.Minute, 24*time.Hour)
		k := c.keep(c.appToken(map[string]any{"ttl": "24h", "num_uses": 100}), client.KeeperConfig{NoReplace: true})
		defer k.Stop()
		c.Fake.LimitTTL(4 * time.Minute)
		select {
		case <-k.Done():
			t.Errorf("the Keeper has ended: %v", k.Err())
		case <-time.After(20 * time.Minute):
		}
	})
}

func TestALongOverlapDoesNotEndAKeeperBeforeItsTokenIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		token := c.appToken(map[string]any{"ttl": "10m", "num_uses": 100})
		k := c.keep(token, client.KeeperConfig{NoReplace: true, Overlap: 5 * time.Minute})
		defer k.Stop()
		select {
		case <-k.Done():
			t.Errorf("the Keeper has ended: %v", k.Err())
		case <-time.After(20 * time.Minute):
		}
	})
}
