package cluster

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// storeMetricsInterval is how often the log's store reports metrics.
const storeMetricsInterval = 10 * time.Second

// Metrics that Vault has too, with its names.
var (
	descActive   = prometheus.NewDesc("core_active", "1 on the node that leads and serves as the leader, else 0.", nil, nil)
	descUnsealed = prometheus.NewDesc("core_unsealed", "0 while this node lacks the seal key that the cluster uses, else 1.", nil, nil)
)

// Metrics of this node and, on the leader, of the other members.
var (
	descLeads     = prometheus.NewDesc("leasehold_is_leader", "1 on the node that leads and serves as the leader, else 0.", nil, nil)
	descHasLeader = prometheus.NewDesc("leasehold_has_leader", "1 if this node knows of a leader, else 0.", nil, nil)
	descTerm      = prometheus.NewDesc("leasehold_raft_term", "This node's raft term.", nil, nil)
	descApplied   = prometheus.NewDesc("leasehold_raft_applied_index",
		"Raft index of the last entry that this node has applied.", nil, nil)
	descCommitted = prometheus.NewDesc("leasehold_raft_commit_index", "Last raft index that this node knows to be committed.", nil, nil)
	descLast      = prometheus.NewDesc("leasehold_raft_last_index", "Last raft index in this node's log.", nil, nil)
	descContact   = prometheus.NewDesc("leasehold_leader_contact_seconds",
		"Time since this node heard from the leader; 0 on the leader, -1 before the first time.", nil, nil)
	descAge = prometheus.NewDesc("leasehold_state_age_seconds",
		"Time since this node's state was last known to be current; -1 until it has caught up.", nil, nil)
	descSilenceLimit = prometheus.NewDesc("leasehold_leader_patience_seconds", "How long the leader may be silent before this "+
		"node starts an election.", nil, nil)
	descLogTime = prometheus.NewDesc("leasehold_log_time_seconds",
		"Log time, which decides when leases end, in seconds since 1970.", nil, nil)
	descOffset = prometheus.NewDesc("leasehold_log_time_offset_seconds",
		"Log time minus this node's wall clock; 0 before log time is known.", nil, nil)
	descConfirm = prometheus.NewDesc("leasehold_log_time_unconfirmed_seconds",
		"Time that an operator can confirm and add to log time, as the leader reports: see \"leasehold operator clock\".", nil, nil)
	descQueue    = prometheus.NewDesc("leasehold_proposal_queue", "Commands that are waiting to be written to the log.", nil, nil)
	descDiskFull = prometheus.NewDesc("leasehold_disk_full", "1 while this node takes no writes because its disk is full.", nil, nil)
	descDiskFree = prometheus.NewDesc("leasehold_disk_free_bytes",
		"Free space on the file system of storage.path; 0 if its size is unknown.", nil, nil)
	descDiskSize = prometheus.NewDesc("leasehold_disk_size_bytes", "Size of the file system of storage.path; 0 if it is unknown.", nil, nil)
	descProblem  = prometheus.NewDesc("leasehold_problem",
		"1 while this node has a problem of this kind, else 0: see \"leasehold status\".", []string{"kind"}, nil)
	descGossip = prometheus.NewDesc("leasehold_gossip_members", "Nodes that gossip knows to be alive, including this one; "+
		"0 without gossip.", nil, nil)
	descTolerance = prometheus.NewDesc("leasehold_failure_tolerance",
		"Voters that may fail before a majority is lost, as the leader sees it; 0 elsewhere.", nil, nil)
	descPeerLag = prometheus.NewDesc("leasehold_peer_lag_entries",
		"Entries of the leader's log that a member does not have, as the leader reports, also for itself.", []string{"peer"}, nil)
	descDiffers = prometheus.NewDesc("leasehold_peer_state_differs",
		"1 if a member's state differed from that of the others when they were last compared, as the leader reports.",
		[]string{"peer"}, nil)
	descPeerWell = prometheus.NewDesc("leasehold_peer_healthy",
		"1 if the leader finds a member healthy, else 0, as the leader reports.", []string{"peer"}, nil)
)

// register adds the metrics of the node to the registry.
func (n *Node) register(reg *telemetry.Registry) {
	reg.Vault().MustRegister(vaultMetrics{n})
	reg.MustRegister(nodeMetrics{n})
	reg.MustRegister(memoryMetrics{n})
}

// vaultMetrics are the gauges that Vault has too.
type vaultMetrics struct{ *Node }

// Describe implements prometheus.Collector.
func (n vaultMetrics) Describe(c chan<- *prometheus.Desc) { c <- descActive; c <- descUnsealed }

// Collect implements prometheus.Collector.
func (n vaultMetrics) Collect(c chan<- prometheus.Metric) {
	c <- gauge(descActive, boolean(n.Ready()))
	c <- gauge(descUnsealed, boolean(!n.sealed()))
}

// nodeMetrics are the gauges that only Leasehold has.
type nodeMetrics struct{ *Node }

// Describe implements prometheus.Collector.
func (n nodeMetrics) Describe(c chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descLeads, descHasLeader, descTerm, descApplied, descCommitted, descLast, descContact,
		descSilenceLimit, descAge,
		descLogTime, descOffset, descConfirm, descQueue, descDiskFull, descDiskFree, descDiskSize, descProblem,
		descGossip, descTolerance, descPeerLag, descDiffers, descPeerWell} {
		c <- d
	}
}

// Collect implements prometheus.Collector. It does not wait for raft's main loop, which may hang on the disk: raft returns these values
// from memory.
func (n nodeMetrics) Collect(c chan<- prometheus.Metric) {
	c <- gauge(descLeads, boolean(n.Ready()))
	c <- gauge(descHasLeader, boolean(n.LeaderID() != ""))
	c <- gauge(descSilenceLimit, n.silence.limit().Seconds())

	c <- gauge(descTerm, float64(n.Term()))
	c <- gauge(descApplied, float64(n.AppliedIndex()))
	c <- gauge(descCommitted, float64(n.CommitIndex()))
	c <- gauge(descLast, float64(n.raft.LastIndex()))

	contact := -1.0
	if last, ever := n.LastContact(); ever {
		contact = last.Seconds()
	}
	c <- gauge(descContact, contact)

	age := -1.0
	if known := n.StateAge(); known != UnknownAge {
		age = known.Seconds()
	}
	c <- gauge(descAge, age)

	now, offset := n.Now(), 0.0
	if now != 0 {
		offset = now.Std().Sub(n.cfg.Wall()).Seconds()
	}
	c <- gauge(descLogTime, float64(now)/float64(time.Second))
	c <- gauge(descOffset, offset)
	c <- gauge(descConfirm, n.clock.unconfirmed().Seconds())

	c <- gauge(descQueue, float64(len(n.proposer.queue)))
	c <- gauge(descDiskFull, boolean(n.stores.Full()))
	free, size := n.stores.Space()
	c <- gauge(descDiskFree, float64(free))
	c <- gauge(descDiskSize, float64(size))
	c <- gauge(descGossip, float64(n.discovery().Alive()))

	// Every kind of problem has a series, also while it is 0.
	problems := n.cfg.Problems.List()
	for _, kind := range health.Kinds() {
		c <- gauge(descProblem, boolean(slices.ContainsFunc(problems, func(p health.Problem) bool { return p.Kind == kind })), string(kind))
	}

	n.collectPeers(c)
}

// collectPeers reports what autopilot found about the members, at most a few seconds ago.
func (n nodeMetrics) collectPeers(c chan<- prometheus.Metric) {
	// Only a ready leader has autopilot's state.
	state, err := n.AutopilotState()
	if err != nil {
		c <- gauge(descTolerance, 0)
		return
	}
	c <- gauge(descTolerance, float64(state.FailureTolerance))

	// Lag is measured against the longest log of the same check, because this node's log has grown since.
	var head uint64
	for _, s := range state.Servers {
		head = max(head, s.LastIndex)
	}

	differs := n.hashes.found()
	for _, s := range state.Servers {
		c <- gauge(descDiffers, boolean(differs[s.ID]), s.ID)
		c <- gauge(descPeerLag, float64(head-s.LastIndex), s.ID)
		c <- gauge(descPeerWell, boolean(s.Healthy), s.ID)
	}
}

func gauge(d *prometheus.Desc, value float64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func boolean(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}
