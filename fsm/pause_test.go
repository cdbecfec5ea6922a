package fsm_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

// TestAPauseHoldsItsLeasesAndNoOthers: whatever revokes them again, paused leases stay paused, even if their job has not come to them,
// and leases that were issued after the pause are destroyed.
func TestAPauseHoldsItsLeasesAndNoOthers(t *testing.T) {
	force := openPrefix("db/creds/app")
	force.Force = true
	for kind, again := range map[string]fsm.Command{
		"the same prefix": openPrefix("db/creds/app"),
		"a wider prefix":  openPrefix("db"),
		"by force":        force,
		"the mount":       &command.DisableMount{Id: targetMnt},
		"a search":        &command.RevokeFound{Criteria: &command.Criteria{MountId: targetMnt}, Cause: "revoked"},
	} {
		for _, swept := range []bool{true, false} {
			t.Run(fmt.Sprint(kind, ", swept: ", swept), func(t *testing.T) {
				w := levelFive(t, 3)
				w.must(&command.SetFeatureLevel{Level: 7})
				paused := w.must(openPrefix("db/creds/app"))[0].Job.ID
				w.must(&command.PaceJob{Job: paused, Paused: true})
				if swept {
					w.sweep(paused, 2)
				}

				w.target("db/creds/app/3", rootHash, time.Hour)
				later := w.must(again)[0].Job.ID
				w.s.Read(func(v *fsm.View) {
					if got := v.PauseCovering(v.Job(later)); got == nil || got.ID != paused {
						t.Errorf("the later job is held by %+v, want job %d", got, paused)
					}
				})

				w.sweep(later, 2)
				w.check()
				if err := w.s.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
					t.Fatal(err)
				}
				old, all := w.due(3), w.due(4)
				if old != 0 {
					t.Errorf("%d paused leases were claimed, want 0", old)
				}
				if all != 1 {
					t.Errorf("%d later leases were claimed, want 1", all)
				}

				w.must(&command.PaceJob{Job: paused})
				w.s.Read(func(v *fsm.View) {
					if got := v.PauseCovering(v.Job(later)); got != nil {
						t.Errorf("after the pause the later job is held by %+v", got)
					}
				})

				w.sweep(paused, 2)
				if got := w.due(3); got != 3 {
					t.Errorf("%d leases were claimed after the pause, want 3", got)
				}
				w.check()
			})
		}
	}
}

// TestAPausedJobIsContinuedBeforeLevelSeven: members of level 6 do the same.
func TestAPausedJobIsContinuedBeforeLevelSeven(t *testing.T) {
	w := levelFive(t, 1)
	w.must(&command.SetFeatureLevel{Level: 6})
	job := w.must(openPrefix("db"))[0].Job.ID
	w.must(&command.PaceJob{Job: job, Paused: true})
	if again := w.must(openPrefix("db"))[0].Job.ID; again != job {
		t.Errorf("got job %d, want %d", again, job)
	}
}
