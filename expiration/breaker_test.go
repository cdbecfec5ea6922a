package expiration_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestLeasesThatCannotBeDestroyedDoNotStopTheOthers: leases that fail for reasons of their own do not mean that the target is
// down. Many of them do open the breaker, but they do not delay a lease that was never tried, and do not open the breaker again
// once they are irrevocable.
func TestLeasesThatCannotBeDestroyedDoNotStopTheOthers(t *testing.T) {
	bubble(t, func(r *rig) {
		const bad = 60
		r.must(&command.TuneMount{Id: "a", Config: fsm.ConfigRecord(lease.MountConfig{RevokeBackoffMax: time.Minute})})
		for i := range bad {
			r.target(id("a/bad", i), time.Second)
			r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: "x:" + id("a/bad", i), Err: errors.New("role owns objects")})
		}
		r.lead(2, func(c *expiration.Config) { c.Rand = func() float64 { return 0.999 } })
		r.open()

		time.Sleep(12 * time.Minute) // quiet: only the failing ones are left for probes, and some of them were never tried
		r.target("a/good/0", time.Second)
		near(t, "a good lease among bad ones that were never tried went", r.waitGone("a/good/0", time.Hour), time.Second, time.Minute)

		time.Sleep(80 * time.Minute)
		if r.mount("a").Down == nil {
			t.Fatal("the target is thought to work")
		}
		r.target("a/good/1", time.Second)
		near(t, "a good lease among bad ones that were all tried went", r.waitGone("a/good/1", time.Hour), time.Second,
			100*time.Millisecond)

		// From here on a good lease is issued every 20 s. The bad ones are tried, fail and become irrevocable.
		worst := time.Duration(0)
		for i := range 180 {
			good := id("a/good/more", i)
			r.target(good, 20*time.Second)
			worst = max(worst, r.waitGone(good, time.Hour)-20*time.Second)
		}
		t.Logf("a good lease waited for %s at most", worst)
		if worst > 30*time.Second {
			t.Errorf("a good lease waited for %s", worst)
		}

		if c := r.counts("a"); c.Of(lease.Irrevocable) != bad {
			t.Errorf("%d irrevocable, want all %d bad ones", c.Of(lease.Irrevocable), bad)
		}
		if r.mount("a").Down != nil {
			t.Errorf("the mount is down with %v, want a target that answers", r.mount("a").Down)
		}

		for i := range 60 {
			good := id("a/good/late", i)
			r.target(good, 20*time.Second)
			near(t, "later a good lease went", r.waitGone(good, time.Hour), 20*time.Second, 60*time.Millisecond)
		}
	})
}

// TestOnlyTheTargetsFailuresCount: errors that say nothing about the target do not open the breaker. These are permanent errors,
// and errors before the target is called.
func TestOnlyTheTargetsFailuresCount(t *testing.T) {
	bubble(t, func(r *rig) {
		r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(errors.New("wrong role"))})
		r.issueMany(50, time.Second, time.Minute)
		for i := range 50 {
			sealed := reserve(id("b/creds", i), time.Second)
			sealed.Internal = []byte("under another key")
			r.must(sealed, &command.Activate{Id: id("b/creds", i)})
		}
		r.lead(2, nil)

		time.Sleep(5 * time.Minute)
		if reports, _ := proposed[*command.SetMountHealth](r); len(reports) != 0 {
			t.Errorf("%d reports, want none", len(reports))
		}
		if a := r.counts("a").Of(lease.Irrevocable); a != 50 {
			t.Errorf("%d irrevocable in mount a, want 50", a)
		}
		if b := r.counts("b").Of(lease.Irrevocable); b != 50 {
			t.Errorf("%d irrevocable in mount b, want 50", b)
		}
	})
}

// TestWhatWasGivenUpDoesNotOpenTheBreaker: irrevocable leases that fail again after an hour are no new evidence against the
// target.
func TestWhatWasGivenUpDoesNotOpenTheBreaker(t *testing.T) {
	bubble(t, func(r *rig) {
		wrong := r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(errors.New("wrong role"))})
		r.issueMany(50, time.Second, 0)
		r.lead(2, nil)
		time.Sleep(time.Minute)
		wrong()
		r.down()
		time.Sleep(5 * time.Hour)
		if got := len(r.destroyed()); got != 50*6 {
			t.Errorf("%d calls, want one for each lease and hour", got)
		}
		if reports, _ := proposed[*command.SetMountHealth](r); len(reports) != 0 {
			t.Errorf("%d reports, want none", len(reports))
		}
	})
}

// TestASuccessStartsTheCountAnew: a target that fails four times, succeeds once, and so on, stays in use.
func TestASuccessStartsTheCountAnew(t *testing.T) {
	bubble(t, func(r *rig) {
		var mu sync.Mutex
		calls := 0
		flaky := flakyTarget{r.backend, func() error {
			mu.Lock()
			defer mu.Unlock()
			if calls++; calls%5 != 0 {
				return fmt.Errorf("call %d of five", calls%5)
			}
			return nil
		}}
		r.must(&command.TuneMount{Id: "a", Config: fsm.ConfigRecord(lease.MountConfig{RevokeConcurrency: 1})})
		r.issueMany(40, time.Second, 10*time.Minute)
		r.lead(2, func(c *expiration.Config) { c.Backends = backend.NewRegistry(r.backend.With(flaky)) })
		time.Sleep(30 * time.Minute)
		if reports, _ := proposed[*command.SetMountHealth](r); len(reports) != 0 {
			t.Errorf("%d reports, want none", len(reports))
		}
	})
}

type flakyTarget struct {
	*fake.Backend
	fault func() error
}

func (f flakyTarget) Destroy(ctx context.Context, d *backend.Destruction) error {
	if err := f.fault(); err != nil {
		return err
	}
	return f.Backend.Destroy(ctx, d)
}

func TestATargetThatRespondsWithARefusalIsNoLongerDown(t *testing.T) {
	refusal := backend.Permanent(errors.New("it owns a table"))
	for response, wantDown := range map[error]bool{refusal: false, backend.Unusable(refusal): true} {
		bubble(t, func(r *rig) {
			repair := r.down()
			r.issueMany(100, time.Second, 0)
			r.lead(2, nil)
			time.Sleep(20 * time.Minute)
			repair()
			r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: response})
			time.Sleep(6 * time.Minute)
			if down := r.mount("a").Down; (down != nil) != wantDown {
				t.Errorf("after a %T: got %+v, want it down: %v", response, down, wantDown)
			}
		})
	}
}

// One server of a mount may go on refusing a lease while another is down.
func TestARepeatedRefusalClosesTheBreakerOnlyIfNoConnectionIsDown(t *testing.T) {
	bubble(t, func(r *rig) {
		const refused, waiting = "a/creds/refused", "a/creds/waiting"
		r.backend.Inject(fake.Fault{Action: fake.Destroy, Name: "x:" + refused, Err: backend.Permanent(errors.New("it owns a table"))})
		r.down()
		r.target(refused, time.Second)
		r.target(waiting, time.Minute)

		calls := backend.NewCallLog(now, func(_, _ string) bool { return true })
		for range 5 {
			noteCheck(calls, "other", context.DeadlineExceeded)
		}
		r.lead(2, func(cfg *expiration.Config) { cfg.Backends = cfg.Backends.WithCalls(calls) })

		time.Sleep(70 * time.Minute) // the refused lease is tried every hour
		if reports, _ := proposed[*command.SetMountHealth](r); len(reports) != 1 {
			t.Errorf("%d reports, want only that of the outage", len(reports))
		}

		r.must(&command.OpenJob{Cause: string(lease.CauseForce), Force: true,
			Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: waiting}})
		noteCheck(calls, "other", nil)
		time.Sleep(6 * time.Minute)
		if down := r.mount("a").Down; down != nil {
			t.Errorf("only the refused lease is left, and the mount is down with %q", down.Error)
		}
	})
}

// noteCheck records the result of a check of a connection of the mount "a".
func noteCheck(calls *backend.CallLog, connection string, err error) {
	_ = calls.Observe(context.Background(), "a", backend.CallCheck, func(ctx context.Context) error {
		backend.NoteContactAt(ctx, connection)
		return err
	})
}
