// Package clusterapi has the handlers of the routes that are about the whole cluster: its health, members, snapshots, seal key, audit
// devices and quotas. None of them exists in a child namespace. routes.go has their rows of the route table.
package clusterapi

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/core"
)

// Operator administers the cluster, mostly for "leasehold operator". Only handlers call it, and each group of them declares the part that
// it needs.
type Operator interface {
	AuditChecker
	memberNode
	gossipNode
	joiningNode
	snapshotNode
	sealKeyNode
	clockNode
}

// Config is what the handlers use. The fields without a comment are those of httpapi.Config.
type Config struct {
	Node interface {
		StatusNode
		ID() string
		Now() lease.Time
	}
	Operator  Operator
	SealKeys  SealKeys
	Inspector Inspector
	State     *fsm.State
	Core      *core.Core
	Now       func() time.Time
	Log       *slog.Logger
	Version   string
	Dialer    dial.Dialer

	Audit        *audit.Log
	RefreshAudit func() error // updates the devices of Audit from the state

	MaxSnapshot  int64
	CheckMemory  func(bytes uint64) error
	PreviousDir  string
	SnapshotSent func()

	Metrics  *telemetry.Registry
	Pprof    bool
	Health   func() *client.NodeHealth
	Problems *health.Problems

	Pipeline     Pipeline                                   // takes part in the calls about members
	Draining     func() bool                                // reports whether the node has begun to shut down
	HoldsCalls   func() bool                                // reports whether a node without a leader still expects the next one
	LeadingSince func(term uint64, now time.Time) time.Time // returns when this node's leadership in a term was first noticed
}

// Handlers are the handlers of this package. The rows of the zero value describe the API, and cannot serve.
type Handlers struct {
	status     *statusHandlers
	rootTokens *rootTokenHandlers
	members    *memberHandlers
	gossip     *gossipHandlers
	join       *joinHandlers
	snapshots  *snapshotHandlers
	hold       *holdHandlers
	sealKey    *sealKeyHandlers
	clock      *clockHandlers
	metrics    *metricsHandlers
	audit      *auditHandlers
	quotas     *quotaHandlers
	profiles   *profileHandlers
	inspection *inspectionHandlers
}

// New gives each kind of handlers what it uses.
func New(cfg Config) Handlers {
	core, state := cfg.Core, cfg.State
	keys := cmp.Or(cfg.SealKeys, SealKeys(unwrappedKeys{}))

	scraper := &scrapeToken{state: state, now: cfg.Node.Now}
	cfg.Problems.Watch(health.ScrapeTokenEnds, scraper.check)

	return Handlers{
		status: &statusHandlers{
			node: cfg.Node, state: state, now: cfg.Now, version: cfg.Version, condition: cfg.Health,
			leadingSince: cfg.LeadingSince, draining: cfg.Draining, holdsCalls: cfg.HoldsCalls,
		},
		rootTokens: &rootTokenHandlers{core: core, log: cfg.Log},
		members:    &memberHandlers{node: cfg.Operator, pipeline: cfg.Pipeline, self: cfg.Node.ID()},
		gossip:     &gossipHandlers{node: cfg.Operator},
		join:       &joinHandlers{node: cfg.Operator, dialer: cfg.Dialer, log: cfg.Log},
		snapshots: &snapshotHandlers{
			node: cfg.Operator, nodeID: cfg.Node.ID(), state: state, core: core, barrier: core.Barrier, sealKey: core.SealKeyChange,
			keys: keys,
			now:  cfg.Now, log: cfg.Log, maxSize: cfg.MaxSnapshot, checkMemory: cfg.CheckMemory, sent: cfg.SnapshotSent,
			previousDir: cfg.PreviousDir, restoring: make(chan struct{}, 1),
		},
		hold: &holdHandlers{state: state, lessor: core.Lessor, engines: core.Router, dialer: cfg.Dialer, log: cfg.Log},
		sealKey: &sealKeyHandlers{
			node: cfg.Operator, change: core.SealKeyChange, barrier: core.Barrier, keys: keys, changing: make(chan struct{}, 1),
		},
		clock:   &clockHandlers{node: cfg.Operator, state: state, barrier: core.Barrier, log: cfg.Log},
		metrics: &metricsHandlers{registry: cfg.Metrics, now: cfg.Now, token: scraper},
		audit: &auditHandlers{node: cfg.Operator, state: state, devices: core.AuditDevices, open: cfg.Audit,
			refresh: cfg.RefreshAudit},
		quotas:     &quotaHandlers{state: state, rules: core.Quotas},
		profiles:   &profileHandlers{enabled: cfg.Pprof},
		inspection: &inspectionHandlers{inspector: cfg.Inspector},
	}
}
