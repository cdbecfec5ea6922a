package withserver_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// Up to half of the life that a Handover is told is certain. Only the first credential comes before a renewal was denied.
func TestAHandoverIsToldTheLifeOfACredentialThatItMayNotRenew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("1h", "72h")
		c.forbidRenewals()
		p := &pool{overlap: 70 * time.Minute}
		k := c.keep("", client.KeeperConfig{Login: login, Handover: p.handOver})
		defer k.Stop()

		second := (<-k.Changes()).Data["username"].(string)
		life := p.lives[1]
		<-k.Changes()

		certain := min(p.overlap, life/2)
		for start := time.Now(); time.Since(start) < certain-time.Minute; time.Sleep(time.Minute) {
			if !slices.Contains(c.Fake.Living(), second) {
				t.Fatalf("the second credential, with a life of %v, is gone after %v of an overlap of %v", life, time.Since(start), certain)
			}
		}
	})
}

// Each credential lives for an hour, and the token for a day.
func TestATokenServesManyCredentialsThatItMayNotRenew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("1h", "24h")
		c.forbidRenewals()
		k := c.keep("", client.KeeperConfig{Login: login, Handover: (&pool{overlap: 24 * time.Minute}).handOver})
		defer k.Stop()

		time.Sleep(4 * time.Hour)
		c.wantLogins(1)
	})
}
