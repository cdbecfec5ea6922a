package quotas_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/quotas"
	"github.com/leasehold/leasehold/lessor/replica"
)

func TestTheMetricOfStoredDataShowsTheLargestTenants(t *testing.T) {
	w, metrics := lessortest.New(t), telemetry.New("")
	quotas.New(&replica.Replica{State: w.State, Now: w.Clock.Now}, nil, metrics)
	scrape := func() (byLabel map[string]float64, sum float64) {
		families, err := metrics.Gather()
		if err != nil {
			t.Fatal(err)
		}

		byLabel = make(map[string]float64)
		for _, family := range families {
			for _, series := range family.Metric {
				if family.GetName() == "leasehold_tenant_stored_bytes" {
					byLabel[series.Label[0].GetValue()] = series.Gauge.GetValue()
					sum += series.Gauge.GetValue()
				}
			}
		}
		return byLabel, sum
	}

	for i := range 250 {
		name := fmt.Sprintf("team%03d", i)
		if _, err := w.Proposer.Propose(t.Context(), &command.PutNamespace{Id: name, Path: name + "/"}); err != nil {
			t.Fatal(err)
		}
	}
	byLabel, _ := scrape()
	if len(byLabel) != 201 {
		t.Fatalf("got %d series, want 200 and one for the others", len(byLabel))
	}
	if byLabel["team249"] != 0 {
		t.Fatalf("got %g bytes for the last tenant, want no series of its own", byLabel["team249"])
	}

	// A tenant that had no series gets one when it grows.
	if err := w.Policies.Put(t.Context(), "team249", "large", "# "+strings.Repeat("x", 50_000)); err != nil {
		t.Fatal(err)
	}
	var total int64
	for _, tenant := range w.State.TenantStorages() {
		total += tenant.Total()
	}

	byLabel, sum := scrape()
	if len(byLabel) != 201 {
		t.Errorf("after the growth: got %d series, want 201", len(byLabel))
	}
	if byLabel["team249"] < 50_000 {
		t.Errorf("got %g bytes for the largest tenant, want at least 50000", byLabel["team249"])
	}
	if sum != float64(total) {
		t.Errorf("sum of the series = %g bytes, want %d", sum, total)
	}
}
