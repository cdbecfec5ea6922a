package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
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

func TestARepeatedSearchContinuesItsJob(t *testing.T) {
	w := levelFive(t, 0)
	w.must(&command.SetFeatureLevel{Level: feature.RepeatedSearches})
	w.target("db/creds/1", rootHash, time.Hour)
	first := w.revokeMountBySearch()
	w.attempt(true, "db/creds/1")

	// The repeat ends what was issued before it at once, and nothing that comes later.
	w.target("db/creds/2", rootHash, time.Hour)
	again := w.must(&command.RevokeFound{Criteria: &command.Criteria{MountId: targetMnt}, Cause: "revoked"})[0].Job.ID
	w.target("db/creds/3", rootHash, time.Hour)
	w.wantStatus("revoking", "db/creds/1", "db/creds/2")
	w.check()

	w.sweep(again, 2)
	w.wantStatus("revoking", "db/creds/1", "db/creds/2")
	w.wantStatus("active", "db/creds/3")
	if open := w.openJobs(); again != first || len(open) != 1 || open[0].Total != 2 {
		t.Errorf("the repeat of job %d is job %d, and %+v are open; want only the first, with 2 leases", first, again, open)
	}

	// The lease that had failed does not wait for its next attempt.
	w.attempt(false, "db/creds/1", "db/creds/2")
	if j := w.job(first); j.State != lease.JobFinished {
		t.Errorf("got %+v, want it finished", j)
	}
	w.check()
}

// Raft keeps the results of its last entries, and with them the whole capacity of their lists.
func TestAStepThatEndsNothingKeepsNoRoomInItsResult(t *testing.T) {
	const leases = 10
	w := levelFive(t, leases)
	w.must(&command.SetFeatureLevel{Level: feature.RepeatedSearches})
	revoke := func() []fsm.EndedLease {
		job := w.must(&command.RevokeFound{Criteria: &command.Criteria{MountId: targetMnt}, Cause: "revoked"})[0].Job.ID
		return w.must(&command.Sweep{Epoch: w.epoch(), Job: job, Limit: fsm.MaxSweep})[0].Ended
	}

	first, repeated := revoke(), revoke()

	if len(first) != leases {
		t.Errorf("the first revocation has ended %d leases, want %d", len(first), leases)
	}
	if room := cap(repeated); room != 0 {
		t.Errorf("the result of the repeat has room for %d leases, want none", room)
	}
}

func TestWhichSearchesGetAJobOfTheirOwn(t *testing.T) {
	byMount := &command.Criteria{MountId: targetMnt}
	for name, c := range map[string]struct {
		level    uint32
		paused   bool
		criteria *command.Criteria
	}{
		"below the feature level": {feature.RepeatedSearches - 1, false, byMount},
		"beside a paused job":     {feature.RepeatedSearches, true, byMount},
		"with other criteria":     {feature.RepeatedSearches, false, &command.Criteria{MountId: targetMnt, Prefix: "db"}},
	} {
		w := levelFive(t, 3)
		w.must(&command.SetFeatureLevel{Level: c.level})
		first := w.revokeMountBySearch()
		if c.paused {
			w.must(&command.PaceJob{Job: first, Paused: true})
		}

		if w.must(&command.RevokeFound{Criteria: c.criteria, Cause: "revoked"})[0].Job.ID == first {
			t.Errorf("%s: the search has continued the first job", name)
		}
		w.check()
	}
}
