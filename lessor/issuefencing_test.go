package lessor_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// TestS20_AFailedCallFreesItsKey checks that a repeated request with the same key is told to try later until the credential
// of the failed one is destroyed, and then gets a new lease.
func TestS20_AFailedCallFreesItsKey(t *testing.T) {
	for stage, fault := range map[string]fake.Fault{"before": {}, "half-way": {Stage: fake.Half}, "after": {Stage: fake.After}} {
		t.Run(stage, func(t *testing.T) {
			w := lessortest.New(t)
			m := w.Enable("db", "fake", lease.MountConfig{})
			fault.Action, fault.Times = fake.Create, 1
			w.Fake.Inject(fault)

			_, err := w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
			lessortest.WantError(t, err, lease.Upstream, "target is down")

			_, err = w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
			lessortest.WantError(t, err, lease.Unavailable, "is being rolled back")

			w.Settle()
			first, err := w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
			if err != nil {
				t.Fatalf("the repeat: %v", err)
			}
			if again, err := w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil)); err != nil || again.Lease.ID != first.Lease.ID {
				t.Errorf("the repeat of that: got %+v, %v; want %s", again, err, first.Lease.ID)
			}
			checkNoOrphans(t, w)
		})
	}
}

// TestS20_ACallerThatLeftFindsItsIntentOpen checks that nothing is destroyed just because a client with a key disconnected.
// If it does not come back, the intent ends at its deadline.
func TestS20_ACallerThatLeftFindsItsIntentOpen(t *testing.T) {
	for _, returns := range []bool{true, false} {
		t.Run(fmt.Sprintf("returns %v", returns), func(t *testing.T) {
			w := lessortest.New(t)
			m := w.Enable("db", "fake", lease.MountConfig{})
			ctx, cancel := context.WithCancel(t.Context())
			w.Fake.Inject(fake.Fault{Action: fake.Create, Times: 1, Stage: fake.After, Until: make(chan struct{})})
			w.Fake.Observe(func(fake.Call) { cancel() })

			_, err := w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
			lessortest.WantError(t, err, lease.Unavailable, "repeat it with the same Idempotency-Key")
			w.Fake.Observe(nil)
			w.Settle()
			if calls := w.Fake.Calls(fake.Destroy); len(calls) != 0 {
				t.Errorf("got %d calls to destroy, want none", len(calls))
			}

			if returns {
				got, err := w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
				if err != nil || got.Lease.ID != w.Fake.Calls(fake.Create)[0].LeaseID {
					t.Fatalf("the repeat: got %+v, %v; want the lease of the first call", got, err)
				}
			}

			w.Clock.Advance(lessor.DefaultIntentDeadline)
			w.Settle()
			checkNoOrphans(t, w)
			switch living := len(w.Fake.Living()); {
			case living != 1 && returns:
				t.Errorf("%d live at the target, want 1 for the caller that returned", living)
			case living != 0 && !returns:
				t.Errorf("%d live at the target, want none as the caller stayed away", living)
			}

			if _, err := w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil)); err != nil {
				t.Errorf("a day is not over: %v", err)
			}
		})
	}
}

// node is a Lessor whose proposals fail once it is cut off.
type node struct {
	*lessor.Lessor
	away atomic.Bool
	w    *lessortest.World
}

func newNode(w *lessortest.World) *node {
	n := &node{w: w}
	n.Lessor = core.New(core.Config{State: w.State, Proposer: n, Now: w.Clock.Now, Wall: w.Clock.Wall, Backends: w.Backends,
		SealKey: w.SealKey}).Lessor
	return n
}

func (n *node) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if n.away.Load() {
		return fsm.Result{}, lease.ErrNotLeader
	}
	return n.w.Proposer.Propose(ctx, cmd)
}

// hanging starts an issue with a key at a node and returns when the target has been called. finish lets the target
// continue, or disconnects the caller, and returns the error of the request.
func hanging(t *testing.T, w *lessortest.World, m *lease.Mount, at *node) (finish func(leave bool) error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	before := len(w.Fake.Calls(fake.Create))
	until := make(chan struct{})
	w.Fake.Inject(fake.Fault{Action: fake.Create, Times: 1, Until: until})

	done := make(chan error, 1)
	go func() {
		_, err := at.Issue(ctx, keyed(w, m, "creds/ci", nil))
		done <- err
	}()
	if err := w.Fake.Wait(lessortest.Patient(t), func([]fake.Call) bool { return len(w.Fake.Calls(fake.Create)) > before }); err != nil {
		t.Fatal(err)
	}

	return func(leave bool) error {
		if leave {
			cancel()
		} else {
			close(until)
		}
		return <-done
	}
}

// TestS1_ALateFirstCallDoesNotEndWhatItsRepeatWasGiven covers a first request that waits for the target while another
// leader serves the repeated one. Then the first node becomes leader again and completes its request.
func TestS1_ALateFirstCallDoesNotEndWhatItsRepeatWasGiven(t *testing.T) {
	for _, leave := range []bool{true, false} {
		for _, fences := range []bool{true, false} {
			t.Run(fmt.Sprintf("leaves %v/fences %v", leave, fences), func(t *testing.T) {
				w := lessortest.New(t)
				m := w.Enable("db", "fake", lease.MountConfig{})
				if !fences {
					w.Fake.IgnoreFences()
				}

				a, b := newNode(w), newNode(w)
				finish := hanging(t, w, m, a)

				w.Proposer.Elect()
				got, err := b.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
				if err != nil {
					t.Fatalf("the repeat: %v", err)
				}

				w.Proposer.Elect()
				if err := finish(leave); err == nil {
					t.Error("both calls were given a secret of one credential")
				} else {
					lessortest.WantError(t, err, lease.Unavailable, "has taken over")
				}

				w.Clock.Advance(lessor.DefaultIntentDeadline)
				w.Settle()
				if le := w.Lease(got.Lease.ID); le == nil || le.Status != lease.Active {
					t.Errorf("the acknowledged lease is %+v, want it active", le)
				}
				if len(w.Fake.Living()) != 1 {
					t.Errorf("living at the target: %v, want one", w.Fake.Living())
				}
			})
		}
	}
}

// TestS12_ARepeatOfADeposedLeaderLeavesNothing covers a deposed leader that recreates the secret of an active lease after
// the next leader has destroyed the lease, and cannot report it to anyone.
func TestS12_ARepeatOfADeposedLeaderLeavesNothing(t *testing.T) {
	w := lessortest.New(t)
	w.Fake.IgnoreFences()
	m := w.Enable("db", "fake", lease.MountConfig{})
	a, b := newNode(w), newNode(w)
	first, err := a.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
	if err != nil {
		t.Fatal(err)
	}

	finish := hanging(t, w, m, a)
	a.away.Store(true)
	w.Proposer.Elect()

	if _, err := b.RevokeLease(t.Context(), replica.Progress{}, "", "", first.Lease.ID, false); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	if living := w.Fake.Living(); len(living) != 0 {
		t.Errorf("%v lives on until the repeat must be over", living)
	}

	if err := finish(false); err == nil {
		t.Error("got the secret of a lease that was revoked")
	}

	w.Clock.Advance(time.Minute)
	w.Settle()
	if living := w.Fake.Living(); len(living) != 0 {
		t.Errorf("%v lives on", living)
	}
	if w.Lease(first.Lease.ID) != nil {
		t.Errorf("the lease is %+v, want it gone", w.Lease(first.Lease.ID))
	}
}

// TestS14_ARenewalOutranksAnEarlierRepeat covers a repeat by a deposed leader that reaches the target after a renewal. It
// must neither replace the secret in use nor reset the expiry at the target.
func TestS14_ARenewalOutranksAnEarlierRepeat(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	a, b := newNode(w), newNode(w)
	first, err := a.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
	if err != nil {
		t.Fatal(err)
	}

	w.Clock.Advance(time.Minute)
	finish := hanging(t, w, m, a)
	a.away.Store(true)
	w.Proposer.Elect()
	if _, _, err := b.Renew(t.Context(), replica.Progress{}, "", first.Lease.ID, 2*time.Hour); err != nil {
		t.Fatal(err)
	}

	if err := finish(false); err == nil {
		t.Error("got a new secret for a lease that was renewed")
	}
	checkLimit(t, w, first.Lease.ID)
}
