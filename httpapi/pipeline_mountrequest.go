package httpapi

import (
	"strconv"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
)

// maxIdempotencyKey is the maximum length of the header Idempotency-Key, in bytes.
const maxIdempotencyKey = 256

// errTokenUsedUp refuses a lease for a token's last use. It begins with Vault's text.
var errTokenUsedUp = lease.Errorf(lease.Invalid, "Secret cannot be returned; token had one use left, and its leases end with it: "+
	"use a token with more uses")

// mountRequest returns a call in the form that engines take.
func (c *call) mountRequest() engines.Request {
	return engines.Request{
		Mount:      c.mount,
		Operation:  c.op.Backend(),
		Path:       c.pathInMount,
		Params:     c.params,
		Token:      c.caller.token,
		ClientAddr: c.origin(),
		Now:        c.basis.now,
		Earlier:    c.earlier(),
		CreateOnly: c.grant.createOnly,
	}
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

// issueRequest returns the request for a new lease, or why the call may not have one.
func (p *pipeline) issueRequest(c *call) (engines.Request, error) {
	// A token is revoked after its last use, and the new lease would end with it.
	if c.caller.token.NumUses == lease.SpentUses && !c.committed() {
		return engines.Request{}, errTokenUsedUp
	}

	req := c.mountRequest()
	if err := c.readKey(&req); err != nil {
		return engines.Request{}, err
	}

	// The token may end, or its policies may change, while the call waits for a lock.
	if c.slots.waitsForLock {
		req.Reauthorize = func() error { return p.authorize.reauthorize(c, p.presentTime(c)) }
	}
	return req, nil
}
