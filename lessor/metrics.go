package lessor

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/replica"
)

// metrics are the metrics of the requests that a Lessor carries out. The Samples have Vault's names.
type metrics struct {
	register, renew, revoke, revokePrefix, revokeForce *telemetry.Sample

	lockWait prometheus.Histogram
}

// newMetrics registers the metrics of requests and those of the state, and returns the former.
func newMetrics(reg *telemetry.Registry, r *replica.Replica, backends backend.Registry) *metrics {
	s := &stateMetrics{replica: r, backends: backends}
	reg.Vault().MustRegister(vaultGauges{s})
	reg.MustRegister(ownGauges{s})

	lockWait := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "leasehold_lock_wait_seconds",
		Help: "Time that calls waited before this node granted them a lock.", Buckets: []float64{0, .01, .1, 1, 5, 15, 50}})
	reg.MustRegister(lockWait)

	return &metrics{
		lockWait: lockWait,
		register: reg.NewSample("Issues of leases on this node, including the time that the target takes.", "expire", "register"),
		renew:    reg.NewSample("Renewals of leases on this node.", "expire", "renew"),
		revoke: reg.NewSample("Revocations of single leases on this node; with sync, including the wait until they are complete.",
			"expire", "revoke"),
		revokePrefix: reg.NewSample("Revocations of prefixes on this node; with sync, including the wait until they are complete.",
			"expire", "revoke-prefix"),
		revokeForce: reg.NewSample("Revocations of prefixes by force on this node, including the wait until they are complete.", "expire",
			"revoke-force"),
	}
}

// These are the metrics of the state. Every node reports those of its own copy.
var (
	descLeases      = prometheus.NewDesc("expire_num_leases", "Leases of any status, including those of tokens.", nil, nil)
	descIrrevocable = prometheus.NewDesc("expire_num_irrevocable_leases",
		"Leases that could not be destroyed and are tried each hour.", nil, nil)
	descByEnd = prometheus.NewDesc("expire_leases_by_expiration", "Active leases by the hour nearest to their expiry, for a week ahead.",
		[]string{"expiring"}, nil)
	descTokens = prometheus.NewDesc("token_count", "Service tokens.", nil, nil)

	descByStatus = prometheus.NewDesc("leasehold_leases", "Leases by mount and stored status.", []string{"mount", "status"}, nil)
	descOldest   = prometheus.NewDesc("leasehold_oldest_lease_seconds", "Age of a mount's oldest lease, to the minute; 0 without leases.",
		[]string{"mount"}, nil)
	descBackendUp = prometheus.NewDesc("leasehold_backend_up", "0 while a circuit breaker of the mount is open or the last five calls "+
		"through one of its connections have failed, else 1. Mounts without a target have no series.", []string{"mount"}, nil)
	descLastCall = prometheus.NewDesc("leasehold_backend_last_call_timestamp_seconds",
		"When the last call to a mount's target ended, in seconds since 1970, with its result: ok, refused, failed or canceled. "+
			"No series if no call is known.", []string{"mount", "result"}, nil)
	descFrozen = prometheus.NewDesc("leasehold_mount_frozen", "1 while a mount is frozen, so that none of its credentials is destroyed.",
		[]string{"mount"}, nil)
	descJobs = prometheus.NewDesc("leasehold_jobs", "Revocation jobs by state; finished ones are kept for a while.",
		[]string{"state"}, nil)
	descHeld      = prometheus.NewDesc("leasehold_restore_held", "1 while a restored state is held and nothing ends.", nil, nil)
	descDrill     = prometheus.NewDesc("leasehold_drill", "1 if the cluster is a drill, which never calls a target.", nil, nil)
	descMalformed = prometheus.NewDesc("leasehold_malformed_commands",
		"Commands and entries of the log that could not be decoded and changed nothing.", nil, nil)
	descOverdue = prometheus.NewDesc("leasehold_mount_overdue", "1 while a mount has leases that are ten seconds or more past their "+
		"expiry, and that the log has not expired yet.", []string{"mount"}, nil)
	descUndestroyed = prometheus.NewDesc("leasehold_mount_undestroyed_seconds",
		"How long an ended lease of a mount has been waiting to be destroyed; 0 if none waits.", []string{"mount"}, nil)

	descLockHolders = prometheus.NewDesc("leasehold_lock_holders", "Lock slots that are held.", nil, nil)
	descLockBlocked = prometheus.NewDesc("leasehold_lock_blocked_places", "Lock slots whose leases have ended without a release.", nil, nil)
	descLockWaiters = prometheus.NewDesc("leasehold_lock_waiters", "Requests that are waiting for a lock.", nil, nil)
)

// expiryHorizon is how far ahead leases are counted by their expiry.
const expiryHorizon = 7 * 24 * time.Hour

// overdueAfter is how long after its expiry a lease counts as overdue. A busy leader always has some that are milliseconds late.
const overdueAfter = 10 * time.Second

// stateMetrics reads the state's own counters when it is scraped, so its cost does not depend on the number of leases.
type stateMetrics struct {
	replica  *replica.Replica
	backends backend.Registry
	mounts   telemetry.Values // the values of the label mount that are in use; their number is limited
}

// mountMetrics are the metrics for one value of the label mount. That is one mount, except for telemetry.Other, which sums up all mounts
// beyond the limit.
type mountMetrics struct {
	mounts    []*lease.Mount
	tally     fsm.Tally
	oldest    lease.Time // when the oldest lease was issued; 0 if there is none
	frozen    bool
	overdue   bool          // a lease is overdueAfter past its expiry, and the log has not expired it yet
	waiting   time.Duration // the longest wait of an ended lease for its destruction, among the heads of the queues
	hasTarget bool
	lastCall  backend.Call // the latest call to the target; zero if none is known
}

// isDown reports whether the target of a mount counts as down. It reads the state, so it must not be called inside a view.
func (s *stateMetrics) isDown(m *lease.Mount) bool {
	down, _ := s.backends.Calls().Down(m)
	return down != nil
}

// byMount collects the metrics that have the label mount, by its value. It must be called inside a view.
func (s *stateMetrics) byMount(v *fsm.View, now lease.Time) map[string]*mountMetrics {
	mounts := make(map[string]*mountMetrics)
	labels := make(map[string]string) // the label of each mount, by UUID

	// The labels of mounts that are gone are freed first, so that other mounts can have them.
	var paths []string
	v.EachMount(func(m *lease.Mount) { paths = append(paths, v.MountName(m).String()) })
	s.mounts.Retain(paths)

	v.EachMount(func(m *lease.Mount) {
		label := s.mounts.Bound(v.MountName(m).String())
		labels[m.ID] = label
		mm := mounts[label]
		if mm == nil {
			mm = new(mountMetrics)
			mounts[label] = mm
		}

		for status, n := range v.MountCounts(m.ID) {
			mm.tally[status] += n
		}
		if oldest := v.OldestIssue(m.ID); oldest != 0 && (mm.oldest == 0 || oldest < mm.oldest) {
			mm.oldest = oldest
		}
		mm.mounts, mm.frozen = append(mm.mounts, m), mm.frozen || m.IsFrozen(now)
		mm.hasTarget = mm.hasTarget || s.backends.HasTarget(m.Type)
		if call, _ := s.backends.Calls().Last(m.ID); call.Time > mm.lastCall.Time {
			mm.lastCall = call
		}
	})

	for _, id := range v.EndedMounts(now.Add(-overdueAfter)) {
		if mm := mounts[labels[id]]; mm != nil {
			mm.overdue = true
		}
	}

	for id, since := range v.UndestroyedSince(now) {
		if mm := mounts[labels[id]]; mm != nil {
			mm.waiting = max(mm.waiting, now.Sub(since))
		}
	}
	return mounts
}

// vaultGauges are the gauges that also exist in Vault.
type vaultGauges struct{ *stateMetrics }

// Describe implements prometheus.Collector.
func (s vaultGauges) Describe(c chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descLeases, descIrrevocable, descByEnd, descTokens} {
		c <- d
	}
}

// Collect implements prometheus.Collector.
func (s vaultGauges) Collect(c chan<- prometheus.Metric) {
	now := s.replica.Now()

	// Leases are counted by the nearest full hour. The series of the hour nearest to now exists even if nothing expires.
	first := now.Add(30*time.Minute) / lease.Time(time.Hour) * lease.Time(time.Hour)
	ends := map[lease.Time]int{first: 0}

	var counts fsm.Tally
	var tokens int
	s.replica.Read(func(v *fsm.View) {
		counts, tokens = v.Counts(), v.TokenCount()
		v.ExpiriesByHour(func(hour lease.Time, n int) {
			if hour < now.Add(expiryHorizon) {
				ends[hour] += n
			}
		})
	})

	c <- gauge(descLeases, counts.Total())
	c <- gauge(descIrrevocable, counts.Of(lease.Irrevocable))
	c <- gauge(descTokens, tokens)
	for hour, n := range ends {
		c <- gauge(descByEnd, n, hour.Std().String())
	}
}

// ownGauges are the gauges that only Leasehold has.
type ownGauges struct{ *stateMetrics }

// Describe implements prometheus.Collector.
func (s ownGauges) Describe(c chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descByStatus, descOldest, descBackendUp, descFrozen, descJobs, descHeld, descDrill,
		descMalformed, descOverdue, descUndestroyed, descLastCall, descLockHolders, descLockBlocked, descLockWaiters} {
		c <- d
	}
}

// Collect implements prometheus.Collector.
func (s ownGauges) Collect(c chan<- prometheus.Metric) {
	now := s.replica.Now()
	var mounts map[string]*mountMetrics
	var jobs map[lease.JobState]int
	var held bool
	var malformed uint64
	var holders, blocked, waiters int
	s.replica.Read(func(v *fsm.View) {
		mounts, jobs = s.byMount(v, now), v.JobCounts()
		held, malformed = v.RestoreHold() != nil, v.Malformed()
		holders, blocked, waiters = v.LockCounts()
	})

	for label, m := range mounts {
		for status := lease.Pending; status <= lease.Irrevocable; status++ {
			c <- gauge(descByStatus, m.tally.Of(status), label, status.String())
		}

		age := 0.0
		if m.oldest != 0 {
			age = max(now.Sub(m.oldest).Seconds(), 0)
		}
		c <- prometheus.MustNewConstMetric(descOldest, prometheus.GaugeValue, age, label)

		if m.hasTarget {
			c <- gauge(descBackendUp, boolValue(!slices.ContainsFunc(m.mounts, s.isDown)), label)
		}
		if call := m.lastCall; call.Time != 0 {
			c <- gauge(descLastCall, int(call.Time.Second()), label, call.Result)
		}

		c <- gauge(descFrozen, boolValue(m.frozen), label)
		c <- gauge(descOverdue, boolValue(m.overdue), label)
		c <- prometheus.MustNewConstMetric(descUndestroyed, prometheus.GaugeValue, m.waiting.Seconds(), label)
	}

	for _, state := range []lease.JobState{lease.JobSweeping, lease.JobRevoking, lease.JobFinished} {
		c <- gauge(descJobs, jobs[state], state.String())
	}

	c <- gauge(descHeld, boolValue(held))
	c <- gauge(descDrill, boolValue(s.replica.State.IsDrill()))
	c <- gauge(descMalformed, int(malformed))
	c <- gauge(descLockHolders, holders)
	c <- gauge(descLockBlocked, blocked)
	c <- gauge(descLockWaiters, waiters)
}

func gauge(d *prometheus.Desc, value int, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
}

func boolValue(yes bool) int {
	if yes {
		return 1
	}
	return 0
}
