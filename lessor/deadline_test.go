package lessor_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// TestS12_NothingIsMadeAfterTheIntentIsDue checks that a call to a hanging target is cancelled after half of the intent's
// deadline, however short that is. A credential that is created after the deadline might be created after its own
// destruction.
func TestS12_NothingIsMadeAfterTheIntentIsDue(t *testing.T) {
	for _, tt := range []struct{ deadline, want time.Duration }{
		{5 * time.Second, 2500 * time.Millisecond}, {time.Minute, 30 * time.Second}, {10 * time.Minute, 30 * time.Second},
		{0, 30 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := lessortest.New(t)
			m := w.Enable("db", "fake", lease.MountConfig{})
			l := core.New(core.Config{
				State: w.State, Proposer: w.Proposer, Now: w.Clock.Now, Wall: w.Clock.Wall, Backends: w.Backends,
				SealKey: w.SealKey, IntentDeadline: tt.deadline,
			})
			w.Fake.Hang(fake.Create)

			begun := time.Now()
			got, err := l.Lessor.Issue(t.Context(), w.Request(m, backend.Read, "creds/ci"))
			took := time.Since(begun)

			if err == nil {
				t.Errorf("deadline %s: got %v, want an error", tt.deadline, got)
			}
			if took != tt.want {
				t.Errorf("deadline %s: the call took %s, want %s", tt.deadline, took, tt.want)
			}
		})
	}
}
