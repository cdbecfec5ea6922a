package expiration_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestS2_L3_ALeaseEndsAtItsTime: a lease ends at its time, not before and hardly later. A renewed lease ends later.
func TestS2_L3_ALeaseEndsAtItsTime(t *testing.T) {
	bubble(t, func(r *rig) {
		r.lead(2, nil)
		r.issue("locks/x/1", 10*time.Second)
		r.target("a/creds/1", 10*time.Second)
		r.target("a/creds/renewed", 10*time.Second)

		time.Sleep(9 * time.Second)
		r.must(&command.Renew{Id: "a/creds/renewed", Increment: int64(20 * time.Second)})
		renewed := time.Now()

		time.Sleep(time.Second - time.Nanosecond)
		r.waitIdle()
		if n := r.leases(); n != 3 {
			t.Fatalf("a moment before the end: %d leases, want 3", n)
		}
		if len(r.destroyed()) != 0 {
			t.Fatalf("a moment before the end: %d calls, want 0", len(r.destroyed()))
		}

		near(t, "locks/x/1 went", r.waitGone("locks/x/1", time.Second), 0, 5*time.Millisecond)
		near(t, "a/creds/1 went", r.waitGone("a/creds/1", time.Second), 0, 5*time.Millisecond)
		r.waitGone("a/creds/renewed", time.Minute)
		near(t, "a/creds/renewed went", time.Since(renewed), 20*time.Second, 5*time.Millisecond)
		if n := len(r.destroyed()); n != 2 {
			t.Errorf("%d calls to targets, want 2: a plain lease has none", n)
		}
	})
}

// TestAShorterLeaseIsNotMissed: a lease that is issued while the loop sleeps ends in time, even if the loop expected the next end
// to be later.
func TestAShorterLeaseIsNotMissed(t *testing.T) {
	bubble(t, func(r *rig) {
		r.lead(2, nil)
		r.issue("locks/x/long", time.Hour)
		time.Sleep(time.Minute)
		r.issue("locks/x/short", 100*time.Millisecond)
		near(t, "the short lease went", r.waitGone("locks/x/short", time.Minute), 100*time.Millisecond, 60*time.Millisecond)
		r.must(&command.Renew{Id: "locks/x/long", Increment: int64(time.Second)})
		near(t, "the shortened lease went", r.waitGone("locks/x/long", time.Minute), time.Second, 60*time.Millisecond)
	})
}

// TestAnIdleLeaderProposesNothing: an idle leader must not fill the log.
func TestAnIdleLeaderProposesNothing(t *testing.T) {
	bubble(t, func(r *rig) {
		r.issue("locks/x/1", time.Hour)
		r.lead(2, nil)
		time.Sleep(30 * time.Minute)
		if ticks, _ := proposed[fsm.Command](r); len(ticks) != 0 {
			t.Errorf("%d proposals in half an hour without work, want none", len(ticks))
		}
	})
}

// TestL6_AnAbandonedIntentIsDestroyed: an intent that is neither activated nor abandoned is destroyed by its derived name.
func TestL6_AnAbandonedIntentIsDestroyed(t *testing.T) {
	bubble(t, func(r *rig) {
		r.lead(2, nil)
		r.must(reserve("a/creds/1", time.Hour))
		near(t, "the intent went", r.waitGone("a/creds/1", time.Hour), 2*time.Minute, 60*time.Millisecond)
		if calls := r.destroyed(); len(calls) != 1 || calls[0].ExternalName != "x:a/creds/1" {
			t.Errorf("calls: %+v, want one with the derived name", calls)
		}
	})
}

// TestL5_RetriesGrowThenGoHourly: the pauses begin at 10 s and double each time; the fixed jitter of 0.5 halves them. After the
// sixth failure the lease is irrevocable, and is tried every hour until that succeeds. Other leases are destroyed in the
// meantime, so the circuit breaker stays closed.
func TestL5_RetriesGrowThenGoHourly(t *testing.T) {
	bubble(t, func(r *rig) {
		r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: "x:a/creds/1", Times: 8, Err: errors.New("down\nfor \x1b[1mnow")})
		var at []time.Time
		r.backend.Observe(func(c fake.Call) {
			if c.LeaseID == "a/creds/1" {
				at = append(at, time.Now())
			}
		})
		r.target("a/creds/1", time.Second)
		for i := range 20 {
			r.target(id("a/other", i), time.Duration(i)*10*time.Second+7*time.Second)
		}

		r.lead(2, nil)
		time.Sleep(30 * time.Minute)
		l := r.lease("a/creds/1")
		if l.Status != lease.Irrevocable {
			t.Errorf("status after six failures = %s, want %s", l.Status, lease.Irrevocable)
		}
		if l.Ending.Error != "out of retries: down for  [1mnow" {
			t.Errorf("error after six failures = %q, want that it is out of retries, without control characters", l.Ending.Error)
		}

		r.waitGone("a/creds/1", 24*time.Hour)
		r.waitIdle()
		want := []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second, 40 * time.Second, 80 * time.Second,
			time.Hour, time.Hour, time.Hour}
		if len(at) != len(want)+1 {
			t.Fatalf("%d attempts, want %d", len(at), len(want)+1)
		}
		for i, w := range want {
			near(t, "attempt "+string(rune('2'+i)), at[i+1].Sub(at[i]), w, 60*time.Millisecond)
		}

		calls := slices.DeleteFunc(r.destroyed(), func(c fake.Call) bool { return c.LeaseID != "a/creds/1" })
		for i, c := range calls {
			if c.Attempt != i+1 {
				t.Errorf("call %d says attempt %d", i+1, c.Attempt)
			}
		}

		r.waitIdle() // the outcome is logged after it is recorded
		for _, text := range []string{`msg="revocation failed" lease_id=a/creds/1 mount=a/ namespace="" cause=expired attempt=1`,
			`msg="lease is irrevocable" lease_id=a/creds/1 mount=a/ namespace="" cause=expired attempt=6`,
			`msg="lease revoked" lease_id=a/creds/1 mount=a/ namespace="" cause=expired attempt=9`} {
			if !strings.Contains(r.logs(), text) {
				t.Errorf("the log lacks %q:\n%s", text, r.logs())
			}
		}
	})
}

// TestTheMountSetsTheSchedule: the mount's settings determine the number of attempts, the first pause and the longest pause.
func TestTheMountSetsTheSchedule(t *testing.T) {
	bubble(t, func(r *rig) {
		r.must(&command.TuneMount{Id: "a", Config: fsm.ConfigRecord(lease.MountConfig{RevokeAttempts: 4,
			RevokeBackoff: 2 * time.Second, RevokeBackoffMax: 5 * time.Second})})
		r.backend.Inject(fake.Fault{Action: fake.Destroy})
		var at []time.Time
		r.backend.Observe(func(fake.Call) { at = append(at, time.Now()) })
		r.target("a/creds/1", time.Second)

		r.lead(2, func(c *expiration.Config) { c.Rand = func() float64 { return 1 } })
		time.Sleep(10 * time.Minute)
		r.waitIdle()
		if len(at) != 4 {
			t.Fatalf("%d attempts, want 4", len(at))
		}
		if r.lease("a/creds/1").Status != lease.Irrevocable {
			t.Fatalf("status = %s, want %s", r.lease("a/creds/1").Status, lease.Irrevocable)
		}

		for i, want := range []time.Duration{2 * time.Second, 4 * time.Second, 5 * time.Second} {
			near(t, "a retry", at[i+1].Sub(at[i]), want, 60*time.Millisecond)
		}
	})
}

func TestAPermanentErrorNeedsOneAttempt(t *testing.T) {
	bubble(t, func(r *rig) {
		r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(errors.New("no such role"))})
		r.target("a/creds/1", time.Second)
		r.lead(2, nil)
		time.Sleep(2 * time.Second)

		l := r.lease("a/creds/1")
		if l.Status != lease.Irrevocable {
			t.Errorf("status = %s, want %s", l.Status, lease.Irrevocable)
		}
		if l.Ending.Attempts != 1 {
			t.Errorf("%d attempts, want 1", l.Ending.Attempts)
		}
		if l.Ending.Error != "no such role" {
			t.Errorf("error = %q, want \"no such role\"", l.Ending.Error)
		}
	})
}

// TestAnAskedPauseIsKept: a pause that the target requests is respected up to a maximum.
func TestAnAskedPauseIsKept(t *testing.T) {
	for _, c := range []struct{ asked, want time.Duration }{
		{7 * time.Minute, 7 * time.Minute},
		{time.Second, 5 * time.Second}, // the scheduler's own pause is longer
		{1000 * time.Hour, time.Hour},
	} {
		bubble(t, func(r *rig) {
			r.backend.Inject(fake.Fault{Action: fake.Destroy, Times: 1, Err: backend.RetryAfter(errors.New("busy"), c.asked)})
			r.target("a/creds/1", time.Second)
			r.lead(2, nil)
			near(t, "asked for "+c.asked.String()+": gone", r.waitGone("a/creds/1", 24*time.Hour), time.Second+c.want, 120*time.Millisecond)
		})
	}
}

// TestL7_AHangingMountDelaysOnlyItsOwn: the calls of one mount hang. Leases of another mount end at their time, and the hanging
// mount never has more calls than its slots. Each hanging call ends at its deadline.
func TestL7_AHangingMountDelaysOnlyItsOwn(t *testing.T) {
	bubble(t, func(r *rig) {
		for i := range 200 {
			r.target(id("a/creds", i), time.Second)
			r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: "x:" + id("a/creds", i), Until: make(chan struct{})})
		}
		for i := range 100 {
			r.target(id("b/creds", i), time.Duration(i)*100*time.Millisecond+time.Second)
		}

		r.lead(2, nil)
		begun := time.Now()
		for i := range 100 {
			r.waitGone(id("b/creds", i), time.Minute)
			near(t, "a healthy lease went", time.Since(begun), time.Duration(i)*100*time.Millisecond+time.Second, 60*time.Millisecond)
		}
		if got := r.backend.Peak("a/"); got != lease.DefaultRevokeConcurrency {
			t.Errorf("%d calls at once at the hanging mount, want %d", got, lease.DefaultRevokeConcurrency)
		}

		time.Sleep(40 * time.Second)
		failed := 0
		for i := range 200 {
			if l := r.lease(id("a/creds", i)); l.Ending.Attempts > 0 {
				failed++
				if want := "the target did not respond within 30s"; l.Ending.Error != want {
					t.Fatalf("got %q, want %q", l.Ending.Error, want)
				}
			}
		}
		if failed < lease.DefaultRevokeConcurrency {
			t.Errorf("%d attempts have ended after their deadline, want at least %d", failed, lease.DefaultRevokeConcurrency)
		}
	})
}

// TestWhatIsNotTheTargetsFaultIsAnErrorOfTheAttempt: a panic, a backend type that this build does not have and sealed data that
// cannot be decrypted are errors of the attempt, and their texts name the cause.
func TestWhatIsNotTheTargetsFaultIsAnErrorOfTheAttempt(t *testing.T) {
	bubble(t, func(r *rig) {
		r.must(mount("old", "old/", "retired"), mount("bad", "bad/", "exploding"))
		foreign := reserve("a/creds/foreign", time.Second)
		foreign.Internal = []byte("under another key")
		r.target("old/creds/1", time.Second)
		r.target("bad/creds/1", time.Second)
		r.must(foreign, &command.Activate{Id: "a/creds/foreign"})

		r.lead(2, func(c *expiration.Config) { c.Backends = backend.NewRegistry(r.backend, panicking{}) })
		time.Sleep(1100 * time.Millisecond)
		for id, want := range map[string]string{
			"old/creds/1":     `this build has no backend of type "retired" that destroys leases`,
			"bad/creds/1":     "the backend panicked: a value of type string",
			"a/creds/foreign": "decrypt the lease's stored data: the key version 7 is not known",
		} {
			switch l := r.lease(id); {
			case l.Ending == nil:
				t.Errorf("%s has not begun to end, want one attempt", id)
			case l.Ending.Attempts != 1:
				t.Errorf("%s: %d attempts, want 1", id, l.Ending.Attempts)
			case l.Ending.Error != want:
				t.Errorf("%s: error = %q, want %q", id, l.Ending.Error, want)
			}
		}

		r.issue("locks/x/1", time.Second)
		r.waitGone("locks/x/1", 2*time.Second) // the scheduler still works
	})
}
