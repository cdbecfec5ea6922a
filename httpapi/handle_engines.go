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
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// maxIdempotencyKey is the maximum length of the header Idempotency-Key, in bytes.
const maxIdempotencyKey = 256

func (c *call) mountRequest() engines.Request {
	return engines.Request{Mount: c.mount, Operation: c.op.backend(), Path: c.pathInMount, Params: c.params, Token: c.caller.token,
		ClientAddr: c.clientAddr(), Now: c.basis.now, Earlier: c.earlier(), CreateOnly: c.grant.createOnly}
}

// mountRoutes are the routes for all paths below a mount. The engine decides the class of a path.
type mountRoutes struct {
	byClass map[backend.Class]*route
	scan    route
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

// handleMount serves paths of a mount that do not create leases.
func (h *engineHandlers) handleMount(c *call) (response, error) {
	resp, err := h.engines.Handle(c.ctx, c.mountRequest())
	if err != nil {
		return response{}, err
	}
	h.adviseOnPolicies(c)

	switch {
	case resp != nil && resp.Holders != nil:
		return h.locks.holders(c, resp.Holders, resp.Warnings)
	case resp != nil && resp.Data == nil && len(resp.Warnings) == 0 && len(resp.Advice) > 0:
		for _, text := range resp.Advice {
			c.advise(field.CleanText(text))
		}
	case resp != nil:
		var misplaced []string
		if len(resp.Warnings) == 0 {
			h.adviseOnRole(c)
		} else {
			misplaced = h.misplacedParameters(c)
		}
		a := response{enveloped: true, data: orNull(resp.Data), leaseDuration: seconds(resp.Duration), mountType: c.mount.Type,
			warnings: slices.Concat(resp.Warnings, misplaced, resp.Advice), accessor: resp.Accessor}
		if resp.Gone {
			a.status = http.StatusNotFound
		}
		return a, nil
	case c.op == opRead || c.op == opList:
		return response{}, errNoData
	}
	h.adviseOnRole(c)
	return noContent, nil
}

// errTokenUsedUp begins with Vault's text.
var errTokenUsedUp = lease.Errorf(lease.Invalid, "Secret cannot be returned; token had one use left, and its leases end with it: "+
	"use a token with more uses")

// issue serves paths of a mount that create a lease.
func (h *engineHandlers) issue(c *call) (response, error) {
	if c.caller.token.NumUses == lease.SpentUses && !c.committed() {
		return response{}, errTokenUsedUp
	}
	req := c.mountRequest()
	if err := c.readKey(&req); err != nil {
		return response{}, err
	}
	if c.slots.waitsForLock {
		req.Reauthorize = func() error { return h.locks.reauthorize(c) }
	}
	keyed := req.IdempotencyKey != ""
	if together := c.together(); together != nil {
		then := func(issued *lessor.Issued, err error) { c.joined(h.issued(c, issued, keyed, err)) }
		if joined, err := together.Issue(c.ctx, req, then); joined {
			return response{}, cmp.Or(err, errJoined)
		}
	}
	issued, err := h.lessor.Issue(c.ctx, req)
	return h.issued(c, issued, keyed, err)
}

// issued returns the response with a new lease.
func (h *engineHandlers) issued(c *call, issued *lessor.Issued, keyed bool, err error) (response, error) {
	if err != nil {
		return response{}, err
	}
	return response{
		// With a key the client can request the lease again, and may already have it.
		isNew: !keyed, leaseID: issued.Lease.ID, renewable: issued.Lease.Renewable, leaseDuration: seconds(issued.Duration),
		data: orNull(issued.Data), warnings: issued.Warnings, mountType: c.mount.Type,
		tokenTTL: tokenTTLOf(h.state, issued.Lease, issued.From, issued.Warnings),
	}, nil
}

// readKey reads the client's Idempotency-Key and the related headers. The requests of a batch have different keys.
func (q *request) readKey(req *engines.Request) error {
	h := q.r.Header
	req.IdempotencyKey = h.Get(headerIdempotency)
	if len(req.IdempotencyKey) > maxIdempotencyKey || field.CheckText(req.IdempotencyKey) != nil {
		return lease.Errorf(lease.Invalid,
			"Idempotency-Key: at most %d bytes of plain text are allowed: send a shorter one", maxIdempotencyKey)
	}
	if req.IdempotencyKey != "" {
		req.IdempotencyKey += q.position
	}
	var err error
	if text := h.Get(headerKeyTTL); text != "" {
		if req.KeyTTL, err = field.ParseDuration(text); err != nil {
			return lease.Errorf(lease.Invalid, "Idempotency-Key-TTL: %s", err)
		}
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

// orNull returns null for a nil map, so that it is not encoded as data.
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
	if !c.nsKnown {
		return response{}, errNoNamespace
	}
	made, err := h.tokens.Login(c.ctx, c.mountRequest())
	code := lease.CodeOf(err)
	if (code == lease.Denied || code == lease.Invalid) && h.failures.exceeded(c.clientAddr(), loginFailureWeight) {
		return response{}, errTooManyFailures
	}
	if err != nil {
		return response{}, err
	}
	return response{isNew: true, auth: describeNewToken(h.state, made.Token, made.Lease).auth(made.Bearer),
		warnings: made.Warnings, mountType: c.mount.Type}, nil
}
