package httpapi

import (
	"cmp"

	"github.com/leasehold/leasehold/internal/fair"
)

const (
	// assumedMemory stands in for a memory limit that is unknown, in bytes.
	assumedMemory = 4 << 30
	// inFlightPercent is the share of the memory limit up to which requests may fill a node. It is below the share at which the leader
	// refuses new data, so that requests alone never cause that.
	inFlightPercent = 80
	// leastInFlightPercent is the share that they get on a node which is fuller, since renewals and revocations must go on.
	leastInFlightPercent = 10
	// connBuffers is about how much of the heap a connection takes, in bytes. The memory in use shows that only after the next collection,
	// which is too late if thousands of clients connect at once.
	connBuffers = 16 << 10
)

// newInFlight returns the budget for all that requests keep in memory: their bodies, the work on them, their waits and their responses.
//
// It is what is free at the moment, so it shrinks with the stored data, and with the connections, which no limit counts. Requests
// that are in flight thus count twice, by their shares and by what they really take. That leaves half of the free memory to the garbage
// collector, and corrects an estimate that is too low.
func newInFlight(cfg *Config, conns *connBudget) *fair.Pool {
	limit := int64(cmp.Or(cfg.MemoryLimit, assumedMemory))
	return fair.NewPool(func() int64 {
		free := limit/100*inFlightPercent - conns.open.Load()*connBuffers
		if cfg.MemoryLimit > 0 && cfg.MemoryUsed != nil {
			free -= int64(cfg.MemoryUsed())
		}
		return max(free, limit/100*leastInFlightPercent)
	})
}
