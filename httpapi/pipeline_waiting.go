package httpapi

import (
	"context"
	"sync/atomic"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxWaiting is the number of its clients' calls that may wait for a lock, or for its change, on one node. It leaves a quarter of
// maxConns to others.
const maxWaiting = maxConns / 4 * 3

var (
	errTooManyWaiting = lease.Errorf(lease.Limited, "too many waiters: this node has %d, which is the limit: ask another node", maxWaiting).
				WithCode(lease.CodeTooManyWaiters)
	errWaitInBatch = lease.Invalidf("wait: a request in a batch cannot wait: send it separately")
)

// waitingCalls counts the calls that ask to wait. They last long and cost little, so they have their own limit and their own
// connection to the leader.
type waitingCalls struct{ count atomic.Int64 }

// admit counts a call that may wait until it ends, or refuses it.
func (w *waitingCalls) admit(c *call) error {
	// The pipeline runs this step twice, and a call is counted once.
	if c.slots.waitsForLock || !c.asksToWait() {
		return nil
	}
	if c.item != nil {
		return errWaitInBatch
	}
	c.slots.waitsForLock = true

	// A forwarded call is counted at its entry node.
	if c.fromPeer {
		return nil
	}

	c.atEnd(func() { w.count.Add(-1) })
	waiting := w.count.Add(1)
	if waiting > maxWaiting {
		return errTooManyWaiting
	}
	return nil
}

// asksToWait reports whether a call asks for a wait, at a path whose engine supports that.
func (c *call) asksToWait() bool {
	if c.mount == nil || c.params[backend.WaitParam] == nil {
		return false
	}
	if !c.engines.Waits(c.mount, c.op.backend(), c.pathInMount) {
		return false
	}

	wait, _ := field.ParseDuration(c.params[backend.WaitParam])
	return wait != 0
}

// whileServing makes the context of a call that waits end when this node stops, or some time after it has lost the leadership in which
// it serves the call. The caller must call restore.
func (f *forwarder) whileServing(c *call) (restore func()) {
	before := c.ctx
	var cancel context.CancelFunc
	if c.route.where == onLeader {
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

// endWaits cancels a call that has no end of its own when this node stops. The caller must call stop.
func (f *forwarder) endWaits(c *call, cancel context.CancelFunc) (stop func()) {
	if !c.endless() && !c.slots.waitsForLock {
		return func() {}
	}

	stopOnClose := context.AfterFunc(f.streams.closing, cancel)
	if c.continuation == nil {
		return func() { stopOnClose() }
	}

	// A waiter that can be continued is also cancelled when the next leader has begun, since the lock's queue there waits for it.
	stopOnNewTerm := context.AfterFunc(f.finish.state.DuringTerm(c.continuation.term), cancel)
	return func() {
		stopOnClose()
		stopOnNewTerm()
	}
}
