package lessor_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// withUnrecordedCreator returns an upgraded cluster with a lease from feature level 2, whose Idempotency-Key records neither a creator nor
// whether the lease became active. A leader of that level ended an issuance with the command Activate.
func withUnrecordedCreator(t *testing.T, status lease.Status) (w *lessortest.World, m *lease.Mount, id string) {
	w = lessortest.NewWith(t, lessortest.Options{FeatureLevel: 2})
	m = w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})

	// The credential is created, but only its intent gets into the log.
	w.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
		if reserve, ok := cmd.(*command.Reserve); ok {
			id = reserve.Grant.Id
			return lessortest.Commit
		}
		return lessortest.Refuse
	})
	if _, err := w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil)); err == nil {
		t.Fatal("the lease was activated")
	}
	w.Proposer.Elect()

	var cmds []fsm.Command
	if status == lease.Active {
		cmds = append(cmds, &command.Activate{Id: id})
	}
	for _, cmd := range append(cmds, &command.SetFeatureLevel{Level: feature.Current}) {
		if _, err := w.Proposer.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}

	if got := w.Lease(id).Status; got != status {
		t.Fatalf("the lease is %s, want %s", got, status)
	}
	return w, m, id
}

func TestALeaseWithoutARecordedCreatorIsRepeatedRenewedAndEnded(t *testing.T) {
	for _, status := range []lease.Status{lease.Pending, lease.Active} {
		t.Run(status.String(), func(t *testing.T) {
			w, m, id := withUnrecordedCreator(t, status)

			got, err := w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
			if err != nil {
				t.Fatalf("the repeat: %v", err)
			}
			if got.Lease.ID != id {
				t.Errorf("the repeat has got the lease %s, want %s", got.Lease.ID, id)
			}

			w.Clock.Advance(lessor.DefaultIntentDeadline)
			w.Settle()
			if _, _, err := w.Lessor.Renew(t.Context(), replica.Progress{}, "", id, 0); err != nil {
				t.Errorf("the renewal: %v", err)
			}
			if living := w.Fake.Living(); len(living) != 1 {
				t.Errorf("living: %v, want one", living)
			}

			w.Clock.Advance(2 * time.Hour)
			w.Settle()
			if living := w.Fake.Living(); len(living) != 0 {
				t.Errorf("living after the lease's end: %v, want none", living)
			}
		})
	}
}

func TestAnIntentWithoutARecordedCreatorIsRolledBack(t *testing.T) {
	w, _, id := withUnrecordedCreator(t, lease.Pending)

	w.Clock.Advance(lessor.DefaultIntentDeadline)
	w.Settle()

	if le := w.Lease(id); le != nil {
		t.Errorf("got the lease %+v, want none", le)
	}
	if living := w.Fake.Living(); len(living) != 0 {
		t.Errorf("living: %v, want none", living)
	}
}
