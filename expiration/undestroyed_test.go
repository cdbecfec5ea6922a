package expiration_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// The alert about undestroyed leases must not depend on the scheduler that it watches.
func TestTheStateShowsLeasesThatAreNotDestroyed(t *testing.T) {
	for name, cause := range map[string]func(r *rig){
		"no scheduler runs": func(*rig) {},
		"nothing is claimed": func(r *rig) {
			r.setRefuse(func(cmd fsm.Command) error {
				if _, ok := cmd.(*command.Claim); ok {
					return lease.Errorf(lease.Unavailable, "stuck")
				}
				return nil
			})
			r.lead(1, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.target("a/creds/1", time.Minute)
				cause(r)
				near(t, "the wait before the end", r.undestroyedFor(), 0, 0)

				time.Sleep(3 * time.Minute)
				near(t, "the wait", r.undestroyedFor(), 2*time.Minute, time.Second)

				r.setRefuse(nil)
				r.lead(2, nil)
				r.waitGone("a/creds/1", time.Minute)
				near(t, "the wait after the destruction", r.undestroyedFor(), 0, 0)
			})
		})
	}
}

func (r *rig) undestroyedFor() (longest time.Duration) {
	r.state.Read(func(v *fsm.View) {
		for _, since := range v.UndestroyedSince(now()) {
			longest = max(longest, now().Sub(since))
		}
	})
	return longest
}
