package httpapi

import (
	"errors"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

// A write is served from the leader's state without asking the others, since its log entry proves that the state was current. A
// refusal has no such entry, and neither has a write with nothing to do. The leader may have been replaced, or may not have applied
// an entry that a follower already shows. So it confirms its state with a majority, and then decides again (S6).

// confirm returns once this leader's state includes everything that was committed when the call began.
func (cs *consistency) confirm(c *call) error {
	if c.basis.confirmed || c.basis.term == 0 {
		return nil
	}
	if c.item != nil {
		err := c.item.batch.confirm()
		c.basis.confirmed = err == nil
		return err
	}
	now, lost := cs.readIndex(c.ctx)
	if lost == nil && cs.node.Ready() && cs.node.Term() == c.basis.term {
		c.basis.confirmed, c.basis.now = true, max(c.basis.now, now)
		return nil
	}
	if gone := c.ctx.Err(); gone != nil { // the caller's context, not that of the leadership
		return gone
	}
	return errLostLeadership
}

// recheck confirms the state that a result without a log entry is based on. outdated means that the state has changed since.
func (cs *consistency) recheck(c *call, result error) (outdated bool, err error) {
	if c.basis.confirmed || c.basis.term == 0 || (c.route != nil && c.route.where != onLeader) || !dependsOnState(result) {
		return false, nil
	}
	if err := cs.confirm(c); err != nil {
		return false, err
	}
	return cs.state.Applied() != c.locatedAt, nil
}

// handleConfirmed calls the handler, and confirms its result unless a log entry does.
func (p *pipeline) handleConfirmed(c *call) (response, error) {
	if c.handler.writes = &c.firstWrites; c.handler.writes.Context != nil {
		c.handler.writes = new(replica.Witness)
	}
	c.handler.writes.Context = c.ctx
	c.ctx = c.handler.writes
	a, err := p.handle(c)
	if err == errJoined || (err == nil && !c.handler.nothingProposed && c.isProven()) {
		return a, err
	}
	switch outdated, lost := p.consistency.recheck(c, err); {
	case lost == errLostLeadership && !c.handler.nothingProposed:
		return response{}, &lease.Error{Code: lease.Uncertain, Err: err,
			Message: "this node stopped leading while it served the request: it may have happened, check before you retry"}
	case lost != nil:
		return response{}, lost
	case outdated && (err != nil || c.handler.nothingProposed) && c.repeatable(err):
		c.handler.fieldReader, c.handler.nothingProposed = nil, false
		return p.handle(c)
	}
	return a, err
}

// isProven reports whether a success needs no confirmation. Changes of the cluster go through raft by themselves, and the items of a
// batch are confirmed each for itself.
func (c *call) isProven() bool {
	return c.handler.writes.Proposed() || c.route.rootOnly || c.route.batch || c.committed()
}

// repeatable reports whether the handler has left no trace: in the log, at a target, or in a count of failed logins.
func (c *call) repeatable(result error) bool {
	return !c.handler.writes.Proposed() && c.streamed == nil && c.route.access != open && targetMessage(result) == ""
}

// dependsOnState reports whether a result reveals something about the state.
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
