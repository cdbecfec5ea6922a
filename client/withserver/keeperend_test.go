package withserver_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// Work that cannot change over is informed of the end while the credential is still valid.
func TestKeeperWithoutReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 3*time.Hour)
		c.machine("2h", "24h")
		start := time.Now()
		k := c.keep(lessortest.RootToken, client.KeeperConfig{NoReplace: true, OnError: c.quiet})
		if err := k.Err(); !errors.Is(err, client.ErrEnding) {
			t.Errorf("got %v, want ErrEnding", err)
		}
		if left := 3*time.Hour - time.Since(start); left < 5*time.Minute || left > 7*time.Minute {
			t.Errorf("%v are left, want about 6m", left)
		}
		if !c.works(k) {
			t.Error("the credential does not work in the time that is left")
		}
		if err := k.Stop(); err != nil {
			t.Error(err)
		}
		c.wantMade(1, 0)

		// The lease expires with its token, which cannot be extended.
		for name, config := range map[string]client.KeeperConfig{"": {}, "without replacement": {NoReplace: true}} {
			no := false
			made, err := c.client(lessortest.RootToken).CreateToken(t.Context(),
				client.TokenCreateRequest{TTL: "2h", Renewable: &no, Policies: []string{"app"}})
			if err != nil {
				t.Fatal(err)
			}

			calls := 0
			config.OnError = func(err error) { calls++ }
			start = time.Now()
			k = c.keep(made.Auth.ClientToken, config)
			err = k.Err()
			left := 2*time.Hour - time.Since(start)
			if !errors.Is(err, client.ErrEnding) {
				t.Errorf("%s: the token is ending: got %v, want ErrEnding", name, err)
			}
			if left < 5*time.Minute || left > 7*time.Minute {
				t.Errorf("%s: the token is ending: %v are left, want about 6m", name, left)
			}
			if !c.works(k) {
				t.Errorf("%s: the token is ending: the credential does not work in the time that is left", name)
			}
			if calls != 1 {
				t.Errorf("%s: OnError was called %d times, want once, about the token", name, calls)
			}

			if err := k.Stop(); err != nil {
				t.Error(err)
			}
			c.wantLiving(0)
		}

		// A revocation ends the Keeper at once.
		k = c.keep(lessortest.RootToken, client.KeeperConfig{NoReplace: true})
		c.must("sys/leases/revoke-prefix/db", nil)
		k.Check()
		if err := k.Err(); err == nil || errors.Is(err, client.ErrEnding) {
			t.Errorf("got %v, want that it is gone", err)
		}
		if secret, err := k.Secret(t.Context()); err == nil {
			t.Errorf("got %v, want no credential", secret)
		}
		if err := k.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// Stop revokes what it can within its timeout, and does not wait for what has expired.
func TestKeeperStopsWithoutACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Minute, time.Hour)
		login := c.machine("1m", "1h")
		k := c.keep("", client.KeeperConfig{Login: login})
		time.Sleep(30 * time.Second)
		c.set(true)
		start := time.Now()
		if err := k.Stop(); err == nil || !strings.Contains(err.Error(), "give back the lease db/creds/app/") {
			t.Errorf("got %v, want what was not given back", err)
		}
		if took := time.Since(start); took != client.DefaultStopTimeout {
			t.Errorf("Stop took %v, want %v", took, client.DefaultStopTimeout)
		}
		c.set(false)
		c.wantLiving(1)
		time.Sleep(time.Minute)
		c.wantLiving(0)

		k = c.keep("", client.KeeperConfig{Login: login, StopTimeout: time.Hour})
		time.Sleep(10 * time.Second)
		c.set(true)
		start = time.Now()
		if err := k.Stop(); err != nil {
			t.Errorf("what has ended by itself: got %v, want nil", err)
		}
		if took := time.Since(start); took != 50*time.Second {
			t.Errorf("Stop took %v, want the 50s to the end of the lease", took)
		}
		c.set(false)
	})
}

// Stop, Err and Secret can be called in the Keeper's functions.
func TestKeeperStopsInItsFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10*time.Minute, 30*time.Minute)
		login := c.machine("2h", "24h")

		for _, name := range []string{"OnError", "Fetch"} {
			keeper := make(chan *client.Keeper, 1)
			stop := func() {
				k := <-keeper
				if _, err := k.Secret(t.Context()); err != nil {
					t.Errorf("%s: %v", name, err)
				}
				if err := errors.Join(k.Stop(), k.Err()); err != nil {
					t.Errorf("%s: got %v, want nil", name, err)
				}
			}

			config, fetches := client.KeeperConfig{Login: login}, 0
			if name == "OnError" {
				config.OnError = func(error) { stop() }
				c.Fake.Inject(fake.Fault{Action: fake.Renew, Times: 1})
			} else {
				config.Fetch = func(ctx context.Context, c *client.Client) (*client.Secret, error) {
					fetches++
					if fetches == 2 {
						stop()
					}
					return fetch(ctx, c)
				}
			}

			k := c.keep("", config)
			keeper <- k
			<-k.Done()
			if err := k.Stop(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			c.wantLiving(0)
		}
	})
}

// If Keep fails, it leaves no credential behind.
func TestKeepFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("2h", "24h")
		c.must("sys/mounts/lease", map[string]any{"type": "lease"})
		reads := func(path string) func(context.Context, *client.Client) (*client.Secret, error) {
			return func(ctx context.Context, c *client.Client) (*client.Secret, error) { return c.Read(ctx, path, nil) }
		}

		for want, config := range map[string]client.KeeperConfig{
			"Fetch is missing":            {Login: login},
			"permission denied":           {Login: login, Fetch: reads("db/creds/other")},
			"neither a lease nor a token": {Login: login, Fetch: reads("auth/token/lookup-self")},
			"the secret is nil": {Login: login,
				Fetch: func(context.Context, *client.Client) (*client.Secret, error) { return nil, nil }},
			"get a token: missing secret_id": {Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				return c.LoginAppRole(ctx, "approle", "x", "")
			}, Fetch: fetch},
			"get a token: the response contains n": {Login: func(context.Context, *client.Client) (*client.Secret, error) {
				return nil, nil
			}, Fetch: fetch},
		} {
			k, err := c.client("").Keep(t.Context(), config)
			if k != nil {
				t.Errorf("%s: got a Keeper, want none", want)
			}
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}

		accessors, err := c.client(lessortest.RootToken).ListAccessors(t.Context(), client.Page{})
		if err != nil || len(accessors.Data.Keys) != 1 {
			t.Errorf("%v (%v) are left, want root's accessor alone", accessors, err)
		}
		c.wantMade(0, 0)
	})
}

// Checks of the lease do not use up a token with a limited number of uses.
func TestKeeperSparesATokenWithFewUses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		c.machine("2h", "24h")
		made, err := c.client(lessortest.RootToken).CreateToken(t.Context(),
			client.TokenCreateRequest{TTL: "24h", NumUses: 12, Policies: []string{"app"}})
		if err != nil {
			t.Fatal(err)
		}
		k := c.keep(made.Auth.ClientToken, client.KeeperConfig{OnError: c.quiet})
		time.Sleep(5 * time.Hour)
		if !c.works(k) {
			t.Error("after five hours the credential does not work")
		}
		if err := k.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// A credential may be a token, and the current token may be managed elsewhere, such as by an agent that writes it to
// a file.
func TestKeeperOfTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		root := c.client(lessortest.RootToken)
		file := func() string {
			made, err := root.CreateToken(t.Context(),
				client.TokenCreateRequest{TTL: "3h", ExplicitMaxTTL: "6h", Policies: []string{"root"}})
			if err != nil {
				t.Fatal(err)
			}
			return made.Auth.ClientToken
		}
		var written atomic.Value // what is in the file
		written.Store(file())
		k := c.keep("", client.KeeperConfig{
			Login: func(context.Context, *client.Client) (*client.Secret, error) {
				return &client.Secret{Auth: &client.Auth{ClientToken: written.Load().(string)}}, nil
			},
			Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				return c.CreateToken(ctx, client.TokenCreateRequest{TTL: "1h", Policies: []string{"default"}})
			},
		})

		token := func() string {
			secret, err := k.Secret(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return secret.Auth.ClientToken
		}
		alive := func(token string) bool {
			_, err := c.client(token).LookupSelf(t.Context())
			return err == nil
		}

		first, old := token(), written.Load().(string)
		time.Sleep(4 * time.Hour)
		if token() != first {
			t.Error("after four hours the token is another, want the first")
		}
		if !alive(first) {
			t.Error("after four hours the first token is dead, want it alive")
		}

		written.Store(file()) // the agent renews it in time
		time.Sleep(2 * time.Hour)
		second := token()
		if second == first {
			t.Error("after six hours the token is still the first, want a new one")
		}
		if !alive(second) {
			t.Error("after six hours the token is dead, want it alive")
		}

		c.must("auth/token/revoke", map[string]any{"token": second})
		k.Check()
		time.Sleep(5 * time.Second)
		third := token()
		if third == second {
			t.Error("after a revocation the token is still the revoked one, want a new one")
		} else if !alive(third) {
			t.Error("after a revocation the new token is dead, want it alive")
		}

		if err := k.Stop(); err != nil {
			t.Error(err)
		}
		if got := fmt.Sprint(alive(old), alive(written.Load().(string)), alive(third)); got != "false true false" {
			t.Errorf("after Stop the tokens of the file and the credential live: %s, want false true false", got)
		}
	})
}
