package httpapi

import (
	"context"
	"sync"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
)

// These are the budgets for answers that are in memory, in bytes.
const (
	maxNodeAnswers  = 128 << 20
	answerShare     = 8 // on a small node, they get this fraction of its memory
	maxBatchAnswers = 16 << 20
	// smallAnswer is the size up to which an answer needs no room, so that clients that read slowly cannot hold up everyone.
	smallAnswer = 64 << 10
	sizePerItem = 256 // a guess for a result of a batch, without its data
)

const (
	maxBuilding  = 8                // answers that may be large and are being built at the same time
	roomPatience = 30 * time.Second // how long a request waits for room
)

var (
	errBatchAnswers = lease.Errorf(lease.TooLarge, "the answers of this batch are larger than 16 MiB: nothing was done, send this item in another batch")
	errNodeAnswers  = lease.Errorf(lease.Limited, "this node has no room for more batch responses: nothing was done, try again")
	errNoRoom       = lease.Errorf(lease.Unavailable, "this node is busy with large responses: nothing was done, try again")
)

// answerRoom bounds the memory of the answers that a node is building or sending. A request by itself waits for room and is then
// answered in full. An item of a batch is refused before it is carried out. It is safe for concurrent use.
type answerRoom struct {
	size     int64         // bytes
	building chan struct{} // holds an element for each answer that is being built and may be large

	mu    sync.Mutex // guards the fields below, call.answerBytes and batchItem.charged
	used  int64
	freed chan struct{} // closed when used falls; nil while nobody waits
}

// newAnswerRoom returns the room of a node with this memory limit; 0 if that is unknown.
func newAnswerRoom(memoryLimit uint64) *answerRoom {
	size := int64(maxNodeAnswers)
	if memoryLimit > 0 {
		size = min(size, int64(memoryLimit/answerShare))
	}
	return &answerRoom{size: size, building: make(chan struct{}, max(2, maxBuilding*size/maxNodeAnswers))}
}

// admit charges an item for the answer that it is expected to have. Renewals and revocations are free: their answers are about as
// large as their requests, and a lease must not end for want of room.
func (r *answerRoom) admit(c *call) error {
	it := c.item
	if it == nil || it.operation == client.BatchRenew || it.operation == client.BatchRevoke {
		return nil
	}
	size, of := sizePerItem+escapedSize(it.text), it.batch.call
	r.mu.Lock()
	defer r.mu.Unlock()
	switch more := size - it.charged; {
	case of.answerBytes+more > maxBatchAnswers && of.answerBytes > it.charged:
		return errBatchAnswers
	case of.answerBytes+more > smallAnswer && r.used+more > r.size:
		return errNodeAnswers
	default:
		it.charged = size
		r.add(of, more)
	}
	return nil
}

// escapedSize returns how large a JSON text is when an answer repeats it.
func escapedSize(text []byte) int64 {
	size := len(text)
	for _, b := range text {
		if b == '<' || b == '>' || b == '&' {
			size += len(`\u003c`) - 1
		}
	}
	return int64(size)
}

// settle charges an item for the answer that it has. That may exceed the budgets: what was issued has to be delivered.
func (r *answerRoom) settle(it *batchItem) {
	if it.charged == 0 {
		return
	}
	size := int64(sizePerItem + len(it.answer.encoded))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(it.batch.call, size-it.charged)
	it.charged = size
}

// release returns the room of a request that is over.
func (r *answerRoom) release(c *call) {
	if c.answerBytes == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(c, -c.answerBytes)
}

// add changes what a request holds. The caller holds mu.
func (r *answerRoom) add(c *call, bytes int64) {
	c.answerBytes += bytes
	if r.used += bytes; bytes < 0 && r.freed != nil {
		close(r.freed)
		r.freed = nil
	}
}

// claim makes a request hold room for an answer. If there is none, it returns a channel that is closed when there may be. An answer
// of any size fits a node that is nearly idle, and so does one that has been waited for.
func (r *answerRoom) claim(c *call, size int64) (freed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.answerBytes > 0 || r.used+size <= r.size || r.used < r.size/4 {
		r.add(c, size-c.answerBytes)
		return nil
	}
	if r.freed == nil {
		r.freed = make(chan struct{})
	}
	return r.freed
}

// await waits until a request holds room for an answer.
func (r *answerRoom) await(c *call, size int64) error {
	ctx, cancel := context.WithTimeout(c.ctx, roomPatience)
	defer cancel()
	for freed := r.claim(c, size); freed != nil; freed = r.claim(c, size) {
		select {
		case <-freed:
		case <-ctx.Done():
			return errNoRoom
		}
	}
	return nil
}

// read calls the handler of a request that only reads. A large answer without room is dropped, and built again when there is room.
func (r *answerRoom) read(c *call, handle func(*call) (response, error)) (response, error) {
	a, err := r.build(c, handle)
	size := int64(len(a.encoded)) + a.held
	if err != nil || size <= smallAnswer || r.claim(c, size) == nil {
		return a, err
	}
	if err := r.await(c, size); err != nil {
		return response{}, err
	}
	c.fieldReader = nil
	if a, err = r.build(c, handle); err == nil {
		r.claim(c, int64(len(a.encoded))+a.held)
	}
	return a, err
}

// build calls a handler and encodes its data. Answers that may be large take turns.
func (r *answerRoom) build(c *call, handle func(*call) (response, error)) (response, error) {
	if c.route.large || c.op == opList || c.op == opScan {
		ctx, cancel := context.WithTimeout(c.ctx, roomPatience)
		defer cancel()
		select {
		case r.building <- struct{}{}:
			defer func() { <-r.building }()
		case <-ctx.Done():
			return response{}, errNoRoom
		}
	}
	a, err := handle(c)
	if err == nil {
		err = a.encode()
	}
	return a, err
}
