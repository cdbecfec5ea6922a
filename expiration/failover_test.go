package expiration_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestS13_S24_LeadershipLostMidCall: leadership is lost during a call. The call is cancelled, nothing more is proposed (the rig
// would report it), Run returns, and the next leader claims the lease again with a higher fencing index.
func TestS13_S24_LeadershipLostMidCall(t *testing.T) {
	bubble(t, func(r *rig) {
		r.backend.Hang(fake.Destroy)
		r.target("a/creds/1", time.Second)
		stop := r.lead(2, nil)
		time.Sleep(2 * time.Second)
		if r.backend.Running("") != 1 {
			t.Fatal("no call is running")
		}

		stop()
		if n := r.backend.Running(""); n != 0 {
			t.Errorf("%d calls run after Run has returned, want 0", n)
		}
		if at, _ := proposed[*command.Fail](r); len(at) != 0 {
			t.Errorf("a cancelled call was reported as a failure")
		}
		if l := r.lease("a/creds/1"); l.Ending.Attempts != 0 {
			t.Errorf("the cancelled call counts as attempt %d", l.Ending.Attempts)
		}

		r.backend.Heal()
		r.lead(3, nil)
		near(t, "gone under the next leader", r.waitGone("a/creds/1", time.Minute), 0, 10*time.Millisecond)
		calls := r.destroyed()
		if len(calls) != 2 || calls[1].Fence <= calls[0].Fence {
			t.Errorf("calls %+v, want two with a growing fence", calls)
		}
	})
}

// TestS14_ALateWorkerChangesNothing: a leader is deposed without noticing, and its paused worker comes back late. Its outcome is
// dropped, and the target refuses its late call because of the fencing index.
func TestS14_ALateWorkerChangesNothing(t *testing.T) {
	bubble(t, func(r *rig) {
		release := make(chan struct{})
		r.backend.Inject(fake.Fault{Action: fake.Destroy, Times: 1, Until: release})
		r.backend.Inject(fake.Fault{Action: fake.Destroy, Times: 1}) // the next leader's first call fails
		r.target("a/creds/1", time.Second)
		stop := r.lead(2, nil)
		time.Sleep(2 * time.Second)

		r.depose()
		stop3 := r.lead(3, nil)
		time.Sleep(time.Second)
		l := r.lease("a/creds/1")
		if l == nil || l.Ending.Attempts != 1 {
			t.Fatalf("under the next leader: %+v, want one failed attempt", l)
		}

		close(release) // the paused call continues: it has an old fencing index, so it fails
		time.Sleep(time.Second)
		if got := r.lease("a/creds/1"); got != l {
			t.Errorf("the late outcome changed the lease: %+v", got)
		}

		// The old outcome has no effect even if it reaches the log.
		old := uint64(r.destroyed()[0].Fence)
		for _, res := range r.apply(&command.Finish{Id: "a/creds/1", Claim: old}, &command.Fail{Id: "a/creds/1", Claim: old}) {
			if res.Err == nil {
				t.Error("an outcome of an old claim was taken")
			}
		}

		stop()
		r.waitGone("a/creds/1", time.Minute)
		stop3()
	})
}

// TestUnknownOutcomesAreNeverGuessedAt: a proposal either did not happen or may have happened. The loop pauses, looks at the
// state and continues. The lost responses in this test belong to commands that were applied and to others that were not.
func TestUnknownOutcomesAreNeverGuessedAt(t *testing.T) {
	bubble(t, func(r *rig) {
		const n = 40
		for i := range n {
			r.target(id("a/creds", i), time.Second)
			r.issue(id("locks/x", i), time.Second)
		}

		var dice atomic.Int64
		r.setRefuse(func(cmd fsm.Command) error {
			switch dice.Add(1) % 3 {
			case 0:
				return &lease.Error{Code: lease.Unavailable, Message: "the queue is full"}
			case 1:
				r.apply(cmd)
				return &lease.Error{Code: lease.Uncertain, Message: "leadership was lost while committing"}
			}
			return nil
		})

		r.lead(2, nil)
		time.Sleep(10 * time.Minute) // longer than claims need to time out
		r.setRefuse(nil)
		time.Sleep(5 * time.Minute)

		if left := r.leases(); left != 0 {
			t.Errorf("%d leases are left, want 0", left)
		}
		if living := r.backend.Living(); len(living) != 0 {
			t.Errorf("%d things live on at the target", len(living))
		}
	})
}

// TestS13_AnOutcomeIsOfferedUntilItIsTaken: an outcome that the log does not accept at first is proposed again. The target is not
// called a second time.
func TestS13_AnOutcomeIsOfferedUntilItIsTaken(t *testing.T) {
	bubble(t, func(r *rig) {
		refused := 0
		r.setRefuse(func(cmd fsm.Command) error {
			if _, ok := cmd.(*command.Finish); ok && refused < 5 {
				refused++
				return &lease.Error{Code: lease.Unavailable, Message: "the queue is full"}
			}
			return nil
		})

		r.target("a/creds/1", time.Second)
		r.lead(2, nil)
		near(t, "gone", r.waitGone("a/creds/1", time.Minute), time.Second, time.Second)
		if calls := r.destroyed(); len(calls) != 1 {
			t.Errorf("%d calls, want 1", len(calls))
		}
		if refused != 5 {
			t.Errorf("%d refusals, want 5", refused)
		}
	})
}

// TestAnUnreachableLogIsNotHammered: while the log cannot be reached, the loop pauses longer and longer instead of spinning.
func TestAnUnreachableLogIsNotHammered(t *testing.T) {
	bubble(t, func(r *rig) {
		r.setRefuse(func(fsm.Command) error { return &lease.Error{Code: lease.Unavailable, Message: "no leader"} })
		r.issue("locks/x/1", time.Second)
		r.lead(2, nil)
		time.Sleep(61 * time.Second)
		at, _ := proposed[fsm.Command](r)
		if len(at) < 40 || len(at) > 140 {
			t.Errorf("%d proposals in a minute without a log, want about one or two a second", len(at))
		}
		r.setRefuse(nil)
		near(t, "gone once the log is back", r.waitGone("locks/x/1", time.Minute), 0, 1100*time.Millisecond)
	})
}

// TestL4_WhatCameDueMeanwhile: a new leader acts at once on what became due while there was no leader.
func TestL4_WhatCameDueMeanwhile(t *testing.T) {
	bubble(t, func(r *rig) {
		stop := r.lead(2, nil)
		r.target("a/creds/1", 10*time.Second)
		r.issue("locks/x/1", 10*time.Second)
		time.Sleep(5 * time.Second)
		stop()
		time.Sleep(10 * time.Second)
		r.lead(3, nil)
		near(t, "the target's lease went", r.waitGone("a/creds/1", time.Minute), 0, 60*time.Millisecond)
		near(t, "the plain lease went", r.waitGone("locks/x/1", time.Minute), 0, 60*time.Millisecond)
	})
}

// TestASweepIsResumedAndADisabledMountVanishes: a new leader continues a sweep where the last one stopped, and a disabled mount
// is removed with the last of its leases.
func TestASweepIsResumedAndADisabledMountVanishes(t *testing.T) {
	bubble(t, func(r *rig) {
		const n = 3000
		for i := range n {
			r.target(id("a/creds", i), time.Hour)
		}
		r.latency = 10 * time.Millisecond

		job := r.must(&command.DisableMount{Id: "a"})[0].Job.ID
		stop := r.lead(2, nil)
		time.Sleep(12 * time.Millisecond) // one step and a bit
		stop()
		var cursor string
		r.state.Read(func(v *fsm.View) { cursor = v.Job(job).Cursor })
		if cursor == "" || cursor >= id("a/creds", n-1) {
			t.Fatalf("the first leader left the sweep at %q, want it half-way", cursor)
		}

		before, _ := proposed[*command.Sweep](r)
		r.lead(3, nil)
		time.Sleep(time.Minute)
		after, _ := proposed[*command.Sweep](r)
		if steps := len(after) - len(before); steps > n/fsm.MaxSweep+2 {
			t.Errorf("%d steps to finish, want at most %d: the sweep started anew", steps, n/fsm.MaxSweep+2)
		}

		r.state.Read(func(v *fsm.View) {
			j := v.Job(job)
			if j.State != lease.JobFinished {
				t.Errorf("state of the job = %v, want %v", j.State, lease.JobFinished)
			}
			if j.Done != n {
				t.Errorf("the job has %d done, want %d", j.Done, n)
			}
			if j.Left() != 0 {
				t.Errorf("the job has %d left, want 0", j.Left())
			}
			if v.Mount("a") != nil {
				t.Error("the mount is still there")
			}
		})
		if got := len(r.destroyed()); got != n {
			t.Errorf("%d calls, want %d", got, n)
		}
	})
}

// TestS16_ForceLetsGoAfterOneAttempt: with force, each lease gets one attempt and is then removed. The credentials that may still
// exist are recorded.
func TestS16_ForceLetsGoAfterOneAttempt(t *testing.T) {
	bubble(t, func(r *rig) {
		r.backend.Inject(fake.Fault{Action: fake.Destroy})
		r.target("a/creds/1", time.Hour)
		r.target("a/creds/2", time.Second)
		r.lead(2, nil)
		time.Sleep(2 * time.Second) // the second one has failed once
		r.must(&command.OpenJob{Cause: "revoke-force", Force: true,
			Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "a/creds", Display: "a/creds"}})
		near(t, "the first was dropped", r.waitGone("a/creds/1", time.Minute), 0, 60*time.Millisecond)
		near(t, "the second was dropped", r.waitGone("a/creds/2", time.Minute), 0, 60*time.Millisecond)

		r.waitIdle() // the outcome is logged after it is recorded
		want := `level=WARN msg="lease abandoned by force: its credential may still exist" ` +
			`lease_id=a/creds/1 mount=a/ namespace="" cause=revoke-force attempt=1`
		if !strings.Contains(r.logs(), want) {
			t.Errorf("the log lacks %q:\n%s", want, r.logs())
		}
		if !strings.Contains(r.logs(), "external_name=x:a/creds/1") {
			t.Errorf("the log lacks the external name:\n%s", r.logs())
		}
	})
}

// TestS17_ATokensEndDestroysItsLeases: the end of a token also ends its leases, and their credentials are destroyed.
func TestS17_ATokensEndDestroysItsLeases(t *testing.T) {
	bubble(t, func(r *rig) {
		r.lead(2, nil)
		r.must(&command.CreateToken{Ttl: int64(10 * time.Second), Token: &command.Token{Hash: "t", Accessor: "acc-t",
			Parent: root, LeaseId: "auth/token/create/ht", Path: "auth/token/create", Policies: []string{"p"}}})
		res := reserve("a/creds/1", time.Hour)
		res.Grant.Owner = "t"
		r.must(res, &command.Activate{Id: "a/creds/1"})
		near(t, "the token's lease went", r.waitGone("auth/token/create/ht", time.Minute), 10*time.Second, 60*time.Millisecond)
		near(t, "its secret's lease went", r.waitGone("a/creds/1", time.Minute), 0, 60*time.Millisecond)
	})
}

// TestARevokeByHandIsActedOnAtOnce: a manual revocation does not wait for the next tick, because the state wakes the loop.
func TestARevokeByHandIsActedOnAtOnce(t *testing.T) {
	bubble(t, func(r *rig) {
		r.target("a/creds/1", time.Hour)
		r.lead(2, nil)
		r.waitIdle()
		r.must(&command.Revoke{Ids: []string{"a/creds/1"}, Cause: "revoked"})
		r.waitIdle()
		if r.lease("a/creds/1") != nil {
			t.Error("the lease is still there although no time was needed")
		}
	})
}
