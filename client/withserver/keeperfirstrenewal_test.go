package withserver_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// A policy is wrong for an hour and a half, which is more than one renewal. The credential that is current when it is corrected is renewed
// to its limit. "run -file" derives the overlap for that limit from the life that it was told: 24 minutes for an hour, instead of 70.
func TestACredentialThatIsRenewedAfterAPolicyWasCorrectedGetsTheWholeOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 8*time.Hour)
		login := c.machine("1h", "24h")
		policy, err := c.client(lessortest.RootToken).Read(t.Context(), "sys/policies/acl/app", nil)
		if err != nil {
			t.Fatal(err)
		}

		const overlap = 70 * time.Minute
		likeRun := func(_ *client.Secret, life time.Duration) (time.Duration, error) { return min(overlap, life/5*2), nil }
		k := c.keep("", client.KeeperConfig{Login: login, Handover: likeRun})
		defer k.Stop()
		time.Sleep(time.Hour)

		c.forbidRenewals()
		time.Sleep(90 * time.Minute)
		c.must("sys/policies/acl/app", map[string]any{"policy": policy.Data["policy"]})
		time.Sleep(2 * time.Hour)

		// The first change is one from the time of the wrong policy, and the second is the planned one.
		<-k.Changes()
		<-k.Changes()
		for start := time.Now(); time.Since(start) < overlap-time.Minute; time.Sleep(time.Minute) {
			if len(c.Fake.Living()) < 2 {
				t.Fatalf("the old credential is gone after %v, want an overlap of %v", time.Since(start), overlap)
			}
		}
	})
}

// As TestAHandoverIsToldTheLifeOfACredentialThatItMayNotRenew, with a Fetch that returns a little later, as after a lost response.
func TestACredentialThatArrivesLateDoesNotCountAsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("1h", "24h")
		c.forbidRenewals()
		lateFetch := func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			secret, err := fetch(ctx, c)
			_ = sleep.For(ctx, 3*time.Second)
			return secret, err
		}
		p := &pool{overlap: 24 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: login, Fetch: lateFetch, Handover: p.handOver})
		defer k.Stop()

		<-k.Changes()
		if got := p.lives[1]; got > time.Hour {
			t.Errorf("the Handover was told that the second credential can live for %v, want 1h", got)
		}
	})
}
