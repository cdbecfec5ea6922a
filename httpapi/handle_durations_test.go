package httpapi_test

import (
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// raiseToDurationForms raises the cluster's level to the one from which a stored duration may have any form.
func (r *rig) raiseToDurationForms() {
	r.t.Helper()
	if _, err := r.Proposer.Propose(r.t.Context(), &command.SetFeatureLevel{Level: feature.DurationForms}); err != nil {
		r.t.Fatal(err)
	}
}

func TestT30_ANewFormOfDurationInAnAuditDeviceWaitsForItsLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{FeatureLevel: feature.DurationForms - 1})
		r.enableCollector(`"write_timeout":"2"`)
		want(t, "disable", r.root("DELETE", "sys/audit/s", ""), 204)

		const device = `{"type":"socket","options":{"address":"collector:9000","write_timeout":"2.0"}}`
		says(t, "below the level", r.root("PUT", "sys/audit/s", device), 503, "feature level 16")

		r.raiseToDurationForms()
		want(t, "at the level", r.root("PUT", "sys/audit/s", device), 204)
	})
}
