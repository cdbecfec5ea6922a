package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/socket"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/snapshot"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/core"
)

// Sampling rates of the mutex and block profiles, low enough to cost nothing measurable.
const (
	mutexFraction = 100              // one in this number of contentions
	blockRate     = time.Millisecond // of waiting per sample
)

// node has the components of a running server.
type node struct {
	config    Config
	log       *slog.Logger
	dialer    dial.Dialer // every connection that the node opens, and every name that it resolves
	rootToken string
	state     *fsm.State
	cluster   *cluster.Node
	core      *core.Core
	barrier   atomic.Pointer[barrier.Barrier] // belongs to core; for the cluster, which is opened earlier
	api       *httpapi.Server
	listener  net.Listener
	backends  backend.Registry
	calls     *backend.CallLog
	audit     *audit.Log
	certs     certificates
	problems  health.Problems
	backups   backupStatus
	metrics   *telemetry.Registry
	memory    *memoryMeter
	tracer    *telemetry.Tracer  // nil: tracing is off
	schedule  *snapshot.Schedule // nil: none
}

// openNode makes all components, each after those that it needs, and starts them. fail ends the process with a reason
// when the node itself has a fatal error.
func openNode(ctx context.Context, c Config, log *slog.Logger, fail func(error)) (*node, error) {
	opened := make(chan struct{})
	defer close(opened)
	go tuneCollector(ctx, opened)
	keys, err := sealKeys(c, log)
	if err != nil {
		return nil, err
	}
	n := &node{config: c, log: log, dialer: dial.System(), state: fsm.New(), metrics: telemetry.New(c.Telemetry.MetricsPrefix)}
	n.memory = openMemoryMeter(ctx, c, log)
	n.metrics.AddProcess(version)
	n.metrics.AddLibraries()
	if n.tracer, err = openTracer(ctx, c, log); err != nil {
		return nil, err
	}
	if n.rootToken, err = rootToken(c); err != nil {
		return nil, err
	}
	if n.certs, err = openCertificates(c, log); err != nil {
		return nil, err
	}
	n.certs.register(n.metrics)
	if n.schedule, err = n.openSchedule(log); err != nil {
		return nil, err
	}
	// The API's address is taken first, so that a second server on this machine fails before it changes any data.
	if n.listener, err = socket.Listen(c.Listener.Address); err != nil {
		return nil, fmt.Errorf("listener.address: %w", inUse(err))
	}
	if c.APIAddr == "" { // the system has chosen the port
		c.APIAddr = c.scheme() + n.listener.Addr().String()
		n.config.APIAddr = c.APIAddr
	}
	clusterConfig, err := clusterConfig(c, log, n.state, fail)
	if err != nil {
		n.listener.Close()
		return nil, err
	}
	n.calls = core.NewCallLog(n.state, func() lease.Time { return n.cluster.Now() })
	n.connect(&clusterConfig, keys)
	if n.cluster, err = cluster.Open(clusterConfig); err != nil {
		n.listener.Close()
		return nil, openError(c, err)
	}
	n.audit = audit.New(audit.Config{Node: c.NodeID, Dir: auditDir(c), Dialer: n.dialer, Now: time.Now, Awake: n.cluster.Awake(),
		Log: log.With("component", "audit")})
	n.backends = backend.NewRegistry(all.List(n.dialer)...).WithCalls(n.calls)
	n.core = core.New(core.Config{
		State: n.state, Proposer: n.cluster, Memory: n.cluster, Now: n.cluster.Now, Wall: wall, Backends: n.backends,
		SealKey: keys[0], Log: log.With("component", "lessor"), DevMode: c.Dev, ClusterName: c.ClusterName,
		IntentDeadline: c.IntentDeadline, Metrics: n.metrics, ClusterID: n.cluster.ClusterID, Snapshot: n.extraSnapshot(),
		Audit: n.audit.Record, Calls: n.calls,
	})
	n.barrier.Store(n.core.Barrier)
	if err := n.useKeys(keys); err != nil {
		n.listener.Close()
		return nil, errors.Join(err, n.cluster.Close(), n.audit.Close())
	}
	go n.watchKey(ctx, fail)
	go n.announceDrill(ctx)
	n.watchBackups(ctx)
	n.registerDuties(fail)
	n.api = n.newAPI()
	n.profile()
	n.watchProblems()
	n.api.Open(n.listener, n.cluster.PeerListener())
	return n, nil
}

// connect gives the cluster what it needs of the node's other components.
func (n *node) connect(conf *cluster.Config, keys seal.StaticKeys) {
	if n.certs.peers != nil {
		conf.Credentials = n.certs.peers
	}
	conf.Dialer, conf.TargetCalls = n.dialer, n.calls
	conf.HashJoinToken, conf.Metrics, conf.SealKeys = n.hashJoinToken, n.metrics, n.sealKeyIDs
	conf.PeerKeys, conf.Memory, conf.ProbeAudit = n.peerKeys(keys), n.memory.read, n.probeAudit
	conf.Problems, conf.CertificateEnds, conf.LastBackup = &n.problems, n.certs.firstEnd, n.lastBackup
}

func (n *node) newAPI() *httpapi.Server {
	c := n.config
	return httpapi.New(httpapi.Config{
		Node: n.cluster, Operator: operator{n.cluster}, State: n.state, Core: n.core, Dialer: n.dialer, Now: time.Now,
		Log: n.log.With("component", "http"), Version: version, Audit: n.audit, ForwardHold: c.ForwardHold,
		TLS:         n.certs.apiConfig(requestsClientCerts(n.state, n.backends)),
		MaxSnapshot: int64(c.Storage.SnapshotMaxSize) << 20, MemoryLimit: n.memory.read().Limit, Metrics: n.metrics,
		PreviousDir:      previousDir(n.config),
		ProxyCertificate: c.proxyCertificate(), Health: n.publicHealth, Problems: &n.problems, SnapshotSent: n.noteSnapshotSent,
		InitializesItself: n.rootToken != "", CheckMemory: n.cluster.CheckMemory, Awake: n.cluster.Awake(),
		OpenMetrics: c.Listener.Telemetry.UnauthenticatedMetricsAccess, UI: c.UI, Pprof: c.EnablePprof, Tracer: n.tracer,
	})
}

// profile turns on the sampling of locks and waits if profiles are served.
func (n *node) profile() {
	if n.config.EnablePprof {
		runtime.SetMutexProfileFraction(mutexFraction)
		runtime.SetBlockProfileRate(int(blockRate))
	}
}

// registerDuties registers the leader's work with the cluster, which runs it only while this node is the leader.
func (n *node) registerDuties(fail func(error)) {
	scheduler := expiration.New(expiration.Config{
		State: n.state, Proposer: n.cluster, Now: n.cluster.Now, Epoch: n.cluster.Term, Backends: n.backends,
		Secrets: n.core.Barrier, Audit: n.audit, Log: n.log.With("component", "expiration"), Metrics: n.metrics, Tracer: n.tracer,
		RecoveredMounts: n.core.Lessor.RecoveredMounts,
	})
	n.cluster.Register(scheduler.Run)
	n.cluster.Register(n.core.Periodic.Run)
	n.cluster.Register(n.core.Resealer.Run)
	n.cluster.Register(n.core.Lessor.FitHistory(n.cluster.ExhaustedLimit))
	if n.schedule != nil {
		n.cluster.Register(n.runSchedule)
	}
	if n.rootToken == "" {
		return
	}
	n.cluster.Register(func(ctx context.Context) error {
		err := n.core.EnsureInit(ctx, n.rootToken, n.config.ClusterName)
		if lease.CodeOf(err) == lease.Invalid {
			fail(fmt.Errorf("the root token of the configuration cannot be used: %w", err))
		} else if err != nil {
			return fmt.Errorf("initialise: %w", err)
		}
		<-ctx.Done()
		return nil
	})
}

// close first transfers leadership, so that the other nodes need not wait for this one. Then it refuses new requests,
// finishes the current ones, and closes the stores.
func (n *node) close(ctx context.Context) error {
	if n.cluster.IsLeader() {
		_ = n.cluster.StepDown(ctx) // Close tries once more, and logs it if no node takes over
	}
	err := errors.Join(n.api.Close(ctx), n.cluster.Close())
	err = errors.Join(err, n.backends.Close())
	n.closeTracer(ctx)
	return errors.Join(err, n.audit.Close())
}

// auditDir returns the directory for the heads of audit chains; "" with -dev, where no data outlives the process.
func auditDir(c Config) string {
	if c.Dev {
		return ""
	}
	return filepath.Join(c.Storage.Path, "audit")
}

// inUse adds a remedy to the error of an address that is taken. It compares the message, because the gossip library
// does not wrap the original error.
func inUse(err error) error {
	if errors.Is(err, syscall.EADDRINUSE) || strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) {
		return fmt.Errorf("%w: another process is listening there; stop it, or choose another address", err)
	}
	return err
}

// openError adds the setting that prevents the cluster from opening, and a remedy.
func openError(c Config, err error) error {
	path := (*fs.PathError)(nil)
	switch {
	case errors.Is(err, disk.ErrInUse):
		return fmt.Errorf("storage.path: another process uses %s: each node needs a directory of its own", c.Storage.Path)
	case errors.As(err, &path):
		return fmt.Errorf("storage.path: %w", err)
	}
	return inUse(err)
}

func rootToken(c Config) (string, error) {
	switch {
	case c.Dev && c.DevRootTokenID != "":
		return c.DevRootTokenID, nil
	case c.Dev:
		return "root-" + strings.ToLower(rand.Text()), nil
	case c.BootstrapRootTokenFile != "":
		text, err := textfile.Read(c.BootstrapRootTokenFile, maxTokenFile)
		if err != nil {
			return "", fmt.Errorf("bootstrap_root_token_file: %w", err)
		}
		token := strings.TrimSpace(string(text))
		if token == "" {
			return "", fmt.Errorf("bootstrap_root_token_file: %s is empty", c.BootstrapRootTokenFile)
		}
		return token, nil
	}
	return c.BootstrapRootToken, nil
}

func clusterConfig(c Config, log *slog.Logger, state *fsm.State, fail func(error)) (cluster.Config, error) {
	conf := cluster.Config{
		NodeID: c.NodeID, ClusterName: c.ClusterName, PeerBind: c.Listener.ClusterAddress, PeerAdvertise: c.ClusterAddr,
		GossipBind: c.Gossip.Address, GossipAdvertise: c.Gossip.AdvertiseAddr, RetryJoin: c.Gossip.RetryJoin,
		BootstrapExpect: c.BootstrapExpect, APIAddr: c.APIAddr, Version: version, FeatureLevel: feature.Current,
		HeartbeatTimeout: c.Storage.HeartbeatTimeout, ElectionTimeout: c.Storage.ElectionTimeout, FixedTimeouts: c.Storage.FixedTimeouts,
		LeaderLeaseTimeout: c.Storage.LeaderLeaseTimeout, CommitTimeout: c.Storage.CommitTimeout,
		SnapshotInterval: c.Storage.SnapshotInterval, SnapshotThreshold: uint64(c.Storage.SnapshotThreshold),
		TrailingLogs: uint64(c.Storage.TrailingLogs), MaxClockSkew: c.MaxClockSkew, ForwardHold: c.ForwardHold,
		RequireJoinToken: c.joinTokenRequired(), JoinToken: joinToken(c), HoldFeatureLevel: c.HoldFeatureLevel,
		Fatal: fail, Now: time.Now, Wall: wall, Log: log, State: state,
	}
	if !c.Dev {
		conf.DataDir = filepath.Clean(c.Storage.Path)
	}
	if c.Gossip.KeyFile != "" {
		var err error
		if conf.GossipKeys, err = loadGossipKeys(c.Gossip.KeyFile); err != nil {
			return conf, err
		}
		conf.SaveGossipKeys = func(keys [][]byte) error { return saveGossipKeys(c.Gossip.KeyFile, keys) }
	}
	return conf, nil
}
