package withserver_test

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
)

// These tests are about a token whose login has succeeded, and which has not got a credential yet.

// revokeTokenOf revokes the current token of a Keeper, and its credential with it.
func (c *cluster) revokeTokenOf(k *client.Keeper) {
	c.t.Helper()
	if err := k.Client().RevokeSelf(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// The first token is revoked while the target is down. The Keeper gets a second one, and no third. The credential cannot be renewed, so no
// refused renewal marks it as ended.
func TestAKeeperFetchesWithItsUnusedTokenIfNoOtherComes(t *testing.T) {
	for name, fromAgent := range map[string]bool{"the login fails": false, "an agent's file has the same token": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 12*time.Hour, 12*time.Hour)
				login := c.machine("24h", "48h")
				var tokens []*client.Secret
				k := c.keep("", client.KeeperConfig{
					Handover: (&pool{overlap: 70 * time.Minute}).handOver,
					Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
						return c.Read(ctx, "db/creds/app", url.Values{"renewable": {"false"}})
					},
					Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
						if len(tokens) < 2 {
							token, err := login(ctx, c)
							if err != nil {
								return nil, err
							}
							tokens = append(tokens, token)
						} else if !fromAgent {
							return nil, errors.New("the secret ID is used up")
						}

						last := tokens[len(tokens)-1]
						if fromAgent {
							return &client.Secret{Auth: &client.Auth{ClientToken: last.Auth.ClientToken}}, nil
						}
						return last, nil
					},
				})
				defer k.Stop()
				time.Sleep(time.Minute)

				c.Fake.Inject(fake.Fault{Action: fake.Create})
				c.revokeTokenOf(k)
				time.Sleep(10 * time.Minute)
				c.wantLogins(2)
				c.Fake.Heal()

				healed := time.Now()
				<-k.Changes()
				if took := time.Since(healed); took > time.Minute {
					t.Errorf("there was no credential for %v after the target was back, although the second token was valid", took)
				}
			})
		})
	}
}

// The token is periodic, as in the guide, so it loses nothing by waiting for its first credential.
func TestAKeeperKeepsAnUnusedTokenThatCutsNothingShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("1h", "1h")
		c.must("auth/approle/role/app", map[string]any{"token_period": "1h"})
		k := c.keep("", client.KeeperConfig{Login: login, Handover: (&pool{overlap: 70 * time.Minute}).handOver})
		defer k.Stop()

		c.Fake.Inject(fake.Fault{Action: fake.Create})
		c.revokeTokenOf(k)
		time.Sleep(2 * time.Hour)
		c.Fake.Heal()
		<-k.Changes()

		c.wantLogins(2)
	})
}

// The second token waits for less than five minutes, which is almost half of its life.
func TestAnUnusedTokenWithAShortLifeDoesNotCutTheNextCredentialShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10*time.Minute, 24*time.Hour)
		p := &pool{overlap: 4 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: c.machine("10m", "10m"), Handover: p.handOver})
		defer k.Stop()

		c.Fake.Inject(fake.Fault{Action: fake.Create})
		for c.count("PUT auth/approle/login") < 2 {
			time.Sleep(time.Second)
		}
		time.Sleep(4 * time.Minute)
		c.Fake.Heal()
		<-k.Changes()

		if got := p.lives[1]; got < 2*p.overlap {
			t.Errorf("the second credential can live for %v, which is too little for an overlap of %v; want about 10m", got, p.overlap)
		}
	})
}
