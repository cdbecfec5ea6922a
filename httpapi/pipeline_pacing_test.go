package httpapi

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/pace"
)

func TestLongReadsPauseWhileTheyTakeAllCPUsOfASmallNode(t *testing.T) {
	const step = 100 * time.Microsecond

	for _, c := range []struct {
		name          string
		cpus, present int64
		work, want    time.Duration
	}{
		{"one beside an idle CPU", 2, 1, 10 * paceWork, 10 * paceWork},
		{"one on the only CPU", 1, 1, 10 * paceWork, 10 * busyCycle},
		{"one on each CPU", 2, 2, 10 * paceWork, 10 * busyCycle},
		{"a crowd", 2, 20, 10 * paceWork, 10 * crowdCycle},
		{"a short read in a crowd", 2, 20, paceWork - step, paceWork - step},
		{"a crowd on a large node", 4, 20, 10 * paceWork, 10 * paceWork},
	} {
		synctest.Test(t, func(t *testing.T) {
			reads := newLongReads(c.cpus, 2)
			reads.present.Store(c.present)

			begun, ctx := time.Now(), reads.paced(t.Context())
			for range c.work / step {
				time.Sleep(step)
				pace.Rest(ctx)
			}

			if took := time.Since(begun); took != c.want {
				t.Errorf("%s: %v of work took %v, want %v", c.name, c.work, took, c.want)
			}
		})
	}
}

// Go polls the network only while none of them can run.
func TestLongReadsEndTheirPausesTogether(t *testing.T) {
	for _, begins := range []time.Duration{0, time.Millisecond, 5 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			reads := newLongReads(1, 2)
			reads.present.Store(20)

			time.Sleep(begins)
			begun := time.Now()
			time.Sleep(paceWork)
			reads.rest(begun)

			if got := time.Since(reads.epoch); got != crowdCycle {
				t.Errorf("a read that began at %v goes on at %v, want %v", begins, got, crowdCycle)
			}
		})
	}
}
