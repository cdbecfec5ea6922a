// Package mountapi has the handlers for mounts: those that enable, tune and repair them, those that show their locks and rotations, and
// those that pass the paths below a mount to its engine. routes.go has their rows of the route table.
package mountapi

import (
	"log/slog"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/core"
)

// Pipeline is what the handlers need from the pipeline beyond route.Call. Each kind of them declares the part that it needs.
type Pipeline interface {
	engineRequests
	reauthorizer
}

// Handlers are the handlers of this package. The rows of the zero value describe the API, and cannot serve.
type Handlers struct {
	mounts      *mountHandlers
	engines     *engineHandlers
	locks       *lockHandlers
	rotations   *rotationHandlers
	maintenance *maintenanceHandlers
}

// New gives each kind of handlers what it uses. now returns the present log time.
func New(state *fsm.State, core *core.Core, pipeline Pipeline, log *slog.Logger, now func() lease.Time) Handlers {
	targets := describe.Targets{Engines: core.Router, Calls: core.Calls}
	locks := &lockHandlers{pipeline: pipeline, lessor: core.Lessor, barrier: core.Barrier, state: state, now: now}

	return Handlers{
		mounts: &mountHandlers{state: state, mounts: core.Mounts, lessor: core.Lessor, targets: targets, log: log},
		engines: &engineHandlers{
			pipeline: pipeline, engines: core.Router, lessor: core.Lessor, tokens: core.Tokens, state: state, locks: locks, log: log,
		},
		locks:     locks,
		rotations: &rotationHandlers{loop: core.Periodic},
		maintenance: &maintenanceHandlers{
			state: state, lessor: core.Lessor, engines: core.Router, mounts: core.Mounts, reconciler: core.Reconciler,
		},
	}
}
