package withserver_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The policy is wrong for one renewal, and is corrected before the next credential is fetched. That one is renewed as usual. "run -file"
// derives its default overlap from the life: 24 minutes for an hour, which is less than the pools in the guide need.
func TestOneDeniedRenewalDoesNotShortenTheNextCredential(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 8*time.Hour)
		login := c.machine("1h", "9h")
		policy, err := c.client(lessortest.RootToken).Read(t.Context(), "sys/policies/acl/app", nil)
		if err != nil {
			t.Fatal(err)
		}

		p := &pool{overlap: 70 * time.Minute}
		correctPolicy := func(error) { c.must("sys/policies/acl/app", map[string]any{"policy": policy.Data["policy"]}) }
		k := c.keep("", client.KeeperConfig{Login: login, Handover: p.handOver, OnError: correctPolicy})
		defer k.Stop()
		time.Sleep(5 * time.Hour)

		c.forbidRenewals()
		id := (<-k.Changes()).LeaseID
		if got := p.lives[1]; got != 8*time.Hour {
			t.Errorf("the Handover was told that the second credential can live for %v, want 8h", got)
		}

		// The look-up comes after the first TTL, which shows that renewals work.
		time.Sleep(90 * time.Minute)
		second, err := k.Client().LookupLease(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		if second.Data.LimitedBy == client.LimitToken {
			t.Errorf("the token cuts the second credential short at %v", second.Data.MaxExpireTime.Sub(second.Data.IssueTime))
		}
	})
}
