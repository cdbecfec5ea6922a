package reconcile

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/telemetry"
)

var descDiffers = prometheus.NewDesc("leasehold_mount_differs", "1 while the leader knows that the database user of an ended lease "+
	"works (ended_login), or that a static password is refused (refused_password).", []string{"mount", "kind"}, nil)

// certainKinds are the kinds of differences that the metric shows.
var certainKinds = []backend.DifferenceKind{backend.EndedLogin, backend.RefusedPassword}

// Register adds the metric of the known differences to a registry.
func (r *Reconciler) Register(reg *telemetry.Registry) {
	reg.MustRegister(&differenceMetrics{reconciler: r})
}

// differenceMetrics reads the known differences when it is scraped.
type differenceMetrics struct {
	reconciler *Reconciler
	mounts     telemetry.Values // limits how many mounts have a series of their own
}

// Describe implements prometheus.Collector.
func (*differenceMetrics) Describe(c chan<- *prometheus.Desc) { c <- descDiffers }

// Collect implements prometheus.Collector.
func (m *differenceMetrics) Collect(c chan<- prometheus.Metric) {
	var known []knownDifferences
	var names []string
	for _, value := range m.reconciler.differences.Range {
		ofMount := value.(knownDifferences)
		known = append(known, ofMount)
		names = append(names, ofMount.mount)
	}

	// Mounts that are gone give up their labels.
	m.mounts.Retain(names)

	// Mounts beyond the limit share one label, so the kinds are collected by label.
	kinds := map[string][]backend.DifferenceKind{}
	for _, ofMount := range known {
		label := m.mounts.Bound(ofMount.mount)
		kinds[label] = append(kinds[label], ofMount.kinds...)
	}

	for label, found := range kinds {
		for _, kind := range certainKinds {
			value := 0.0
			if slices.Contains(found, kind) {
				value = 1
			}
			c <- prometheus.MustNewConstMetric(descDiffers, prometheus.GaugeValue, value, label, string(kind))
		}
	}
}
