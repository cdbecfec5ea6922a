package lessor_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// No scheduler runs here, so the lookup knows only what a follower does: the log.
func TestALookupShowsThatALeaseWaitsForAThrottledTarget(t *testing.T) {
	w := lessortest.New(t)
	a := w.Enable("a", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	b := w.Enable("b", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	issue := func(m *lease.Mount) string { return w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID }
	refused, behind, running, forced, active := issue(a), issue(a), issue(a), issue(a), issue(a)
	locked, elsewhere := issue(b), issue(b)

	propose := func(cmd fsm.Command) fsm.Result {
		t.Helper()
		res, err := w.Proposer.Propose(t.Context(), cmd)
		if err != nil {
			t.Fatalf("%T: %v", cmd, err)
		}
		return res
	}
	propose(&command.Revoke{Ids: []string{refused, behind, running, locked, elsewhere}})
	propose(&command.Revoke{Ids: []string{forced}, Force: true})
	claim := propose(&command.Claim{Epoch: w.Proposer.Term(), Ids: []string{refused, running, locked}, Timeout: int64(time.Minute)}).Seq
	propose(&command.Fail{Id: refused, Claim: claim, Error: lease.ThrottledPrefix + "429", Waiting: true, RetryAfter: int64(time.Minute)})
	propose(&command.Fail{Id: locked, Claim: claim, Error: "a table is locked", Waiting: true})

	afterPause := lease.MaxEndpointPause + time.Second
	for _, tt := range []struct {
		name string
		id   string
		at   time.Duration
		want bool
	}{
		{"the lease that was throttled", refused, 0, true},
		{"the same during its own longer pause", refused, afterPause, true},
		{"a lease behind it", behind, 0, true},
		{"the same after the longest pause", behind, afterPause, false},
		{"a lease whose attempt runs", running, 0, false},
		{"a lease that is revoked by force", forced, 0, false},
		{"an active lease", active, 0, false},
		{"a lease that waits for a lock", locked, 0, false},
		{"a lease of another mount", elsewhere, 0, false},
	} {
		found, err := w.Lessor.Lookup("", tt.id, w.Clock.Now().Add(tt.at))
		if err != nil || found.Throttled != tt.want {
			t.Errorf("%s: got %+v, %v; want throttled: %v", tt.name, found, err, tt.want)
		}
	}
}
