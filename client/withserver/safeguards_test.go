package withserver_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestAKeeperReportsATokenThatMayNotRevokeItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		var warnings []string
		var stopping atomic.Bool
		config := client.KeeperConfig{
			Login:     c.machine("1h", "1h"),
			OnWarning: func(warning string) { warnings = append(warnings, warning) },
			OnError: func(err error) {
				if stopping.Load() {
					t.Errorf("Stop called OnError, which may be sending to Stop's caller: %v", err)
				}
			},
		}
		c.must("auth/approle/role/app", map[string]any{"token_no_default_policy": true})
		namesToken := func(text string) bool { return strings.Contains(text, "the token with the accessor") }

		k := c.keep("", config)
		synctest.Wait()
		stopping.Store(true)
		if err := k.Stop(); err != nil {
			t.Errorf("with the credential revoked: Stop: %v", err)
		}
		if !slices.ContainsFunc(warnings, namesToken) {
			t.Errorf("with the credential revoked: warnings = %v, want one that names the token", warnings)
		}
		stopping.Store(false)

		c.must("sys/policies/acl/app", map[string]any{"policy": `path "db/creds/app" { capabilities = ["read"] }`})
		if err := c.keep("", config).Stop(); client.CodeOf(err) != client.Denied {
			t.Errorf("with the credential left: got %v, want a denial", err)
		} else if !namesToken(err.Error()) {
			t.Errorf("with the credential left: got %v, want it to name the token", err)
		}
	})
}

func TestRevokeAtMostNeedsALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		root := c.client(lessortest.RootToken)
		if _, err := fetch(t.Context(), root); err != nil {
			t.Fatal(err)
		}

		for _, limit := range []int{0, -1} {
			if _, err := root.RevokeAtMost(t.Context(), client.Search{Prefix: "db"}, limit, client.Queued); err == nil {
				t.Errorf("the limit %d was accepted", limit)
			}
		}
		c.wantMade(1, 1)

		if _, err := root.RevokeSearch(t.Context(), client.Search{Prefix: "db"}, client.Queued); err != nil {
			t.Errorf("without a limit: %v", err)
		}
	})
}

// Reading a lock only shows its state, which must not pass for having taken it. The second round is sent one by one from the start.
func TestItemsThatAreSentOneByOneSucceedOnlyWithALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		c.must("sys/mounts/mutex", map[string]any{"type": "lock"})
		c.must("sys/policies/acl/single", map[string]any{"policy": `
			path "mutex/*"          { capabilities = ["read", "create", "update"] }
			path "db/creds/app"     { capabilities = ["read"] }
			path "sys/leases/batch" { capabilities = ["deny"] }`})
		token := c.must("auth/token/create", map[string]any{"policies": []string{"single"}}).Auth.ClientToken

		wrapping := c.client(token).WithWrapTTL(time.Minute)
		for range 2 {
			results, err := wrapping.Batch(t.Context(), []client.BatchItem{
				{Operation: client.BatchIssue, Path: "mutex/a"}, {Operation: client.BatchIssue, Path: "db/creds/app"},
			})
			if err != nil {
				t.Fatal(err)
			}
			if client.CodeOf(results[0].Err()) != client.Invalid {
				t.Errorf("the lock: got %+v, want a refusal", results[0])
			}
			if results[1].LeaseID == "" {
				t.Errorf("the credential: got %+v, want a lease", results[1])
			}
		}
	})
}

func TestStopReportsAnOrphanTokenThatHasOutlivedItsCreator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		login := c.machine("10m", "10m")
		c.must("sys/policies/acl/app", map[string]any{"policy": `path "auth/token/create*" { capabilities = ["update", "sudo"] }`})
		createOrphan := func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Write(ctx, "auth/token/create-orphan", map[string]any{"policies": "app", "no_default_policy": true, "ttl": "8h"})
		}
		k := c.keep("", client.KeeperConfig{Login: login, NoReplace: true, Fetch: createOrphan})

		time.Sleep(11 * time.Minute)
		if err := k.Stop(); client.CodeOf(err) != client.Denied {
			t.Errorf("got %v, want the refusal to revoke the orphan", err)
		}
	})
}
