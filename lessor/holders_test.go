package lessor_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// limitedAPI gives every role of the fake engine max_holders.
type limitedAPI struct {
	backend.API
	limit *atomic.Int32
}

func (a limitedAPI) Prepare(ctx context.Context, req *backend.Request) (*backend.Plan, error) {
	wait, _ := req.Params["wait"].(time.Duration)
	bare := *req
	bare.Params = nil
	plan, err := a.API.Prepare(ctx, &bare)
	if n := int(a.limit.Load()); err == nil && n > 0 {
		plan.Exclusive = &backend.Exclusive{Limit: n, Wait: wait}
	}
	return plan, err
}

// turns is a mount whose roles have one holder. It lives in a synctest bubble.
type turns struct {
	*lessortest.World
	t      *testing.T
	target *fake.Backend
	mount  *lease.Mount
	limit  atomic.Int32

	reauthorize func() error // what the next calls get as their Reauthorize
}

func inTurns(t *testing.T, test func(*turns)) {
	synctest.Test(t, func(t *testing.T) {
		w := &turns{t: t, target: fake.New()}
		w.limit.Store(1)
		engine := w.target.Spec()
		engine.Type, engine.API = "limited", limitedAPI{engine.API, &w.limit}
		w.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
		w.mount = w.Enable("db", "limited", lease.MountConfig{})
		test(w)
	})
}

// turn is a call that may still wait.
type turn struct {
	got    *lessor.Issued
	err    error
	done   atomic.Bool
	cancel func()
}

func (w *turns) ask(wait time.Duration, key string) *turn {
	ctx, cancel := context.WithCancel(w.t.Context())
	call := &turn{cancel: cancel}
	r := w.Request(w.mount, backend.Read, "creds/migrate")
	r.Params, r.IdempotencyKey = map[string]any{"wait": wait}, key
	r.Reauthorize = w.reauthorize
	go func() {
		call.got, call.err = w.Lessor.Issue(ctx, r)
		call.done.Store(true)
	}()
	synctest.Wait()
	return call
}

func (w *turns) propose(cmd fsm.Command) {
	w.t.Helper()
	if _, err := w.Proposer.Propose(w.t.Context(), cmd); err != nil {
		w.t.Fatal(err)
	}
	synctest.Wait()
}

// end revokes the lease of a call, and lets the leader try to destroy its credential.
func (w *turns) end(call *turn) {
	w.t.Helper()
	w.propose(&command.Revoke{Ids: []string{call.got.Lease.ID}, Cause: "revoked"})
	w.Settle()
	synctest.Wait()
}

// holds checks that a call has the only credential at the target, and that the others still wait.
func (w *turns) holds(call *turn, waiting ...*turn) {
	w.t.Helper()
	if !call.done.Load() {
		w.t.Fatal("the call still waits, want a credential")
	}
	if call.err != nil {
		w.t.Fatalf("the call failed with %v, want a credential", call.err)
	}

	if living := w.target.Living(); len(living) != 1 || living[0] != call.got.Lease.ExternalName() {
		w.t.Errorf("the target has %q, want only %s", living, call.got.Lease.ExternalName())
	}
	for i, other := range waiting {
		if other.done.Load() {
			w.t.Errorf("waiter %d was answered, with the error %v", i, other.err)
		}
	}
}

func (w *turns) refused(why string) {
	w.t.Helper()
	var e *lease.Error
	switch err := w.ask(0, "").err; {
	case !errors.As(err, &e):
		w.t.Errorf("got %#v, want a refusal with %q", err, why)
	case e.ErrorCode != lease.CodeLockHeld:
		w.t.Errorf("error code of %v = %v, want %v", err, e.ErrorCode, lease.CodeLockHeld)
	case !strings.Contains(e.Details[0], why):
		w.t.Errorf("details of the refusal = %q, want %q in the first", e.Details, why)
	}
}

func TestTheNextHolderWaitsUntilTheCredentialIsDestroyed(t *testing.T) {
	inTurns(t, func(w *turns) {
		first, second, third := w.ask(0, ""), w.ask(time.Minute, ""), w.ask(time.Minute, "")
		w.holds(first, second, third)
		w.refused("max_holders=1, and leases in use: 1")
		w.Issue(w.mount, "creds/other", w.Root(), nil)
		w.target.Remove(w.target.Calls(fake.Create)[1].ExternalName)

		heal := w.target.Inject(fake.Fault{Action: fake.Destroy})
		w.end(first)
		w.holds(first, second, third)
		w.refused("not destroyed yet: 1")

		heal()
		w.Clock.Advance(11 * time.Second)
		w.Settle()
		synctest.Wait()
		w.holds(second, third)
		w.end(second)
		w.holds(third)
	})
}

func TestAFailedCreationKeepsItsSlotUntilItIsRolledBack(t *testing.T) {
	inTurns(t, func(w *turns) {
		w.target.Inject(fake.Fault{Action: fake.Create, Stage: fake.After, Times: 1})
		if w.ask(0, "").err == nil {
			w.t.Fatal("got a credential, want the target's error")
		}
		next := w.ask(time.Minute, "")
		if next.done.Load() {
			w.t.Fatalf("the next call was answered with %v while the target has %q", next.err, w.target.Living())
		}
		w.Settle()
		synctest.Wait()
		w.holds(next)
	})
}

func TestAWaiterThatHasLeftGetsNoCredential(t *testing.T) {
	inTurns(t, func(w *turns) {
		first, gone, last := w.ask(0, ""), w.ask(time.Minute, "key"), w.ask(time.Minute, "")
		gone.cancel()
		synctest.Wait()
		w.end(first)
		w.holds(last)
	})
}

func TestNoCredentialIsCreatedForAWaiterThatHasLostItsRights(t *testing.T) {
	inTurns(t, func(w *turns) {
		first := w.ask(0, "")
		w.reauthorize = func() error { return lease.ErrDenied }
		denied := w.ask(time.Minute, "key")
		w.reauthorize = nil
		last := w.ask(time.Minute, "")
		w.end(first)
		lessortest.WantError(w.t, denied.err, lease.Denied, "permission denied")
		w.holds(last)
		if calls := w.target.Calls(fake.Create); len(calls) != 2 {
			w.t.Errorf("%d credentials were created, want 2", len(calls))
		}
	})
}

func TestARepeatKeepsItsTurnAndItsCredential(t *testing.T) {
	inTurns(t, func(w *turns) {
		first := w.ask(0, "")
		w.ask(time.Minute, "key")
		last := w.ask(time.Minute, "other key")
		w.Proposer.Elect()
		repeat := w.ask(30*time.Second, "key")
		w.end(first)
		w.holds(repeat, last)
		again := w.ask(0, "key")
		w.holds(again, last)
		if again.got.Lease.ID != repeat.got.Lease.ID {
			w.t.Errorf("the key has the leases %s and %s", repeat.got.Lease.ID, again.got.Lease.ID)
		}
	})
}

func TestAWaiterObeysALimitThatWasLowered(t *testing.T) {
	inTurns(t, func(w *turns) {
		w.limit.Store(2)
		first, second, third := w.ask(0, ""), w.ask(0, ""), w.ask(time.Minute, "")
		w.limit.Store(1)
		w.end(first)
		lessortest.WantError(w.t, third.err, lease.Unavailable, "the role was changed")
		w.holds(second)
		w.refused("leases in use: 1")
	})
}

func TestAfterARestoreHoldersWaitForACleanComparison(t *testing.T) {
	inTurns(t, func(w *turns) {
		forgotten := w.ask(0, "")
		w.end(forgotten)
		w.target.Add(forgotten.got.Lease.ExternalName(), w.Clock.Wall()) // as if it had been issued after the snapshot
		var before uint64
		w.State.Read(func(v *fsm.View) { before = v.Seq() })
		w.RestoreElsewhere(t, false)
		w.refused("once the hold is released")
		w.propose(&command.ReleaseHold{})
		w.propose(&command.TargetClean{MountId: w.mount.ID, Begun: before})

		compare := func(fix bool) {
			w.t.Helper()
			if _, err := w.Reconciler.Reconcile(w.t.Context(), "", "db/", fix); err != nil {
				w.t.Fatal(err)
			}
			synctest.Wait()
		}
		compare(true) // the orphan is too young to be destroyed
		w.Clock.Advance(time.Hour)
		compare(false)
		w.refused("lease reconcile -fix db/")
		next := w.ask(time.Minute, "")
		compare(true)
		w.holds(next)
	})
}

func TestBreakingTheLockOfARoleEndsTheWaitForAComparison(t *testing.T) {
	inTurns(t, func(w *turns) {
		w.RestoreElsewhere(t, false)
		for want, release := range []fsm.Command{&command.Tick{}, &command.ReleaseHold{}} {
			w.propose(release)
			if n, err := w.Lessor.BreakLock(w.t.Context(), "", "db/creds/migrate", 0); n != want || err != nil {
				w.t.Errorf("after %T: got %d and %v, want %d", release, n, err, want)
			}
		}
		w.holds(w.ask(0, ""))
	})
}
