package quotas

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/telemetry"
)

var descStored = prometheus.NewDesc("leasehold_tenant_stored_bytes", "Estimated memory of the data that a tenant stores.",
	[]string{"tenant"}, nil)

// storageMetric shows what the largest tenants store. The others share one series, which has their sum.
type storageMetric struct{ state *fsm.State }

// Describe implements prometheus.Collector.
func (m storageMetric) Describe(to chan<- *prometheus.Desc) { to <- descStored }

// Collect implements prometheus.Collector.
func (m storageMetric) Collect(to chan<- prometheus.Metric) {
	// The labels are given out anew for each scrape, and the largest tenants come first.
	var labels telemetry.Values
	stored := make(map[string]int64)
	for _, tenant := range m.state.TenantStorages() {
		stored[labels.Bound(tenant.Name)] += tenant.Total()
	}

	for label, bytes := range stored {
		to <- prometheus.MustNewConstMetric(descStored, prometheus.GaugeValue, float64(bytes), label)
	}
}
