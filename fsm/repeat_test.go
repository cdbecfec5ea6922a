package fsm_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// newerWorld returns a world with the feature level at which a selector has only one open job.
func newerWorld(t testing.TB) *world {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: 3})
	return w
}

func (w *world) openJobs() (open []*lease.Job) {
	w.s.Read(func(v *fsm.View) { open = v.OpenJobs(1 << 30) })
	return open
}

func (w *world) job(id uint64) (j *lease.Job) {
	w.s.Read(func(v *fsm.View) { j = v.Job(id) })
	return j
}

// attempt claims leases for one attempt each. fails determines the outcome.
func (w *world) attempt(fails bool, ids ...string) {
	w.t.Helper()
	c := w.must(&command.Claim{Epoch: w.epoch(), Ids: ids, Timeout: int64(time.Minute)})[0]
	if len(c.Leases) != len(ids) {
		w.t.Fatalf("%d of %q were due", len(c.Leases), ids)
	}
	for _, id := range ids {
		if fails {
			w.must(&command.Fail{Id: id, Claim: c.Seq, Error: "down", RetryAfter: int64(time.Hour)})
		} else {
			w.must(&command.Finish{Id: id, Claim: c.Seq})
		}
	}
}

// TestS8_ARepeatTakesOverTheOpenJob: a repeated revocation of a prefix continues the open job. The job then also covers leases
// that were issued in the meantime, and retries all that are left at once. Its recorded failure is reset, and it finishes when
// all leases are gone.
func TestS8_ARepeatTakesOverTheOpenJob(t *testing.T) {
	w := newerWorld(t)
	w.target("db/creds/1", rootHash, time.Hour)
	first := w.must(openPrefix("db"))[0].Job
	w.sweep(first.ID, 10)
	w.attempt(true, "db/creds/1")

	w.target("db/creds/2", rootHash, time.Hour)
	switch again := w.must(openPrefix("db/"))[0].Job; {
	case again.ID != first.ID:
		t.Errorf("the repeat is job %d, want %d", again.ID, first.ID)
	case again.State != lease.JobSweeping:
		t.Errorf("the repeat is %s, want it sweeping", again.State)
	case again.FailedLease != "":
		t.Errorf("the repeat keeps the old failure of %s", again.FailedLease)
	}

	w.target("db/creds/3", rootHash, time.Hour)
	w.wantStatus("revoking", "db/creds/1", "db/creds/2")
	w.wantStatus("active", "db/creds/3")
	w.check()

	w.sweep(first.ID, 10)
	w.wantStatus("active", "db/creds/3")
	w.attempt(true, "db/creds/1", "db/creds/2")

	for range 100 {
		w.sweep(w.must(openPrefix("db"))[0].Job.ID, 10)
		w.check()
	}
	switch open := w.openJobs(); {
	case len(open) != 1:
		t.Errorf("after a hundred repeats: %d open jobs, want 1", len(open))
	case open[0].Total != 3:
		t.Errorf("after a hundred repeats the job has %d leases, want 3", open[0].Total)
	case open[0].Failed != 2:
		t.Errorf("after a hundred repeats %d leases of the job have failed, want 2", open[0].Failed)
	}

	w.attempt(false, "db/creds/1", "db/creds/2")
	if j := w.job(first.ID); j.State == lease.JobFinished {
		t.Errorf("%+v is finished before the last of what it covers is gone", j)
	}

	w.attempt(false, "db/creds/3")
	switch j := w.job(first.ID); {
	case j.State != lease.JobFinished:
		t.Errorf("got %+v, want it finished", j)
	case j.Done != 3:
		t.Errorf("the finished job has done %d leases, want 3", j.Done)
	}

	if next := w.must(openPrefix("db"))[0].Job; next.ID == first.ID {
		t.Error("a job that is finished went on")
	}
	w.check()
}

// TestARepeatWithForceIsAnotherJob: a revocation that differs in more than its time gets its own job, since giving up credentials
// by force is more than a revocation asks for.
func TestARepeatWithForceIsAnotherJob(t *testing.T) {
	w := newerWorld(t)
	w.target("db/creds/1", rootHash, time.Hour)
	plain := w.must(openPrefix("db"))[0].Job
	w.sweep(plain.ID, 10)
	w.attempt(true, "db/creds/1")

	forced := openPrefix("db")
	forced.Force = true
	force := w.must(forced)[0].Job
	w.target("db/creds/2", rootHash, time.Hour)
	switch again := w.must(openPrefix("db"))[0].Job; {
	case force.ID == plain.ID:
		t.Fatalf("the job by force is the plain job %d, want another", plain.ID)
	case again.ID != plain.ID:
		t.Fatalf("the plain repeat is job %d, want %d again; %d is by force", again.ID, plain.ID, force.ID)
	}

	w.sweep(force.ID, 10)
	w.sweep(plain.ID, 10)
	w.attempt(true, "db/creds/1", "db/creds/2")
	w.wantStatus("gone", "db/creds/1")
	w.wantStatus("revoking", "db/creds/2")
	if j := w.job(force.ID); j.State != lease.JobFinished {
		t.Errorf("got %+v, want it finished", j)
	}
}

// TestS15_OverlappingJobsEndWithWhatTheyCover: jobs with overlapping selectors each count all leases that they cover, in whatever
// order they are repeated.
func TestS15_OverlappingJobsEndWithWhatTheyCover(t *testing.T) {
	w := newerWorld(t)
	for _, id := range ids("db/creds/a", 3) {
		w.target(id, rootHash, time.Hour)
	}
	w.target("db/creds/b/1", rootHash, time.Hour)

	jobs := map[string]uint64{}
	for range 20 {
		for _, prefix := range []string{"db", "db/creds/a", "db/creds", "db/creds/a/000"} {
			jobs[prefix] = w.must(openPrefix(prefix))[0].Job.ID
			w.sweep(jobs[prefix], 2)
			w.check()
		}
	}
	if n := len(w.openJobs()); n != 4 {
		t.Errorf("%d jobs are open for four prefixes", n)
	}

	w.attempt(false, "db/creds/a/000")
	w.attempt(true, "db/creds/a/001")
	w.attempt(false, "db/creds/a/002", "db/creds/b/1")
	for prefix, want := range map[string]lease.JobState{"db": lease.JobRevoking, "db/creds": lease.JobRevoking,
		"db/creds/a": lease.JobRevoking, "db/creds/a/000": lease.JobFinished} {
		if j := w.job(jobs[prefix]); j.State != want {
			t.Errorf("%s: got %+v, want it %s", prefix, j, want)
		}
	}

	w.advance(time.Hour)
	w.attempt(false, "db/creds/a/001")
	if n := len(w.openJobs()); n != 0 {
		t.Errorf("%d jobs are open and nothing is left", n)
	}
	w.check()
}

// TestRepeatsDoNotHoldUpASweep: repeated requests that come faster than a sweep finishes do not prevent its end: every lease is
// reached.
func TestRepeatsDoNotHoldUpASweep(t *testing.T) {
	w := newerWorld(t)
	for _, id := range ids("db/creds/m", 50) {
		w.target(id, rootHash, time.Hour)
	}
	job := w.must(openPrefix("db"))[0].Job.ID

	for i := range 60 {
		w.one(&command.Sweep{Epoch: 1, Job: job, Limit: 2})
		w.target(fmt.Sprintf("db/creds/a/%03d", i), rootHash, time.Hour)
		w.must(openPrefix("db"))
	}

	for _, id := range ids("db/creds/m", 50) {
		if w.lease(id).Ending == nil {
			t.Fatalf("%s is not ending after 60 steps of two leases", id)
		}
	}

	w.sweep(job, 10)
	for _, id := range ids("db/creds/a", 60) {
		if w.lease(id).Ending == nil {
			t.Errorf("%s was leased before the last repeat and lives", id)
		}
	}
	w.check()
}

// TestARepeatTriesWhatTokensHadLeased: a job also covers the leases that its tokens had elsewhere. A repeated request retries
// them, although the tokens are gone.
func TestARepeatTriesWhatTokensHadLeased(t *testing.T) {
	w := newerWorld(t)
	w.token("t1", "", 2*time.Hour)
	for _, id := range ids("db/creds/x", 5) {
		w.target(id, "t1", time.Hour)
	}
	first := w.must(openPrefix("auth/token/create"))[0].Job
	w.sweep(first.ID, 10)
	w.attempt(true, ids("db/creds/x", 5)...)

	restored := fsm.New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
		t.Fatal(err)
	}
	w.s = restored // the index of these leases is not in the snapshot

	again := w.must(openPrefix("auth/token/create"))[0].Job
	if again.ID != first.ID {
		t.Fatalf("the repeat is job %d, want %d", again.ID, first.ID)
	}

	w.sweep(again.ID, 2)
	w.check()
	w.attempt(false, ids("db/creds/x", 5)...)
	if j := w.job(first.ID); j.State != lease.JobFinished {
		t.Errorf("got %+v, want it finished", j)
	}
}

// TestL15_RepeatsOpenNoJobs: a mount or namespace is emptied by one job, however often that is requested. When a mount is in use
// again at its new path, the next request gets a new job.
func TestL15_RepeatsOpenNoJobs(t *testing.T) {
	w := newerWorld(t)
	w.must(createNamespace("ns1", "team/"), mountCommand("m-ns", "ns1", "db/", "fake"))
	inside := reserve("db/creds/1.ns1", rootHash, time.Hour)
	inside.Grant.Namespace, inside.Grant.MountId = "ns1", "m-ns"
	w.target("db/creds/1", rootHash, time.Hour)
	w.must(inside, &command.Activate{Id: inside.Grant.Id})

	for _, cmd := range []fsm.Command{&command.MoveMount{Id: targetMnt, Path: "there/"}, &command.DisableMount{Id: targetMnt},
		&command.CloseNamespace{Id: "ns1"}} {
		before := len(w.openJobs())
		for range 10 {
			w.sweep(w.must(cmd)[0].Job.ID, 10)
			w.check()
		}
		if n := len(w.openJobs()); n != before+1 {
			t.Errorf("%T ten times: %d open jobs more, want 1", cmd, n-before)
		}
	}

	w.attempt(false, "db/creds/1", inside.Grant.Id)
	if n := len(w.openJobs()); n != 0 {
		t.Errorf("%d jobs are open and nothing is left", n)
	}
}

// TestTokensAndTidyingLeaveNoEmptyJobs: tokens and tidying leave no empty open jobs behind, however often they are requested.
func TestTokensAndTidyingLeaveNoEmptyJobs(t *testing.T) {
	w := newerWorld(t)
	w.token("t1", "", 2*time.Hour)
	w.target("db/creds/1", "t1", time.Hour)
	w.sweep(w.must(&command.RevokeToken{Hash: "t1", Cause: "token-revoked"})[0].Job.ID, 10)
	w.attempt(true, "db/creds/1")
	for range 20 {
		w.must(&command.RevokeToken{Hash: "t1", Cause: "token-revoked"},
			&command.Revoke{Ids: []string{"db/creds/1"}, Cause: string(lease.CauseRevoked)})
		w.sweep(w.must(&command.OpenTidy{})[0].Job.ID, 10)
	}
	if n := len(w.openJobs()); n != 1 {
		t.Errorf("%d jobs are open, want that of the token", n)
	}
}

// TestJobsOfAnEarlierLevelEndAsBefore: jobs that waited for newer ones when the feature level was raised finish when those do.
func TestJobsOfAnEarlierLevelEndAsBefore(t *testing.T) {
	w := newWorld(t)
	w.target("db/creds/1", rootHash, time.Hour)
	for range 5 {
		w.sweep(w.must(openPrefix("db"))[0].Job.ID, 10)
	}
	open := w.openJobs()
	if len(open) != 5 {
		t.Fatalf("%d jobs are open, want 5: an old entry means what it meant", len(open))
	}

	w.must(&command.SetFeatureLevel{Level: 3})
	if again := w.must(openPrefix("db"))[0].Job.ID; again != open[4].ID {
		t.Errorf("job %d goes on, want the newest, %d", again, open[4].ID)
	}

	w.sweep(open[4].ID, 10)
	w.check()
	w.attempt(false, "db/creds/1")
	if n := len(w.openJobs()); n != 0 {
		t.Errorf("%d jobs are open and nothing is left", n)
	}
	w.check()
}

func TestALeaseThatIsDueKeepsItsTurnWhenItIsRevokedAgain(t *testing.T) {
	for level, wantKept := range map[uint32]bool{feature.KeptTurns - 1: false, feature.KeptTurns: true} {
		w := newWorld(t)
		w.must(&command.SetFeatureLevel{Level: level})
		w.target("db/creds/1", rootHash, time.Hour)
		revoke := func() (due lease.Time) {
			w.must(&command.Revoke{Ids: []string{"db/creds/1"}, Cause: string(lease.CauseRevoked)})
			w.s.Read(func(v *fsm.View) { due = v.Lease("db/creds/1").Ending.NextAttempt })
			return due
		}

		first := revoke()
		w.now = w.now.Add(15 * time.Second)
		if kept := revoke() == first; kept != wantKept {
			t.Errorf("at level %d, the lease has kept its turn: got %v, want %v", level, kept, wantKept)
		}
	}
}
