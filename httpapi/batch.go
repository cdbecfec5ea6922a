package httpapi

import (
	"cmp"
	"net/http"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/lease"
	"github.com/leasehold/leasehold/lease/charset"
	"github.com/leasehold/leasehold/lessor"
)

// These are the limits for batches.
const (
	maxBatchItems = client.MaxBatch
	maxItemsAtAll = 20 * maxBatchItems // of all batches that a leader carries out at the same time
	maxApart      = 64                 // requests of a batch that wait for targets at the same time
)

var (
	errTooManyItems   = lease.Errorf(lease.TooLarge, "more than %d items: send several batches", maxBatchItems)
	errTooManyBatches = lease.Errorf(lease.Limited, "too many batches at once: nothing was done, try again")
	errWrappedBatch   = lease.Errorf(lease.Invalid, "a batch cannot be wrapped: make the request that is to be wrapped by itself")
	errBatchTooSlow   = lease.Errorf(lease.Unavailable, "the batch took too long before it came to this item: nothing was done, try again")
)

// batchHandlers serve sys/leases/batch. Each item goes through the steps of a request by itself, with its own path, access
// check and audit records. What needs only a log entry is proposed together; the rest is carried out beside it.
type batchHandlers struct {
	pipeline *pipeline
	lessor   *lessor.Lessor
	leases   *leaseHandlers
	running  atomic.Int64 // items of all batches that are being carried out

	byOperation map[string]*route // the routes for a single lease
}

func newBatchHandlers(p *pipeline, leases *leaseHandlers) *batchHandlers {
	return &batchHandlers{pipeline: p, lessor: leases.lessor, leases: leases}
}

// useRoutes sets the routes by which items are checked and carried out.
func (h *batchHandlers) useRoutes(table *router) {
	h.byOperation = make(map[string]*route)
	for _, operation := range [...]string{client.BatchRenew, client.BatchLookup, client.BatchRevoke} {
		h.byOperation[operation] = table.exact["sys/leases/"+operation].rows[opWrite]
	}
}

func (h *batchHandlers) routes() []route {
	return []route{
		{path: "sys/leases/batch", operation: write, where: onLeader, access: anyToken,
			input: batchFields, body: client.LeaseBatch{}, output: client.LeaseBatchResults{}, serve: h.runBatch, aboutSelf: true, batch: true,
			help: "Issues, renews, looks up and revokes many leases: items."},
	}
}

var batchFields = field.NewTable(field.Field{Name: "items", Kind: field.Any,
	Help: "The requests, at most 10,000 objects: each has an operation (issue, renew, lookup or revoke) and the fields of that call."})

// batchItem is one request of a batch. It is also the http.ResponseWriter of its call, of which only the header is used.
type batchItem struct {
	call   call
	answer response
	err    error
	header http.Header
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

// runBatch carries out a batch.
func (h *batchHandlers) runBatch(c *call) (response, error) {
	if c.wrapTTL != 0 {
		return response{}, errWrappedBatch
	}
	texts, warnings, err := splitBatch(c.body)
	if err != nil {
		return response{}, err
	}
	defer h.running.Add(-int64(len(texts)))
	if h.running.Add(int64(len(texts))) > maxItemsAtAll {
		return response{}, errTooManyBatches
	}

	if err := h.pipeline.consistency.confirm(c); err != nil {
		return response{}, err
	}
	items := make([]batchItem, len(texts))
	together := h.lessor.NewBatch(len(texts))
	var apart []*batchItem
	for i := range items {
		it := &items[i]
		if it.err = h.admitItem(c, it, i, texts[i]); it.err != nil {
			continue
		}
		joined := false
		if joined, it.err = it.join(h, together); !joined {
			apart = append(apart, it)
		}
	}
	finish := h.runApart(apart)
	err = together.Run(c.ctx)
	finish()
	if err != nil && len(apart) == 0 {
		return response{}, err // nothing was done, so that the batch can be sent to the new leader
	}
	for i := range items {
		if it := &items[i]; err != nil && it.err == nil && it.answer.isEmpty() {
			it.err = err
		}
	}
	return h.encodeResults(c, items, warnings), nil
}

// splitBatch returns the texts of the items.
func splitBatch(body []byte) (texts [][]byte, warnings []string, err error) {
	if body, err = charset.Decode(body); err != nil {
		return nil, nil, lease.Errorf(lease.Invalid, decodePrefix+"the body %s", err)
	}
	texts, unknown, err := jsoncodec.Elements(body, "items", maxBatchItems)
	switch {
	case err == jsoncodec.ErrTooMany:
		return nil, nil, errTooManyItems
	case err != nil:
		return nil, nil, lease.Errorf(lease.Invalid, decodePrefix+"%s", err)
	case slices.Contains(unknown, "preview"), slices.Contains(unknown, "at_most"):
		return nil, nil, lease.Invalidf("nothing was done: a batch takes neither preview nor at_most: set preview in each item that revokes")
	case len(unknown) > 0:
		warnings = []string{"Endpoint ignored these unrecognized parameters: [" + strings.Join(unknown, " ") + "]"}
	}
	return texts, warnings, nil
}

// admitItem decodes an item and takes it through the steps that a request by itself goes through.
func (h *batchHandlers) admitItem(c *call, it *batchItem, n int, text []byte) error {
	s := &it.call
	*s = call{
		request:  request{r: c.r, position: "." + strconv.Itoa(n), fromPeer: c.fromPeer, addr: c.addr, entryNode: c.entryNode, op: opWrite},
		resource: resource{ns: c.ns, nsKnown: true},
		w:        it, engines: c.engines, ctx: c.ctx, hasDeadline: true, now: c.now, term: c.term, token: c.token, tokenNS: c.tokenNS,
	}
	s.id = c.id + s.position
	var err error
	if s.params, err = jsoncodec.DecodeObject(text); err != nil {
		return lease.Errorf(lease.Invalid, decodePrefix+"%s", err)
	}
	operation, _ := s.params["operation"].(string)
	delete(s.params, "operation")
	if operation == client.BatchIssue {
		err = h.locateItem(s)
	} else if s.route = h.byOperation[operation]; s.route == nil {
		return lease.Errorf(lease.Invalid, "operation: use %q, %q, %q or %q", client.BatchIssue, client.BatchRenew, client.BatchLookup, client.BatchRevoke)
	} else {
		s.path = s.route.path
		s.fullPath = s.path
	}
	if err == nil && n > 0 {
		err = h.consumeUse(c, s)
	}
	if err == nil {
		err = h.pipeline.authorize.authorize(s)
	}
	if err == nil && operation == client.BatchIssue && s.route.class != backend.Issue {
		err = lease.Errorf(lease.Invalid, "path: it issues no leases: make this request by itself")
	}
	if err != nil {
		return err
	}
	return h.pipeline.audit.recordRequest(s)
}

// locateItem finds the mount that an item with the operation issue is for. Engines that issue leases for reads and writes get a
// write if there are parameters.
func (h *batchHandlers) locateItem(s *call) error {
	path, _ := s.params["path"].(string)
	delete(s.params, "path")
	path = strings.Trim(path, "/")
	if path == "" {
		return lease.Errorf(lease.Invalid, "path: it is missing: name what to issue a lease for")
	}
	if err := checkURLPath(path); err != nil {
		return err
	}
	if strings.Contains(path, "//") {
		return lease.Errorf(lease.Invalid, "path: it has an empty segment")
	}
	s.fullPath = path
	first, second := opWrite, opRead
	if len(s.params) == 0 {
		first, second = second, first
	}
	for _, s.op = range [...]operation{first, second, opWrite} {
		if h.pipeline.locate.locate(s); s.route != nil {
			break
		}
	}
	if !strings.HasPrefix(s.ns.path, s.tokenNS.path) {
		return denied("the token belongs to another namespace")
	}
	return nil
}

// consumeUse consumes a use of the token for an item. The first item has the use of the batch itself.
func (h *batchHandlers) consumeUse(c, s *call) error {
	switch c.token.NumUses {
	case 0:
		return nil
	case lease.SpentUses:
		return lease.ErrDenied
	}
	err := h.pipeline.authenticate.consumeUse(s)
	c.token = s.token
	return err
}

// join adds an item to those that are proposed together, or carries out a look-up. It returns false if the item may have to
// wait for a target.
func (it *batchItem) join(h *batchHandlers, together *lessor.Batch) (joined bool, err error) {
	s := &it.call
	if s.route.class == backend.Issue {
		return it.joinIssue(together)
	}
	if err := cmp.Or(s.refuseIdleSafeguards(), s.oneLease()); err != nil {
		return true, err
	}
	in := s.reader()
	switch s.route.oneLease {
	case client.BatchRenew:
		increment := in.Duration("increment")
		if err := in.Err(); err != nil {
			return true, err
		}
		return together.Renew(s.ns.id, s.leaseID, increment, func(le *lease.Lease, warnings []string, err error) {
			if it.err = err; err == nil {
				it.answer = s.renewed(le, warnings)
			}
		})
	case client.BatchRevoke:
		sync := in.Bool("sync", false)
		if err := in.Err(); err != nil || sync || in.Has("preview") { // its handler knows what to do
			return err != nil, err
		}
		together.Revoke(s.ns.id, s.leaseID, func(job uint64, err error) {
			it.answer, it.err = s.revoked(job, false, err)
			h.leases.warnOfPause(s, &it.answer)
		})
		return true, nil
	}
	it.answer, err = h.leases.lookupLease(s)
	return true, err
}

func (it *batchItem) joinIssue(together *lessor.Batch) (joined bool, err error) {
	s := &it.call
	if s.token.NumUses == lease.SpentUses {
		return true, errTokenUsedUp
	}
	req := s.mountRequest()
	if err := s.readKey(&req); err != nil {
		return true, err
	}
	return together.Issue(s.ctx, req, func(issued *lessor.Issued, err error) {
		if it.err = err; err == nil {
			it.answer = s.issued(issued, &req)
		}
	})
}

// runApart starts to carry out the items that may wait for targets. The function that it returns waits for them.
func (h *batchHandlers) runApart(items []*batchItem) (finish func()) {
	var wg sync.WaitGroup
	queue := make(chan *batchItem, len(items))
	for _, it := range items {
		queue <- it
	}
	close(queue)
	for range min(len(items), maxApart) {
		wg.Go(func() {
			for it := range queue {
				if it.call.ctx.Err() != nil {
					it.err = errBatchTooSlow
					continue
				}
				it.answer, it.err = h.pipeline.runItem(&it.call)
			}
		})
	}
	return wg.Wait
}

// runItem calls the handler of an admitted request that is part of a batch.
func (p *pipeline) runItem(c *call) (a response, err error) {
	defer func() {
		if c.cancel != nil {
			c.cancel()
		}
		if fault := recover(); fault != nil {
			p.log.Error("panic in a request", "request_id", c.id, "fault", backend.DescribePanic(fault), "stack", string(debug.Stack()))
			a, err = response{}, errInternal
		}
	}()
	if err := p.targetCalls.admit(c); err != nil {
		return response{}, err
	}
	return p.perform(c)
}
