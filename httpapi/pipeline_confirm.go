package httpapi

import (
	"errors"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

// A write is served from the leader's state without asking the others, since its log entry proves that the state was current. A
// refusal has no such entry, and neither has a write with nothing to do. The leader may have been replaced, or may not have applied
// an entry that a follower already shows. So it confirms its state with a majority, and then decides again (S6).

// confirm returns once this leader's state includes everything that was committed when the call began. It does nothing on a follower, or if
// the call is confirmed already.
func (cs *consistency) confirm(c *call) error {
	if c.basis.confirmed || c.basis.term == 0 {
		return nil
	}

	// The items of a batch share one confirmation.
	if c.item != nil {
		err := c.item.batch.confirm()
		c.basis.confirmed = err == nil
		return err
	}

	// The read also succeeds if another leader confirms it, so this node checks that it still leads in the call's term.
	now, err := cs.readIndex(c.ctx)
	if err == nil && cs.node.Ready() && cs.node.Term() == c.basis.term {
		c.basis.confirmed = true
		c.basis.now = max(c.basis.now, now)
		return nil
	}

	// The call's context does not end with the leadership. If it has ended, the caller has left or the time is up, and that is the error.
	if err := c.ctx.Err(); err != nil {
		return err
	}
	return errLostLeadership
}

// recheck confirms the state that a result without a log entry is based on. result is the error of the call, nil for a success. outdated
// means that the state has changed since the call's path was looked up.
func (cs *consistency) recheck(c *call, result error) (outdated bool, err error) {
	// A route that any node may serve has had its state checked before it was read.
	unconfirmed := !c.basis.confirmed && c.basis.term != 0
	servedByAnyNode := c.route != nil && c.route.Where != route.OnLeader
	if !unconfirmed || servedByAnyNode || !dependsOnState(result) {
		return false, nil
	}

	if err := cs.confirm(c); err != nil {
		return false, err
	}
	return cs.state.Applied() != c.locatedAt, nil
}

// handleConfirmed calls the handler, and confirms its result unless a log entry does. If the result came from a state that turns out to be
// outdated, it may call the handler once more.
func (p *pipeline) handleConfirmed(c *call) (response, error) {
	// The limits below this package learn the call's owner from its context. An item that waits for nothing has that of its batch.
	if c.item == nil || c.item.hasTurn {
		c.ctx = fair.NewContext(c.ctx, c.owner())
	}

	// A large credential stays in memory until it is sent. The results of a batch have a budget of their own.
	if c.item == nil && c.slots.issues && c.slots.waitsForTarget {
		var done func()
		c.ctx, done = fair.WithResult(c.ctx)
		c.atEnd(done)
	}

	c.watchWrites()
	resp, err := p.handle(c)

	// An item that has joined the commands of its batch has no result yet.
	if err == route.ErrJoined {
		return resp, err
	}

	if err == nil && !c.handler.nothingProposed && c.isProven() {
		return resp, nil
	}

	outdated, confirmErr := p.consistency.recheck(c, err)
	fromStateAlone := err != nil || c.handler.nothingProposed
	switch {
	// Only a handler that has declared that it proposed nothing is sure to have had no effect.
	case confirmErr == errLostLeadership && !c.handler.nothingProposed:
		return response{}, &lease.Error{Code: lease.Uncertain, Err: err,
			Message: "this node stopped leading while it served the request: it may have happened, check before you retry"}
	case confirmErr != nil:
		return response{}, confirmErr
	case outdated && fromStateAlone && c.repeatable(err):
		// The confirmed state may give another result.
		c.discardResult()
		return p.handle(c)
	}
	return resp, err
}

// watchWrites makes the call's context notice the commands that are proposed with it.
func (c *call) watchWrites() {
	// A witness cannot be reset, so only the first attempt uses the one that is part of the call.
	c.handler.writes = &c.firstWrites
	if c.firstWrites.Context != nil {
		c.handler.writes = new(replica.Witness)
	}

	c.handler.writes.Context = c.ctx
	c.ctx = c.handler.writes
}

// isProven reports whether a success needs no confirmation, because this attempt or an earlier one has put a command into the log. Routes
// about the whole cluster are exempt, since changes of the cluster go through raft by themselves. So is a batch, whose items are confirmed
// separately.
func (c *call) isProven() bool {
	return c.handler.writes.Proposed() || c.route.RootOnly || c.route.Batch || c.committed()
}

// repeatable reports whether the handler may be called again. It may not if it has proposed a command, has a streamed body, or has got an
// error from a target. Nor may the handler of an open route, which would count a failed login twice.
func (c *call) repeatable(result error) bool {
	return !c.handler.writes.Proposed() && c.streamed == nil && c.route.Access != route.Open && targetMessage(result) == ""
}

// dependsOnState reports whether a result may reveal something about the state. A success and a refusal of the request may. A failure of
// the node does not.
func dependsOnState(err error) bool {
	var e *lease.Error
	if !errors.As(err, &e) {
		return err == nil
	}

	switch e.Code {
	case lease.Invalid, lease.Denied, lease.NotFound, lease.Unsupported, lease.Conflict, lease.Limited:
		return true
	}
	return false
}
