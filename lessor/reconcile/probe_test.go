package reconcile_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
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
	_, err := job.Run(t.Context(), m, nil)
	w.Clock.Advance(time.Minute)
	if down, _ := w.Calls.Down(m); err != nil || down != nil || job.Every(m) != 0 {
		t.Errorf("after the probe: %v, down %+v, next in %v", err, down, job.Every(m))
	}
}
