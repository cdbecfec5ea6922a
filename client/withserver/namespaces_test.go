package withserver_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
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
		if stopped := k.Stop(); err != nil || stopped != nil {
			t.Fatal(err, stopped)
		}
		if _, err := c.WithNamespace("a/b").LookupLease(t.Context(), secret.LeaseID); client.CodeOf(err) != client.Invalid {
			t.Errorf("below %q: the look-up after Stop gives %v, want no lease", prefix, err)
		}
	})
}
