package httpapi

import (
	"runtime"

	"github.com/leasehold/leasehold/internal/fair"
)

// smallValue is the size of a stored value, in bytes, up to which a read decodes it without a turn.
const smallValue = 4 << 10

// cpuTurns limits how many reads decode and encode at the same time, where a small request causes milliseconds of such work: for a large
// stored value, or for the next events of a stream. Go runs all goroutines in turn, so raft's would wait behind each of those reads, and
// sixty of them can cost the leadership. It is safe for concurrent use.
//
// A turn is short: its holder waits for no client, target or lock. Lists and searches can take seconds, so they have turns of their own:
// see responseBudget.
type cpuTurns struct{ limit *fair.Limit }

func newCPUTurns() *cpuTurns {
	return &cpuTurns{limit: fair.New(fair.Config{Size: int64(runtime.GOMAXPROCS(0))})}
}

// take waits for a turn, which the caller must release.
func (t *cpuTurns) take(c *call) (*fair.Share, error) {
	turn, err := await(c, t.limit, 1)

	// Work that ends within its time slice would never meet another holder, and all others would queue in Go's scheduler instead. So they
	// first get to run up to this limit, where they wait without holding anything up.
	runtime.Gosched()
	return turn, err
}

// around calls a handler that only reads, and lets it take a turn with beforeDecoding. The turn ends with the handler.
func (t *cpuTurns) around(c *call, handle func(*call) (response, error)) (response, error) {
	c.slots.cpuTurns = t
	defer func() {
		c.slots.cpuTurn.Release()
		c.slots.cpuTurns, c.slots.cpuTurn = nil, nil
	}()
	return handle(c)
}

// beforeDecoding waits for a turn if a stored value of this size is large, and the call is a read that has none yet.
func (c *call) beforeDecoding(bytes int) (err error) {
	if bytes > smallValue && c.slots.cpuTurns != nil && c.slots.cpuTurn == nil {
		c.slots.cpuTurn, err = c.slots.cpuTurns.take(c)
	}
	return err
}
