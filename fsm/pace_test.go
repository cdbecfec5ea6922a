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

// levelFive returns a world with feature level 5 and n leases with a target.
func levelFive(t testing.TB, n int) *world {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: 5})
	for i := range n {
		w.target(fmt.Sprintf("db/creds/app/%d", i), rootHash, time.Hour)
	}
	return w
}

// due returns how many of the leases of levelFive a claim would get now.
func (w *world) due(n int) int {
	w.t.Helper()
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf("db/creds/app/%d", i)
	}
	return len(w.must(&command.Claim{Epoch: w.epoch(), Ids: ids, Timeout: int64(time.Minute)})[0].Leases)
}

// TestAPausedJobDestroysNothing: a paused job's leases have ended, but no credential is destroyed, also after a failover and a
// restart, until the job is resumed. Leases that were revoked by another request as well are not held back.
func TestAPausedJobDestroysNothing(t *testing.T) {
	w := levelFive(t, 5)
	job := w.must(openPrefix("db"))[0].Job
	w.sweep(job.ID, 2)
	w.must(&command.PaceJob{Job: job.ID, Paused: true})
	if got := w.due(2); got != 0 {
		t.Errorf("%d leases of a paused job were claimed before it came to them", got)
	}

	w.sweep(job.ID, 2)
	w.must(&command.Epoch{Term: 2})
	if err := w.s.CheckInvariants(); err != nil {
		t.Fatal(err)
	}
	if err := w.s.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
		t.Fatal(err)
	}

	w.wantStatus("revoking", "db/creds/app/0", "db/creds/app/4")
	w.advance(48 * time.Hour)
	if got := w.due(5); got != 0 {
		t.Errorf("%d leases of a paused job were claimed", got)
	}
	w.s.Read(func(v *fsm.View) {
		l := v.Lease("db/creds/app/0")
		if got := v.UndestroyedSince(v.Now())[l.MountID]; got != l.Ending.Since {
			t.Errorf("the mount has had undestroyed leases since %v, want %v", got, l.Ending.Since)
		}
	})

	one := w.must(openPrefix("db/creds/app/3"))[0].Job
	w.sweep(one.ID, 2)
	if got := w.due(5); got != 1 {
		t.Errorf("%d leases were claimed, want the one that another job revokes too", got)
	}

	w.must(&command.PaceJob{Job: job.ID})
	w.sweep(job.ID, 2)
	if got := w.due(5); got != 4 {
		t.Errorf("%d leases were claimed after the job was resumed, want 4", got)
	}
	if err := w.s.CheckInvariants(); err != nil {
		t.Fatal(err)
	}
}

// TestAJobsRate: the attempts of a job with a rate are due one after another, and all at once when the limit is lifted.
func TestAJobsRate(t *testing.T) {
	w := levelFive(t, 10)
	job := w.must(openPrefix("db"))[0].Job
	w.must(&command.PaceJob{Job: job.ID, Rate: 2})
	w.sweep(job.ID, 3)
	for second, want := range []int{1, 2, 2} {
		if got := w.due(10); got != want {
			t.Errorf("after %d s %d leases were claimed, want %d", second, got, want)
		}
		w.advance(time.Second)
	}
	w.must(&command.PaceJob{Job: job.ID})
	w.sweep(job.ID, 3)
	if got := w.due(10); got != 5 {
		t.Errorf("without a rate %d leases were claimed, want the other 5", got)
	}
	if r := w.one(&command.PaceJob{Job: job.ID + 1000}); r.Err == nil {
		t.Error("an unknown job was paced")
	}
}

// TestAJobDoesNotCatchUp: after an outage, the turns of all leases have passed. Members of the last release claim them all at once.
func TestAJobDoesNotCatchUp(t *testing.T) {
	for level, want := range map[uint32][]int{
		feature.SteadyRates - 1: {10, 0},
		feature.SteadyRates:     {1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 0},
	} {
		w := levelFive(t, 10)
		w.must(&command.SetFeatureLevel{Level: level})
		job := w.must(openPrefix("db"))[0].Job
		w.must(&command.PaceJob{Job: job.ID, Rate: 2})
		w.sweep(job.ID, 3)
		w.advance(time.Minute)

		for step, want := range want {
			if got := w.due(10); got != want {
				t.Errorf("level %d: %d leases were claimed in step %d, want %d", level, got, step, want)
			}

			// A node that starts from a snapshot must know how much of the rate is used.
			if err := w.s.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
				t.Fatal(err)
			}
			w.s.Read(func(v *fsm.View) {
				if used := v.Job(job.ID).RateUsed; (used > v.Now()) != (want == 1) {
					t.Errorf("level %d, step %d: the rate is used until %v, at %v", level, step, used, v.Now())
				}
			})
			w.advance(500 * time.Millisecond)
		}
		if err := w.s.CheckInvariants(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestASlowTargetPostponesNothing: its leases are late, but never use up the rate.
func TestASlowTargetPostponesNothing(t *testing.T) {
	w := levelFive(t, 10)
	w.must(&command.SetFeatureLevel{Level: feature.SteadyRates})
	job := w.must(openPrefix("db"))[0].Job
	w.must(&command.PaceJob{Job: job.ID, Rate: 2})
	w.sweep(job.ID, 3)

	for i := range 10 {
		w.advance(3 * time.Second)
		if got := w.due(i + 1); got != 1 {
			t.Errorf("%d leases were claimed in step %d, want the next one", got, i)
		}
	}
}

// TestEveryKindOfJobFollowsItsRate: a new rate holds at once, however far the job has come, and whether it was paused or not.
func TestEveryKindOfJobFollowsItsRate(t *testing.T) {
	for kind, open := range map[string]fsm.Command{
		"prefix": openPrefix("db"),
		"tokens": openPrefix("auth/token/create"),
		"mount":  &command.DisableMount{Id: targetMnt},
		"token":  &command.RevokeToken{Hash: "login", Cause: "token-revoked"},
		"search": &command.RevokeFound{Criteria: &command.Criteria{MountId: targetMnt, Owner: "login"}, Cause: "revoked"},
	} {
		for _, before := range []string{"begun", "swept", "paused"} {
			t.Run(kind+", "+before, func(t *testing.T) {
				w := newWorld(t)
				w.must(&command.SetFeatureLevel{Level: 6})
				w.token("login", "", time.Hour)
				for i := range 10 {
					w.target(fmt.Sprintf("db/creds/app/%d", i), "login", time.Hour)
				}
				job := w.must(open)[0].Job.ID

				pace := func(paused bool, rate uint32) {
					w.must(&command.PaceJob{Job: job, Paused: paused, Rate: rate})
					w.sweep(job, 3)
				}
				switch before {
				case "begun":
					w.must(&command.Sweep{Epoch: w.epoch(), Job: job, Limit: 4})
				case "swept":
					w.sweep(job, 3)
				case "paused":
					pace(true, 0)
				}

				pace(false, 2)
				for second, want := range []int{1, 2, 2} {
					if got := w.due(10); got != want {
						t.Errorf("after %d s %d leases were claimed, want %d", second, got, want)
					}
					w.advance(time.Second)
				}

				pace(false, 0)
				if got := w.due(10); got != 5 {
					t.Errorf("without a rate %d leases were claimed, want the other 5", got)
				}
			})
		}
	}
}

// TestAtMost: a bounded revocation ends nothing if it would end more leases, those that depend on tokens included.
func TestAtMost(t *testing.T) {
	w := levelFive(t, 3)
	w.token("login", "", time.Hour)
	w.token("child", "login", time.Hour)
	w.issue("locks/a/1", "child", time.Hour)

	for _, c := range []struct {
		criteria *command.Criteria
		ends     uint64
	}{
		{&command.Criteria{Prefix: "db/"}, 3},
		{&command.Criteria{MountId: targetMnt, Owner: rootHash}, 3},
		{&command.Criteria{Owner: "login"}, 3},
		{&command.Criteria{Auth: "auth/token/", Prefix: "auth"}, 4}, // with the root token, and without counting the child twice
	} {
		r := w.one(&command.RevokeFound{Criteria: c.criteria, Cause: "revoked", AtMost: c.ends - 1})
		if r.Err == nil || r.Err.Code != lease.Conflict {
			t.Errorf("%v: at most %d: got %v, want a refusal", c.criteria, c.ends-1, r.Err)
		}
	}

	w.wantStatus("active", "db/creds/app/0", "locks/a/1")
	w.must(&command.RevokeFound{Criteria: &command.Criteria{Owner: "login"}, Cause: "revoked", AtMost: 3})
	w.wantStatus("revoking", "locks/a/1")
	w.wantStatus("active", "db/creds/app/0")
}
