package lessor_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// TestS20_ALateAttemptTakesNothingAway covers a node that hung and later continues a call that its client has already
// repeated elsewhere. The password returned by the repeat must keep working.
func TestS20_ALateAttemptTakesNothingAway(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	attempt := func(n uint32) (*lessor.Issued, error) {
		r := keyed(w, m, "creds/ci", nil)
		r.KeyTTL, r.KeyAttempt = 10*time.Minute, n
		return w.Lessor.Issue(t.Context(), r)
	}

	if _, err := attempt(2); err != nil {
		t.Fatal(err)
	}

	_, err := attempt(1)
	lessortest.WantError(t, err, lease.Unavailable, "a later call")
	if made := len(w.Fake.Calls(fake.Create)); made != 1 {
		t.Errorf("got %d calls to create, want 1", made)
	}

	if _, err := attempt(3); err != nil {
		t.Errorf("the client's next attempt: %v", err)
	}
	if living := w.Fake.Living(); len(living) != 1 {
		t.Errorf("living: %v, want one", living)
	}
}

// TestAKeyIsKeptForItsTime checks that an idempotency key is kept for as long as its client asks, but never for less than
// the deadline of an intent.
func TestAKeyIsKeptForItsTime(t *testing.T) {
	for asked, kept := range map[time.Duration]time.Duration{
		10 * time.Minute: 10 * time.Minute, time.Second: lessor.DefaultIntentDeadline, 0: 24 * time.Hour, 90 * time.Hour: 24 * time.Hour,
	} {
		w := lessortest.New(t)
		m := w.Enable("locks", "lease", lease.MountConfig{DefaultTTL: 48 * time.Hour, MaxTTL: 48 * time.Hour})
		r := keyed(w, m, "x", nil)
		r.KeyTTL = asked
		known := func() string {
			t.Helper()
			issued, err := w.Lessor.Issue(t.Context(), r)
			if err != nil {
				t.Fatal(err)
			}
			return issued.Lease.ID
		}

		first := known()
		w.Clock.Advance(kept - time.Second)
		if again := known(); again != first {
			t.Errorf("kept for %v: the key was forgotten before %v", asked, kept)
		}

		w.Clock.Advance(time.Second)
		if again := known(); again == first {
			t.Errorf("kept for %v: the key is still known after %v", asked, kept)
		}
	}
}
