package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/cluster/transport"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	drainLimit = 2 * time.Second  // for entries that raft has not answered when the node closes
	drainPause = time.Millisecond // between looks at them
)

// Node is one member of the cluster. Its methods are safe for concurrent use.
type Node struct {
	cfg Config
	log *slog.Logger
	*peers

	port      *peer.Port
	origin    *dataOrigin
	stores    *disk.Stores
	admission *admission
	adapter   *adapter
	clock     *logClock
	awake     *awake.Clock
	age       *stateAge
	history   *history
	disks     *diskReports
	transport transport.Transport
	term      atomic.Pointer[leadership] // nil unless this node is ready to lead; written by leading

	proposer   *proposer
	reads      *readIndex
	clocks     *clockSync
	transfer   *transfer
	elections  *elections
	silence    *silenceWatch
	status     *memberStatus
	hashes     *stateHashes
	stateCheck *stateCheck
	diskCheck  *diskCheck
	yield      *diskYield
	audit      *auditWatch
	guard      *memoryGuard
	bootstrap  *bootstrap
	joining    *joining
	membership *membership
	change     serial // serializes changes of the membership
	tokens     *joinTokens
	keyrings   *gossip.Rotation
	autopilot  *autopilotDuty
	survey     *survey
	split      *split
	compaction *compaction
	restore    *restore
	leading    *leading
	gossip     atomic.Pointer[gossip.Discovery] // nil without GossipBind; raft may dial before it is set

	ctx       context.Context // for everything except raft; ended by Close
	cancel    context.CancelFunc
	wg        sync.WaitGroup
	fatalOnce sync.Once
	failed    atomic.Bool // fatal was called
	closeOnce sync.Once
	closeErr  error
}

// Open starts a node. It returns when the node takes part in the cluster, which may be before there is a leader.
func Open(cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.check(); err != nil {
		return nil, fmt.Errorf("cluster configuration: %w", err)
	}
	n := &Node{cfg: cfg, log: cfg.Log.With("component", "cluster"), clock: newLogClock(cfg.Now), admission: newAdmission()}
	n.peers = &peers{self: cfg.NodeID, stopped: make(chan struct{})}
	n.awake = awake.NewClock(cfg.Now, cfg.StallLimit/watchdogChecks)
	n.age = &stateAge{now: cfg.Now, applied: cfg.State.Applied}
	n.ctx, n.cancel = context.WithCancel(awake.NewContext(context.Background(), n.awake))
	if err := n.open(); err != nil {
		n.Close()
		return nil, err
	}
	n.watchProblems()
	if cfg.Metrics != nil {
		n.register(cfg.Metrics)
	}
	n.port.Serve(n.handlers())
	n.start(n.leading.monitor)
	n.start((&crashWatch{elections: n.elections, port: n.port}).run)
	n.start(n.silence.run)
	n.start(n.watchDisk)
	n.start(n.yield.run)
	n.start(n.audit.run)
	n.start(n.reads.refreshAge)
	n.start(n.watchMemory)
	n.start(n.diskCheck.ask)
	n.start((&firstElection{elections: n.elections, admission: n.admission, status: n.status, founding: n.bootstrap.fresh}).run)
	n.start(func(ctx context.Context) { n.stores.KeepClock(ctx, n.log, n.readClock) })
	n.start(func(ctx context.Context) { n.stores.KeepProgress(ctx, n.log, n.disks.progress) })
	n.start(func(ctx context.Context) {
		n.stores.KeepJournal(ctx, n.log, func() bool { return featureLevelOf(n.cfg.State) >= feature.Journals })
	})
	n.start(n.stateCheck.hash)
	n.start((&leaderWatch{peers: n.peers, hasState: n.bootstrap.hasState, log: n.log}).run)
	n.start(n.joining.run)
	n.start(n.joining.catchUp)
	n.start(n.origin.learn)
	n.start(n.watchRequests)
	n.start(n.survey.run)
	n.start(n.compaction.run)
	n.start(func(ctx context.Context) {
		n.stores.KeepBallast(ctx, n.cfg.Now, func() bool { return n.handOver(ctx) })
	})
	if cfg.Metrics != nil {
		n.start(func(ctx context.Context) { n.stores.ReportMetrics(ctx, storeMetricsInterval) })
	}
	return n, nil
}

// open opens the disk and the port, starts raft on them, and creates the parts that use raft.
func (n *Node) open() (err error) {
	if err := n.openStores(); err != nil {
		return err
	}
	if err := n.openPeerPort(); err != nil {
		return err
	}
	var found startupState
	if found.clock, err = n.stores.LoadClock(n.log); err != nil {
		return err
	}
	if found.cleared, err = n.stores.Cleared(); err != nil {
		return err
	}
	if found.fresh, err = n.openRaft(); err != nil {
		return err
	}
	n.makeParts(found)
	if err := n.bootstrap.atStart(); err != nil {
		return err
	}
	return n.openGossip()
}

// start runs work until the node closes.
func (n *Node) start(work func(context.Context)) {
	n.wg.Go(func() { work(n.ctx) })
}

func (n *Node) openStores() error {
	var err error
	n.stores, err = disk.Prepare(disk.Config{Dir: n.cfg.DataDir, Stores: n.cfg.Stores, WrapLog: n.cfg.WrapLogStore, Now: n.awake.Now,
		Log: n.cfg.Log, Problems: n.cfg.Problems})
	if err != nil {
		return err
	}
	n.adapter = &adapter{state: n.cfg.State, clock: n.clock, fatal: n.fatal, closing: n.ctx.Done(), understood: n.cfg.FeatureLevel,
		memory: n.cfg.Memory, awake: n.awake.Now, applied: n.cfg.Applied, writes: snapshotWrites{now: n.cfg.Now}}
	n.peers.index = &n.adapter.membership
	return nil
}

func (n *Node) openPeerPort() (err error) {
	n.origin = &dataOrigin{nodeID: n.cfg.NodeID, dir: n.cfg.DataDir, state: n.cfg.State, admission: n.admission, log: n.log,
		servers: n.servers, fatal: n.fatal}
	n.split = &split{own: n.origin.Identity, now: n.cfg.Now, lastMet: make(map[string]time.Time)}
	n.port, err = peer.Listen(n.ctx, peer.Config{
		NodeID: n.cfg.NodeID, ClusterName: n.cfg.ClusterName, Bind: n.cfg.PeerBind, Advertise: n.cfg.PeerAdvertise, Network: n.cfg.Network,
		Credentials: n.cfg.Credentials, Keys: n.cfg.PeerKeys, IsMember: n.isMember, MovedTo: n.gossipedAddr, Data: n.origin,
		Introduced: n.split.introduced, Now: n.cfg.Now, Wall: n.cfg.Wall, Log: n.log,
		GossipIP: func(id string) string { return n.discovery().IPOf(id) },
	})
	if err != nil {
		return err
	}
	n.peerAddr = n.port.Addr()
	n.calls = peer.NewClient(n.port.Dial, n.cfg.Now)
	return nil
}

// fatal reports, once, why the node must not continue.
func (n *Node) fatal(err error) {
	n.failed.Store(true)
	n.fatalOnce.Do(func() {
		n.log.Error("the node cannot continue", "err", err)
		if n.cfg.Fatal != nil {
			go n.cfg.Fatal(err)
		}
	})
}

// Close transfers leadership if possible, stops everything that Open started, and waits for it. The node stays a member of the
// cluster.
func (n *Node) Close() error {
	n.closeOnce.Do(func() { n.closeErr = n.close(func() {}) })
	return n.closeErr
}

// close calls beforeShutdown as the last step for which raft runs.
func (n *Node) close(beforeShutdown func()) error {
	if n.raft != nil && n.raft.State() == raft.Leader && n.transfer.possible() && !n.diskHangs() {
		if err := n.transfer.run(n.ctx); err != nil {
			n.log.Warn("leadership was not handed over", "err", err)
		}
	}
	n.cancel()
	if n.discovery() != nil {
		n.discovery().Close()
	}
	err := n.stopRaft(beforeShutdown)
	if n.port != nil {
		n.port.Close()
	}
	if n.calls != nil {
		n.calls.Close()
	}
	if n.reads != nil {
		n.reads.wait()
	}
	if n.stores == nil || errors.Is(err, errNotStopped) { // raft still uses them
		return err
	}
	return errors.Join(err, n.stores.Close())
}

var errNotStopped = errors.New("raft did not stop: its disk does not finish a write")

// readClock returns what this node's wall clock shows now, and whether log time is known.
func (n *Node) readClock() (now disk.ClockReading, known bool) {
	if n.clock.cold() {
		return disk.ClockReading{}, false
	}
	return disk.ClockReading{LogTime: n.clock.known(), Wall: lease.At(n.cfg.Wall())}, true
}

// handOver transfers leadership, and reports whether this node led.
func (n *Node) handOver(ctx context.Context) (led bool) {
	if n.raft.State() != raft.Leader {
		return false
	}
	if err := n.transfer.run(ctx); err != nil {
		n.log.Warn("leadership was not handed over", "err", err)
	}
	return true
}

// stopRaft stops raft and everything that works with it.
func (n *Node) stopRaft(beforeShutdown func()) error {
	if n.raft == nil {
		if n.transport.NetworkTransport != nil { // nil if the node was not allowed to use its data
			return n.transport.Close()
		}
		return nil
	}
	n.awaitDrained()
	n.adapter.writes.abandonAfter(n.cfg.StopLimit / 2) // the other half is for the disk
	beforeShutdown()
	stopped := make(chan error, 1)
	future := n.raft.Shutdown()
	close(n.stopped)
	n.transport.Close()
	n.port.Close() // otherwise raft would wait for the rest of a snapshot
	go func() { stopped <- future.Error() }()
	var err error
	select {
	case err = <-stopped:
	case <-time.After(n.cfg.StopLimit):
		err = errNotStopped
	}
	n.wg.Wait()
	n.proposer.close()
	return err
}

// awaitDrained waits a short time until raft has answered all proposals, since it leaves some futures unanswered when it is shut
// down.
func (n *Node) awaitDrained() { n.awaitIdle(min(drainLimit, n.cfg.StopLimit)) }

// awaitIdle waits until raft has answered all proposals, or limit has passed.
func (n *Node) awaitIdle(limit time.Duration) {
	deadline := n.cfg.Now().Add(limit)
	for n.proposer.outstanding() > 0 && n.cfg.Now().Before(deadline) {
		time.Sleep(drainPause)
	}
}

// Now returns log time. It is exact on the leader. On a follower it is computed from the last message and this node's monotonic
// time since.
func (n *Node) Now() lease.Time { return n.clock.Now() }

// State returns the replicated state.
func (n *Node) State() *fsm.State { return n.cfg.State }

// Ready reports whether this node leads and its state contains everything that earlier leaders committed.
func (n *Node) Ready() bool { return n.IsLeader() && n.term.Load() != nil }

// ID returns this node's ID.
func (n *Node) ID() string { return n.cfg.NodeID }

// PeerAddr returns the advertised address of the peer port.
func (n *Node) PeerAddr() string { return n.peerAddr }

// PeerListener accepts the connections on which other nodes forward HTTP requests. These requests come from a node of the
// cluster, whatever their headers say.
func (n *Node) PeerListener() net.Listener { return n.port.HTTP() }

// openGossip starts discovery if it is configured.
func (n *Node) openGossip() error {
	if n.cfg.GossipBind == "" {
		return nil
	}
	discovery, err := gossip.Open(gossip.Config{
		NodeID: n.cfg.NodeID, ClusterName: n.cfg.ClusterName, Bind: n.cfg.GossipBind, Advertise: n.cfg.GossipAdvertise,
		PeerAddr: n.peerAddr, Keys: n.cfg.GossipKeys, SaveKeys: n.cfg.SaveGossipKeys, Self: n.gossiped, Log: n.cfg.Log,
		Dialer: n.cfg.Dialer, Network: n.cfg.GossipNetwork, Known: n.cfg.RetryJoin,
	})
	if err != nil {
		return err
	}
	n.gossip.Store(discovery)
	n.start(func(ctx context.Context) { discovery.KeepJoined(ctx, n.cfg.RetryJoin, n.log) })
	return nil
}

// gossiped returns what this node tells others by gossip.
func (n *Node) gossiped() gossip.Node {
	return gossip.Node{
		ID: n.cfg.NodeID, PeerAddr: n.peerAddr, APIAddr: n.cfg.APIAddr, Version: n.cfg.Version,
		Expect: n.cfg.BootstrapExpect, HasState: n.bootstrap.hasState(),
	}
}

// gossipedAddr returns a node's address according to gossip, if it is not to.Addr.
func (n *Node) gossipedAddr(to peer.Addr) string {
	if addr := n.discovery().AddrOf(to.ID); addr != to.Addr {
		return addr
	}
	return ""
}
