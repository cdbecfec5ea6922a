package withserver_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// agentToken returns a token, and a Login that reads it as if an agent had written it to a file.
func (c *cluster) agentToken(fields map[string]any) (string, func(context.Context, *client.Client) (*client.Secret, error)) {
	c.machine("1h", "1h")
	fields["policies"] = []string{"app"}
	token := c.must("auth/token/create", fields).Auth.ClientToken
	return token, func(context.Context, *client.Client) (*client.Secret, error) {
		return &client.Secret{Auth: &client.Auth{ClientToken: token}}, nil
	}
}

func keepThrough(t *testing.T, transport transportFunc, token string, config client.KeeperConfig) *client.Keeper {
	t.Helper()
	config.Fetch = fetch
	k, err := newClient(t, client.Config{Transport: transport, Token: token}).Keep(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.Stop() })
	return k
}

func TestAKeeperRevokesACredentialWhoseTokenOthersHaveRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 24*time.Hour, 48*time.Hour)
		token, login := c.agentToken(map[string]any{"ttl": "1m"})
		var cutOff atomic.Bool
		k := keepThrough(t, func(r *http.Request) (*http.Response, error) {
			if cutOff.Load() {
				return unavailable(), nil
			}
			return c.RoundTrip(r)
		}, "", client.KeeperConfig{Login: login})
		for i := range 8 {
			cutOff.Store(i < 3)
			time.Sleep(30 * time.Second)
			c.must("auth/token/renew", map[string]any{"token": token})
		}

		if err := k.Stop(); err != nil {
			t.Errorf("Stop: %v", err)
		}
		c.wantLiving(0)
	})
}

func TestStopRevokesTheTokenAlthoughTheTargetHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		k := keepThrough(t, func(r *http.Request) (*http.Response, error) {
			if err := r.Context().Err(); err != nil {
				return nil, err
			}
			if strings.Contains(r.URL.Path, "leases/revoke") {
				return c.respondAfter(r, 30*time.Second)
			}
			return c.RoundTrip(r)
		}, "", client.KeeperConfig{Login: c.machine("1h", "24h")})
		stopped := k.Stop()
		if found, err := k.Client().LookupSelf(t.Context()); err == nil {
			t.Errorf("the token is valid for another %d s; Stop returned %v", found.Data.TTL, stopped)
		}
	})
}

func TestAKeeperWarnsBeforeATokenEndsThatNobodyReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10*time.Minute, time.Hour)
		_, login := c.agentToken(map[string]any{"ttl": "10m", "explicit_max_ttl": "10m"})
		var warned atomic.Bool
		keepThrough(t, c.RoundTrip, "", client.KeeperConfig{Login: login, OnError: func(error) { warned.Store(true) }})
		time.Sleep(10*time.Minute - 5*time.Second)
		if !warned.Load() {
			t.Error("the credential ends in 5 s, and OnError was never called")
		}
	})
}

func TestTheOverlapHoldsWhenTheTargetRefusesRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const overlap = 10 * time.Second
		c := newCluster(t, time.Minute, time.Hour)
		k := keepThrough(t, func(r *http.Request) (*http.Response, error) {
			switch r.URL.Path {
			case "/v1/sys/leases/renew":
				return refusal(400, `{"errors":["failed to renew entry: permission denied to alter role"]}`), nil
			case "/v1/db/creds/app":
				time.Sleep(4 * time.Second)
			}
			return c.RoundTrip(r)
		}, lessortest.RootToken, client.KeeperConfig{Overlap: overlap})
		old, _ := k.Secret(t.Context())
		<-k.Changes()
		time.Sleep(overlap - time.Second)
		if !slices.Contains(c.Fake.Living(), old.Data["username"].(string)) {
			t.Error("the old credential is gone before the end of the overlap")
		}
	})
}

func TestKeepersWhoseRenewalsAreRefusedDoNotChangeOverTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 100*time.Second, time.Hour)
		start, changed := time.Now(), make(chan time.Duration, 20)
		for range cap(changed) {
			k := keepThrough(t, func(r *http.Request) (*http.Response, error) {
				if r.URL.Path == "/v1/sys/leases/renew" {
					return refusal(400, `{"errors":["failed to renew entry: permission denied to alter role"]}`), nil
				}
				return c.RoundTrip(r)
			}, lessortest.RootToken, client.KeeperConfig{})
			go func() {
				<-k.Changes()
				changed <- time.Since(start)
			}()
		}

		var times []time.Duration
		for range cap(changed) {
			times = append(times, <-changed)
		}
		if first, last := slices.Min(times), slices.Max(times); last-first < 3*time.Second {
			t.Errorf("got all changes from %v to %v, want them spread", first, last)
		}
	})
}

func TestAKeeperSpendsNoUseOfATokenThatItHandsOutOnChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		k := c.keep(lessortest.RootToken, client.KeeperConfig{Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Write(ctx, "auth/token/create", map[string]any{"ttl": "1h", "num_uses": 5, "policies": []string{"default"}})
		}})
		defer k.Stop()
		first, _ := k.Secret(t.Context())
		time.Sleep(5 * time.Minute)
		if _, err := c.client(first.Auth.ClientToken).LookupSelf(t.Context()); err != nil {
			t.Errorf("the first of five uses: %v", err)
		}
	})
}

func TestStopRevokesTheNewCredentialAlthoughTheOldOneHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		var hangs atomic.Value
		k := keepThrough(t, func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == hangs.Load() {
				return nil, delay(r, time.Hour)
			}
			return c.respondAfter(r, time.Millisecond)
		}, lessortest.RootToken, client.KeeperConfig{})
		old, _ := k.Secret(t.Context())
		hangs.Store("/v1/sys/leases/revoke/" + old.LeaseID)
		current := <-k.Changes()
		if err := k.Stop(); c.lives(current) {
			t.Errorf("the credential lives after Stop has returned %v", err)
		}
	})
}
