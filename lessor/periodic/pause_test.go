package periodic_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/awaketest"
)

// timesOutOnce returns work whose first run fails after ten seconds.
func timesOutOnce() func() error {
	first := true
	return func() error {
		if !first {
			return nil
		}
		first = false
		time.Sleep(10 * time.Second)
		return context.DeadlineExceeded
	}
}

func TestL16_ATaskThatFailsInAPauseIsRepeatedAndNoProblem(t *testing.T) {
	for _, paused := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			run := timesOutOnce()
			r := newRig(t, false, func(*backend.Round) (lease.Time, error) { return 0, run() })
			r.leadIn(awake.NewContext(t.Context(), awaketest.Clock(paused)))
			r.pass(11)
			if err := r.Periodic.Failing(); (err == nil) != paused {
				t.Errorf("paused %v: got the problem %v", paused, err)
			}
			if n := r.pass(10); n != 1 {
				t.Errorf("paused %v: got %d more rounds, want 1", paused, n)
			}
		})
	}
}

func TestL16_ARotationThatFailsInAPauseIsRepeatedAndNoProblem(t *testing.T) {
	for _, paused := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			run := timesOutOnce()
			r := newRotating(t, func(context.Context, string) error { return run() })
			r.add("a/", 1, time.Hour)
			r.Clock.Advance(time.Hour)

			r.leadIn(awake.NewContext(t.Context(), awaketest.Clock(paused)))
			time.Sleep(11 * time.Second) // log time stands still, so the retry waits
			_, recorded := r.Calls.Last(r.mount.ID)
			if err := r.Periodic.Failing(); (err == nil) != paused {
				t.Errorf("paused %v: got the problem %v, want one only without a pause", paused, err)
			}
			if recorded == paused {
				t.Errorf("paused %v: a last call is recorded: %v, want %v", paused, recorded, !paused)
			}

			r.wait(5*time.Second, time.Second)
			if len(r.starts("a/")) != 2 {
				t.Errorf("paused %v: got %d attempts, want 2", paused, len(r.starts("a/")))
			}
		})
	}
}
