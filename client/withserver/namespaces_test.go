package withserver_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// withNamespaces has a mount db/ in the namespace a/b. It calls test with a client of the root token and the rest of
// the namespace's path, for each way to divide that between header and path.
func withNamespaces(t *testing.T, test func(t *testing.T, c *client.Client, prefix string)) {
	for header, prefix := range map[string]string{"": "a/b/", "a/": "b/", "a/b": ""} {
		withLocks(t, func(t *testing.T, c *cluster) {
			c.must("sys/namespaces/a", map[string]any{})
			c.must("a/sys/namespaces/b", map[string]any{})
			c.must("a/b/sys/mounts/db", map[string]any{"type": "fake", "config": map[string]any{"default_lease_ttl": "15s"}})
			test(t, c.link().WithNamespace(header), prefix)
		})
	}
}

func TestACredentialWhosePathBeginsWithANamespace(t *testing.T) {
	withNamespaces(t, func(t *testing.T, c *client.Client, prefix string) {
		k, err := c.Keep(t.Context(), client.KeeperConfig{
			Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				return c.Read(ctx, prefix+"db/creds/app", nil)
			},
			OnError: func(err error) { t.Errorf("below %q: %v", prefix, err) },
		})
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(30 * time.Second)
		secret, err := k.Secret(t.Context())
		stopped := k.Stop()
		if err != nil {
			t.Fatalf("below %q: Secret: %v", prefix, err)
		}
		if stopped != nil {
			t.Fatalf("below %q: Stop: %v", prefix, stopped)
		}

		if _, err := c.WithNamespace("a/b").LookupLease(t.Context(), secret.LeaseID); client.CodeOf(err) != client.Invalid {
			t.Errorf("below %q: the look-up after Stop gives %v, want no lease", prefix, err)
		}
	})
}

func TestAFetchThatChoosesItsNamespace(t *testing.T) {
	withNamespaces(t, func(t *testing.T, c *client.Client, _ string) {
		k, err := c.Keep(t.Context(), client.KeeperConfig{
			Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				return fetch(ctx, c.WithNamespace("a/b"))
			},
			OnError: func(err error) { t.Error(err) },
		})
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(30 * time.Second)
		secret, err := k.Secret(t.Context())
		stopped := k.Stop()
		if err != nil {
			t.Fatalf("Secret: %v", err)
		}
		if stopped != nil {
			t.Fatalf("Stop: %v", stopped)
		}

		if _, err := c.WithNamespace("a/b").LookupLease(t.Context(), secret.LeaseID); client.CodeOf(err) != client.Invalid {
			t.Errorf("the look-up after Stop gives %v, want no lease", err)
		}
	})
}

const renewInA = `path "a/sys/leases/renew" { capabilities = ["update"] }` + "\n"

// guestToken returns a token of the root namespace that may lease from a/db and revoke there, with more rules.
func (c *cluster) guestToken(rules string) string {
	c.must("sys/namespaces/a", map[string]any{})
	c.must("a/sys/mounts/db", map[string]any{"type": "fake", "config": map[string]any{"default_lease_ttl": "1h"}})
	c.must("sys/policies/acl/guest", map[string]any{"policy": `path "a/db/creds/app" { capabilities = ["read"] }
		path "a/sys/leases/revoke" { capabilities = ["update"] }` + "\n" + rules})
	return c.must("auth/token/create", map[string]any{"policies": "guest", "ttl": "2h"}).Auth.ClientToken
}

// The default policy lets a token look itself up and renew itself only in its own namespace.
func TestATokenFromAboveIsRenewedInItsOwnNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)

		// The second rule allows the look-up in the namespace, but not the renewal.
		token := c.guestToken(renewInA + `path "a/*" { capabilities = ["read"] }`)
		k, err := c.client(token).WithNamespace("a").Keep(t.Context(), client.KeeperConfig{Fetch: fetch, NoReplace: true, OnError: c.quiet})
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(5 * time.Hour)
		if _, err := c.client(token).LookupSelf(t.Context()); err != nil {
			t.Errorf("after five hours the token gets %v, want it valid", err)
		}
		if k.Remaining() == 0 {
			t.Error("after five hours the credential has no time left, want some")
		}
		if err := k.Stop(); err != nil {
			t.Error(err)
		}
	})
}

func TestALoginFromAboveIsRenewedAndRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		c.guestToken("")
		login := c.machine("2h", "24h")
		c.must("sys/policies/acl/app", map[string]any{"policy": renewInA + `path "a/db/creds/app" { capabilities = ["read"] }`})
		k, err := c.client("").WithNamespace("a").Keep(t.Context(), client.KeeperConfig{
			Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				return login(ctx, c.WithNamespace(""))
			},
			Fetch: fetch, NoReplace: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		token := k.Client().WithNamespace("")

		time.Sleep(3 * time.Hour)
		if _, err := token.LookupSelf(t.Context()); err != nil {
			t.Errorf("after three hours the token gets %v", err)
		}
		stopped := k.Stop()
		if stopped != nil {
			t.Errorf("Stop: %v", stopped)
		}
		if _, err := token.LookupSelf(t.Context()); client.CodeOf(err) != client.Denied {
			t.Errorf("after Stop the token gets %v, want it revoked", err)
		}
	})
}

func TestA403InAnotherNamespaceDoesNotPreventTheRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		k, err := c.client(c.guestToken("")).WithNamespace("a").Keep(t.Context(), client.KeeperConfig{Fetch: fetch, NoReplace: true})
		if err != nil {
			t.Fatal(err)
		}
		secret, _ := k.Secret(t.Context()) // it has just been fetched

		if err := k.Err(); client.CodeOf(err) != client.Denied {
			t.Errorf("got %v, want the refused renewal", err)
		}
		if k.Remaining() < 29*time.Minute {
			t.Errorf("the credential has %v left, want at least 29m", k.Remaining())
		}
		if err := k.Stop(); err != nil {
			t.Error(err)
		}
		_, err = c.client(lessortest.RootToken).WithNamespace("a").LookupLease(t.Context(), secret.LeaseID)
		if client.CodeOf(err) != client.Invalid {
			t.Errorf("the look-up after Stop gives %v, want no lease", err)
		}
	})
}
