package expiration_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// scripted is a backend whose Destroy returns what a function gives for the number of the attempt.
type scripted struct {
	*fake.Backend
	response func(attempt int) error
}

func (s scripted) Destroy(_ context.Context, d *backend.Destruction) error {
	return s.response(d.Attempt)
}

var errLocked = backend.Waiting(errors.New("a table is locked"))

// waitingRig runs a leader with one lease that ends at once.
func waitingRig(t *testing.T, response func(attempt int) error, test func(r *rig, id string)) {
	bubble(t, func(r *rig) {
		r.target("a/creds/1", time.Second)
		defer r.lead(2, func(cfg *expiration.Config) {
			cfg.Backends = backend.NewRegistry(r.backend.With(scripted{r.backend, response}))
		})()
		test(r, "a/creds/1")
	})
}

// However long a lease waits, it keeps all its quick attempts for real failures, and its target does not count as down.
func TestWaitingMakesNoLeaseIrrevocable(t *testing.T) {
	var failures atomic.Int32
	var unlocked atomic.Bool
	response := func(int) error {
		if !unlocked.Load() {
			return errLocked
		}
		failures.Add(1)
		return errors.New("down")
	}

	waitingRig(t, response, func(r *rig, id string) {
		time.Sleep(3 * time.Hour)
		switch l := r.lease(id); {
		case l.Status != lease.Revoking:
			r.t.Errorf("status = %s with %+v, want %s", l.Status, l.Ending, lease.Revoking)
		case l.Ending.Attempts < 30:
			r.t.Errorf("%d attempts in three hours, want at least 30", l.Ending.Attempts)
		case l.Ending.Error != "a table is locked":
			r.t.Errorf("error = %q, want it to say why the lease waits", l.Ending.Error)
		}
		if _, reports := proposed[*command.SetMountHealth](r); len(reports) != 0 {
			r.t.Errorf("the target was reported: %v", reports)
		}

		unlocked.Store(true)
		for r.lease(id).Status != lease.Irrevocable {
			time.Sleep(100 * time.Millisecond)
		}
		if got := failures.Load(); got != lease.DefaultRevokeAttempts {
			r.t.Errorf("irrevocable after %d failures, want %d", got, lease.DefaultRevokeAttempts)
		}
	})
}

func TestAnIrrevocableLeaseThatOnlyWaitsIsTriedSoon(t *testing.T) {
	responses := []error{backend.Permanent(errors.New("no owner")), errLocked, nil}
	waitingRig(t, func(attempt int) error { return responses[attempt-1] }, func(r *rig, id string) {
		r.waitGone(id, lease.IrrevocableRetry+10*time.Minute)
	})
}

func TestACredentialThatStillWorksIsTriedOftenHoweverLongItWaits(t *testing.T) {
	blocked := backend.WaitingUrgently(errors.New("a backup runs"))
	waitingRig(t, func(int) error { return blocked }, func(r *rig, id string) {
		time.Sleep(time.Hour)
		if l := r.lease(id); l.Status != lease.Revoking {
			r.t.Errorf("status = %s with %+v, want %s", l.Status, l.Ending, lease.Revoking)
		} else if l.Ending.Attempts < 175 {
			r.t.Errorf("%d attempts in an hour, want one at least every 20 s", l.Ending.Attempts)
		}
	})
}
