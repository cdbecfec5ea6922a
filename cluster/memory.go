package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/sleep"
)

// Shares of a node's memory limit, in percent. What is above refuseShare is for requests in flight, the garbage collector,
// snapshots and revocations.
const (
	warnShare    = 80 // from here on, the node warns
	refuseShare  = 85 // from here on, the leader refuses what makes the state grow
	resumeShare  = 82 // below this, it accepts that again
	reserveShare = 95 // from here on, it also refuses the writes of AdmitFromReserve
	// twoStatesShare is the share from which on a node may have no room for its own state beside the largest one that the leader can send.
	// It then drops its own before it restores a snapshot.
	twoStatesShare = 25
)

const (
	memoryInterval = 250 * time.Millisecond // the time between two checks of a node's memory
	memoryReminder = time.Minute            // the time between two warnings in the log
)

// Memory is how much memory a node needs, and how much it may have.
type Memory struct {
	Used  uint64 `json:"used"`  // bytes that the node cannot give back
	Limit uint64 `json:"limit"` // bytes; 0: unknown
}

// Low reports whether the node uses so much of its limit that an operator should act.
func (m Memory) Low() bool { return m.reaches(warnShare) }

// reaches reports whether the node uses at least the given share of its limit. It is false if the limit is unknown.
func (m Memory) reaches(percent uint64) bool { return m.Limit > 0 && m.Used >= m.Limit/100*percent }

// String returns a text such as "109 of 128 MiB".
func (m Memory) String() string { return fmt.Sprintf("%d of %d MiB", m.Used>>20, m.Limit>>20) }

// memoryAdvice says what to do about a node that is low on memory.
const memoryAdvice = "raise its memory limit, revoke leases or tokens, or delete secrets"

// memory returns this node's use of memory and its limit; zero if they are unknown.
func (n *Node) memory() Memory {
	if n.cfg.Memory == nil {
		return Memory{}
	}
	return n.cfg.Memory()
}

// checkMemory returns an error while this node is low on memory.
func (n *Node) checkMemory() error {
	if m := n.memory(); m.Low() {
		return fmt.Errorf("%s are in use; at %d%%, new leases, tokens and data are refused", m, refuseShare)
	}
	return nil
}

// watchMemory logs a warning at every memoryReminder while this node is low on memory, and a message when that is over.
func (n *Node) watchMemory(ctx context.Context) {
	if n.cfg.Memory == nil {
		return
	}

	tick := time.NewTicker(memoryInterval)
	defer tick.Stop()

	var warned time.Time
	for low := false; ; {
		if sleep.UntilTick(ctx, tick) != nil {
			return
		}

		// The warning is withdrawn only well below warnShare, so that a node that stays close to it is not reported as recovered.
		switch m := n.memory(); {
		case m.Low() && (warned.IsZero() || n.cfg.Now().Sub(warned) >= memoryReminder):
			n.log.Warn("this node is low on memory: "+memoryAdvice, "memory", m.String(), "refuses_at_percent", refuseShare)
			low, warned = true, n.cfg.Now()
		case low && !m.reaches(warnShare-5):
			n.log.Info("this node has enough memory again", "memory", m.String())
			low = false
		}
	}
}

var (
	descMemoryUsed = prometheus.NewDesc("leasehold_memory_used_bytes",
		"Memory that this node needs, excluding garbage and file pages that the system can drop.", nil, nil)
	descMemoryLimit = prometheus.NewDesc("leasehold_memory_limit_bytes",
		"Memory that this node may use, by its setting, its cgroup or its machine; 0 if unknown.", nil, nil)
	descMemoryFull = prometheus.NewDesc("leasehold_memory_full",
		"1 while this node leads and refuses new leases, tokens and data because a voter is low on memory.", nil, nil)
)

// memoryMetrics are the gauges of a node's memory.
type memoryMetrics struct{ *Node }

// Describe implements prometheus.Collector.
func (n memoryMetrics) Describe(c chan<- *prometheus.Desc) { prometheus.DescribeByCollect(n, c) }

// Collect implements prometheus.Collector.
func (n memoryMetrics) Collect(c chan<- prometheus.Metric) {
	m := n.memory()
	c <- gauge(descMemoryUsed, float64(m.Used))
	c <- gauge(descMemoryLimit, float64(m.Limit))
	c <- gauge(descMemoryFull, boolean(n.guard.refuses()))
}
