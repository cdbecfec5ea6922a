package expiration_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// slow is a backend whose Destroy takes some time.
type slow struct {
	*fake.Backend
	takes time.Duration
}

func (s slow) Destroy(ctx context.Context, d *backend.Destruction) error {
	select {
	case <-time.After(s.takes):
	case <-ctx.Done():
		return ctx.Err()
	}
	return s.Backend.Destroy(ctx, d)
}

// mount returns the current value of a mount.
func (r *rig) mount(id string) (m *lease.Mount) {
	r.state.Read(func(v *fsm.View) { m = v.Mount(id) })
	return m
}

// counts returns a mount's leases by status.
func (r *rig) counts(mount string) (t fsm.Tally) {
	r.state.Read(func(v *fsm.View) { t = v.MountCounts(mount) })
	return t
}

// down makes every call fail until the returned function is called.
func (r *rig) down() (repair func()) {
	return r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: errors.New("connection refused")})
}

// issueMany issues n leases of mount a. The first ends after first, the others one after another within spread.
func (r *rig) issueMany(n int, first, spread time.Duration) {
	r.t.Helper()
	for i := range n {
		r.target(id("a/creds", i), first+spread*time.Duration(i)/time.Duration(n))
	}
}

// open waits until the circuit breaker of mount a is open.
func (r *rig) open() {
	r.t.Helper()
	for begun := time.Now(); r.mount("a").Down == nil; time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > time.Hour {
			r.t.Fatal("the target is not found to be down")
		}
	}
}

// waitEmpty sleeps until a mount has no leases and returns how long that took.
func (r *rig) waitEmpty(mount string, limit time.Duration) time.Duration {
	r.t.Helper()
	begun := time.Now()
	for r.counts(mount).Total() > 0 {
		if time.Since(begun) > limit {
			r.t.Fatalf("%d leases of %s are left after %s", r.counts(mount).Total(), mount, limit)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(begun)
}

// t0InBubble returns the time at which every synctest bubble begins.
func t0InBubble() lease.Time { return lease.At(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)) }

// TestL5_WhereAllIsIrrevocableTheTargetIsStillProbed: there are only a few leases. They become irrevocable during the outage,
// since every probe needs one of them. The recovery of the target is noticed all the same, and not an hour later.
func TestL5_WhereAllIsIrrevocableTheTargetIsStillProbed(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issueMany(3, time.Second, 0)
		repair := r.down()
		r.lead(2, func(c *expiration.Config) { c.Rand = func() float64 { return 0.999 } })
		time.Sleep(90 * time.Minute)
		if c := r.counts("a"); c.Of(lease.Irrevocable) != 3 {
			t.Fatalf("%d irrevocable, want all 3", c.Of(lease.Irrevocable))
		}
		before := len(r.destroyed())
		time.Sleep(20 * time.Minute)
		if got := len(r.destroyed()) - before; got < 3 || got > 5 {
			t.Errorf("%d probes in 20 minutes, want one in each five", got)
		}
		repair()
		near(t, "all are gone", r.waitEmpty("a", time.Hour), 0, 5*time.Minute+time.Second)
	})
}

// TestAfterAnOutageAllIsTriedAgain: leases that became irrevocable long before an outage, and others that wait for a late
// attempt, are tried again when the target responds after the outage.
func TestAfterAnOutageAllIsTriedAgain(t *testing.T) {
	bubble(t, func(r *rig) {
		const n = 3000 // more than fit into one command
		wrong := r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(errors.New("not allowed"))})
		r.issueMany(n, time.Second, 0)
		stop := r.lead(2, nil)
		time.Sleep(2 * time.Second)
		if c := r.counts("a"); c.Of(lease.Irrevocable) != n {
			t.Fatalf("%d irrevocable, want %d", c.Of(lease.Irrevocable), n)
		}
		if r.mount("a").Down != nil {
			t.Fatalf("the mount is down with %v, want a target that answers", r.mount("a").Down)
		}

		wrong()
		repair := r.down()
		for i := range 20 {
			r.target(id("a/more", i), time.Second)
		}
		r.open()
		time.Sleep(10 * time.Minute)

		repair()
		near(t, "all are gone", r.waitEmpty("a", time.Hour), 0, 5*time.Minute)
		stop()
	})
}

// TestL7_AHangingTargetIsProbedWithOneCall: one target hangs for a long time, another one works. Once the first is known to hang,
// it gets one call at a time. When it works again, its leases are revoked.
func TestL7_AHangingTargetIsProbedWithOneCall(t *testing.T) {
	bubble(t, func(r *rig) {
		release := make(chan struct{})
		for i := range 400 {
			r.target(id("a/creds", i), time.Second)
			r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: "x:" + id("a/creds", i), Until: release})
		}
		for i := range 600 {
			r.target(id("b/creds", i), time.Duration(i)*time.Second+time.Second)
		}

		r.lead(2, nil)
		begun, most := time.Now(), 0
		for i := range 600 {
			r.waitGone(id("b/creds", i), time.Minute)
			near(t, "a healthy lease went", time.Since(begun), time.Duration(i)*time.Second+time.Second, 60*time.Millisecond)
			if time.Since(begun) > 70*time.Second { // calls that began before the breaker opened have ended
				most = max(most, r.backend.Running("a/"))
			}
		}
		if most != 1 {
			t.Errorf("up to %d calls at once hung at a target known to hang, want 1", most)
		}

		close(release)
		near(t, "the rest is gone", r.waitEmpty("a", time.Hour), 0, 5*time.Minute)
	})
}

// TestAnOutageOutlivesItsLeader: a leader that dies leaves a record that the target is down. The next leader makes a single call
// before it makes all waiting leases due. If it dies before they are all due, its successor does the same.
func TestAnOutageOutlivesItsLeader(t *testing.T) {
	bubble(t, func(r *rig) {
		const n = 500
		r.issueMany(n, time.Second, 0)
		const late = "a/creds/given-up"
		r.target(late, time.Second)
		r.backend.Inject(fake.Fault{Action: fake.Destroy, Times: 1, Name: "x:" + late, Err: backend.Permanent(errors.New("not allowed"))})
		repair := r.down()

		stop := r.lead(2, nil)
		r.open()
		time.Sleep(time.Minute)
		r.must(&command.Revoke{Ids: []string{late}, Cause: "revoked"})
		time.Sleep(time.Second)
		if r.lease(late).Status != lease.Irrevocable {
			t.Fatalf("%s is %s", late, r.lease(late).Status)
		}

		stop()
		for i := range 5 { // requests for retries under the last leader are dropped
			r.must(&command.RetryRevocations{Ids: []string{id("a/creds", 100+i)}})
		}
		before := len(r.destroyed())
		stop = r.lead(3, nil)
		time.Sleep(time.Second)
		if got := len(r.destroyed()) - before; got != 1 {
			t.Errorf("the next leader began with %d calls, want 1", got)
		}

		time.Sleep(20 * time.Minute)
		if c := r.counts("a"); c.Of(lease.Irrevocable) != 1 {
			t.Errorf("%d irrevocable, want one", c.Of(lease.Irrevocable))
		}

		r.setRefuse(func(cmd fsm.Command) error {
			if _, ok := cmd.(*command.RetryRevocations); ok {
				return &lease.Error{Code: lease.Unavailable, Message: "the queue is full"}
			}
			return nil
		})
		repair()
		r.must(&command.Revoke{Ids: []string{id("a/creds", n-1)}, Cause: "revoked"}) // a requested attempt succeeds
		time.Sleep(5 * time.Minute)
		switch {
		case r.counts("a").Total() != 1:
			t.Fatalf("%d leases are left, want 1", r.counts("a").Total())
		case r.lease(late) == nil:
			t.Fatalf("%s is gone, although nobody made it due", late)
		case r.mount("a").Down == nil:
			t.Fatal("the target was reported to be up, want no such report yet")
		}

		stop()
		r.setRefuse(nil)
		r.lead(4, nil)
		near(t, "the late one is gone", r.waitEmpty("a", time.Hour), 0, time.Second)
		time.Sleep(time.Second)
		if d := r.mount("a").Down; d != nil {
			t.Errorf("the target is down: %+v", d)
		}
	})
}

// TestWhatIsAskedForIsTriedInAnOutage: a lease that a user names is tried at once although its target is down: in a revocation, a
// retry, or a revocation by prefix that covers one lease. Such an attempt is no probe, and does not delay the next one.
func TestWhatIsAskedForIsTriedInAnOutage(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issueMany(100, time.Second, 0)
		for i := range 30 {
			r.target(id("a/asked", i), 10*time.Hour)
			r.target(id("a/prefix", i), 10*time.Hour)
		}
		repair := r.down()
		r.lead(2, func(c *expiration.Config) { c.Rand = func() float64 { return 0.999 } })
		time.Sleep(30 * time.Minute)

		tried := func(prefix string) (n int) {
			for _, c := range r.destroyed() {
				if strings.HasPrefix(c.LeaseID, prefix) {
					n++
				}
			}
			return n
		}

		for i := range 30 {
			r.must(&command.Revoke{Ids: []string{id("a/asked", i)}, Cause: "revoked"})
			r.waitIdle()
			if l := r.lease(id("a/asked", i)); l.Ending.Attempts != 1 {
				t.Fatalf("%s revoked by hand: %+v, want one attempt", l.ID, l.Ending)
			}
		}

		r.must(&command.OpenJob{
			Cause: string(lease.CausePrefix), Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "a/prefix"},
		})
		time.Sleep(time.Second)
		if got := tried("a/prefix"); got != 1 {
			t.Errorf("%d calls for a prefix, want 1", got)
		}
		var open []*lease.Job
		r.state.Read(func(v *fsm.View) { open = v.OpenJobs(10) })
		if len(open) != 1 || open[0].Failed != 1 {
			t.Errorf("the job %+v, want one that knows of a failure", open)
		}

		repair()
		before := tried("a")
		r.must(&command.RetryRevocations{Ids: []string{id("a/asked", 7), id("a/asked", 8)}})
		near(t, "a retry by hand finds the target working: all are gone", r.waitEmpty("a", time.Hour), 0, 2*time.Second)
		if got := tried("a") - before; got != 160 {
			t.Errorf("%d calls after the repair, want one for each of 160 leases", got)
		}
	})
}

// TestAShortOutageWithManyAttemptsIsShort: a short outage with many requested attempts does not delay the probes for long. When
// another call to the target succeeds, a lease that was never tried is tried soon.
func TestAShortOutageWithManyAttemptsIsShort(t *testing.T) {
	for _, called := range []bool{false, true} {
		bubble(t, func(r *rig) {
			r.issueMany(20, time.Second, 0)
			for i := range 60 {
				r.target(id("a/asked", i), 10*time.Hour)
				r.target(id("a/fresh", i), time.Duration(2000+i*50)*time.Millisecond)
			}

			repair := r.down()
			calls := backend.NewCallLog(now, func(_, _ string) bool { return true })
			r.lead(2, func(c *expiration.Config) {
				c.Rand = func() float64 { return 0.999 }
				c.Backends = c.Backends.WithCalls(calls)
			})

			time.Sleep(2 * time.Second)
			for i := range 60 { // five seconds
				r.must(&command.Revoke{Ids: []string{id("a/asked", i)}, Cause: "revoked"})
				time.Sleep(50 * time.Millisecond)
				r.must(&command.RetryRevocations{Ids: []string{id("a/asked", i)}})
				time.Sleep(35 * time.Millisecond)
			}
			if r.mount("a").Down == nil {
				t.Fatal("the target is not thought to be down")
			}

			repair()
			limit := 25 * time.Second // 20 s is the second pause
			if called {
				noteCheck(calls, "", nil)
				limit = 200 * time.Millisecond
			}
			r.target("a/after", time.Second)
			near(t, fmt.Sprintf("after the outage, where another call succeeds: %v", called), r.waitGone("a/after", time.Hour),
				time.Second, limit)
		})
	}
}

// TestOnlyARecoveryAllowsAnEarlyProbe: after a long outage probes are minutes apart, but the leader tests an idle connection more
// often. Calls that succeed all the time must not use up the leases that were never tried.
func TestOnlyARecoveryAllowsAnEarlyProbe(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issueMany(200, time.Second, 0)
		repair := r.down()
		calls := backend.NewCallLog(now, func(_, _ string) bool { return true })
		r.lead(2, func(c *expiration.Config) {
			c.Rand = func() float64 { return 0.999 }
			c.Backends = c.Backends.WithCalls(calls)
		})

		probesBeside := func(connection string) int {
			before := len(r.destroyed())
			for range 100 {
				noteCheck(calls, connection, nil)
				time.Sleep(100 * time.Millisecond)
			}
			return len(r.destroyed()) - before
		}

		time.Sleep(6 * time.Minute) // the next probe is four minutes away
		if got := probesBeside("other"); got != 0 {
			t.Errorf("%d probes while another connection works, want none", got)
		}
		if got := probesBeside(""); got != 1 {
			t.Errorf("%d probes while only revocations fail, want 1", got)
		}

		for range 5 {
			noteCheck(calls, "", errors.New("connection refused"))
		}
		repair()
		noteCheck(calls, "", nil)
		r.waitEmpty("a", 5*time.Second)
	})
}

// TestS16_ForceDoesNotWaitForTheTarget: a lease that is revoked by force is removed after one attempt, also during an outage. A
// frozen mount keeps its leases.
func TestS16_ForceDoesNotWaitForTheTarget(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issueMany(3000, time.Second, 0)
		r.down()
		r.lead(2, nil)
		r.open()
		time.Sleep(20 * time.Minute)

		r.must(&command.FreezeMount{Id: "a", Duration: int64(time.Minute)})
		r.must(&command.OpenJob{Cause: string(lease.CauseForce), Force: true,
			Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "a"}})
		before := len(r.destroyed())
		time.Sleep(59 * time.Second)
		if got := len(r.destroyed()) - before; got != 0 {
			t.Errorf("%d calls at a frozen mount, want none", got)
		}
		if r.counts("a").Total() != 3000 {
			t.Errorf("%d leases at a frozen mount, want all 3000", r.counts("a").Total())
		}

		near(t, "all are dropped", r.waitEmpty("a", time.Hour), time.Second-10*time.Millisecond, time.Second)
		if got := len(r.destroyed()) - before; got != 3000 {
			t.Errorf("%d calls, want one for each", got)
		}

		time.Sleep(time.Second)
		if d := r.mount("a").Down; d != nil {
			t.Errorf("nothing is left to be destroyed and the target is down: %+v", d)
		}
	})
}

func TestARecoveryLeavesTheLaterTurnsOfASlowJob(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issueMany(400, time.Hour, 0)
		r.must(&command.PaceJob{Job: r.must(revocationOfA())[0].Job.ID, Rate: 1})
		begun := time.Now()

		repair := r.down()
		r.lead(2, nil)
		r.open()
		repair()

		r.waitEmpty("a", time.Hour)
		near(t, "the job's duration", time.Since(begun), 399*time.Second, 5*time.Second)
	})
}

func TestAJobKeepsItsRateAfterAnOutage(t *testing.T) {
	bubble(t, func(r *rig) {
		const n, rate = 400, 10
		r.must(&command.SetFeatureLevel{Level: feature.SteadyRates})
		r.issueMany(n, time.Hour, 0)
		job := r.must(revocationOfA())[0].Job.ID
		r.must(&command.PaceJob{Job: job, Rate: rate})
		done := func() (count int) {
			r.state.Read(func(v *fsm.View) { count = v.Job(job).Done })
			return count
		}

		// The outage lasts until the turns of all leases have passed.
		repair := r.down()
		r.lead(2, nil)
		r.open()
		time.Sleep(time.Minute)
		repair()
		for done() == 0 {
			time.Sleep(100 * time.Millisecond)
		}

		// The first second also has the few attempts that failed before the circuit breaker opened.
		time.Sleep(time.Second)
		before := done()
		if before > n/8 {
			t.Errorf("%d credentials were destroyed in the first second, want about %d", before, rate)
		}
		time.Sleep(20 * time.Second)
		if got := done() - before; got < 19*rate || got > 21*rate {
			t.Errorf("%d credentials were destroyed in 20 s, want about %d", got, 20*rate)
		}
		r.waitEmpty("a", 30*time.Second)
	})
}
