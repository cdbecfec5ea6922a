// Package server puts a node together from its components. The command "leasehold server" and the simulation both run it, each with a
// Machine of its own.
//
// The life of a node is Open (node.go), Announce (announce.go), and then Drain and Close (stop.go). The work that it gives the cluster to
// run while it leads is listed in duties.go. Most other files connect one component to the node, or watch it in the background.
package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backup/upload"
	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/server/config"
)

// mutexFraction says that the mutex profile samples one in this many contentions. The rate is low, to limit the cost.
const mutexFraction = 100

// Machine is what a node gets from the process that runs it.
type Machine struct {
	Version string
	Log     *slog.Logger
	Dialer  dial.Dialer // opens the node's connections and resolves names, with the few exceptions that package dial mentions
	// Listen opens the listener of the API.
	Listen func(address string) (net.Listener, error)
	// Wall returns the time of day, which may jump.
	Wall func() time.Time
	// Memory returns the process's use of memory and its limit. It must be quick.
	Memory   func() cluster.Memory
	Metrics  *telemetry.Registry
	Backends []backend.Backend
	// Fail is called when the node cannot continue. It must end the process.
	Fail func(error)
	// SetStatus, if set, is told what the node waits for during Open. After Open, Node.Status returns the status.
	SetStatus func(status string)
	// SealKeys, if set, returns the seal keys in place of seal.key_file.
	SealKeys func() seal.StaticKeys
	// ConfigFile is the file that the settings were read from, or "" if there is none.
	ConfigFile string
	// Reread, if set, reads the node's settings again. Only those of the seal key take effect.
	Reread func() (config.Config, error)
	// AdjustCluster, if set, changes the cluster's configuration last. A simulation replaces the network and the disk there.
	AdjustCluster func(*cluster.Config)
}

// Node is a running server.
type Node struct {
	config   config.Config
	machine  Machine
	log      *slog.Logger
	metrics  *telemetry.Registry
	lifetime context.Context // the context of Open, which ends the background work

	// These fields are set before the node's data is opened.
	state     *fsm.State
	keys      *keystore.Store
	tracer    *telemetry.Tracer  // nil if tracing is off
	rootToken string             // the root token with which the cluster initializes itself; "" if an operator does that
	certs     certificates       // the TLS certificates of the API and of the port for other nodes
	schedule  *snapshot.Schedule // saves scheduled snapshots; nil if there is no schedule
	uploader  *upload.Uploader   // uploads snapshots; nil if they are not uploaded
	listener  net.Listener

	// These fields are set while the cluster is opened, or after that.
	calls    *backend.CallLog
	cluster  *cluster.Node
	audit    *audit.Log
	backends backend.Registry
	core     *core.Core
	api      *httpapi.Server

	// The cluster runs, and other members call this node, before Open has set all fields. opened tells the code that such calls
	// reach that all fields are set. barrier is core.Barrier for that code, and nil until the core exists.
	opened  atomic.Bool
	barrier atomic.Pointer[barrier.Barrier]

	problems    health.Problems
	backups     backupStatus
	keyInUse    atomic.Value       // the fingerprint of the cluster's seal key, as noteKey last saw it
	drained     atomic.Bool        // Drain was called
	inspections singleflight.Group // merges the inspections of one topic that run at the same time
}

// Open creates all components in dependency order, and starts them. The node's background work ends with ctx, but it
// serves until Close.
func Open(ctx context.Context, c config.Config, m Machine) (*Node, error) {
	n := &Node{config: c, machine: m, log: m.Log, metrics: m.Metrics, state: fsm.New(), lifetime: ctx}

	// The start waits here for as long as the seal key has to come from a source, and none gives it.
	n.keys = n.newKeyStore()
	keys, err := n.keys.Start(ctx)
	if err != nil {
		return nil, err
	}

	if err := n.prepare(ctx); err != nil {
		return nil, err
	}

	// The API's address is taken before the state is opened, so that a second server on this machine fails before it touches the log.
	if err := n.listen(); err != nil {
		return nil, err
	}
	if err := n.openState(keys); err != nil {
		n.listener.Close()
		return nil, err
	}

	// Nothing below can fail, so the background work may begin.
	go n.watchKey(ctx)
	go n.keys.Run(ctx)
	go n.announceDrill(ctx)
	n.watchBackups(ctx)
	n.registerDuties()

	n.api = n.newAPI()
	n.enableProfiling()
	n.watchProblems()
	go n.watchSpace(ctx)

	// Requests are served last, when every field is set.
	n.opened.Store(true)
	n.api.Open(n.listener, n.cluster.PeerListener())
	return n, nil
}

// prepare opens the tracer, reads the root token and the certificates, and sets up the schedule and the uploads of snapshots.
func (n *Node) prepare(ctx context.Context) (err error) {
	n.tracer, err = n.openTracer(ctx)
	if err != nil {
		return err
	}

	n.rootToken, err = rootToken(n.config)
	if err != nil {
		return err
	}

	n.certs, err = openCertificates(n.config, n.log)
	if err != nil {
		return err
	}
	n.certs.register(n.metrics)

	n.schedule, err = n.openSchedule(n.log)
	if err != nil {
		return err
	}
	n.uploader = n.newUploader()
	return nil
}

// listen opens the listener of the API. Nothing is served on it yet.
func (n *Node) listen() error {
	listener, err := n.machine.Listen(n.config.Listener.Address)
	if err != nil {
		return fmt.Errorf("listener.address: %w", explainAddressInUse(err))
	}
	n.listener = listener

	// If the system has chosen the port, the address for clients is known only now.
	if n.config.APIAddr == "" {
		n.config.APIAddr = n.config.Scheme() + listener.Addr().String()
	}
	return nil
}

// openState opens the cluster, and the components that carry out requests on its state.
func (n *Node) openState(keys seal.StaticKeys) error {
	conf, err := clusterConfig(n.config)
	if err != nil {
		return err
	}

	// The cluster copies the call log between members, and the call log needs the cluster's clock. So the clock is a closure, which
	// looks at n.cluster only when it is called.
	n.calls = core.NewCallLog(n.state, func() lease.Time { return n.cluster.Now() })
	n.connectCluster(&conf, keys)
	n.cluster, err = cluster.Open(conf)
	if err != nil {
		return explainOpenError(n.config, err)
	}

	n.audit = n.newAuditLog()
	n.backends = backend.NewRegistry(n.machine.Backends...).WithCalls(n.calls)
	n.core = n.newCore(keys[0])
	n.barrier.Store(n.core.Barrier)

	// The core has only the first seal key so far. The key store now gives it all of them.
	if err := n.keys.Attach(keyedNode{n}); err != nil {
		return errors.Join(err, n.cluster.Close(), n.audit.Close())
	}
	return nil
}

func (n *Node) newAuditLog() *audit.Log {
	return audit.New(audit.Config{
		Node:     n.config.NodeID,
		Dir:      auditDir(n.config),
		Dialer:   n.machine.Dialer,
		Now:      time.Now,
		Awake:    n.cluster.Awake(),
		Log:      n.log.With("component", "audit"),
		IsDrill:  n.state.IsDrill,
		DrillDir: n.config.DataDir(),
		OwnFiles: n.ownFiles,
	})
}

func (n *Node) newCore(sealKey *seal.StaticKey) *core.Core {
	return core.New(core.Config{
		State:     n.state,
		Proposer:  n.cluster,
		Memory:    n.cluster,
		Now:       n.cluster.Now,
		ClusterID: n.cluster.ClusterID,

		Wall:     n.machine.Wall,
		Backends: n.backends,
		Calls:    n.calls,
		SealKey:  sealKey,
		Snapshot: n.extraSnapshot(),
		Audit:    n.audit.Record,
		Log:      n.log.With("component", "lessor"),
		Metrics:  n.metrics,

		DevMode:        n.config.Dev,
		ClusterName:    n.config.ClusterName,
		IntentDeadline: n.config.IntentDeadline,
	})
}

func (n *Node) newAPI() *httpapi.Server {
	const mebibyte = 1 << 20
	c := n.config

	return httpapi.New(httpapi.Config{
		// The components that handlers use.
		Node:      n.cluster,
		Operator:  operator{n.cluster},
		SealKeys:  sealKeys{n.keys, n},
		State:     n.state,
		Core:      n.core,
		Audit:     n.audit,
		Inspector: n,

		// What comes from the process.
		Dialer:      n.machine.Dialer,
		Now:         time.Now,
		Version:     n.machine.Version,
		MemoryLimit: n.machine.Memory().Limit,
		MemoryUsed:  func() uint64 { return n.machine.Memory().Used },

		// How the node observes and reports its condition.
		Log:          n.log.With("component", "http"),
		Metrics:      n.metrics,
		Tracer:       n.tracer,
		Health:       n.publicHealth,
		Problems:     &n.problems,
		SnapshotSent: n.noteSnapshotSent,
		CheckMemory:  n.cluster.CheckMemory,
		Awake:        n.cluster.Awake(),

		// The settings.
		TLS:               n.certs.apiConfig(requestsClientCerts(n.state, n.backends), n.log),
		ForwardHold:       c.ForwardHold,
		MaxSnapshot:       int64(c.Storage.SnapshotMaxSize) * mebibyte,
		PreviousDir:       previousDir(c),
		ForwardedFor:      c.ForwardedFor(),
		ProxyCertificate:  c.ProxyCertificate(),
		InitializesItself: n.rootToken != "",
		OpenMetrics:       c.Listener.Telemetry.UnauthenticatedMetricsAccess,
		UI:                c.UI,
		Pprof:             c.EnablePprof,
		VaultStatusCodes:  c.VaultStatusCodes,
	})
}

// Cluster returns the node's part of the cluster.
func (n *Node) Cluster() *cluster.Node { return n.cluster }

// Core returns the components that carry out the node's requests.
func (n *Node) Core() *core.Core { return n.core }

// Handler returns the handler of the node's API.
func (n *Node) Handler() http.Handler { return n.api.Handler() }

// enableProfiling turns on the sampling of contended locks if profiles are served.
func (n *Node) enableProfiling() {
	if n.config.EnablePprof {
		runtime.SetMutexProfileFraction(mutexFraction)
	}
}

// auditDir returns the directory for the heads of audit chains; "" if no data outlives the process.
func auditDir(c config.Config) string {
	if c.DataDir() == "" {
		return ""
	}
	return filepath.Join(c.Storage.Path, "audit")
}
