package httpapi

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// These are the limits for batches.
const (
	maxBatchItems = client.MaxBatch
	auditGroup    = 64 // items of one batch whose audit records are waited for together
)

var (
	errTooManyItems = lease.Errorf(lease.TooLarge, "more than %d items: send several batches", maxBatchItems)
	errWrappedBatch = lease.Errorf(lease.Invalid, "a batch cannot be wrapped: send the request that you want wrapped separately")
)

// batchHandlers serve sys/leases/batch. Each item is a call: it passes the pipeline's steps and reaches the handler of its route. The batch
// only decides when that happens. Items that need nothing but a log entry are proposed together, and those that wait for a target run
// concurrently, apart from the others.
type batchHandlers struct {
	pipeline *pipeline
	lessor   *lessor.Lessor
	partSize int // items of a batch that are carried out together
}

// partSizeFor returns how many items of a batch are carried out together on a node with a memory limit; a limit of 0 means that it is
// unknown. An item takes some kilobytes while it runs, so the largest batch in one part would take a quarter of a node with 128 MiB.
func partSizeFor(memoryLimit uint64) int {
	const limitPerItem = 128 << 10
	if memoryLimit == 0 {
		return maxBatchItems
	}
	return int(min(max(memoryLimit/limitPerItem, 1), maxBatchItems))
}

func (h *batchHandlers) routes() []tableRow {
	return []tableRow{
		{own: h.runBatch, Row: route.Row{
			Path: "sys/leases/batch", Operation: route.Write, Access: route.UnlessDenied, AboutSelf: true, Where: route.OnLeader,
			Finish: route.Finished,
			Input:  batchFields, Body: client.LeaseBatch{}, Output: client.LeaseBatchResults{}, Batch: true,
			Help: "Issues, renews, looks up and revokes many leases: items.",
		}},
	}
}

var batchFields = field.NewTable(field.Field{Name: "items", Kind: field.Any,
	Help: "The requests, at most 10,000 objects: each has an operation (issue, renew, lookup or revoke) and the fields of that call."})

// batch is what the items of one request share.
type batch struct {
	pipeline *pipeline
	call     *call         // the request
	together *lessor.Batch // the commands that are proposed together
	// counted has the names of the rate limits that have counted the batch or one of its items. It is nil except in countItems.
	counted map[string]bool
	// useLeft means that the request has consumed a use of a limited-use token, and that no item has been given that use yet.
	useLeft bool
	// hasRoom means that the batch was set aside before its first item, since all of them wait for targets.
	hasRoom bool

	// Items are much alike, so the last results of the lookups of route and token serve the next item while the state stays the same. Each
	// new lookup would have to wait for the entry that is being applied.
	target   itemTarget      // what the last item asked for
	op       route.Operation // the operation that was found for target
	resource resource        // what target leads to
	token    tokenLookup     // the last lookup of the token
	tokenAt  uint64          // the index of the state in which token was looked up

	confirm   func() error // confirms the leader's state, once for all items
	confirmed atomic.Bool  // confirm has succeeded
}

// runBatch carries out a batch.
func (h *batchHandlers) runBatch(c *call) (response, error) {
	if c.wrapTTL != 0 {
		return response{}, errWrappedBatch
	}
	texts, err := splitBatch(c.body)
	if err != nil {
		return response{}, err
	}

	b := h.newBatch(c)
	if err := h.setAsideEarly(b, texts); err != nil {
		return response{}, err
	}

	c.handler.nothingProposed = len(texts) == 0
	parts, err := h.runParts(b, texts)
	if err != nil {
		h.pipeline.budget.release(c)
		return response{}, err
	}

	resp := h.respond(c, parts, len(texts))

	h.endTurnBeforeResponse(c, parts)
	return resp, nil
}

// runParts carries out the items, partSize of them at a time. Those that wait for targets run beside the last part, so that they hold up no
// others. It fails in two cases: with an interruption, after which the next leader continues the batch, or if this node does not lead and
// nothing was done.
func (h *batchHandlers) runParts(b *batch, texts [][]byte) (parts []*batchPart, err error) {
	var apart []*batchItem
	for first := 0; first < len(texts); first += h.partSize {
		end, finish := min(first+h.partSize, len(texts)), func() {}
		part := &batchPart{items: make([]batchItem, end-first)}
		parts, b.together = append(parts, part), h.lessor.NewBatch(len(part.items))

		waiting := h.admitItems(b, part.items, first, texts[first:end])
		apart = append(apart, waiting...)
		if end == len(texts) {
			apart = h.setAside(b, parts, apart)
			finish = h.runApart(apart)
		}

		err := b.together.Run(b.call.ctx)
		finish()

		// After a loss of the leadership, items may have failed for that reason alone. The next leader continues the whole batch.
		if stop := h.interruption(b, part, apart); stop != nil {
			h.recordInterruption(parts)
			return nil, stop
		}

		// A failure ends the whole request only if nothing has been done yet. Otherwise it becomes the result of the items that were to be
		// proposed together.
		if err != nil && first == 0 && len(apart) == 0 && !anyProposed(part.items) {
			return nil, err
		}
		for i := range part.items {
			if it := &part.items[i]; it.err == route.ErrJoined {
				it.err = err
			}
		}

		// A finished part is reduced to its encoded results, to save memory. The last part, and any with items that still have to run, is
		// kept.
		if end < len(texts) && len(waiting) == 0 {
			h.recordPart(part)
			part.shrink()
		}

		// A batch that makes progress keeps its turn.
		b.call.extendTurn()
	}
	return parts, nil
}

// interruption returns what ends the attempt if it has lost its leadership and items have failed, else nil.
func (h *batchHandlers) interruption(b *batch, part *batchPart, apart []*batchItem) *interruption {
	attempt := b.call.attempt
	if attempt == nil || b.call.ctx.Err() != nil || !h.pipeline.finish.deposed(attempt) {
		return nil
	}

	failed := slices.ContainsFunc(apart, func(it *batchItem) bool { return it.err != nil })
	for i := range part.items {
		failed = failed || part.items[i].err != nil
	}
	if !failed {
		return nil
	}
	return &interruption{effective: attempt.Effective()}
}

// admitItems takes items through the pipeline and calls their handlers, except for those that may wait for a target: these are returned.
// first is the position of the first item in its batch.
func (h *batchHandlers) admitItems(b *batch, items []batchItem, first int, texts [][]byte) (apart []*batchItem) {
	next := 0 // the first item that is admitted, but not carried out
	for i := range items {
		it := &items[i]
		it.begin(b, first+i, texts[i])
		it.err = h.pipeline.admit(&it.call)

		// The request revokes the token after its last use, so it needs the token as the item has left it.
		if it.call.caller.useTaken {
			b.call.caller.token = it.call.caller.token
		}

		// With audit devices, several items are admitted before the first is carried out, so that their records share a write.
		if b.call.audit.requestRecorded && i+1-next < auditGroup && i+1 < len(items) {
			continue
		}
		apart = h.proceed(b, items[next:i+1], apart)
		next = i + 1
	}
	return apart
}

// proceed calls the handlers of the admitted items once their requests are recorded. It appends to apart those that may wait for a target.
func (h *batchHandlers) proceed(b *batch, items []batchItem, apart []*batchItem) []*batchItem {
	for i := range items {
		it := &items[i]
		if it.err == nil {
			// The budget comes last, because it must know the real sizes of the responses before this one.
			it.err = steps{h.pipeline.audit.awaitRecords, h.pipeline.budget.admit}.run(&it.call)
		}

		switch {
		case it.err != nil:
		case it.call.slots.waitsForTarget:
			// The next leader could not continue such an item, so a hand-over has to wait for the batch.
			if it.call.callsTargetOnce() {
				h.pipeline.forward.gate.await(b.call)
			}
			apart = append(apart, it)
		default:
			h.carryOut(it)
		}
	}
	return apart
}

// newBatch returns what the items of the request c share.
func (h *batchHandlers) newBatch(c *call) *batch {
	b := &batch{pipeline: h.pipeline, call: c, useLeft: c.caller.useTaken}

	// One confirmation of the leader's state serves all items.
	confirm := sync.OnceValue(func() error {
		whole := &call{ctx: c.ctx}
		whole.basis.term = c.basis.term
		err := h.pipeline.consistency.confirm(whole)
		b.confirmed.Store(err == nil)
		return err
	})

	// The items take turns through a channel, because waiting for the mutex of OnceValue would stop the virtual time of tests.
	turn := make(chan struct{}, 1)
	b.confirm = func() error {
		turn <- struct{}{}
		defer func() { <-turn }()
		return confirm()
	}
	return b
}

// anyProposed reports whether an item has proposed a command by itself.
func anyProposed(items []batchItem) bool {
	for i := range items {
		if items[i].call.handler.writes.Proposed() {
			return true
		}
	}
	return false
}

// splitBatch returns the JSON text of each item in a body, which must have no other parameters.
func splitBatch(body []byte) (texts [][]byte, err error) {
	if body, err = charset.Decode(body); err != nil {
		return nil, lease.Errorf(lease.Invalid, decodePrefix+"the body %s", err)
	}

	texts, others, err := jsoncodec.Elements(body, "items", maxBatchItems)
	if err == jsoncodec.ErrTooMany {
		return nil, errTooManyItems
	}
	if err != nil {
		return nil, lease.Errorf(lease.Invalid, decodePrefix+"%s", err)
	}

	params, err := jsoncodec.DecodeParameters(others)
	if err != nil {
		return nil, decodeError(err)
	}

	// These two are refused with any value: ignoring them would revoke what the caller wants to protect.
	if params["preview"] != nil || params["at_most"] != nil {
		return nil, lease.Invalidf("nothing was done: a batch takes neither preview nor at_most: set preview in each item that revokes")
	}
	if refusal := batchFields.Unknown(params).Refusal(); refusal != nil {
		return nil, refusal
	}
	return texts, nil
}

// carryOut calls the handler of an admitted item. If the item has joined the commands that are proposed together, it gets its result later.
func (h *batchHandlers) carryOut(it *batchItem) {
	resp, err := h.pipeline.handleConfirmed(&it.call)
	if err == route.ErrJoined {
		it.err = err
		return
	}
	it.finish(resp, err)
}
