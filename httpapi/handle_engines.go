package httpapi

import (
	"cmp"
	"log/slog"
	"net/http"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// maxIdempotencyKey is the maximum length of the header Idempotency-Key, in bytes.
const maxIdempotencyKey = 256

// mountRequest returns a call in the form that engines take.
func (c *call) mountRequest() engines.Request {
	return engines.Request{
		Mount:      c.mount,
		Operation:  c.op.backend(),
		Path:       c.pathInMount,
		Params:     c.params,
		Token:      c.caller.token,
		ClientAddr: c.clientAddr(),
		Now:        c.basis.now,
		Earlier:    c.earlier(),
		CreateOnly: c.grant.createOnly,
	}
}

// readOfObject returns the request that reads what the call changes.
func (c *call) readOfObject() engines.Request {
	read := c.mountRequest()
	read.Operation, read.Params, read.CreateOnly = backend.Read, nil, false
	return read
}

// mountRoutes are the routes for all paths below a mount. The engine decides the class of a path.
type mountRoutes struct {
	byClass map[backend.Class]*route // one route for each class of path
	scan    route                    // the route for recursive lists
}

func newEngineHandlers(cfg *Config, a *authorizer, failures *failureLimiter) *engineHandlers {
	return &engineHandlers{engines: cfg.Core.Router, lessor: cfg.Core.Lessor,
		tokens: cfg.Core.Tokens, state: cfg.State, failures: failures, log: cfg.Log, locks: newLockHandlers(cfg, a)}
}

func (h *engineHandlers) routes() *mountRoutes {
	return &mountRoutes{
		byClass: map[backend.Class]*route{
			backend.Query:  {path: "<mount>", serve: h.handleMount},
			backend.Change: {path: "<mount>", where: onLeader, serve: h.handleMount},
			backend.Issue:  {path: "<mount>", where: onLeader, finish: finished, serve: h.issue, class: backend.Issue},
			backend.Login: {path: "<mount>", where: onLeader, access: open, finish: finishedWithToken,
				serve: h.login, class: backend.Login},
			backend.Open: {path: "<mount>", access: open, serve: h.handleWithoutToken, class: backend.Open},
		},
		scan: route{path: "<mount>", input: field.Paging, serve: h.scanMount},
	}
}

// engineHandlers serve all paths below a mount.
type engineHandlers struct {
	engines  *engines.Router
	lessor   *lessor.Lessor
	tokens   *tokens.Store
	state    *fsm.State
	locks    *lockHandlers
	failures *failureLimiter
	log      *slog.Logger
}

// handleMount serves the paths of a mount that create neither a lease nor a token: those of the classes Query and Change.
func (h *engineHandlers) handleMount(c *call) (response, error) {
	req := c.mountRequest()
	req.MayList = func(path string) bool { return c.mayUse(c.mount.Path+path, policy.List) }
	req.BeforeOpening = c.beforeDecoding

	before := h.shownIfRestricted(c)
	result, err := h.engines.Handle(c.ctx, req)
	if err != nil {
		fields, _ := h.engines.Fields(c.mount, req.Operation, req.Path)
		c.reportUncertain(h.log, fields, before, err)
		return response{}, withHintOfPEM(err, fields, c.params)
	}

	result = result.WithAdvice(h.adviceOnSlips(c, before))
	h.adviseOnPolicies(c)

	// An engine returns no result if a read finds nothing, or if a change has nothing to report.
	if result == nil {
		if c.op == opRead || c.op == opList {
			return response{}, errNoData
		}
		h.adviseOnRole(c, nil)
		return noContent, nil
	}

	// The read of a lock is completed with its holders, which the state has.
	if result.Holders != nil {
		return h.locks.holders(c, result.Holders, result.Warnings)
	}

	// Advice alone goes into a header, so that the status stays the 204 that programs expect.
	onlyAdvice := result.Data == nil && len(result.Warnings) == 0 && len(result.Advice) > 0
	if onlyAdvice {
		for _, text := range result.Advice {
			c.advise(field.CleanText(text))
		}
		h.adviseOnRole(c, nil)
		return noContent, nil
	}

	h.adviseOnRole(c, result.Warnings)

	// Parameters that the engine has ignored cause a warning, so misplaced ones are only looked for if there is one.
	var misplaced []string
	if len(result.Warnings) > 0 {
		misplaced = h.misplacedParameters(c)
	}

	resp := response{
		enveloped:     true,
		data:          orNull(result.Data),
		leaseDuration: seconds(result.Duration),
		mountType:     c.mount.Type,
		warnings:      slices.Concat(result.Warnings, misplaced, result.Advice),
		accessor:      result.Accessor,
	}
	if result.Gone {
		resp.status = http.StatusNotFound
	}
	return resp, nil
}

// errTokenUsedUp refuses a lease for a token's last use. It begins with Vault's text.
var errTokenUsedUp = lease.Errorf(lease.Invalid, "Secret cannot be returned; token had one use left, and its leases end with it: "+
	"use a token with more uses")

// issue serves paths of a mount that create a lease.
func (h *engineHandlers) issue(c *call) (response, error) {
	// A token is revoked after its last use, and the new lease would end with it.
	if c.caller.token.NumUses == lease.SpentUses && !c.committed() {
		return response{}, errTokenUsedUp
	}

	req := c.mountRequest()
	if err := c.readKey(&req); err != nil {
		return response{}, err
	}
	keyed := req.IdempotencyKey != ""

	// The token may end, or its policies may change, while the call waits for a lock.
	if c.slots.waitsForLock {
		req.Reauthorize = func() error { return h.locks.reauthorize(c) }
	}

	// An item of a batch joins the commands that are proposed together, if it can, and gets its result later.
	if together := c.together(); together != nil {
		then := func(issued *lessor.Issued, err error) { c.joined(h.issued(c, issued, keyed, err)) }
		joined, err := together.Issue(c.ctx, req, then)
		if joined {
			return response{}, cmp.Or(err, errJoined)
		}
	}

	issued, err := h.lessor.Issue(c.ctx, req)
	return h.issued(c, issued, keyed, err)
}

// issued returns the response with a new lease. keyed means that the request has an Idempotency-Key.
func (h *engineHandlers) issued(c *call, issued *lessor.Issued, keyed bool, err error) (response, error) {
	if err != nil {
		return response{}, err
	}

	return response{
		leaseID:       issued.Lease.ID,
		renewable:     issued.Lease.Renewable,
		leaseDuration: seconds(issued.Duration),
		tokenTTL:      tokenTTLOf(h.state, issued.Lease, issued.From, issued.Warnings),
		data:          orNull(issued.Data),
		warnings:      issued.Warnings,
		mountType:     c.mount.Type,

		// A new lease is revoked if its response cannot be encoded, wrapped or recorded. With a key it is kept: the client can request
		// it again, and may already have it.
		isNew: !keyed,
	}, nil
}

// readKey reads the client's Idempotency-Key and the related headers.
func (q *request) readKey(req *engines.Request) error {
	h := q.r.Header
	req.IdempotencyKey = h.Get(headerIdempotency)
	if len(req.IdempotencyKey) > maxIdempotencyKey || field.CheckText(req.IdempotencyKey) != nil {
		return lease.Errorf(lease.Invalid,
			"Idempotency-Key: at most %d bytes of plain text are allowed: send a shorter one", maxIdempotencyKey)
	}

	// The items of a batch share its headers, and must have different keys.
	if req.IdempotencyKey != "" {
		req.IdempotencyKey += q.position
	}

	if text := h.Get(headerKeyTTL); text != "" {
		ttl, err := field.ParseDuration(text)
		if err != nil {
			return lease.Errorf(lease.Invalid, "Idempotency-Key-TTL: %s", err)
		}
		req.KeyTTL = ttl
	}

	if text := h.Get(headerKeyAttempt); text != "" {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return lease.Errorf(lease.Invalid, "Idempotency-Key-Attempt: %q is not a whole number: count from 1", text)
		}
		req.KeyAttempt = uint32(n)
	}
	return nil
}

// orNull returns data, or an untyped nil if the map is nil. A nil map in an interface would count as data.
func orNull(data map[string]any) any {
	if data == nil {
		return nil
	}
	return data
}

// loginFailureWeight is the number of failed requests that a failed login counts as, because passwords are easier to guess
// than tokens.
const loginFailureWeight = 20

// login serves paths of auth methods that create a token for a caller without one.
func (h *engineHandlers) login(c *call) (response, error) {
	// The authenticator checks this for other requests, but skips those that need no token.
	if !c.nsKnown {
		return response{}, errNoNamespace
	}

	// A refused login counts against the client's address. Once that has too many failures, a refusal says only that.
	made, err := h.tokens.Login(c.ctx, c.mountRequest())
	if code := lease.CodeOf(err); code == lease.Denied || code == lease.Invalid {
		if h.failures.exceeded(c.clientAddr(), loginFailureWeight) {
			return response{}, errTooManyFailures
		}
	}
	if err != nil {
		return response{}, err
	}

	return response{
		isNew:     true,
		auth:      describeNewToken(h.state, made.Token, made.Lease).auth(made.Bearer),
		warnings:  made.Warnings,
		mountType: c.mount.Type,
	}, nil
}
