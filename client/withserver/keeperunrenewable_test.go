package withserver_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// forbidRenewals takes the right to renew leases from the machine's tokens. They may still look leases up, and renew themselves.
func (c *cluster) forbidRenewals() {
	c.t.Helper()
	c.must("sys/policies/acl/app", map[string]any{"policy": `
		path "db/creds/app"        { capabilities = ["read"] }
		path "sys/leases/revoke/*" { capabilities = ["update"], lease_scope = "own" }
		path "sys/leases/renew"    { capabilities = ["deny"] }
		path "sys/leases/renew/*"  { capabilities = ["deny"] }`})
}

// The token can live for ten hours, and the credential for one, since it is not renewed.
func TestAHandoverWithoutALoginReplacesACredentialThatItMayNotRenewBeforeItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		token, err := c.machine("10h", "10h")(t.Context(), c.client(""))
		if err != nil {
			t.Fatal(err)
		}
		c.forbidRenewals()
		p := &pool{overlap: 10 * time.Minute}
		k := c.keep(token.Auth.ClientToken, client.KeeperConfig{Handover: p.handOver})
		defer k.Stop()

		<-k.Changes()
		if took := p.times[1].Sub(p.times[0]); took > time.Hour-p.overlap {
			t.Errorf("the second credential came after %v, want it an overlap before the end of the first, at 1h", took)
		}
	})
}

// fetchUnrenewable gets a credential that cannot be renewed, like an AWS session.
func fetchUnrenewable(ctx context.Context, c *client.Client) (*client.Secret, error) {
	secret, err := fetch(ctx, c)
	if err == nil {
		secret.Renewable = false
	}
	return secret, err
}

// The overlap is the default of "run -file" for a life of one hour.
func TestAHandoverHoldsTwoUnrenewableCredentialsAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		p := &pool{overlap: 24 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: c.machine("1h", "24h"), Fetch: fetchUnrenewable, Handover: p.handOver})
		defer k.Stop()

		for minute := range 240 {
			if living := c.Fake.Living(); len(living) > 2 {
				t.Fatalf("%d credentials live after %d minutes, want two at most", len(living), minute)
			}
			time.Sleep(time.Minute)
		}
	})
}
