package httpapi

import (
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// These are headers of requests and responses, in canonical form.
const (
	headerToken       = "X-Vault-Token"
	headerNamespace   = "X-Vault-Namespace"
	headerWrap        = "X-Vault-Wrap-Ttl"
	headerNoForward   = "X-Vault-No-Request-Forwarding"
	headerForward     = "X-Vault-Forward"
	headerIndex       = "X-Vault-Index"
	headerConsistency = "X-Leasehold-Consistency"
	headerIdempotency = "Idempotency-Key"
	headerKeyTTL      = "Idempotency-Key-Ttl"
	headerKeyAttempt  = "Idempotency-Key-Attempt"
)

// These are values of headers in every response, allocated once.
var (
	valueNoStore = []string{"no-store"}
	valueHSTS    = []string{"max-age=31536000; includeSubDomains"}
	valueJSON    = []string{"application/json"}
	valueRetry   = []string{"1"}
)

// errResponseWritten ends the pipeline for a request whose response has already been written.
var errResponseWritten = errors.New("answered")

// redirect ends the pipeline with a 307.
type redirect struct{ location string }

func (r *redirect) Error() string { return "redirect" }

// steps are called in their order until one of them fails.
type steps []func(*call) error

func (list steps) run(c *call) error {
	for _, step := range list {
		if err := step(c); err != nil {
			return err
		}
	}
	return nil
}

// pipeline serves requests. Each one passes through the same steps.
type pipeline struct {
	node interface {
		ID() string
		LeaderID() string
		// Waiting returns why this node does not belong to a cluster yet, "" if it does or the reason is unknown.
		Waiting() string
	}
	state    *fsm.State
	engines  *engines.Router
	wrapping *tokens.Wrapping
	now      func() time.Time
	log      *slog.Logger
	metrics  *metrics
	tracer   *telemetry.Tracer

	initializesItself bool // see Config

	// A request by itself and an item of a batch pass these three lists, one after the other.
	intake   steps // finds out what is asked for, and counts it
	arrival  steps // reads the rest, and waits for a turn
	decision steps // decides by the state; repeated if a refusal came from an outdated one

	forward      *forwarder
	finish       *finisher
	locate       *locator
	consistency  *consistency
	authenticate *authenticator
	authorize    *authorizer
	audit        *auditor
	targetCalls  *targetCalls
	waiting      waitingCalls
	limits       *rateLimiter
	budget       *responseBudget
	leases       *leaseHandlers
}

func newPipeline(cfg *Config, m *metrics, failures *failureLimiter) *pipeline {
	forward := newForwarder(cfg.Node, multiplexes(cfg.State), cfg.Now, cfg.Log, cfg.ForwardHold)
	forward.readAhead = readAheadFor(cfg.MemoryLimit)
	forward.finish = &finisher{
		node: cfg.Node, state: cfg.State, core: cfg.Core, closing: forward.streams.closing,
		now: cfg.Now, elections: &forward.elections, metrics: m,
	}
	locate := &locator{state: cfg.State, engines: cfg.Core.Router, barrier: cfg.Core.Barrier}
	p := &pipeline{
		node: cfg.Node, state: cfg.State, engines: cfg.Core.Router, wrapping: cfg.Core.Wrapping,
		now: cfg.Now, log: cfg.Log, metrics: m, tracer: cfg.Tracer, forward: forward, finish: forward.finish,
		locate:            locate,
		initializesItself: cfg.InitializesItself,
		consistency:       &consistency{node: cfg.Node, state: cfg.State, forward: forward, locate: locate},
		authenticate: &authenticator{
			state: cfg.State, barrier: cfg.Core.Barrier, tokens: cfg.Core.Tokens, log: cfg.Log, forward: forward, failures: failures,
		},
		authorize:   newAuthorizer(cfg.State, cfg.Core.Router, cfg.Log),
		audit:       &auditor{devices: cfg.Audit, state: cfg.State, stored: cfg.Core.AuditDevices, log: cfg.Log, metrics: m},
		targetCalls: newTargetCalls(cfg),
		budget:      newResponseBudget(cfg.MemoryLimit),
	}
	p.limits = newRateLimiter(cfg, forward)
	p.intake = steps{
		cfg.ForwardedFor.findClient,
		(*call).readContinuation,
		(*call).readTarget,
		locate.resolve,
		p.limits.admit,
	}
	p.arrival = steps{
		(*call).readWrapping,
		(*call).readBody,
		newBodyBudget(cfg.MemoryLimit).admit,
		(*call).readParams,
		p.limits.admitLogin,
		p.countItems,
		newLoginQueue().admit,
		p.waiting.admit,
		p.targetCalls.admit,
	}
	p.decision = steps{
		p.consistency.ensure,
		p.authenticate.authenticate,
		p.authorize.authorize,
		p.waiting.admit, // its mount may have been unknown on arrival
		p.targetCalls.admitInTokensNamespace,
		(*call).attachCertificates,
		p.budget.admit,
	}
	return p
}

// serve serves one request.
func (p *pipeline) serve(w http.ResponseWriter, r *http.Request, peer bool) {
	ctx, span := p.beginSpan(r)
	c := &call{w: w, engines: p.engines, ctx: ctx, request: request{r: r, fromPeer: peer, entryNode: p.node.ID()}}
	c.identify()
	defer p.describeSpan(c, span)
	h := w.Header()
	h["Cache-Control"] = valueNoStore
	h["Strict-Transport-Security"] = valueHSTS
	h["Content-Type"] = valueJSON
	h[headerRequestID] = []string{c.id}
	begin := p.now()
	defer c.end()
	defer p.budget.release(c)
	defer func() {
		if fault := recover(); fault != nil {
			if fault == http.ErrAbortHandler {
				panic(fault)
			}
			p.logPanic(c, fault)
			p.fail(c, errInternal)
		}
	}()
	a, err := p.run(c)
	if c.caller.useTaken {
		h.Set(client.UseSpentHeader, "true")
	}
	switch {
	case err == nil:
		err = p.respond(c, a)
	case errors.Is(err, errResponseWritten):
		p.audit.recordHandOver(c)
		p.limits.awaitRule(c)
		err = nil
	default:
		p.fail(c, err)
	}
	took := p.now().Sub(begin)
	if !c.life.streamBegan.IsZero() {
		took = c.life.streamBegan.Sub(begin)
	}
	p.metrics.observe(c, took)
	if p.log.Enabled(c.ctx, slog.LevelDebug) {
		p.log.Debug("request", "request_id", c.id, "method", r.Method, "path", c.loggedPath(), "client", c.addr,
			"forwarded", peer, "took", took, "err", c.loggedError(err))
	}
}

func (p *pipeline) logPanic(c *call, fault any) {
	p.log.Error("panic in a request", "request_id", c.id, "fault", backend.DescribePanic(fault), "stack", string(debug.Stack()))
}

// identify sets the ID of the request and the address of its client. Headers between nodes are only accepted from other
// nodes (T6).
func (q *request) identify() {
	h := q.r.Header
	if q.fromPeer {
		q.id, q.addr = h.Get(headerRequestID), h.Get(headerClientAddr)
		if node := h.Get(headerEntry); node != "" { // an older node does not send it
			q.entryNode = node
		}
	} else {
		for name := range h {
			if strings.HasPrefix(name, internalPrefix) && name != headerConsistency {
				delete(h, name)
			}
		}
		q.addr = q.r.RemoteAddr
	}
	if q.id == "" || len(q.id) > 64 || field.CheckText(q.id) != nil {
		q.id = uuid.NewString()
	}
}

// admit runs the steps and records the request.
func (p *pipeline) admit(c *call) error {
	if err := p.receive(c); err != nil {
		return err
	}
	return p.decide(c)
}

// receive runs the steps that a call passes once, however many attempts it takes.
func (p *pipeline) receive(c *call) error {
	if err := p.intake.run(c); err != nil {
		return err
	}
	return p.arrival.run(c)
}

func (p *pipeline) decide(c *call) error {
	if refusal := p.decision.run(c); refusal != nil {
		outdated, err := p.consistency.recheck(c, refusal)
		if outdated {
			refusal = p.decision.run(c)
		}
		if err = cmp.Or(err, refusal); err != nil {
			return err
		}
	}
	return p.audit.recordRequest(c)
}

// run carries out a request, with as many attempts as it takes.
func (p *pipeline) run(c *call) (response, error) {
	if err := p.receive(c); err != nil {
		return response{}, c.uncertainIfBegun(err)
	}
	for {
		a, err := p.attempt(c)
		stop := p.finish.interruption(c, err)
		switch {
		case stop == nil && c.fromPeer && c.w.Header()[headerNotLeader] != nil:
			return a, err
		case stop == nil:
			return a, c.uncertainIfBegun(err)
		case c.fromPeer:
			stop.setHeader(c.w.Header())
			p.audit.recordInterruption(c)
			return response{}, stop
		}
		if err := p.finish.awaitNextAttempt(c, stop); err != nil {
			return response{}, c.uncertainIfBegun(err)
		}
		p.audit.recordInterruption(c)
		p.budget.release(c)
		c.perAttempt = perAttempt{}
		delete(c.w.Header(), client.RevokedHeader)
		delete(c.w.Header(), client.JobHeader)
	}
}

// attempt decides about a request and calls its handler, or has the leader do that.
func (p *pipeline) attempt(c *call) (response, error) {
	if err := p.decide(c); err != nil {
		p.authenticate.revokeIfUsedUp(c)
		return response{}, err
	}
	if c.help {
		p.authenticate.revokeIfUsedUp(c)
		return helpResponse(c), nil
	}
	a, err := p.handleConfirmed(c)
	p.authenticate.revokeIfUsedUp(c)
	return p.conclude(c, a, err)
}

// conclude turns the result of a handler into the response, for a request by itself and for an item of a batch.
func (p *pipeline) conclude(c *call, a response, err error) (response, error) {
	if c.basis.leaderless {
		p.markLeaderless(c, &a)
	}
	if err == nil {
		p.leases.warnOfPause(c, &a)
		waited := a.status == http.StatusNoContent
		a = c.warnAboutUnread(a)
		if waited {
			p.leases.warnOfTarget(c, &a)
		}
		p.leases.useVaultStatus(c, &a) // last, because the steps above take a 204 for finished work
	}
	if c.wrapTTL != 0 && (c.op == opList || c.op == opScan) && errors.Is(err, errNoData) {
		a, err = response{enveloped: true}, nil // a wrapped list is never "not found"
	}
	if err != nil {
		return response{}, err
	}
	if c.wrapTTL != 0 {
		return p.wrap(c, a)
	}
	return a, nil
}

// setIndex adds the index of the state that the response is based on.
func (p *pipeline) setIndex(h http.Header) {
	h[headerIndex] = []string{strconv.FormatUint(p.state.Applied(), 10)}
}
