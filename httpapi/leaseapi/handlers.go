// Package leaseapi has the handlers for leases: their lookup, renewal and revocation, searches and counts, jobs, events and the history.
// routes.go has their rows of the route table.
package leaseapi

import (
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/events"
)

// Node is what the handlers need from this node.
type Node interface {
	ID() string
	// Now returns this node's log time.
	Now() lease.Time
	health.AgingNode
}

// Pipeline is what the handlers need from the pipeline beyond route.Call. Each kind of them declares the part that it needs.
type Pipeline interface {
	leasePipeline
	ownPipeline
	streamOpener
}

// Handlers are the handlers of this package. The rows of the zero value describe the API, and cannot serve.
type Handlers struct {
	leases *leaseHandlers
	own    *ownHandlers
	events *eventHandlers
}

// New gives each kind of handlers what it uses. now returns wall time.
func New(state *fsm.State, core *core.Core, pipeline Pipeline, log *slog.Logger, node Node, now func() time.Time) Handlers {
	targets := describe.Targets{Engines: core.Router, Calls: core.Calls}
	h := Handlers{
		leases: &leaseHandlers{
			pipeline: pipeline, lessor: core.Lessor, barrier: core.Barrier, state: state, nodeID: node.ID(), targets: targets,
		},
		own:    &ownHandlers{pipeline: pipeline, state: state, lessor: core.Lessor, engines: core.Router},
		events: &eventHandlers{pipeline: pipeline, node: node, state: state, lessor: core.Lessor, engines: core.Router, now: now, log: log},
	}

	h.events.feed = events.New(state, h.events.logTime)
	return h
}

// Tidy serves sys/leases/tidy.
func (h Handlers) Tidy(c route.Call) (route.Response, error) { return h.leases.tidyLeases(c) }
