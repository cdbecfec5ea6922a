package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/cluster/hclogger"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// Defaults of Config's zero fields. The election and the leader lease time-out default to the
// heartbeat time-out.
const (
	DefaultHeartbeatTimeout  = 500 * time.Millisecond
	DefaultCommitTimeout     = 20 * time.Millisecond
	DefaultSnapshotInterval  = 90 * time.Second
	DefaultSnapshotThreshold = 32768
	DefaultTrailingLogs      = 20480
	DefaultMaxClockSkew      = 2 * time.Second
	DefaultStallLimit        = 5 * time.Second
	DefaultStabilization     = 10 * time.Second
	DefaultReconcileInterval = 30 * time.Second
	DefaultStopLimit         = 10 * time.Second
	DefaultCompareInterval   = 5 * time.Minute
)

// Config holds the settings of a Node. NodeID, PeerBind, State, Now and Log are required.
type Config struct {
	// NodeID is the node's permanent name. ClusterName separates the gossip and the peer certificates of different clusters.
	NodeID      string
	ClusterName string
	// DataDir is the directory for the raft log and snapshots. If it is empty, they are kept in memory, and a restarted node is a new one.
	// That is meant for -dev and tests.
	DataDir string

	// PeerBind is the address on which the peer port listens. PeerAdvertise is the address that others use; its default is the
	// address that PeerBind got. A host name is resolved at each dial, so a node may move to another address.
	PeerBind, PeerAdvertise string
	// GossipBind enables discovery. GossipAdvertise defaults to the address that GossipBind got or, if that is every address of
	// the machine, to the host of PeerAdvertise.
	GossipBind, GossipAdvertise string
	// GossipKeys have gossip.KeySize bytes each. The first encrypts, all decrypt. Without keys, gossip is not encrypted.
	GossipKeys [][]byte
	// SaveGossipKeys is called with the ordered keys after each step of a rotation on this node. Its error is shown to the
	// operator and must name the file. If it is nil, the new keys are lost at a restart.
	SaveGossipKeys func(keys [][]byte) error
	RetryJoin      []string // gossip addresses of other nodes, which are tried for ever
	// AskPeers are peer addresses of nodes that can admit this one, in addition to those that gossip finds.
	AskPeers []string
	// BootstrapExpect is the number of new nodes that create a cluster once they have found each other. Zero: this node only
	// joins clusters. Without gossip, only 0 and 1 are useful.
	BootstrapExpect int
	// Bootstrap lists the servers of a new cluster. It must be the same on each of them, and has no effect on a node that has
	// state.
	Bootstrap []members.Member

	// RequireJoinToken makes this node, when it leads, refuse new nodes without a join token. HashJoinToken returns the keyed
	// hash under which the state stores a token; if it is nil, join tokens cannot be used.
	RequireJoinToken bool
	HashJoinToken    func(token string) (string, error)

	// SealKeys returns the fingerprints of this node's seal keys. It may be nil.
	SealKeys func() []string
	// Sealed, if set, reports whether the node lacks the seal key that its state needs. It must not block.
	Sealed func() bool
	// ServeSealKeys answers the requests of Node.CallSealKeys. It may be nil on a node where that is never called.
	ServeSealKeys func(ctx context.Context, request []byte) ([]byte, error)
	// ServeInspection answers the requests of Node.InspectMember. It may be nil on a node that never inspects itself.
	ServeInspection func(ctx context.Context, request []byte) ([]byte, error)

	// Audit is this node's audit log. It may be nil.
	Audit AuditLog
	// ProbeAudit returns why this node could not use an audit device, nil if it could. isNew is set if the device is about to be enabled.
	// ProbeAudit may be nil.
	ProbeAudit func(kind string, options map[string]string, isNew bool) error

	// Memory returns this node's use of memory and its limit. It must be quick. If it is nil, they are unknown.
	Memory func() Memory
	// Problems is the node's list of problems, to which the cluster adds its own. If it is nil, the node creates one.
	Problems *health.Problems
	// MinFreeSpace is the number of free bytes below which the disk is reported as low. With 0, it depends on the size of the disk.
	MinFreeSpace uint64
	// CertificateEnds and LastBackup return the times for Health, zero for none. They must be quick, and may be nil.
	CertificateEnds, LastBackup func() time.Time
	// Setup returns the settings that the members compare with each other. It must be quick, and may be nil.
	Setup func() health.Setup
	// TargetCalls has the results of recent calls to targets, which the members exchange. It may be nil.
	TargetCalls TargetCalls
	// JoinToken returns the token with which this node asks to join. It is called for each request of a node that was never a member. If it
	// is nil or returns "", the request has no token.
	JoinToken func() (string, error)

	APIAddr string // how clients and other nodes reach this node's API
	Version string // the version of this binary
	// FeatureLevel is the highest level of commands that this binary supports.
	FeatureLevel uint32
	// HoldFeatureLevel keeps every leader from raising the cluster's level while this node is a member, unless the cluster is new.
	HoldFeatureLevel bool

	// These are raft's time-outs of the same names. See also FixedTimeouts.
	HeartbeatTimeout, ElectionTimeout, LeaderLeaseTimeout, CommitTimeout time.Duration

	SnapshotInterval  time.Duration // how often raft checks whether a snapshot is due
	SnapshotThreshold uint64        // the number of new entries from which on raft finds one due
	// TrailingLogs is the number of entries that are kept before a snapshot. It must be more than a cluster writes in twice the
	// time that a follower needs to receive and restore a snapshot; otherwise a follower without data would start over for ever.
	TrailingLogs uint64

	MaxClockSkew      time.Duration // maximum difference between wall clocks that agree
	StallLimit        time.Duration // how long storing or applying an entry may take; a leader whose disk takes longer ends
	Stabilization     time.Duration // how long a new node must be healthy before it votes, unless autopilot's settings say otherwise
	ReconcileInterval time.Duration // time between two checks of the membership without an event
	StopLimit         time.Duration // how long Close waits for raft, whose disk may hang
	CompareInterval   time.Duration // time between two comparisons of the members' states

	// Duties run on the leader. More can be added with Node.Register.
	Duties []Duty
	// Fatal is called once, on a goroutine of its own, with the reason why this node must not continue. It should end the process: after
	// some reasons the node applies nothing more, but after others it keeps running. If Fatal is nil, the error is only logged.
	Fatal func(error)

	// Now returns monotonic time, like time.Now. Wall returns the time of day, which may jump; its default is Now.
	Now, Wall func() time.Time
	Log       *slog.Logger
	State     *fsm.State // the replicated state, to which the node applies the log
	// Metrics is the registry for the node's metrics. May be nil.
	Metrics *telemetry.Registry

	// Credentials enable mutual TLS on the peer port. If they are nil, there is no TLS. This package does not restrict that to loopback
	// addresses, but leaves that to the server's configuration.
	Credentials peer.Credentials
	// PeerKeys returns secrets by which nodes without Credentials prove to each other that they belong together. One common
	// secret is enough. If it is nil, nodes believe each other without proof.
	PeerKeys func() ([][]byte, error)
	// Dialer opens the connections of gossip and resolves its names.
	Dialer dial.Dialer
	// Network is the network below the peer port's TLS; nil: TCP through Dialer.
	Network peer.Network
	// GossipNetwork is the network of gossip; nil: UDP and TCP.
	GossipNetwork gossip.Network

	// WrapLogStore, if set, returns a log store in front of the real one. For fault tests.
	WrapLogStore func(raft.LogStore) raft.LogStore
	// Stores, if set, replace the stores in DataDir or in memory. For tests that restart a node without a disk.
	Stores *disk.Stores
	// Applied, if set, is called with the results of each entry before the next one is applied. For tests that compare nodes.
	Applied func(index uint64, results []fsm.Result)
}

// FixedTimeouts reports whether the heartbeat, election or leader lease time-out differs from its default. That turns silenceWatch off, so
// that only these time-outs decide when a silent leader is replaced.
func (c Config) FixedTimeouts() bool {
	c = c.withDefaults()
	const usual = DefaultHeartbeatTimeout
	return c.HeartbeatTimeout != usual || c.ElectionTimeout != usual || c.LeaderLeaseTimeout != usual
}

// withDefaults returns c with defaults in those of its zero fields that have one.
func (c Config) withDefaults() Config {
	if c.HeartbeatTimeout == 0 {
		c.HeartbeatTimeout = DefaultHeartbeatTimeout
	}

	durations := []struct {
		field *time.Duration
		value time.Duration
	}{
		{&c.ElectionTimeout, c.HeartbeatTimeout},
		{&c.LeaderLeaseTimeout, c.HeartbeatTimeout},
		{&c.CommitTimeout, DefaultCommitTimeout},
		{&c.SnapshotInterval, DefaultSnapshotInterval},
		{&c.MaxClockSkew, DefaultMaxClockSkew},
		{&c.StallLimit, DefaultStallLimit},
		{&c.Stabilization, DefaultStabilization},
		{&c.ReconcileInterval, DefaultReconcileInterval},
		{&c.StopLimit, DefaultStopLimit},
		{&c.CompareInterval, DefaultCompareInterval},
	}
	for _, d := range durations {
		if *d.field == 0 {
			*d.field = d.value
		}
	}

	if c.SnapshotThreshold == 0 {
		c.SnapshotThreshold = DefaultSnapshotThreshold
	}
	if c.TrailingLogs == 0 {
		c.TrailingLogs = DefaultTrailingLogs
	}

	if c.Wall == nil {
		c.Wall = c.Now
	}
	if c.Problems == nil {
		c.Problems = new(health.Problems)
	}
	if c.Network == nil {
		c.Network = peer.TCP{Dialer: c.Dialer}
	}
	return c
}

// check returns all errors in c at once.
func (c Config) check() error {
	var faults []error
	add := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}

	add(c.NodeID == "", "node ID is empty")
	add(c.PeerBind == "", "peer address to listen on is empty")
	add(c.Now == nil, "clock is nil")
	add(c.Log == nil, "logger is nil")
	add(c.State == nil, "state is nil")

	for _, key := range c.GossipKeys {
		add(len(key) != gossip.KeySize, "gossip key has %d bytes, want %d", len(key), gossip.KeySize)
	}
	add(len(c.GossipKeys) > gossip.MaxKeys, "%d gossip keys, at most %d", len(c.GossipKeys), gossip.MaxKeys)

	add(c.GossipBind == "" && len(c.RetryJoin) > 0, "retry_join needs a gossip address")
	add(c.GossipBind == "" && c.BootstrapExpect > 1, "bootstrap_expect of %d needs a gossip address", c.BootstrapExpect)
	add(c.LeaderLeaseTimeout > c.HeartbeatTimeout && c.HeartbeatTimeout > 0,
		"leader lease timeout %v is longer than the heartbeat timeout %v", c.LeaderLeaseTimeout, c.HeartbeatTimeout)

	return errors.Join(faults...)
}

// raftConfig returns the configuration for raft, including settings that operators cannot change.
func (c Config) raftConfig(logger *hclogger.Logger) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.NodeID)
	rc.HeartbeatTimeout = c.HeartbeatTimeout
	rc.ElectionTimeout = c.ElectionTimeout
	rc.LeaderLeaseTimeout = c.LeaderLeaseTimeout
	rc.CommitTimeout = c.CommitTimeout
	rc.SnapshotInterval = c.SnapshotInterval
	rc.SnapshotThreshold = c.SnapshotThreshold
	rc.TrailingLogs = c.TrailingLogs

	// Entries are already batches of commands, so a message needs only a few of them.
	rc.MaxAppendEntries = 64

	// This would add a buffer of futures, which raft does not answer at a shutdown.
	rc.BatchApplyCh = false

	// A removed node must not continue to run partly.
	rc.ShutdownOnRemove = true

	// Without pre-votes, a node that returns could depose a working leader.
	rc.PreVoteDisabled = false

	// Dashboards made for Vault read the old series.
	rc.NoLegacyTelemetry = false

	rc.Logger = logger
	return rc
}
