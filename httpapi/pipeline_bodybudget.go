package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// These divide a node's memory to give the most that each limit has of the budget for requests in flight: that for the work on large
	// requests and that for queued batches, and each of the two for requests that wait.
	workShare    = 16
	waitingShare = 3

	// These are about how many bytes of memory a request takes for each byte of its body: the work on a single request, the work on a
	// batch, a batch that is forwarded, with its response, and one that is queued.
	bodyFactor      = 8
	batchFactor     = 64
	forwardedFactor = 4
	queuedFactor    = 2
	// itemMemory is about how much memory an item of a batch takes once it is admitted, apart from its parameters, in bytes.
	itemMemory = 1600

	// smallWork is the memory up to which a request needs no budget, in bytes.
	smallWork = 128 << 10
	// longestTurn is how long a request keeps its turn without progress. After that it probably waits for its client, and must not hold up
	// others.
	longestTurn = 3 * time.Second
)

var errBodyBudget = lease.Errorf(lease.Unavailable, "this node is busy with large requests: nothing was done, try again")

// issueOperation is in the body of each batch that issues a lease.
var issueOperation = []byte(`"` + client.BatchIssue + `"`)

// bodyBudget keeps large requests within a node's memory. A request holds memory for its body from when that arrives. For the work on it,
// which takes much more, it waits for a turn. If it then has to wait for something else, it ends its turn and holds only what it keeps
// meanwhile. It is safe for concurrent use.
type bodyBudget struct {
	node interface{ Ready() bool }

	work *fair.Limit // bytes for the requests that have their turn
	// These are the bytes for requests that arrive or wait. Issuances that wait have their own, so that they cannot take what renewals and
	// revocations need.
	held, heldByIssuances *fair.Limit
	queued                *fair.Limit // bytes for the bodies of batches that wait for room in one of those two
}

func newBodyBudget(cfg *Config, inFlight *fair.Pool) *bodyBudget {
	memory := int64(cmp.Or(cfg.MemoryLimit, assumedMemory))
	forWork := fair.Config{Size: memory / workShare, Pool: inFlight}
	forWaiting := fair.Config{Size: memory / waitingShare, Reserve: memory / workShare, Pool: inFlight}

	return &bodyBudget{
		node:            cfg.Node,
		work:            fair.New(forWork),
		held:            fair.New(forWaiting),
		heldByIssuances: fair.New(forWaiting),
		queued:          fair.New(forWork),
	}
}

// receive reads the body of a call. A large one is charged as it arrives, so that a client that sends slowly holds no more than it has
// sent.
func (r *bodyBudget) receive(c *call) error {
	return c.readBody(func(more int) error {
		if c.slots.body == nil {
			c.holdBody(r.held.Empty(c.owner()))
		}
		if !c.slots.body.TryGrow(int64(more)) {
			return errBodyBudget
		}
		return nil
	})
}

// holdBody makes share the memory that a call holds until it ends, in place of what it has held so far.
func (c *call) holdBody(share *fair.Share) {
	c.slots.body.Release()
	c.slots.body = share
	c.atEnd(share.Release)
}

// admit makes a large request wait for its turn, and refuses it after budgetTimeout.
func (r *bodyBudget) admit(c *call) error {
	work := int64(len(c.body)) * bodyFactor
	if c.isBatch() {
		// The body is not parsed yet, so both are estimates. A wrong one only affects the calls of the same tenant.
		items := min(bytes.Count(c.body, []byte(",")), maxBatchItems)
		work = max(int64(len(c.body))*batchFactor, int64(items)*itemMemory)
		c.slots.issues = bytes.Contains(c.body, issueOperation)
		c.slots.queuedUntil = time.Now().Add(budgetTimeout)
	}

	// An item has no body, and is covered by the turn of its batch.
	if work <= smallWork {
		return nil
	}

	ctx, cancel := context.WithTimeout(c.ctx, budgetTimeout)
	defer cancel()
	turn, err := r.work.Acquire(ctx, c.owner(), work)
	if err != nil {
		return errBodyBudget
	}

	c.slots.turn = turn
	c.slots.turnTimer = time.AfterFunc(longestTurn, turn.Release)
	c.atEnd(c.endTurn)
	return nil
}

// extendTurn lets a request that has made progress keep its turn for another longestTurn. It does not take back a turn that has ended.
func (c *call) extendTurn() {
	if c.slots.turn != nil {
		c.slots.turnTimer.Reset(longestTurn)
	}
}

// endTurn ends the turn of a request, if it has one.
func (c *call) endTurn() {
	if c.slots.turn != nil {
		c.slots.turnTimer.Stop()
		c.slots.turn.Release()
		c.slots.turn = nil
	}
}

// beforeWaiting is the step that ends the turn of a request which is about to wait: for a target, a lock, other logins, or the leader's
// response to a batch.
func (r *bodyBudget) beforeWaiting(c *call) error {
	isForwardedBatch := c.isBatch() && !r.node.Ready()
	if c.slots.turn == nil && !isForwardedBatch {
		return nil
	}

	size := int64(len(c.body))
	isLogin := c.route != nil && c.route.Class == backend.Login

	switch {
	case isForwardedBatch:
		// The leader refuses the items that cannot wait, long before this budget is used up. If it is, then by batches that are merely
		// queued there, so this one keeps its turn and is not refused.
		r.setAside(c, c.owner(), waiterMemory+size*forwardedFactor)
	case c.isAnonymous():
		// The call is about to be refused, and no limit may reveal what its path leads to.
	case c.slots.waitsForTarget || c.slots.waitsForLock || isLogin:
		if !r.setAside(c, c.owner(), size*bodyFactor) {
			return errBodyBudget
		}
	}
	return nil
}

// heldBy returns the limit for what the requests of an owner keep while they wait.
func (r *bodyBudget) heldBy(owner fair.Owner) *fair.Limit {
	if owner.Kind == fair.Issuances {
		return r.heldByIssuances
	}
	return r.held
}

// setAside ends the turn of a request, and charges owner for the memory that the request keeps while it waits. It changes nothing and
// returns false if that does not fit.
func (r *bodyBudget) setAside(c *call, owner fair.Owner, memory int64) bool {
	share := r.heldBy(owner).TryAcquire(owner, memory)
	if share == nil {
		return false
	}

	c.waitWith(share)
	return true
}

// waitWith ends the turn of a request, which holds share instead. That of a batch covers the call too. So batches for a target that hangs
// take nothing from the calls that are running.
func (c *call) waitWith(share *fair.Share) {
	c.holdBody(share)
	c.endTurn()
	if c.isBatch() {
		c.pipeline.running.leave(c)
	}
}

// queueForRoom is setAside for a batch that has not begun, and so keeps little more than its body. It waits for room without its turn, for
// what the wait for that turn has left of budgetTimeout.
func (r *bodyBudget) queueForRoom(c *call, owner fair.Owner, memory int64) bool {
	if r.setAside(c, owner, memory) {
		return true
	}

	place := r.queued.TryAcquire(owner, waiterMemory+int64(len(c.body))*queuedFactor)
	if place == nil {
		return false
	}
	c.waitWith(place)

	return r.awaitRoom(c, owner, memory, time.Until(c.slots.queuedUntil))
}

// awaitAside is setAside for a batch whose renewals and revocations are admitted already, and are refused only as a last resort. It waits
// for room while its turn lasts, since the turn covers its memory until then.
func (r *bodyBudget) awaitAside(c *call, owner fair.Owner, memory int64) bool {
	if r.setAside(c, owner, memory) {
		return true
	}

	c.extendTurn()
	return r.awaitRoom(c, owner, memory, longestTurn)
}

// awaitRoom is setAside with a wait of up to timeout.
func (r *bodyBudget) awaitRoom(c *call, owner fair.Owner, memory int64, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	share, err := r.heldBy(owner).Acquire(ctx, owner, memory)
	if err != nil {
		return false
	}

	c.waitWith(share)
	return true
}
