package reconcile_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestProbeFindsThatAnIdleMountHasRecovered(t *testing.T) {
	w := lessortest.New(t)
	m, job := w.Enable("idle/", "fake", lease.MountConfig{}), w.Reconciler.ProbeJob()
	for range 5 {
		_ = w.Calls.Observe(t.Context(), m.ID, backend.CallIssue, func(ctx context.Context) error {
			backend.NoteContact(ctx)
			return errors.New("unreachable")
		})
	}
	if job.Every(m) != 0 {
		t.Error("a mount that is in use is probed")
	}

	w.Clock.Advance(time.Minute)
	if job.Every(m) == 0 {
		t.Fatal("an idle mount that is down is not probed")
	}

	_, err := job.Run(t.Context(), m, t.Context().Err)
	w.Clock.Advance(time.Minute)
	if err != nil {
		t.Errorf("probe: %v", err)
	}
	if down, _ := w.Calls.Down(m); down != nil {
		t.Errorf("after the probe the mount is down: %+v", down)
	}
	if job.Every(m) != 0 {
		t.Errorf("after the probe the next one is due in %v, want none", job.Every(m))
	}
}

func TestTheLeaderProbesAFrozenMountWhoseBreakerIsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("idle/", "fake", lease.MountConfig{})
		for range 5 {
			_ = w.Calls.Observe(t.Context(), m.ID, backend.CallRevoke, func(ctx context.Context) error {
				backend.NoteContact(ctx)
				return errors.New("unreachable")
			})
		}
		_, err := w.Proposer.Propose(t.Context(), &command.SetMountHealth{Id: m.ID, Error: "unreachable", Epoch: 1})
		if err = errors.Join(err, w.Mounts.Freeze(t.Context(), "", "idle/", "maintenance", 0)); err != nil {
			t.Fatal(err)
		}

		go func() { _ = w.Periodic.Run(t.Context()) }()
		for range 3 {
			w.Clock.Advance(time.Minute)
			time.Sleep(time.Minute)
		}

		last, _ := w.Calls.Last(m.ID)
		if last.Kind != backend.CallCheck {
			t.Errorf("the last call is %+v, want a check", last)
		}
		if last.Result != backend.CallOK {
			t.Errorf("the last call is %+v, want one that has succeeded", last)
		}
	})
}

func TestConnectionsThatStillFailDoNotHideOneThatHasRecovered(t *testing.T) {
	unreachable := errors.New("unreachable")
	engine := fake.New().Spec()
	engine.Type = "several"
	engine.Probe = func(ctx context.Context, _ string, _ backend.Store, connection string) error {
		backend.NoteContactAt(ctx, connection)
		return map[string]error{"broken": unreachable}[connection]
	}

	w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
	m, job := w.Enable("idle/", "several", lease.MountConfig{}), w.Reconciler.ProbeJob()

	for _, connection := range []string{"broken", "recovered", "in-use"} {
		w.Clock.Advance(time.Minute)
		if err := w.Barrier.Store(m.ID).Put(t.Context(), connection, []byte("{}")); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			_ = w.Calls.Observe(t.Context(), m.ID, backend.CallIssue, func(ctx context.Context) error {
				backend.NoteContactAt(ctx, connection)
				return unreachable
			})
		}
	}

	if job.Every(m) == 0 {
		t.Fatal("the idle connections are not probed")
	}

	_, err := job.Run(t.Context(), m, t.Context().Err)
	if err != nil {
		t.Errorf("probe: %v", err)
	}
	if _, down := w.Calls.Down(m); !slices.Equal(down, []string{"broken", "in-use"}) {
		t.Errorf("%v are down, want broken and in-use", down)
	}
}
