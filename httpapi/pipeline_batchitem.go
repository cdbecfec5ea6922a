package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/replica"
)

var (
	errIssuesNoLeases = lease.Errorf(lease.Invalid, "path: it issues no leases: send this request separately")
	errItemSize       = lease.Errorf(lease.TooLarge, "the item is larger than %d bytes: send less", maxBody)
)

// itemPaths are the paths of the operations on a single lease.
var itemPaths = map[string]string{
	client.BatchRenew: "sys/leases/renew", client.BatchLookup: "sys/leases/lookup", client.BatchRevoke: "sys/leases/revoke",
}

// batchItem is one request of a batch. It is also the http.ResponseWriter of its call, of which only the header is used.
type batchItem struct {
	call      call
	batch     *batch
	index     int             // its position in the batch, from 0
	text      []byte          // its JSON object, as it was sent
	inAttempt replica.Context // the memory for its context within the batch's attempt

	operation string // the item's field "operation", such as client.BatchIssue
	// recordsRefusal means that a refusal gets audit records of its own, even if no valid token was seen. Rate limits set it.
	recordsRefusal bool
	hasBatchUse    bool  // it was given the use of a limited-use token that the batch has consumed
	hasTurn        bool  // it runs beside the others, because it may wait for a target
	isPutOff       bool  // its target had no place for it, so it has let the other items go first
	charged        int64 // the bytes that it has taken from the batch's budget for responses

	response response
	err      error
	failure  failure     // err as it is sent
	header   http.Header // the headers that its handler has set; nil until one is
}

// Header implements http.ResponseWriter.
func (it *batchItem) Header() http.Header {
	if it.header == nil {
		it.header = make(http.Header)
	}
	return it.header
}

// Write implements http.ResponseWriter.
func (it *batchItem) Write(b []byte) (int, error) { return len(b), nil }

// WriteHeader implements http.ResponseWriter.
func (it *batchItem) WriteHeader(int) {}

// begin makes a new item a call that inherits from its batch the client, the headers, the namespace, the deadline, the state that it is
// based on, the token's hash and the continuation.
func (it *batchItem) begin(b *batch, index int, text []byte) {
	it.batch = b
	it.index = index
	it.text = text

	parent := b.call
	c := &it.call
	c.pipeline = parent.pipeline
	c.item = it
	c.w = it
	c.engines = parent.engines
	c.ctx = parent.ctx
	c.life.hasDeadline = true

	c.r = parent.r
	c.id = parent.id + "." + strconv.Itoa(index)
	c.position = c.id[len(parent.id):]
	c.addr = parent.addr
	c.untrustedProxy = parent.untrustedProxy
	c.entryNode = parent.entryNode
	c.fromPeer = parent.fromPeer
	c.askedNS = parent.namedNS

	c.basis.now = parent.basis.now
	c.basis.term = parent.basis.term
	c.basis.confirmed = b.confirmed.Load()

	// Each item looks the token up for itself.
	c.caller.hashed = parent.caller.hashed

	// The item's commands are labelled with its number, so that the next leader knows which items are committed.
	c.continuation = parent.continuation
	if parent.attempt != nil {
		c.ctx = parent.attempt.Item(&it.inAttempt, parent.ctx, uint32(index)+1)
	}
}

// read takes an item's operation, path and parameters from its text. A request by itself has these in its method, URL and body.
func (it *batchItem) read() error {
	// Decoded JSON can take twenty times its size.
	if len(it.text) > maxBody {
		return errItemSize
	}

	c := &it.call
	var err error
	if c.params, err = jsoncodec.DecodeParameters(it.text); err != nil {
		return decodeError(err)
	}

	it.operation, _ = c.params["operation"].(string)
	delete(c.params, "operation")

	// An operation on a single lease has a fixed path.
	if c.op, c.fullPath = route.OpWrite, itemPaths[it.operation]; c.fullPath != "" {
		id, _ := c.params["lease_id"].(string)

		// An item without a lease ID is refused as the single call would be. It is malformed, so it gets no audit records.
		c.audit.unrecorded = id == ""
		return nil
	}

	if it.operation != client.BatchIssue {
		return lease.Errorf(lease.Invalid, "operation: use %q, %q, %q or %q",
			client.BatchIssue, client.BatchRenew, client.BatchLookup, client.BatchRevoke)
	}

	// An item that issues a lease names its path.
	path, _ := c.params["path"].(string)
	delete(c.params, "path")
	switch c.fullPath = strings.Trim(path, "/"); {
	case c.fullPath == "":
		return lease.Errorf(lease.Invalid, "path: it is missing: name what to issue a lease for")
	case strings.Contains(c.fullPath, "//"):
		return lease.Errorf(lease.Invalid, "path: it has an empty segment")
	}
	return checkURLPath(c.fullPath)
}

// itemTarget is all that the route of an item depends on, besides the state.
type itemTarget struct {
	operation, path string
	hasParams       bool
}

// locateItem finds the namespace, route and mount of an item. It reuses the result for the item before, if that had the same target and the
// state has not changed.
func (l *locator) locateItem(c *call) {
	b, target := c.item.batch, itemTarget{c.item.operation, c.fullPath, len(c.params) > 0}
	if b.target == target && b.resource.locatedAt == l.state.Applied() {
		c.op, c.resource = b.op, b.resource
		return
	}

	l.locate(c)
	b.target, b.op, b.resource = target, c.op, c.resource
}

// findIssuing finds the route for an item that issues a lease. An item has no method, so both a read and a write are tried. If an engine
// issues leases for both, the item is a write if it has parameters, and a read otherwise.
func (l *locator) findIssuing(c *call) {
	first, second := route.OpWrite, route.OpRead
	if len(c.params) == 0 {
		first, second = second, first
	}

	// others collects the operations whose routes do something other than issue, such as the read of a lock. The write is tried again last,
	// so that a path without any route is left with the error of a write.
	var others []route.Operation
	for _, c.op = range [...]route.Operation{first, second, route.OpWrite} {
		c.route, c.pathErr = nil, nil
		l.find(c)
		if c.route != nil && c.route.Class == backend.Issue {
			return
		}
		if c.route != nil {
			others = append(others, c.op)
		}
	}

	if len(others) > 0 {
		c.op, c.route, c.pathErr = others[0], nil, errIssuesNoLeases
	}
}

// takeUse gives the use of a limited-use token that the batch has consumed to the first item that asks for it.
func (it *batchItem) takeUse() {
	b := it.batch
	if !b.useLeft {
		return
	}
	b.useLeft = false
	it.hasBatchUse = true

	caller := &it.call.caller
	caller.token = b.call.caller.token
	caller.tokenNS = b.call.caller.tokenNS
	caller.useTaken = true
}

// isRecorded reports whether a refused item gets audit records of its own. Those that are malformed or come without a valid token are only
// counted, because a few bytes of a request would otherwise write kilobytes to the audit log.
func (it *batchItem) isRecorded() bool { return it.recordsRefusal || it.call.caller.token != nil }

// together returns the commands that a handler may add the call's command to; nil if it has to propose by itself.
func (c *call) together() *lessor.Batch {
	if c.item == nil || c.item.hasTurn || c.committed() {
		return nil
	}
	return c.item.batch.together
}

// finish takes the result of an item's handler, encodes it, and charges the batch's budget for its actual size.
func (it *batchItem) finish(resp response, err error) {
	p := it.batch.pipeline
	c := &it.call

	resp, err = p.conclude(c, resp, err)
	if err == nil {
		err = resp.encode()
		if err == nil {
			err = p.budget.settle(it, resp.encoded)
		}
		if err != nil {
			// What the item has created is revoked, since the client cannot be told of it.
			p.revokeUndelivered(c, resp)
			resp = response{}
		}
	}

	// Only the encoded data is kept until the batch responds.
	resp.Data = nil
	it.response = resp
	it.err = err

	// A failure has no data, so this only gives back what was charged for it, and cannot fail.
	if err != nil {
		_ = p.budget.settle(it, nil)
	}
}
