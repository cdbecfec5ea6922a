package expiration_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
)

// TestL16_APauseIsNotTheTargetsFault: calls that time out because the leader did not run count against neither lease nor target.
func TestL16_APauseIsNotTheTargetsFault(t *testing.T) {
	for pause, blamed := range map[time.Duration]bool{29 * time.Second: false, 5 * time.Second: true} {
		bubble(t, func(r *rig) {
			const n = 8
			answer := make(chan struct{})
			for i := range n {
				r.target(id("a/creds", i), time.Second)
				r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: "x:" + id("a/creds", i), Until: answer})
			}
			var paused atomic.Int64
			r.lead(2, func(cfg *expiration.Config) {
				cfg.Awake = func() time.Time { return time.Now().Add(-time.Duration(paused.Load())) }
			})
			time.Sleep(30 * time.Second)
			paused.Store(int64(pause))
			time.Sleep(2 * time.Second) // the calls time out

			var down bool
			r.state.Read(func(v *fsm.View) { down = v.Mount("a").Down != nil })
			if counted := r.lease(id("a/creds", 0)).Ending.Attempts > 0; down != blamed || counted != blamed {
				t.Errorf("paused for %v of 30s: target down %v, attempt counted %v, want both %v", pause, down, counted, blamed)
			}
			close(answer)
			r.waitEmpty("a", time.Minute)
		})
	}
}
