package expiration_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestAFrozenMountDestroysNothingUntilItsEnd: leases of a frozen mount end, but no credential is destroyed and nothing is
// proposed for them; a running attempt may finish. When the freeze ends, everything that waits is destroyed without a thaw. Other
// mounts are not affected.
func TestAFrozenMountDestroysNothingUntilItsEnd(t *testing.T) {
	bubble(t, func(r *rig) {
		const n = 3000 // more than one plan looks at
		release := r.backend.Hang(fake.Destroy)
		r.target("a/creds/running", time.Second)
		r.issueMany(n, 10*time.Second, 10*time.Second)
		r.target("b/creds/1", 30*time.Minute)
		r.lead(2, nil)
		time.Sleep(2 * time.Second)

		r.must(&command.FreezeMount{Id: "a", Reason: "a backup is restored", Duration: int64(time.Hour)})
		begun := time.Now()
		release()
		near(t, "what was under way is gone", r.waitGone("a/creds/running", time.Minute), 0, time.Millisecond)
		time.Sleep(30 * time.Second)
		if c := r.counts("a"); c.Of(lease.Revoking) != n {
			t.Errorf("%d leases are dead, want all %d", c.Of(lease.Revoking), n)
		}
		if len(r.destroyed()) != 1 {
			t.Errorf("%d calls, want only the one that was under way", len(r.destroyed()))
		}

		time.Sleep(2 * time.Minute) // the index has moved the entries that were filed too early because of the intents' deadlines
		before, _ := proposed[fsm.Command](r)
		time.Sleep(20 * time.Minute)
		if after, _ := proposed[fsm.Command](r); len(after) != len(before) {
			t.Errorf("%d proposals over a frozen mount, want none", len(after)-len(before))
		}

		r.waitGone("b/creds/1", 10*time.Minute)
		near(t, "another mount's lease went", time.Since(begun), 30*time.Minute-2*time.Second, 60*time.Millisecond)
		r.waitEmpty("a", time.Hour)
		near(t, "all are gone", time.Since(begun), time.Hour, time.Second)
		if at := r.mount("a").Down; at != nil {
			t.Errorf("a frozen target is down: %+v", at)
		}
	})
}

// TestAFreezeWithoutAnEndLastsUntilTheThaw: a freeze without an end lasts until the mount is thawed, also under new leaders. Then
// all waiting credentials are destroyed at once.
func TestAFreezeWithoutAnEndLastsUntilTheThaw(t *testing.T) {
	bubble(t, func(r *rig) {
		r.must(&command.FreezeMount{Id: "a"})
		r.issueMany(100, time.Second, 0)
		stop := r.lead(2, nil)
		time.Sleep(2 * time.Hour)
		stop()
		r.lead(3, nil)
		time.Sleep(2 * time.Hour)
		if got := len(r.destroyed()); got != 0 {
			t.Fatalf("%d calls at a frozen mount", got)
		}
		r.must(&command.ThawMount{Id: "a"})
		r.waitIdle()
		if got := r.counts("a").Total(); got != 0 {
			t.Errorf("%d leases are left after the thaw although no time was needed", got)
		}
	})
}

// TestAFrozenMountIsNotProbed: a mount that is frozen during an outage is probed only after the thaw.
func TestAFrozenMountIsNotProbed(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issueMany(100, time.Second, 0)
		repair := r.down()
		r.lead(2, nil)
		r.open()
		r.must(&command.FreezeMount{Id: "a"})
		time.Sleep(time.Minute) // running attempts end
		before := len(r.destroyed())
		r.must(&command.Revoke{Ids: []string{id("a/creds", 7)}, Cause: "revoked"},
			&command.RetryRevocations{Ids: []string{id("a/creds", 7)}})
		time.Sleep(2 * time.Hour)
		if got := len(r.destroyed()) - before; got != 0 {
			t.Errorf("%d calls at a frozen mount", got)
		}
		repair()
		r.must(&command.ThawMount{Id: "a"})
		near(t, "all are gone", r.waitEmpty("a", time.Hour), 0, time.Second)
	})
}

func TestInAFreezeAnyCallThatSucceedsClosesTheBreaker(t *testing.T) {
	bubble(t, func(r *rig) {
		calls := backend.NewCallLog(now, func(_, _ string) bool { return true })
		check := func(err error, wantDown bool) {
			t.Helper()
			noteCheck(calls, "", err)
			time.Sleep(time.Minute)
			if reports, _ := proposed[*command.SetMountHealth](r); (len(reports) == 1) != wantDown {
				t.Errorf("after a check with the result %v: %d reports, want it still down: %v", err, len(reports), wantDown)
			}
		}

		r.issueMany(100, time.Second, 0)
		repair := r.down()
		r.lead(2, func(cfg *expiration.Config) { cfg.Backends = cfg.Backends.WithCalls(calls) })
		time.Sleep(20 * time.Minute)
		check(nil, true)
		check(context.DeadlineExceeded, true)

		r.must(&command.FreezeMount{Id: "a"})
		check(context.DeadlineExceeded, true)

		repair()
		check(nil, false)
		if left := r.counts("a").Total(); left != 100 {
			t.Errorf("before the thaw: %d leases, want 100", left)
		}
		if down := r.mount("a").Down; down != nil {
			t.Errorf("before the thaw: down = %+v, want nil", down)
		}

		r.must(&command.ThawMount{Id: "a"})
		near(t, "all are gone", r.waitEmpty("a", time.Hour), 0, time.Second)
	})
}

// TestAMovedMountIsEmptiedFirst: a mount that is moved appears at its new path when the last of its leases is gone. It keeps its
// freeze, its settings and its health. Leases of the new path can be revoked.
func TestAMovedMountIsEmptiedFirst(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issueMany(1500, time.Hour, 0)
		r.lead(2, nil)

		job := r.must(&command.MoveMount{Id: "a", Path: "there/"})[0].Job.ID
		r.waitIdle()
		m := r.mount("a")
		if m.Path != "there/" {
			t.Errorf("path = %q, want there/", m.Path)
		}
		if m.Tainted != 0 {
			t.Errorf("tainted = %v, want 0", m.Tainted)
		}
		if m.MovingTo != "" {
			t.Errorf("the mount is still moving to %q", m.MovingTo)
		}
		if len(r.destroyed()) != 1500 {
			t.Errorf("%d calls, want 1500", len(r.destroyed()))
		}

		r.state.Read(func(v *fsm.View) {
			j := v.Job(job)
			if j.State != lease.JobFinished {
				t.Errorf("state of the job = %v, want %v", j.State, lease.JobFinished)
			}
			if j.Done != 1500 {
				t.Errorf("the job has %d done, want 1500", j.Done)
			}
		})

		g := grant("there/creds/1", time.Second)
		g.MountId = "a"
		r.must(&command.Reserve{Grant: g, ExternalName: "x:there", Internal: []byte("sealed:fake:planned"), Deadline: int64(time.Minute)},
			&command.Activate{Id: g.Id})
		near(t, "a lease of the new path went", r.waitGone(g.Id, time.Minute), time.Second, 60*time.Millisecond)
		if calls := r.destroyed(); calls[len(calls)-1].Mount != "there/" {
			t.Errorf("the last call is for %s", calls[len(calls)-1].Mount)
		}
	})
}

// TestTheRateIsKeptInEverySecond: no second has more calls than the rate, although slots are free. Neither the rate nor the
// waiting calls delay other mounts.
func TestTheRateIsKeptInEverySecond(t *testing.T) {
	for _, c := range []struct{ rate, slots int }{{10, 16}, {1, 16}, {50, 3}} {
		bubble(t, func(r *rig) {
			const n = 200
			r.must(&command.TuneMount{Id: "a", Config: fsm.ConfigRecord(lease.MountConfig{RevokeRate: c.rate, RevokeConcurrency: c.slots})})
			r.issueMany(n, time.Second, 0)
			for i := range n {
				r.target(id("b/creds", i), time.Second)
			}
			r.latency = 3 * time.Millisecond

			var at []time.Time
			r.backend.Observe(func(call fake.Call) {
				if call.Mount == "a/" {
					r.mu.Lock()
					defer r.mu.Unlock()
					at = append(at, time.Now())
				}
			})

			r.lead(2, func(cfg *expiration.Config) { cfg.Workers = 20 })
			near(t, "the other mount's leases went", r.waitEmpty("b", time.Minute), time.Second, time.Second)
			r.waitEmpty("a", time.Hour)
			r.waitIdle()

			for i := c.rate; i < len(at); i++ {
				if within := at[i].Sub(at[i-c.rate]); within < time.Second {
					t.Fatalf("rate %d: %d calls within %s", c.rate, c.rate+1, within)
				}
			}
			if c.slots >= c.rate { // otherwise the slots are the limit
				near(t, "all are gone", at[len(at)-1].Sub(at[0]), time.Duration(n/c.rate-1)*time.Second,
					time.Duration(n/c.rate)*20*time.Millisecond)
			}
		})
	}
}

// TestTheRateCountsFailuresAndForce: the rate counts attempts, not successes, and includes those by force.
func TestTheRateCountsFailuresAndForce(t *testing.T) {
	bubble(t, func(r *rig) {
		r.must(&command.TuneMount{Id: "a", Config: fsm.ConfigRecord(lease.MountConfig{RevokeRate: 5})})
		r.issueMany(30, time.Second, 0)
		r.down()
		r.lead(2, nil)
		time.Sleep(time.Second + 500*time.Millisecond)
		if got := len(r.destroyed()); got != 5 {
			t.Errorf("%d calls in the first half second, want 5", got)
		}
		r.must(&command.OpenJob{Cause: string(lease.CauseForce), Force: true,
			Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "a"}})
		near(t, "all are dropped", r.waitEmpty("a", time.Hour), 5*time.Second, time.Second)
	})
}
