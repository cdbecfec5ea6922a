package expiration_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

func revocationOfA() *command.OpenJob {
	return &command.OpenJob{Cause: "revoked", Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "a"}}
}

// No scheduler marks the job's leases, as during a hold.
func TestLeasesThatTheirJobHasNotReachedCountAsUndestroyed(t *testing.T) {
	bubble(t, func(r *rig) {
		r.target("a/creds/1", 24*time.Hour)
		r.must(revocationOfA())
		time.Sleep(10 * time.Minute)
		near(t, "the wait", r.undestroyedFor(), 10*time.Minute, time.Second)
	})
}

// The alert needs a value that stays high, during attempts and between them.
func TestLeasesCountAsUndestroyedWithoutABreak(t *testing.T) {
	for name, cause := range map[string]func(r *rig) (end func()){
		"the target is down": (*rig).down,
		"the target hangs":   func(r *rig) func() { return r.backend.Hang(fake.Destroy) },
		"the mount is frozen": func(r *rig) func() {
			r.must(&command.FreezeMount{Id: "a"})
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.issueMany(20, time.Hour, 0)
				defer cause(r)()
				r.must(revocationOfA())
				r.lead(2, nil)

				time.Sleep(3 * time.Minute)
				for second := range 600 {
					if got := r.undestroyedFor(); got <= 2*time.Minute {
						r.t.Fatalf("%d s after the third minute: got a wait of %v", second, got)
					}
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func TestAJobThatKeepsToItsRateHasNoUndestroyedLeases(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issueMany(400, time.Hour, 0)
		r.must(&command.PaceJob{Job: r.must(revocationOfA())[0].Job.ID, Rate: 1})
		r.lead(2, nil)
		for range 30 {
			time.Sleep(10 * time.Second)
			near(t, "the wait", r.undestroyedFor(), 0, 5*time.Second)
		}
		if r.leases() == 0 {
			t.Error("the job has not kept to its rate")
		}
	})
}
