package httpapi

import (
	"context"
	"sync"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
)

// These are the budgets for responses that are in memory, in bytes.
const (
	// maxNodeResponseBytes is the budget of a node, for all responses together.
	maxNodeResponseBytes = 128 << 20
	// responseShare lowers that on a small node: the budget is at most the node's memory divided by this number.
	responseShare = 8
	// maxBatchResponseBytes is the budget of one batch.
	maxBatchResponseBytes = 16 << 20
	// smallResponse is the size up to which a response needs no budget, so that clients that read slowly cannot hold up everyone.
	smallResponse = 64 << 10
	// sizePerItem is the estimated size of one result of a batch, without its data.
	sizePerItem = 256
)

const (
	maxBuilding   = 8                // how many responses that may be large are built at the same time; fewer on a small node
	budgetTimeout = 30 * time.Second // how long a request waits for budget
)

var (
	errBatchBudget = lease.Errorf(lease.TooLarge,
		"the answers of this batch are larger than 16 MiB: nothing was done, send this item in another batch")
	errNodeBudget     = lease.Errorf(lease.Limited, "this node has no room for more batch responses: nothing was done, try again")
	errResponseBudget = lease.Errorf(lease.Unavailable, "this node is busy with large responses: nothing was done, try again")
)

// responseBudget bounds the memory of the responses to reads and batches that a node is building or sending. A read waits for budget and
// then gets its whole response. An item of a batch that does not fit is refused before it is carried out. Other requests that only the
// leader serves are not counted. It is safe for concurrent use.
type responseBudget struct {
	size     int64         // the whole budget, in bytes
	building chan struct{} // holds an element for each response that is being built and may be large

	mu    sync.Mutex    // guards the fields below, and changes of call.slots.responseBytes and batchItem.charged
	used  int64         // bytes that calls hold; may exceed size
	freed chan struct{} // closed when used falls; nil while nobody waits
}

// newResponseBudget returns the budget of a node with this memory limit, which is 0 if it is unknown.
func newResponseBudget(memoryLimit uint64) *responseBudget {
	size := int64(maxNodeResponseBytes)
	if memoryLimit > 0 {
		size = min(size, int64(memoryLimit/responseShare))
	}
	return &responseBudget{size: size, building: make(chan struct{}, max(2, maxBuilding*size/maxNodeResponseBytes))}
}

// admit charges an item of a batch for its expected response, or refuses it. Renewals and revocations are free: their responses are about
// as large as their requests, and a lease must not end because the budget is used up.
func (r *responseBudget) admit(c *call) error {
	it := c.item
	if it == nil || it.operation == client.BatchRenew || it.operation == client.BatchRevoke {
		return nil
	}

	size := sizePerItem + escapedSize(it.text)
	whole := it.batch.call

	r.mu.Lock()
	defer r.mu.Unlock()

	// An item that waits for a target is admitted twice, and pays once.
	more := size - it.charged
	batchSize := whole.slots.responseBytes + more

	// An item is not refused for the size of its batch if nothing else of the batch is charged.
	othersCharged := whole.slots.responseBytes > it.charged
	if batchSize > maxBatchResponseBytes && othersCharged {
		return errBatchBudget
	}
	if batchSize > smallResponse && r.used+more > r.size {
		return errNodeBudget
	}

	it.charged = size
	r.add(whole, more)
	return nil
}

// escapedSize returns how large a JSON text is when a response repeats it. encoding/json writes <, > and & as escapes of six bytes.
func escapedSize(text []byte) int64 {
	size := len(text)
	for _, b := range text {
		if b == '<' || b == '>' || b == '&' {
			size += len(`\u003c`) - 1
		}
	}
	return int64(size)
}

// settle charges an item for its actual response. That may exceed the budgets: what was issued has to be delivered.
func (r *responseBudget) settle(it *batchItem) {
	// An item that admit has not charged stays free.
	if it.charged == 0 {
		return
	}

	size := int64(sizePerItem + len(it.response.encoded))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(it.batch.call, size-it.charged)
	it.charged = size
}

// release gives back all the budget that a request holds.
func (r *responseBudget) release(c *call) {
	if c.slots.responseBytes == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(c, -c.slots.responseBytes)
}

// add changes the budget that a request holds by bytes, and wakes the waiting requests if some becomes free. The caller holds mu.
func (r *responseBudget) add(c *call, bytes int64) {
	c.slots.responseBytes += bytes
	r.used += bytes
	if bytes < 0 && r.freed != nil {
		close(r.freed)
		r.freed = nil
	}
}

// claim reserves budget for a response, and returns nil. If too little is left, it reserves nothing, and returns a channel that is closed
// when some is released.
func (r *responseBudget) claim(c *call, size int64) (freed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()

	// A response of any size is accepted on a node that is nearly idle. Otherwise a response larger than the budget could never be sent.
	// A request that has already waited for its share is not made to wait again.
	waitedFor := c.slots.responseBytes > 0
	nearlyIdle := r.used < r.size/4
	if waitedFor || nearlyIdle || r.used+size <= r.size {
		r.add(c, size-c.slots.responseBytes)
		return nil
	}

	if r.freed == nil {
		r.freed = make(chan struct{})
	}
	return r.freed
}

// await waits until a request has reserved budget for its response, at most for budgetTimeout.
func (r *responseBudget) await(c *call, size int64) error {
	ctx, cancel := context.WithTimeout(c.ctx, budgetTimeout)
	defer cancel()

	for {
		freed := r.claim(c, size)
		if freed == nil {
			return nil
		}

		select {
		case <-freed:
		case <-ctx.Done():
			return errResponseBudget
		}
	}
}

// read calls the handler of a request that does not need the leader, and charges the request for its response unless that is small.
func (r *responseBudget) read(c *call, handle func(*call) (response, error)) (response, error) {
	resp, err := r.build(c, handle)
	size := resp.size()
	if err != nil || size <= smallResponse {
		return resp, err
	}
	if freed := r.claim(c, size); freed == nil {
		return resp, nil
	}

	// A response that exceeds the budget is dropped, and built again when it fits.
	if err := r.await(c, size); err != nil {
		return response{}, err
	}

	// The handler reads its parameters anew. The second claim only corrects the size, and always succeeds.
	c.handler.fieldReader = nil
	resp, err = r.build(c, handle)
	if err == nil {
		r.claim(c, resp.size())
	}
	return resp, err
}

// size returns how many bytes an encoded response keeps in memory.
func (r *response) size() int64 { return int64(len(r.encoded)) + r.held }

// build calls a handler and encodes its data. A request whose response may be large first waits for a place in building.
func (r *responseBudget) build(c *call, handle func(*call) (response, error)) (response, error) {
	if c.route.large || c.op.lists() {
		ctx, cancel := context.WithTimeout(c.ctx, budgetTimeout)
		defer cancel()
		select {
		case r.building <- struct{}{}:
			defer func() { <-r.building }()
		case <-ctx.Done():
			return response{}, errResponseBudget
		}
	}

	resp, err := handle(c)
	if err == nil {
		err = resp.encode()
	}
	return resp, err
}
