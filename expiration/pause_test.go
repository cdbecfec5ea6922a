package expiration_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/testonly/awaketest"
)

// TestL16_APauseIsNotTheTargetsFault: calls that time out because the leader did not run count against neither lease nor target.
// The timeout is an engine's own, shorter than revoke_timeout.
func TestL16_APauseIsNotTheTargetsFault(t *testing.T) {
	for _, paused := range []bool{true, false} {
		bubble(t, func(r *rig) {
			const n = 8
			timeout := make(chan struct{})
			for i := range n {
				r.target(id("a/creds", i), time.Second)
				r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: "x:" + id("a/creds", i), Times: 1, Until: timeout,
					Err: context.DeadlineExceeded})
			}
			r.leadIn(awake.NewContext(context.Background(), awaketest.Clock(paused)), 2, nil)
			time.Sleep(10 * time.Second)
			close(timeout)
			time.Sleep(time.Millisecond)

			var down bool
			r.state.Read(func(v *fsm.View) { down = v.Mount("a").Down != nil })
			if down == paused {
				t.Errorf("paused %v: target down = %v, want %v", paused, down, !paused)
			}
			if counted := r.lease(id("a/creds", 0)).Ending.Attempts > 0; counted == paused {
				t.Errorf("paused %v: attempt counted = %v, want %v", paused, counted, !paused)
			}
			r.waitEmpty("a", 2*time.Minute)
		})
	}
}
