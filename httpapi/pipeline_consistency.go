package httpapi

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

const indexWait = time.Second // for the state that X-Vault-Index requires

// agingNode knows the age of its state.
type agingNode interface {
	// StateAge returns the time since the leader had a commit index that this node has now applied. After a start it is the
	// longest duration.
	StateAge() time.Duration
}

// tooOld reports whether a node's state is too old for stale reads, event streams and readiness (S32).
func tooOld(n agingNode) bool { return n.StateAge() > health.MaxStateAge }

// consistentNode provides what is needed to determine the age of this node's state.
type consistentNode interface {
	Ready() bool
	Term() uint64
	Now() lease.Time
	// UpToLog reports whether this node's state shows everything that the node knows to be committed.
	UpToLog() bool
	agingNode
	// ReadIndex returns once this node's state includes every write acknowledged before the call, with the leader's log
	// time. The error is Unavailable: lease.ErrNotLeader if no leader has confirmed the read. Requests use consistency.readIndex.
	ReadIndex(ctx context.Context) (lease.Time, error)
}

// consistency ensures that no response comes from an outdated state.
type consistency struct {
	node    consistentNode
	state   *fsm.State
	forward *forwarder
	locate  *locator
}

// ensure checks that this node may serve the request, as the leader or from a sufficiently new state. Otherwise it forwards
// the request to the leader.
func (cs *consistency) ensure(c *call) error {
	if c.item != nil {
		return cs.ensureItem(c)
	}
	if c.route != nil && c.route.slow {
		c.limitTime(cs.forward.now)
	}
	switch {
	case c.route != nil && c.route.where == thisNode && c.route.access == open:
		return nil
	case cs.servesAlone(c):
		return nil
	case c.wrapTTL != 0, c.route != nil && c.route.where == onLeader:
		return cs.onLeader(c)
	case c.fromPeer:
		return cs.onLeader(c)
	case c.r.Header.Get(headerForward) == "active-node" && (c.route == nil || c.route.where != thisNode):
		return cs.onLeader(c)
	}
	if err := cs.refresh(c); err != nil {
		return err
	}
	if err := cs.awaitIndex(c); err != nil {
		return err
	}
	// The state in which the path was looked up may have been outdated.
	cs.locate.locateAgain(c)
	if c.route != nil && c.route.where == onLeader {
		return cs.onLeader(c)
	}
	return nil
}

// ensureItem is ensure for an item, whose batch has reached the leader.
func (cs *consistency) ensureItem(c *call) error {
	if c.route != nil && c.route.where != onLeader {
		if err := cs.confirm(c); err != nil {
			return err
		}
	}
	cs.locate.locateAgain(c)
	return nil
}

// onLeader is toLeader, and also waits for the state that the client has already seen. Reads that change nothing get the
// same check as on any other node, because this leader may have been replaced without noticing (S6).
func (cs *consistency) onLeader(c *call) error {
	if err := cs.forward.toLeader(c); err != nil {
		return err
	}
	if c.reads() {
		if err := cs.refresh(c); err != nil {
			return err
		}
	}
	if err := cs.awaitIndex(c); err != nil {
		return err
	}
	cs.locate.locateAgain(c)
	return nil
}

// reads reports whether the response depends only on the state. Then no log entry proves that this node is still the leader.
func (c *call) reads() bool {
	if c.route == nil {
		return false // it will be refused, and refusals are confirmed separately
	}
	if c.route.unwraps {
		return false // it uses up a token, even with GET
	}
	return c.route.where != onLeader || (c.mount == nil && c.op != opWrite && c.op != opDelete)
}

// refresh makes a read linearizable, or checks that the state is new enough for a stale one.
func (cs *consistency) refresh(c *call) error {
	stale, err := c.wantsStale()
	if err != nil {
		return err
	}
	if stale {
		if tooOld(cs.node) {
			return errTooStale
		}
		c.basis.now = cs.node.Now()
		return nil
	}
	term := cs.node.Term()
	ready := cs.node.Ready()
	ctx, span := telemetry.Begin(c.ctx, "read index")
	c.basis.now, err = cs.readIndex(ctx)
	span.End(err != nil)
	if err != nil {
		c.shed()
		return err
	}
	if ready && cs.node.Ready() && cs.node.Term() == term {
		c.basis.term, c.basis.confirmed = term, true
	}
	return nil
}

// readIndex is the node's ReadIndex, but waits for a leader as a write does.
func (cs *consistency) readIndex(ctx context.Context) (lease.Time, error) {
	elections := &cs.forward.elections
	wait := elections.beginWait()

	// Each new leader begins the wait again, and the context of a read has no deadline.
	deadline := wait.begin.Add(requestTimeout)
	for {
		changed := elections.node.LeaderChanged()
		now, err := cs.node.ReadIndex(ctx)
		if !errors.Is(err, lease.ErrNotLeader) {
			return now, err
		}

		elections.noteUnreached()
		if elections.now().After(deadline) || !wait.pause(ctx, changed) {
			return 0, errNoLeader
		}
	}
}

// wantsStale reports whether the query or the header allows a response from this node's own state.
func (q *request) wantsStale() (bool, error) {
	requested := ""
	if q.query != nil {
		requested = q.query.Get("consistency")
	}
	if requested == "" {
		requested = q.r.Header.Get(headerConsistency)
	}
	switch requested {
	case "", "default":
		return false, nil
	case "stale":
		return true, nil
	}
	return false, lease.Errorf(lease.Invalid, `consistency: %q is not known: use "stale" or leave it out`, requested)
}

// awaitIndex waits for the state that the client has already seen. If that takes too long, it forwards the request to the
// leader, which is the most likely to have it.
func (cs *consistency) awaitIndex(c *call) error {
	text := c.r.Header.Get(headerIndex)
	if text == "" {
		return nil
	}
	index, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return lease.Errorf(lease.Invalid, "X-Vault-Index: not a number: send the value from a response")
	}
	if cs.state.Applied() >= index {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, indexWait)
	defer cancel()
	if cs.state.WaitApplied(ctx, index) == nil {
		return nil
	}
	if c.basis.term != 0 || (c.route != nil && c.route.where == thisNode) {
		return errTooNew
	}
	if err := cs.forward.toLeader(c); err != nil {
		return err
	}
	if cs.state.Applied() >= index {
		return nil
	}
	return errTooNew
}
