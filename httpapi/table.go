package httpapi

import (
	"slices"

	"github.com/leasehold/leasehold/httpapi/accessapi"
	"github.com/leasehold/leasehold/httpapi/clusterapi"
	"github.com/leasehold/leasehold/httpapi/leaseapi"
	"github.com/leasehold/leasehold/httpapi/mountapi"
	"github.com/leasehold/leasehold/httpapi/route"
)

// handlers has all that contributes rows to the route table. The rows of the zero value describe the API, and cannot serve.
type handlers struct {
	cluster clusterapi.Handlers
	access  accessapi.Handlers
	mounts  mountapi.Handlers
	leases  leaseapi.Handlers

	// These belong to this package.
	batch    *batchHandlers
	wrapping *wrappingHandlers
	spec     *specHandlers
}

// routes is the route table for describing the API.
var routes = new(handlers).routes()

// routes returns the table of the paths outside mounts, except for cubbyhole/response, which the locator has separately. The help text has
// the same order.
func (h *handlers) routes() []tableRow {
	return slices.Concat(
		rowsOf(h.leases.LeaseRoutes()),
		h.batch.routes(),
		rowsOf(h.leases.EventRoutes()),
		rowsOf(h.access.TokenAndPolicyRoutes()),
		rowsOf(h.mounts.MountRoutes()),
		rowsOf(h.access.NamespaceRoutes()),
		h.wrapping.routes(),
		rowsOf(h.mounts.MaintenanceRoutes()),
		rowsOf(h.access.PasswordPolicyRoutes()),
		rowsOf(inRoot(h.cluster.Routes())),
		rowsOf(h.spec.routes()),
	)
}

func rowsOf(rows []route.Row) []tableRow {
	table := make([]tableRow, len(rows))
	for i := range rows {
		table[i].Row = rows[i]
	}
	return table
}

// withOpenMetrics returns a copy of the route table in which sys/metrics requires no token.
func withOpenMetrics(table []tableRow) []tableRow {
	opened := append([]tableRow(nil), table...)
	for i := range opened {
		if opened[i].Path == route.MetricsPath {
			opened[i].Access = route.Open
		}
	}
	return opened
}

// inRoot marks rows as being about the whole cluster. They do not exist in other namespaces, whatever the policies there allow.
// The pipeline makes an exception for reads of open routes, if only the header names the namespace.
func inRoot(rows []route.Row) []route.Row {
	for i := range rows {
		rows[i].RootOnly = true
	}
	return rows
}

// installRoutes creates the handlers, and gives their rows to the pipeline.
func (s *Server) installRoutes(cfg *Config) {
	p := s.pipeline
	services := handlerServices{pipeline: p}
	leases := leaseapi.New(cfg.State, cfg.Core, services, cfg.Log, cfg.Node, cfg.Now)
	h := &handlers{
		cluster: clusterapi.New(s.clusterConfig(cfg, services)),
		access:  accessapi.New(cfg.State, cfg.Core, services, cfg.Log, leases.Tidy),
		mounts:  mountapi.New(cfg.State, cfg.Core, services, cfg.Log, cfg.Node.Now),
		leases:  leases,

		batch:    &batchHandlers{pipeline: p, lessor: cfg.Core.Lessor, partSize: partSizeFor(cfg.MemoryLimit)},
		wrapping: &wrappingHandlers{wrapping: cfg.Core.Wrapping},
		spec:     &specHandlers{spec: specOf(routes)},
	}

	table := h.routes()
	if cfg.OpenMetrics {
		table = withOpenMetrics(table)
	}
	p.locate.router = newRouter(table)
	p.locate.mounts = newMountRoutes(h.mounts.EngineRoutes())
	p.locate.cubbyhole = h.wrapping.cubbyholeRoute()
}

// clusterConfig returns what the handlers for the whole cluster use.
func (s *Server) clusterConfig(cfg *Config, services handlerServices) clusterapi.Config {
	return clusterapi.Config{
		Node: cfg.Node, Operator: cfg.Operator, SealKeys: cfg.SealKeys, Inspector: cfg.Inspector,
		State: cfg.State, Core: cfg.Core, Now: cfg.Now, Log: cfg.Log, Version: cfg.Version, Dialer: cfg.Dialer,
		Audit: cfg.Audit, RefreshAudit: s.pipeline.audit.refresh,
		MaxSnapshot: cfg.MaxSnapshot, CheckMemory: cfg.CheckMemory, PreviousDir: cfg.PreviousDir, SnapshotSent: cfg.SnapshotSent,
		Metrics: cfg.Metrics, Pprof: cfg.Pprof, Health: cfg.Health, Problems: cfg.Problems,
		Pipeline: services, Draining: s.draining.Load, HoldsCalls: s.pipeline.forward.elections.holdsCalls, LeadingSince: s.leading.in,
	}
}
