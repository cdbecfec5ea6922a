package httpapi

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxWaiting is how many calls of a node's own clients may wait for a lock, or for a change of one, and reservedWaiting how many more for
// tenants that have few. Together they leave a good part of maxConns to other calls.
const (
	maxWaiting      = maxConns / 4 * 3
	reservedWaiting = maxConns / 16
)

// waiterMemory is about how much memory a call keeps while it waits, with its connection and its goroutines, in bytes.
const waiterMemory = 32 << 10

var (
	errTooManyWaiting = lease.Errorf(lease.Limited, "too many waiters: this node has %d, which is the limit: ask another node", maxWaiting).
				WithCode(lease.CodeTooManyWaiters)
	errNoMemoryToWait = lease.Errorf(lease.Limited, "too many waiters: a node's memory_limit has no room for more: try again later").
				WithCode(lease.CodeTooManyWaiters)
	errWaitInBatch = lease.Invalidf("wait: a request in a batch cannot wait: send it separately")
)

// waitingCalls counts the calls that ask to wait for a lock. They last long and do little, so they have their own limit and their own
// connection to the leader.
type waitingCalls struct {
	limit  *fair.Limit // counts the calls of this node's own clients, which each have a connection
	memory *fair.Limit // the bytes for issuances that wait, which forwarded calls take too
}

func newWaitingCalls(bodies *bodyBudget) *waitingCalls {
	return &waitingCalls{limit: fair.New(fair.Config{Size: maxWaiting, Reserve: reservedWaiting}), memory: bodies.heldByIssuances}
}

// admit counts a call that asks to wait, until the call ends, or refuses it.
func (w *waitingCalls) admit(c *call) error {
	// The pipeline runs this step twice, and a call is counted once.
	if (c.slots.waitsForLock && c.slots.waitCounted) || !c.asksToWait() {
		return nil
	}
	if c.item != nil {
		return errWaitInBatch
	}
	c.slots.waitsForLock = true

	// An anonymous call never gets to wait, and a refusal would reveal that the mount exists.
	if c.isAnonymous() {
		return nil
	}

	// A forwarded call has its connection at its entry node.
	if !c.fromPeer {
		share := w.limit.TryAcquire(c.owner(), 1)
		if share == nil {
			return errTooManyWaiting
		}
		c.atEnd(share.Release)
	}

	waiters := fair.Owner{Account: fair.Account{Kind: fair.Waiters, Tenant: c.owner().Tenant}}
	memory := w.memory.TryAcquire(waiters, waiterMemory)
	if memory == nil {
		return errNoMemoryToWait
	}
	c.atEnd(memory.Release)

	c.countAsWaiting()
	return nil
}

// countAsWaiting notes that a limit for calls that wait has taken over the charge for a call's memory.
func (c *call) countAsWaiting() {
	c.slots.waitCounted = true
	c.pipeline.running.leave(c)
}

// asksToWait reports whether a call asks for a wait, at a path whose engine supports that.
func (c *call) asksToWait() bool {
	if c.mount == nil || c.params[backend.WaitParam] == nil {
		return false
	}
	if !c.engines.Waits(c.mount, c.op.Backend(), c.pathInMount) {
		return false
	}

	// A duration that cannot be parsed is 0, so the call is not counted.
	wait, _ := field.ParseDuration(c.params[backend.WaitParam])
	return wait != 0
}

// whileServing makes the context of a call that waits end when this node stops, or some time after it has lost the leadership in which
// it serves the call. The caller must call restore.
func (f *forwarder) whileServing(c *call) (restore func()) {
	before := c.ctx

	// Only a call that needs the leader is bound to this node's leadership.
	var cancel context.CancelFunc
	if c.route.Where == route.OnLeader {
		c.ctx, cancel = f.leaders.bind(before, f.node.ID())
	} else {
		c.ctx, cancel = context.WithCancel(before)
	}

	stop := f.endWaits(c, cancel)
	return func() {
		stop()
		cancel()
		c.ctx = before
	}
}

// endWaits arranges that cancel is called when this node stops, if the call is a stream without an end or waits for a lock. The caller must
// call stop.
func (f *forwarder) endWaits(c *call, cancel context.CancelFunc) (stop func()) {
	if !c.endless() && !c.slots.waitsForLock {
		return func() {}
	}

	stopOnClose := context.AfterFunc(f.streams.closing, cancel)
	if c.continuation == nil {
		return func() { stopOnClose() }
	}

	// A waiter that can be continued is also cancelled once a later term has begun, because the lock's queue at the new leader waits for
	// it.
	stopOnNewTerm := context.AfterFunc(f.finish.state.DuringTerm(c.continuation.term), cancel)
	return func() {
		stopOnClose()
		stopOnNewTerm()
	}
}
