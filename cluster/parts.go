package cluster

import (
	"context"

	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/cluster/hclogger"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// makeParts creates the parts of a node after its stores and port were opened. Open starts them when raft is running.
func (n *Node) makeParts() error {
	var (
		cfg       = n.cfg
		level     = func() uint32 { return featureLevelOf(cfg.State) }
		record    = fsm.Node{ID: cfg.NodeID, PeerAddr: n.peerAddr, APIAddr: cfg.APIAddr, Version: cfg.Version, FeatureLevel: cfg.FeatureLevel}
		ownGossip = func() *gossip.Discovery { return n.gossip }
	)
	n.leading = &leading{peers: n.peers, state: cfg.State, clock: n.clock, record: record, changed: make(chan struct{}, 1), log: n.log}
	n.yield = newDiskYield(n)
	n.proposer = newProposer(nil, n.clock, level)
	n.reads = newReadIndex(n)
	before, err := n.stores.LoadClock(n.log)
	if err != nil {
		return err
	}
	n.clocks = &clockSync{peers: n.peers, clock: n.clock, before: before, now: cfg.Now, wall: cfg.Wall, skew: cfg.MaxClockSkew, ready: n.Ready,
		writeEntry: func(ctx context.Context) error { return n.membership.writeRecord(ctx, record) }, announceJump: n.announceJump, log: n.log}
	n.transfer = &transfer{peers: n.peers, electionTimeout: cfg.ElectionTimeout}
	n.failover = &fastFailover{peers: n.peers, port: n.port, heartbeat: cfg.HeartbeatTimeout, log: n.log}
	n.silence = newSilenceWatch(n)

	n.status = &memberStatus{peers: n.peers, state: cfg.State, clock: n.clock, now: cfg.Now, wall: cfg.Wall,
		sealKeys: cfg.SealKeys, memory: n.memory, health: n.Health, healthy: n.healthy, record: record, ready: n.Ready}
	n.status.holdsLevel, n.status.split, n.status.targetCalls = cfg.HoldFeatureLevel, n.split, cfg.TargetCalls
	n.survey = &survey{peers: n.peers, holds: cfg.HoldFeatureLevel, split: n.split, origin: n.origin, gossip: ownGossip,
		holders: make(map[string]bool), targetCalls: cfg.TargetCalls, callsUntil: make(map[string]lease.Time)}
	n.states = &stateCheck{peers: n.peers, state: cfg.State, status: n.status, proposer: n.proposer, interval: cfg.CompareInterval,
		now: cfg.Now, stop: n.stopForGood, log: n.log}
	n.disks = &diskCheck{peers: n.peers, admission: n.admission, stores: n.stores, status: n.status, fatal: n.fatal, log: n.log}
	n.guard = &memoryGuard{peers: n.peers, state: cfg.State, status: n.status, now: cfg.Now, log: n.log, burst: make(chan struct{}, 1)}
	n.compaction = &compaction{peers: n.peers, state: cfg.State, stores: n.stores, status: n.status, proposer: n.proposer,
		now: cfg.Now, interval: cfg.ReconcileInterval, log: n.log}

	n.bootstrap = &bootstrap{peers: n.peers, named: cfg.Bootstrap, expect: cfg.BootstrapExpect, dir: cfg.DataDir, stores: n.stores,
		admission: n.admission, gossip: ownGossip, log: n.log}
	n.joining = &joining{peers: n.peers, state: cfg.State, stores: n.stores, admission: n.admission, bootstrap: n.bootstrap,
		gossip: ownGossip, record: record, known: cfg.AskPeers, token: cfg.JoinToken, secure: cfg.Credentials != nil,
		interval: cfg.ReconcileInterval, now: cfg.Now, fatal: n.fatal, log: n.log}
	n.tokens = &joinTokens{peers: n.peers, state: cfg.State, proposer: n.proposer, ready: n.Ready, key: cfg.HashJoinToken,
		required: cfg.RequireJoinToken, log: n.log}
	n.membership = &membership{peers: n.peers, state: cfg.State, proposer: n.proposer, admission: n.admission, tokens: n.tokens,
		reads: n.reads, port: n.port, change: &n.change, ready: n.Ready, interval: cfg.ReconcileInterval, now: cfg.Now, log: n.log}

	n.keyrings = &gossip.Rotation{Self: cfg.NodeID, Keyring: func() *gossip.Keyring { return n.gossip.Keyring() }, Members: n.addrs, Calls: n.calls,
		Leader: n.LeaderID, Leads: n.Ready, Change: &n.change, Log: n.log, Problems: cfg.Problems}
	n.autopilot = &autopilotDuty{peers: n.peers, state: cfg.State, stabilization: cfg.Stabilization, stallLimit: cfg.StallLimit,
		now: cfg.Now, awake: n.awake.Now, ready: n.Ready,
		change: &n.change, remove: n.membership.remove, stats: n.status.serveStats, log: n.log, autopilotLog: hclogger.New(cfg.Log, "autopilot")}
	n.levels = &featureLevels{peers: n.peers, state: cfg.State, understood: cfg.FeatureLevel, proposer: n.proposer, origin: n.origin,
		status: n.status, membership: n.membership, interval: cfg.ReconcileInterval, raised: n.leading.recordLeadership, log: n.log}
	n.restore = &restore{peers: n.peers, state: cfg.State, understood: cfg.FeatureLevel, clock: n.clock, level: level, term: &n.leading.term,
		awaitLevel: n.AwaitLevel, propose: n.Propose, log: n.log, orders: make(chan *restoreOrder)}

	n.leading.clocks, n.leading.proposer, n.leading.transfer, n.leading.levels = n.clocks, n.proposer, n.transfer, n.levels
	n.leading.restore, n.leading.membership, n.leading.origin = n.restore, n.membership, n.origin
	n.leading.age = n.age
	n.leading.problems, n.clocks.problems = cfg.Problems, cfg.Problems
	n.compaction.problems, n.joining.problems = cfg.Problems, cfg.Problems
	n.leading.duties.init(cfg.Duties)
	n.leading.own = []Duty{n.clocks.run, n.autopilot.run, n.clocks.watchForJump, n.membership.reconcile,
		n.disks.run, n.states.run, n.levels.raise, n.compaction.fillLogs, n.restore.take}
	if cfg.Memory != nil {
		n.leading.own = append(n.leading.own, n.guard.run)
	}

	n.status.disks, n.status.states, n.status.cleared, n.status.pilot = n.disks, n.states, &n.compaction.cleared, &n.autopilot.view
	cleared, err := n.stores.Cleared()
	n.compaction.cleared.Store(cleared)
	return err
}

// announceJump is clockSync.announceJump. Below their feature level there are no locks.
func (n *Node) announceJump(ctx context.Context, to lease.Time) error {
	if featureLevelOf(n.cfg.State) < feature.Locks {
		return nil
	}
	_, err := n.proposer.propose(ctx, &command.AnnounceJump{To: int64(to)})
	return err
}
