package mountapi

import (
	"cmp"
	"log/slog"
	"net/http"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// engineRequests returns the calls below a mount in the form that engines take. What a request points to must not be changed.
type engineRequests interface {
	MountRequest(route.Call) engines.Request
	// IssueRequest is MountRequest for a new lease. It fails if the call may not have one, or if its Idempotency-Key is invalid.
	IssueRequest(route.Call) (engines.Request, error)
}

// engineHandlers serve all paths below a mount.
type engineHandlers struct {
	pipeline engineRequests
	engines  *engines.Router
	lessor   *lessor.Lessor
	tokens   *tokens.Store
	state    *fsm.State
	locks    *lockHandlers
	log      *slog.Logger
}

// handleMount serves the paths of a mount that create neither a lease nor a token: those of the classes Query and Change.
func (h *engineHandlers) handleMount(c route.Call) (route.Response, error) {
	req := h.pipeline.MountRequest(c)

	before, missed := h.shownIfRestricted(c, &req), h.deletesNothing(c, &req)
	result, err := h.callEngine(c, req)
	if err != nil {
		return route.Response{}, err
	}

	result = result.WithAdvice(h.adviceOnSlips(c, &req, before))
	h.adviseOnPolicies(c, &req)

	// The engine's own reason for a miss takes precedence.
	resp, err := h.engineResponse(c, &req, result)
	if missed && resp.Notes == nil {
		resp.Notes = &route.Notes{Missed: "nothing was deleted: there is nothing of that name"}
	}
	return resp, err
}

// callEngine passes a request to its engine, which may ask what the caller may list, and wait for a turn to decode a large value.
func (h *engineHandlers) callEngine(c route.Call, req engines.Request) (*backend.Response, error) {
	mount := req.Mount
	req.MayList = func(path string) bool { return c.MayUse(mount.Path+path, policy.List) }
	req.BeforeOpening = c.BeforeDecoding
	return h.engines.Handle(c.Context(), req)
}

// engineResponse returns the response with the result of an engine.
func (h *engineHandlers) engineResponse(c route.Call, req *engines.Request, result *backend.Response) (route.Response, error) {
	// An engine returns no result if a read finds nothing, or if a change has nothing to report.
	if result == nil {
		if c.Operation() == route.OpRead || c.Operation() == route.OpList {
			return route.Response{}, route.ErrNoData
		}
		h.adviseOnRole(c, req, nil)
		return route.NoContent, nil
	}

	if result.Missed != "" {
		return route.Response{Status: http.StatusNoContent, Notes: &route.Notes{Missed: result.Missed}}, nil
	}

	// The read of a lock is completed with its holders, which the state has.
	if result.Holders != nil {
		return h.locks.holders(c, req, result.Holders)
	}

	// Advice alone goes into a header, so that the status stays the 204 that programs expect.
	data := dataOf(result)
	onlyAdvice := data == nil && len(result.Warnings) == 0 && len(result.Advice) > 0
	if onlyAdvice {
		for _, text := range result.Advice {
			c.Advise(field.CleanText(text))
		}
		h.adviseOnRole(c, req, nil)
		return route.NoContent, nil
	}

	h.adviseOnRole(c, req, result.Warnings)

	resp := route.Response{
		Enveloped:     true,
		Data:          data,
		LeaseDuration: describe.Seconds(result.Duration),
		MountType:     req.Mount.Type,
		Warnings:      slices.Concat(result.Warnings, result.Advice),
		Accessor:      result.Accessor,
	}
	if result.Gone {
		resp.Status = http.StatusNotFound
	}
	return resp, nil
}

// issue serves paths of a mount that create a lease.
func (h *engineHandlers) issue(c route.Call) (route.Response, error) {
	req, err := h.pipeline.IssueRequest(c)
	if err != nil {
		return route.Response{}, err
	}
	mount, keyed := req.Mount, req.IdempotencyKey != ""

	// An item of a batch joins the commands that are proposed together, if it can, and gets its result later.
	if together := c.Together(); together != nil {
		then := func(issued *lessor.Issued, err error) { c.Joined(h.issued(mount, issued, keyed, err)) }
		joined, err := together.Issue(c.Context(), req, then)
		if joined {
			return route.Response{}, cmp.Or(err, route.ErrJoined)
		}
	}

	issued, err := h.lessor.Issue(c.Context(), req)
	return h.issued(mount, issued, keyed, err)
}

// issued returns the response with a new lease. keyed means that the request has an Idempotency-Key.
func (h *engineHandlers) issued(mount *lease.Mount, issued *lessor.Issued, keyed bool, err error) (route.Response, error) {
	if err != nil {
		return route.Response{}, err
	}

	return route.Response{
		LeaseID:        issued.Lease.ID,
		Renewable:      issued.Lease.Renewable,
		LeaseDuration:  describe.Seconds(issued.Duration),
		TokenTTL:       describe.TokenTTL(h.state, issued.Lease, issued.From, issued.Warnings),
		TokenExpiresIn: describe.TokenExpiresIn(h.state, issued.Lease, issued.From, issued.Warnings),
		Data:           orNull(issued.Data),
		Warnings:       issued.Warnings,
		MountType:      mount.Type,

		// A new lease is revoked if its response cannot be encoded, wrapped or recorded. With a key it is kept: the client can request
		// it again, and may already have it.
		IsNew: !keyed,
	}, nil
}

// dataOf returns the data of an engine's response, in whichever form it has them; nil if there are none.
func dataOf(result *backend.Response) any {
	if result.Encoded != nil {
		return route.Encoded(result.Encoded)
	}
	return orNull(result.Data)
}

// orNull returns data, or an untyped nil if the map is nil. A nil map in an interface would count as data.
func orNull(data map[string]any) any {
	if data == nil {
		return nil
	}
	return data
}

// login serves paths of auth methods that create a token for a caller without one.
func (h *engineHandlers) login(c route.Call) (route.Response, error) {
	// The authenticator checks this for other requests, but skips those that need no token.
	if !c.NamespaceExists() {
		return route.Response{}, route.ErrNoNamespace
	}

	req := h.pipeline.MountRequest(c)
	made, err := h.tokens.Login(c.Context(), req)
	if err != nil {
		return route.Response{}, err
	}

	return route.Response{
		IsNew:     true,
		Auth:      describe.Auth(h.state, made.Token, made.Lease, made.Bearer),
		Warnings:  made.Warnings,
		MountType: req.Mount.Type,
	}, nil
}
