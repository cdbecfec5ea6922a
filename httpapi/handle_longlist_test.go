//go:build !race

// Thousands of requests follow one another here, which takes too long with the race detector.

package httpapi_test

import (
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestNumber8_ALongListIsCutWithOneWarning lists more leases than the default limit of a list.
func TestNumber8_ALongListIsCutWithOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		m := r.Enable("db/", "fake", lease.MountConfig{RevokeAttempts: 1})
		r.Fake.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(fake.ErrDown)})
		for range 10_050 {
			r.Issue(m, "creds/r", r.Root(), nil)
		}

		want(t, "revoke all", r.root("PUT", "sys/leases/revoke-prefix/db", ""), 202)
		r.Settle()

		got := r.root("GET", "sys/leases?type=irrevocable", "")
		leases, _ := got.data()["leases"].([]any)
		if len(leases) != 10_000 {
			t.Errorf("got %d leases, want 10000", len(leases))
		}
		if warnings, _ := got.body["warnings"].([]any); len(warnings) != 1 {
			t.Errorf("got %d warnings, want 1", len(warnings))
		}

		got = r.root("GET", "sys/leases?type=irrevocable&limit=none", "")
		leases, _ = got.data()["leases"].([]any)
		if len(leases) != 10_050 {
			t.Errorf("without a limit: got %d leases, want 10050", len(leases))
		}
		if got.body["warnings"] != nil {
			t.Errorf("without a limit: got the warnings %v, want none", got.body["warnings"])
		}
	})
}
