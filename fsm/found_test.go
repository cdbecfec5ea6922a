package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// revokeMountBySearch revokes the leases of levelFive by a search, and marks them.
func (w *world) revokeMountBySearch() (job uint64) {
	job = w.must(&command.RevokeFound{Criteria: &command.Criteria{MountId: targetMnt}, Cause: "revoked"})[0].Job.ID
	w.sweep(job, 2)
	return job
}

// A caller that waits for the job takes its end to mean that no matching credential is left.
func TestASearchWaitsForLeasesThatHadEndedBefore(t *testing.T) {
	for level, want := range map[uint32]int{9: 0, 10: 3} {
		w := levelFive(t, 3)
		w.must(&command.SetFeatureLevel{Level: level})
		w.sweep(w.must(openPrefix("db"))[0].Job.ID, 2)
		job := w.revokeMountBySearch()
		w.s.Read(func(v *fsm.View) {
			switch j := v.Job(job); {
			case j.Left() != want:
				t.Errorf("at level %d: got %+v, want %d leases left", level, j, want)
			case (j.State == lease.JobFinished) != (want == 0):
				t.Errorf("at level %d: the job is %v with %d leases left, want it finished only if none is", level, j.State, want)
			}
		})
		w.check()
	}
}

func TestASearchWhosePaceChangesSchedulesEachLeaseOnce(t *testing.T) {
	w := levelFive(t, 3)
	w.must(&command.SetFeatureLevel{Level: 10})
	job := w.revokeMountBySearch()
	w.must(&command.PaceJob{Job: job, Rate: 1})
	w.sweep(job, 2)
	w.advance(2 * time.Second)
	if got := w.due(3); got != 3 {
		t.Errorf("%d leases are due after two seconds at one a second, want 3", got)
	}
	w.check()
}
