package withserver_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The overlap is the default of "run -file" for a life of one hour.
func TestHandoversOfUnrenewableCredentialsDoNotComeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		start, changed := time.Now(), make(chan time.Duration, 20)
		for range cap(changed) {
			p := &pool{overlap: 24 * time.Minute}
			k := c.keep(lessortest.RootToken, client.KeeperConfig{Fetch: fetchUnrenewable, Handover: p.handOver})
			defer k.Stop()
			go func() {
				<-k.Changes()
				changed <- time.Since(start)
			}()
		}

		var times []time.Duration
		for range cap(changed) {
			times = append(times, <-changed)
		}
		if first, last := slices.Min(times), slices.Max(times); last-first < time.Minute {
			t.Errorf("%d Keepers changed over between %v and %v, want them spread over a minute at least", len(times), first, last)
		}
	})
}
