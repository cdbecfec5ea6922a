package httpapi

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// bodyShare is the fraction of a node's memory for the work on large requests.
	bodyShare = 16
	// These are the bytes of memory that the work on a request takes for each byte of its body, about.
	bodyFactor  = 8
	batchFactor = 64
	// smallWork is the memory up to which a request needs no room, in bytes.
	smallWork = 128 << 10
	// longestTurn is how long a request keeps its room without progress. After that it probably waits for a target or its client,
	// and must not hold up others.
	longestTurn = 3 * time.Second
)

var errNoBodyRoom = lease.Errorf(lease.Unavailable, "this node is busy with large requests: nothing was done, try again")

// bodyRoom makes large requests take turns, so that the work on them fits a node's memory. It is safe for concurrent use.
type bodyRoom struct {
	size int64 // bytes; 0: no limit
	room *semaphore.Weighted
}

func newBodyRoom(memoryLimit uint64) *bodyRoom {
	size := int64(memoryLimit / bodyShare)
	return &bodyRoom{size, semaphore.NewWeighted(size)}
}

// admit makes a request wait for room. Its body has been read, so that a client that sends slowly takes none.
func (r *bodyRoom) admit(c *call) error {
	work := int64(len(c.body)) * bodyFactor
	if c.route != nil && c.route.batch {
		work = int64(len(c.body)) * batchFactor
	}
	if work = min(work, r.size); work <= smallWork || c.item != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, roomPatience)
	defer cancel()
	if r.room.Acquire(ctx, work) != nil {
		return errNoBodyRoom
	}
	release := sync.OnceFunc(func() { r.room.Release(work) })
	c.turn = time.AfterFunc(longestTurn, release)
	c.atEnd(func() {
		c.turn.Stop()
		release()
	})
	return nil
}

// extendTurn lets a request that has made progress keep its room.
func (c *call) extendTurn() {
	if c.turn != nil {
		c.turn.Reset(longestTurn)
	}
}
