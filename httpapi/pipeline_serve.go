package httpapi

import (
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/route"
)

// maxRequestID is the maximum length of a request ID that another node passes on, in bytes.
const maxRequestID = 64

// errResponseWritten ends the pipeline for a request whose response has already been written.
var errResponseWritten = errors.New("answered")

// redirect is an error that ends the pipeline with a 307 to location.
type redirect struct{ location string }

func (r *redirect) Error() string { return "redirect" }

// serve serves one request: it runs the pipeline, sends the response or the error, and records metrics. peer means that the request came
// from another node.
func (p *pipeline) serve(w http.ResponseWriter, r *http.Request, peer bool) {
	ctx, span := p.beginSpan(r)
	c := &call{pipeline: p, w: w, engines: p.engines, ctx: ctx, request: request{r: r, fromPeer: peer, entryNode: p.node.ID()}}
	c.identify()
	defer p.describeSpan(c, span)

	h := w.Header()
	h["Cache-Control"] = valueNoStore
	h["Strict-Transport-Security"] = valueHSTS
	h["Content-Type"] = valueJSON
	h[headerRequestID] = []string{c.id}

	begin := p.now()
	defer c.end()
	defer p.running.leave(c)
	defer p.budget.release(c)
	defer func() {
		if fault := recover(); fault != nil {
			// This panic asks net/http to break the connection, so it must get there.
			if fault == http.ErrAbortHandler {
				panic(fault)
			}
			p.logPanic(c, fault)
			p.fail(c, errInternal)
		}
	}()

	// If the request has cost a use of its token, the client is told so even after an error.
	resp, err := p.run(c)
	if c.caller.useTaken {
		h.Set(client.UseSpentHeader, "true")
	}

	switch {
	case err == nil:
		err = p.respond(c, resp)
	case errors.Is(err, errResponseWritten):
		// The leader has served the call, and its response has been relayed.
		p.audit.recordHandOver(c)
		p.limits.awaitRule(c)
		err = nil
	default:
		p.fail(c, withLargestField(err, c.params))
	}

	// A stream without an end is measured up to its beginning.
	took := p.now().Sub(begin)
	if !c.life.streamBegan.IsZero() {
		took = c.life.streamBegan.Sub(begin)
	}
	p.metrics.observe(c, took)

	if p.log.Enabled(c.ctx, slog.LevelDebug) {
		p.log.Debug("request", "request_id", c.id, "method", r.Method, "path", c.loggedPath(), "namespace", c.ns.Path,
			"client", c.addr, "forwarded", peer, "took", took, "err", c.loggedError(err))
	}
}

// logPanic logs a panic that was recovered in a call, with its stack.
func (p *pipeline) logPanic(c *call, fault any) {
	p.log.Error("panic in a request", "request_id", c.id, "fault", backend.DescribePanic(fault), "stack", string(debug.Stack()))
}

// identify sets the ID of the request and the address of its client. Headers between nodes are only accepted from other
// nodes (T6).
func (q *request) identify() {
	h := q.r.Header
	if q.fromPeer {
		q.id = h.Get(headerRequestID)
		q.addr = h.Get(headerClientAddr)
		q.entryNode = h.Get(headerEntry)
	} else {
		// Later steps trust these headers, so a client must not be able to set them. headerGuessedToken stays for the sake of its hint,
		// which may come from the leader.
		for name := range h {
			isPublic := name == headerConsistency || name == client.TypedBlanksHeader
			if strings.HasPrefix(name, internalPrefix) && !isPublic && name != headerGuessedToken {
				delete(h, name)
			}
		}
		q.addr = q.r.RemoteAddr
	}

	// A client's request gets its ID here. So does a forwarded one whose ID is missing or not fit for logs.
	if q.id == "" || len(q.id) > maxRequestID || field.CheckText(q.id) != nil {
		q.id = uuid.NewString()
	}
}

// admit takes an item of a batch through the steps before its handler, and queues the audit record of its request.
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

	// A call that fails before its body is known must be counted too.
	err := p.arrival.run(c)
	return cmp.Or(p.limits.admitWithBody(c), err)
}

// decide runs the steps that depend on the state. If they admit the request, it writes its audit record.
func (p *pipeline) decide(c *call) error {
	if refusal := p.decision.run(c); refusal != nil {
		// No log entry proves that a refusal came from the current state. So the leader confirms its state, and decides again if
		// that has changed.
		outdated, err := p.consistency.recheck(c, refusal)
		if outdated {
			refusal = p.decision.run(c)
		}
		if err := cmp.Or(err, refusal); err != nil {
			return err
		}
	}

	return p.audit.recordRequest(c)
}

// run carries out a request, with as many attempts as it takes. There is more than one only if an attempt is interrupted, usually by a
// change of the leader: see finisher.
func (p *pipeline) run(c *call) (response, error) {
	if err := p.receive(c); err != nil {
		return response{}, c.uncertainIfBegun(err)
	}

	for {
		resp, err := p.attempt(c)
		stop := p.finish.interruption(c, err)

		switch {
		case stop == nil && c.fromPeer && c.w.Header()[headerNotLeader] != nil:
			// The entry node sends the call again, so no client sees this refusal.
			return resp, err
		case stop == nil:
			return resp, c.uncertainIfBegun(err)
		case c.fromPeer:
			// Only the entry node can continue the call. It learns of the interruption from a header.
			stop.setHeader(c.w.Header())
			p.audit.recordInterruption(c)
			return response{}, stop
		}

		if err := p.finish.awaitNextAttempt(c, stop); err != nil {
			return response{}, c.uncertainIfBegun(err)
		}
		p.discardAttempt(c)
	}
}

// discardAttempt removes what an interrupted attempt has left in a call and in its response.
func (p *pipeline) discardAttempt(c *call) {
	p.audit.recordInterruption(c)
	p.budget.release(c)
	c.discardResult()
	c.perAttempt = perAttempt{}
}

// attempt decides about a request and calls its handler, or has the leader do that. If the request has taken the last use of its
// token, the token is revoked, whatever the result.
func (p *pipeline) attempt(c *call) (response, error) {
	if err := p.decide(c); err != nil {
		p.authenticate.revokeIfUsedUp(c)
		return response{}, err
	}

	if c.help {
		p.authenticate.revokeIfUsedUp(c)
		return helpResponse(c), nil
	}

	resp, err := p.handleConfirmed(c)
	p.authenticate.revokeIfUsedUp(c)
	return p.conclude(c, resp, err)
}

// conclude turns the result of a handler into the response, for a request by itself and for an item of a batch.
func (p *pipeline) conclude(c *call, resp response, err error) (response, error) {
	if c.basis.leaderless {
		p.markLeaderless(c, &resp)
	}

	if err == nil {
		p.warnOfPause(c, &resp)
		c.warnOfExtras(&resp)

		// A 204 means that a revocation has waited for its target.
		if resp.Status == http.StatusNoContent {
			p.warnOfTarget(c, &resp)
		}

		// This comes last, because the steps above take a 204 for finished work.
		p.useVaultStatus(c, &resp)
	}

	// If the leader has served the call, its response has been relayed with these warnings.
	if !errors.Is(err, errResponseWritten) {
		err = p.explainCoverage(c, &resp, err)
		if err == nil || !c.refusesExtras() {
			c.warnOfIgnoredQuery()
		}
		resp.Warnings = c.inNamespace(resp.Warnings)
	}

	// If wrapping is asked for, an empty list is wrapped like any other, instead of giving a 404.
	if c.wrapTTL != 0 && c.op.Lists() && errors.Is(err, route.ErrNoData) {
		resp = response{Response: route.Response{Enveloped: true}}
		err = nil
	}
	if err != nil {
		return response{}, err
	}

	if c.wrapTTL != 0 {
		return p.wrap(c, resp)
	}
	return resp, nil
}

// setIndex adds the index that this node has applied by now, which is at least that of the state that the response is based on.
func (p *pipeline) setIndex(h http.Header) {
	h[headerIndex] = []string{strconv.FormatUint(p.state.Applied(), 10)}
}
