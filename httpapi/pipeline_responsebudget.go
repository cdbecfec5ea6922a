package httpapi

import (
	"context"
	"runtime"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/fair"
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
	// overdraft is how many times the budget of a node the results of one tenant's issuances may take.
	overdraft = 2
)

const (
	maxBuilding   = 8                // how many responses that may be large are built at the same time; fewer on a small node
	budgetTimeout = 30 * time.Second // how long a request waits for budget
)

var (
	errBatchBudget = lease.Errorf(lease.TooLarge,
		"the answers of this batch are larger than 16 MiB: nothing was done, send this item in another batch")
	errNodeBudget    = lease.Errorf(lease.Limited, "this node has no room for more batch responses: nothing was done, try again")
	errResultDropped = lease.Errorf(lease.Limited,
		"this node has no room for more large batch responses: the new lease is revoked, try again with fewer items")
	errResponseBudget = lease.Errorf(lease.Unavailable, "this node is busy with large responses: nothing was done, try again")
)

// responseBudget bounds the memory of the responses to reads and batches that a node is building or sending. A read waits for budget and
// then gets its whole response. An item of a batch that does not fit is refused before it is carried out. Other requests that only the
// leader serves are not counted. It is safe for concurrent use.
type responseBudget struct {
	bytes    *fair.Limit
	building *fair.Limit // counts the responses that are being built and may be large
	cpu      *cpuTurns   // for the reads that take no turn of building
	long     *longReads  // for those that take one
}

// newResponseBudget returns the budget of a node with this memory limit, which is 0 if it is unknown.
func newResponseBudget(memoryLimit uint64, inFlight *fair.Pool) *responseBudget {
	size := int64(maxNodeResponseBytes)
	if memoryLimit > 0 {
		size = min(size, int64(memoryLimit/responseShare))
	}

	// More turns than CPUs would finish no sooner, and every other call would queue behind them at each of its steps. There are at least
	// two, so that a short list can pass a long one.
	cpus := int64(runtime.GOMAXPROCS(0))
	turns := max(2, min(maxBuilding*size/maxNodeResponseBytes, cpus))

	// Responses keep their size in a full pool, or the batches that fill it could not deliver what they have waited for.
	return &responseBudget{
		bytes:    fair.New(fair.Config{Size: size, Pool: inFlight, Keeps: size}),
		building: fair.New(fair.Config{Size: turns}),
		cpu:      newCPUTurns(),
		long:     newLongReads(cpus),
	}
}

// admit charges an item of a batch for its expected response, or refuses it. Renewals and revocations are free: their responses are about
// as large as their requests, and a lease must not end because the budget is used up.
func (r *responseBudget) admit(c *call) error {
	it := c.item
	if it == nil || it.operation == client.BatchRenew || it.operation == client.BatchRevoke {
		return nil
	}

	size := sizePerItem + escapedSize(it.text)

	// The items are admitted one after the other before any of them runs concurrently, so only one can find the share missing.
	whole := it.batch.call
	share := r.shareOf(whole)

	// An item that waits for a target is admitted twice, and pays once.
	more := size - it.charged
	held := share.Held()
	batchSize := held + more

	// An item is not refused for the size of its batch if nothing else of the batch is charged.
	switch othersCharged := held > it.charged; {
	case batchSize > maxBatchResponseBytes && othersCharged:
		return errBatchBudget
	case batchSize <= smallResponse:
		share.Adjust(more)
	case !share.TryGrow(more):
		return errNodeBudget
	}

	it.charged = size
	return nil
}

// shareOf returns the share of a batch, and creates an empty one if it has none.
func (r *responseBudget) shareOf(c *call) *fair.Share {
	if c.slots.response == nil {
		c.slots.response = r.bytes.Empty(c.owner())
	}
	return c.slots.response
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

// settle charges an item for its actual response. That may exceed the budgets, because what was issued should be delivered. But the size of
// a target's response is not known beforehand, so a large one is refused once its tenant holds overdraft times the budget.
func (r *responseBudget) settle(it *batchItem, encoded []byte) error {
	// An item that admit has not charged stays free.
	if it.charged == 0 {
		return nil
	}

	whole := it.batch.call
	size := int64(sizePerItem + len(encoded))
	if size > smallResponse && it.hasTurn {
		if held, _ := r.bytes.Usage(whole.owner().Account); held >= overdraft*r.bytes.Size() {
			return errResultDropped
		}
	}

	whole.slots.response.Adjust(size - it.charged)
	it.charged = size
	return nil
}

// release gives back all the budget that a request holds.
func (r *responseBudget) release(c *call) {
	c.slots.response.Release()
	c.slots.response = nil
}

// await waits until a request has an amount of a limit, at most for budgetTimeout.
func await(c *call, limit *fair.Limit, amount int64) (*fair.Share, error) {
	ctx, cancel := context.WithTimeout(c.ctx, budgetTimeout)
	defer cancel()

	share, err := limit.Acquire(ctx, c.owner(), amount)
	if err != nil {
		return nil, errResponseBudget
	}
	return share, nil
}

// read calls the handler of a request that does not need the leader, and charges the request for its response unless that is small.
func (r *responseBudget) read(c *call, handle func(*call) (response, error)) (response, error) {
	resp, err := r.build(c, handle)
	size := resp.size()
	if err != nil || size <= smallResponse {
		return resp, err
	}

	r.release(c)
	if c.slots.response = r.bytes.TryAcquire(c.owner(), size); c.slots.response != nil {
		return resp, nil
	}

	// A response that exceeds the budget is dropped, and built again when it fits.
	if c.slots.response, err = r.long.await(c, r.bytes, size); err != nil {
		return response{}, err
	}

	// The handler reads its parameters anew, and its response may have another size by now.
	c.discardResult()
	resp, err = r.build(c, handle)
	if err == nil {
		c.slots.response.Adjust(resp.size() - size)
	}
	return resp, err
}

// size returns how many bytes an encoded response keeps in memory.
func (r *response) size() int64 {
	if r.TopLevel {
		return 2 * int64(len(r.encoded))
	}
	return int64(len(r.encoded)) + r.Held
}

// turnsFor returns how many turns a call takes to build its response. Building takes several times the response's size, and is in vain if
// that finds no room. So a tenant whose clients leave half of the budget unread builds one response at a time.
func (r *responseBudget) turnsFor(c *call) int64 {
	if unread, _ := r.bytes.Usage(c.owner().Account); 2*unread >= r.bytes.Size() {
		return r.building.Size()
	}
	return 1
}

// build calls a handler and encodes its data. A request whose response may be large first waits for its turn.
func (r *responseBudget) build(c *call, handle func(*call) (response, error)) (response, error) {
	handleAndEncode := func(c *call) (response, error) {
		resp, err := handle(c)
		if err == nil {
			err = resp.encode()
		}
		return resp, err
	}
	if !c.route.Large && !c.op.Lists() {
		return r.cpu.around(c, handleAndEncode)
	}

	turn, err := r.long.await(c, r.building, r.turnsFor(c))
	if err != nil {
		return response{}, err
	}
	defer turn.Release()

	// This is for the same reason as in cpuTurns.take.
	runtime.Gosched()

	if c.route.Pauses {
		return r.long.paced(c, handleAndEncode)
	}
	return handleAndEncode(c)
}
