package httpapi

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// handlers contains the groups of handlers for the route table. The paths below mounts are served by engineHandlers.
type handlers struct {
	leases       *leaseHandlers
	own          *ownHandlers
	locks        *lockHandlers
	rotations    *rotationHandlers
	events       *eventHandlers
	batch        *batchHandlers
	tokens       *tokenHandlers
	policies     *policyHandlers
	passwords    *passwordPolicyHandlers
	capabilities *capabilityHandlers
	mounts       *mountHandlers
	namespaces   *namespaceHandlers
	wrapping     *wrappingHandlers
	maintenance  *maintenanceHandlers
	status       *statusHandlers
	rootTokens   *rootTokenHandlers
	members      *memberHandlers
	gossip       *gossipHandlers
	join         *joinHandlers
	snapshots    *snapshotHandlers
	hold         *holdHandlers
	sealKey      *sealKeyHandlers
	clock        *clockHandlers
	metrics      *metricsHandlers
	audit        *auditHandlers
	quotas       *quotaHandlers
	profiles     *profileHandlers
	inspection   *inspectionHandlers
	spec         *specHandlers
}

// newHandlers creates the groups, and gives each the dependencies that it uses. It also sets p.leases.
func newHandlers(cfg *Config, p *pipeline, failures *failureLimiter, leading *leadingSince, draining *atomic.Bool) *handlers {
	core := cfg.Core
	node := cfg.Node
	state := cfg.State
	targets := targetStatus{core.Router, core.Calls}
	keys := cmp.Or(cfg.SealKeys, SealKeys(unwrappedKeys{}))

	// The pipeline needs this group too, for previews and to complete the responses to revocations and searches.
	leases := &leaseHandlers{lessor: core.Lessor, barrier: core.Barrier, state: state, nodeID: node.ID(), targets: targets,
		authorizer: p.authorize, vaultStatusCodes: cfg.VaultStatusCodes}
	p.leases = leases

	return &handlers{
		leases:    leases,
		own:       &ownHandlers{state: state, lessor: core.Lessor, engines: core.Router, authorizer: p.authorize},
		locks:     newLockHandlers(cfg, p.authorize),
		rotations: &rotationHandlers{loop: core.Periodic, authorizer: p.authorize},
		events:    newEventHandlers(cfg, p),
		batch:     &batchHandlers{pipeline: p, lessor: core.Lessor, partSize: partSizeFor(cfg.MemoryLimit)},
		tokens: &tokenHandlers{state: state, tokens: core.Tokens, roles: core.Roles, barrier: core.Barrier, leases: leases,
			log: cfg.Log},
		policies:     &policyHandlers{state: state, policies: core.Policies, acls: p.authorize.acls},
		passwords:    &passwordPolicyHandlers{state: state, policies: core.Policies, engines: core.Router},
		capabilities: &capabilityHandlers{state: state, barrier: core.Barrier, acls: p.authorize.acls, locate: p.locate},
		mounts:       &mountHandlers{state: state, mounts: core.Mounts, lessor: core.Lessor, targets: targets, log: cfg.Log},
		namespaces:   &namespaceHandlers{state: state, namespaces: core.Namespaces, lessor: core.Lessor},
		wrapping:     &wrappingHandlers{wrapping: core.Wrapping, failures: failures},
		maintenance:  &maintenanceHandlers{state: state, lessor: core.Lessor, mounts: core.Mounts, reconciler: core.Reconciler},
		status: &statusHandlers{
			node: node, state: state, now: cfg.Now, version: cfg.Version, leading: leading, condition: cfg.Health, draining: draining,
			elections: &p.forward.elections,
		},
		rootTokens: &rootTokenHandlers{core: core, log: cfg.Log},
		members:    &memberHandlers{node: cfg.Operator, self: node.ID(), gate: &p.forward.gate},
		gossip:     &gossipHandlers{node: cfg.Operator},
		join:       &joinHandlers{node: cfg.Operator, dialer: cfg.Dialer, log: cfg.Log},
		snapshots: &snapshotHandlers{node: cfg.Operator, nodeID: node.ID(), state: state, barrier: core.Barrier,
			sealKey: core.SealKeyChange, now: cfg.Now, log: cfg.Log, maxSize: cfg.MaxSnapshot, checkMemory: cfg.CheckMemory,
			sent: cfg.SnapshotSent, previousDir: cfg.PreviousDir, restoring: make(chan struct{}, 1), keys: keys, core: core},
		hold: &holdHandlers{state: state, lessor: core.Lessor, engines: core.Router, dialer: cfg.Dialer, log: cfg.Log},
		sealKey: &sealKeyHandlers{node: cfg.Operator, change: core.SealKeyChange, barrier: core.Barrier, keys: keys,
			changing: make(chan struct{}, 1)},
		clock:      &clockHandlers{node: cfg.Operator, state: state, barrier: core.Barrier, log: cfg.Log},
		metrics:    &metricsHandlers{registry: cfg.Metrics, now: cfg.Now, token: watchScrapeToken(cfg)},
		audit:      &auditHandlers{node: cfg.Operator, state: state, devices: core.AuditDevices, auditor: p.audit},
		quotas:     &quotaHandlers{state: state, rules: core.Quotas},
		profiles:   &profileHandlers{enabled: cfg.Pprof},
		inspection: &inspectionHandlers{inspector: cfg.Inspector},
		spec:       &specHandlers{spec: specOf(routes)},
	}
}

// routes returns the table of the paths outside mounts, except for cubbyhole/response, which the locator has separately. The help text has
// the same order.
func (h *handlers) routes() []route {
	return slices.Concat(h.leases.routes(), h.own.routes(), h.batch.routes(), h.events.routes(),
		h.tokens.routes(), h.policies.routes(), h.capabilities.routes(), h.mounts.routes(),
		h.namespaces.routes(), h.wrapping.routes(), h.locks.routes(), h.rotations.routes(), h.maintenance.routes(), h.passwords.routes(),
		inRoot(h.status.routes()), inRoot(h.rootTokens.routes()),
		inRoot(h.members.routes()), inRoot(h.gossip.routes()), inRoot(h.join.routes()),
		inRoot(h.snapshots.routes()), inRoot(h.hold.routes()), inRoot(h.sealKey.routes()), inRoot(h.clock.routes()),
		inRoot(h.metrics.routes()), inRoot(h.audit.routes()), inRoot(h.quotas.routes()),
		inRoot(h.quotas.rateRoutes()), inRoot(h.quotas.storageRoutes()), inRoot(h.profiles.routes()), inRoot(h.inspection.routes()),
		h.spec.routes())
}
