package expiration_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// sample is the value of a series. A histogram has a count and a sum.
type sample struct {
	count uint64
	sum   float64
}

// readSample returns the value of the series with these labels, and whether it exists.
func readSample(t *testing.T, reg *telemetry.Registry, family string, labels map[string]string) (sample, bool) {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}

	for _, f := range families {
		if f.GetName() != family {
			continue
		}
	next:
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if labels[l.GetName()] != l.GetValue() {
					continue next
				}
			}

			if h := m.GetHistogram(); h != nil {
				return sample{h.GetSampleCount(), h.GetSampleSum()}, true
			}
			return sample{uint64(m.GetCounter().GetValue()), m.GetGauge().GetValue()}, true
		}
	}
	return sample{}, false
}

// TestLatenessIsMeasured: the clock ends three leases. One has no credential, one is destroyed at once and one at the second
// attempt.
func TestLatenessIsMeasured(t *testing.T) {
	bubble(t, func(r *rig) {
		reg := telemetry.New("")
		r.lead(2, func(c *expiration.Config) { c.Metrics = reg })
		r.waitIdle()
		at := func(family string, labels map[string]string, count uint64, least, most float64) {
			t.Helper()
			got, ok := readSample(t, reg, family, labels)
			switch {
			case !ok:
				t.Errorf("%s%v is missing", family, labels)
			case got.count != count:
				t.Errorf("%s%v: count = %d, want %d", family, labels, got.count, count)
			case got.sum < least || got.sum > most:
				t.Errorf("%s%v: sum = %v, want %v to %v", family, labels, got.sum, least, most)
			}
		}
		mountA, locks := map[string]string{"mount": "a/"}, map[string]string{"mount": "locks/"}
		result := func(mount, cause, result string) map[string]string {
			return map[string]string{"mount": mount, "cause": cause, "result": result}
		}
		at("leasehold_expiry_lag_seconds", nil, 0, 0, 0)
		at("leasehold_revoke_duration_seconds", mountA, 0, 0, 0) // the series exists from the start
		at("leasehold_revocations_total", result("a/", "expired", "failed"), 0, 0, 0)

		r.issue("locks/x/1", time.Minute)
		time.Sleep(time.Minute + time.Second)
		r.waitIdle()
		at("leasehold_expiry_lag_seconds", nil, 1, 0, 0.1)
		at("leasehold_expiry_destroyed_seconds", locks, 1, 0, 0.1)
		at("leasehold_revocations_total", result("locks/", "expired", "destroyed"), 1, 0, 0)

		r.target("a/creds/1", time.Minute)
		time.Sleep(time.Minute + time.Second)
		r.waitIdle()
		at("leasehold_expiry_lag_seconds", nil, 2, 0, 0.2)
		at("leasehold_expiry_destroyed_seconds", mountA, 1, 0, 0.1)

		repair := r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: errors.New("connection refused")})
		r.target("a/creds/2", time.Minute)
		time.Sleep(time.Minute + time.Second)
		repair()
		r.waitGone("a/creds/2", time.Hour)
		r.waitIdle()
		at("leasehold_expiry_ended_seconds", nil, 3, 0, 0.3) // the target that failed has delayed none
		at("leasehold_expiry_lag_seconds", nil, 3, 0, 0.3)   // a second attempt is not a first call
		at("leasehold_expiry_destroyed_seconds", mountA, 2, 1, 60)
		at("leasehold_revoke_duration_seconds", mountA, 3, 0, 1)
		at("leasehold_revocations_total", result("a/", "expired", "destroyed"), 2, 0, 0)
		at("leasehold_revocations_total", result("a/", "expired", "failed"), 1, 0, 0)

		r.target("a/creds/3", time.Hour)
		r.must(&command.Revoke{Ids: []string{"a/creds/3"}, Cause: string(lease.CauseRevoked)})
		r.waitGone("a/creds/3", time.Minute)
		r.waitIdle()
		at("leasehold_revocations_total", result("a/", "revoked", "destroyed"), 1, 0, 0)
		at("leasehold_expiry_lag_seconds", nil, 3, 0, 0.3) // manual revocations are never late
		at("leasehold_revocations_running", nil, 0, 0, 0)
	})
}
