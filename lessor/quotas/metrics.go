package quotas

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/replica"
)

var (
	descCounter = prometheus.NewDesc("quota_lease_count_counter", "Leases that a quota counts.", []string{"name"}, nil)
	descMax     = prometheus.NewDesc("quota_lease_count_max", "Leases that a quota allows.", []string{"name"}, nil)
	descRefused = prometheus.NewDesc("quota_lease_count_violation", "Leases that a quota has refused on this node since it started.",
		[]string{"name"}, nil)
	descUsed = prometheus.NewDesc("leasehold_quota_used_ratio", "Fraction of a lease quota that is used; 1: it is full.",
		[]string{"quota"}, nil)
)

// refusals counts refused leases by quota. It is safe for concurrent use.
type refusals struct {
	names telemetry.Values // limits how many quotas have a series of their own

	mu    sync.Mutex     // guards count
	count map[string]int // the number of refusals, by the label of the quota
}

// add counts one lease that a quota has refused.
func (r *refusals) add(quota string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.count == nil {
		r.count = make(map[string]int)
	}
	r.count[r.names.Bound(quota)]++
}

// retain forgets all quotas but these.
func (r *refusals) retain(quotas []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range r.names.Retain(quotas) {
		delete(r.count, name)
	}
}

// collector reads the use of the quotas when it is scraped. Quotas beyond the limit of a label's values share one series, which shows
// the fullest of them.
type collector struct {
	replica *replica.Replica
	refused *refusals
	names   telemetry.Values // limits how many quotas have a series of their own
}

// use is the number of leases that a quota counts, and the number that it allows.
type use struct{ used, limit int }

func (u use) ratio() float64 { return float64(u.used) / float64(u.limit) }

// forgetDeleted frees the labels of quotas that no longer exist.
func (c *collector) forgetDeleted() {
	var names []string
	c.replica.Read(func(v *fsm.View) {
		v.Quotas(fsm.LeaseCount, func(q *fsm.Quota) bool {
			names = append(names, q.Name)
			return true
		})
	})

	c.names.Retain(names)
	c.refused.retain(names)
}

// uses returns the current use of the quotas, by label.
func (c *collector) uses() map[string]use {
	c.forgetDeleted()

	uses := make(map[string]use)
	c.replica.State.QuotaUses(c.replica.Now(), func(_ *fsm.View, q *fsm.Quota, used int) {
		u, name := use{used, q.MaxLeases}, c.names.Bound(q.Name)
		if other, ok := uses[name]; !ok || u.ratio() > other.ratio() {
			uses[name] = u
		}
	})

	// Without quotas, a series with an empty name stands in for them, so that the metrics exist from the start.
	if len(uses) == 0 {
		uses[""] = use{0, 1}
	}
	return uses
}

// vaultMetrics are the metrics that also exist in Vault.
type vaultMetrics struct{ *collector }

// Describe implements prometheus.Collector.
func (c vaultMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- descCounter
	to <- descMax
	to <- descRefused
}

// Collect implements prometheus.Collector.
func (c vaultMetrics) Collect(to chan<- prometheus.Metric) {
	for name, u := range c.uses() {
		to <- prometheus.MustNewConstMetric(descCounter, prometheus.GaugeValue, float64(u.used), name)
		to <- prometheus.MustNewConstMetric(descMax, prometheus.GaugeValue, float64(u.limit), name)
	}

	// As in uses, a series with an empty name makes the metric exist before the first refusal.
	c.refused.mu.Lock()
	defer c.refused.mu.Unlock()
	if len(c.refused.count) == 0 {
		to <- prometheus.MustNewConstMetric(descRefused, prometheus.CounterValue, 0, "")
	}
	for name, n := range c.refused.count {
		to <- prometheus.MustNewConstMetric(descRefused, prometheus.CounterValue, float64(n), name)
	}
}

// ownMetrics are the metrics that only Leasehold has.
type ownMetrics struct{ *collector }

// Describe implements prometheus.Collector.
func (c ownMetrics) Describe(to chan<- *prometheus.Desc) { to <- descUsed }

// Collect implements prometheus.Collector.
func (c ownMetrics) Collect(to chan<- prometheus.Metric) {
	for name, u := range c.uses() {
		to <- prometheus.MustNewConstMetric(descUsed, prometheus.GaugeValue, u.ratio(), name)
	}
}

func registerMetrics(reg *telemetry.Registry, r *replica.Replica, refused *refusals) {
	c := &collector{replica: r, refused: refused}
	reg.Vault().MustRegister(vaultMetrics{c})
	reg.MustRegister(ownMetrics{c}, storageMetric{r.State})
}
