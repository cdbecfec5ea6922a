// Package accessapi has the handlers with which people manage access: tokens, their roles and capabilities, policies, password policies and
// namespaces. routes.go has their rows of the route table. Whether a call is allowed is decided by the pipeline, and not here.
package accessapi

import (
	"log/slog"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/lessor/core"
)

// Pipeline is what the handlers need from the pipeline beyond route.Call. Each kind of them declares the part that it needs.
type Pipeline interface {
	tokenPipeline
	compilationQueue
	policyEvaluator
}

// Handlers are the handlers of this package. The rows of the zero value describe the API, and cannot serve.
type Handlers struct {
	tokens       *tokenHandlers
	policies     *policyHandlers
	passwords    *passwordPolicyHandlers
	capabilities *capabilityHandlers
	namespaces   *namespaceHandlers
}

// New gives each kind of handlers what it uses. tidy is the handler of sys/leases/tidy, which auth/token/tidy is another name for.
func New(state *fsm.State, core *core.Core, pipeline Pipeline, log *slog.Logger, tidy route.Handler) Handlers {
	return Handlers{
		tokens: &tokenHandlers{
			pipeline: pipeline,
			state:    state, tokens: core.Tokens, roles: core.Roles, barrier: core.Barrier, lessor: core.Lessor, tidy: tidy, log: log,
		},
		policies:     &policyHandlers{pipeline: pipeline, state: state, policies: core.Policies, engines: core.Router},
		passwords:    &passwordPolicyHandlers{state: state, policies: core.Policies, engines: core.Router},
		capabilities: &capabilityHandlers{pipeline: pipeline, state: state, barrier: core.Barrier},
		namespaces:   &namespaceHandlers{state: state, namespaces: core.Namespaces, lessor: core.Lessor},
	}
}
