package withserver_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// The old token could fetch at any time. The pause between two attempts is longer than the time that is allowed for a fetch, and random, so
// there are several Keepers.
func TestThePauseAfterAnUnavailableLoginDoesNotReachIntoTheOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const life, overlap = 10 * time.Minute, 4 * time.Minute
		c := newCluster(t, 2*time.Minute, life)
		login, start := c.machine("5m", "14m"), time.Now()
		onlyFirst := func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			if time.Since(start) > 0 {
				return nil, &client.Error{Code: client.Unavailable}
			}
			return login(ctx, c)
		}

		left := make(chan time.Duration, 20)
		for range cap(left) {
			k := c.keep("", client.KeeperConfig{Login: onlyFirst, Handover: (&pool{overlap: overlap}).handOver})
			defer k.Stop()
			go func() {
				<-k.Changes()
				left <- life - time.Since(start)
			}()
		}

		least := life
		for range cap(left) {
			least = min(least, <-left)
		}
		if least < overlap {
			t.Errorf("a credential had %v left when the next came, want the overlap of %v", least, overlap)
		}
	})
}
