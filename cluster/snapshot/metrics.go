package snapshot

import "github.com/prometheus/client_golang/prometheus"

// Register registers the schedule's metrics on r: the counters of Stats, the time of the last archive, and the period.
func (s *Schedule) Register(r prometheus.Registerer) error {
	count := func(result string, of func(ScheduleStats) uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "leasehold_scheduled_snapshots_total", Help: "Scheduled snapshots that this node saved or failed to save, by result.",
			ConstLabels: prometheus.Labels{"result": result},
		}, func() float64 { return float64(of(s.Stats())) })
	}

	for _, c := range []prometheus.Collector{
		count("ok", func(st ScheduleStats) uint64 { return st.Taken }),
		count("error", func(st ScheduleStats) uint64 { return st.Failed }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leasehold_scheduled_snapshot_last_timestamp_seconds",
			Help: "Log time of the newest scheduled snapshot that this node saved since it started, 0 if it saved none.",
		}, func() float64 { return float64(s.Stats().Last) / 1e9 }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leasehold_scheduled_snapshot_period_seconds", Help: "This node's storage.snapshot_every.",
		}, s.cfg.Every.Seconds),
	} {
		if err := r.Register(c); err != nil {
			return err
		}
	}
	return nil
}
