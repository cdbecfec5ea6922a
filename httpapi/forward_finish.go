package httpapi

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/replica"
)

// The node that a client has reached finishes its call, exactly once (S25). Each attempt is meant for the leader of one term, which
// may be this node, and the log refuses its commands in any other. If an attempt is interrupted, this node waits until it has applied
// a later term. It then knows which steps were committed, and sends that with the next attempt. See decision 0024.

// finishing says whether the calls of a route are continued after a failover.
type finishing uint8

const (
	_                 finishing = iota // they get 504
	finished                           // the handler passes call.earlier to its operation
	finishedWithToken                  // the same, and it creates a token, whose secret the entry node draws
)

// continuation is what the attempts of a call have in common.
type continuation struct {
	id         uint64            // never 0
	term       uint64            // that the latest attempt is meant for
	bearer     string            // "" unless the route is finishedWithToken; never changes
	earlier    *fsm.CallProgress // nil: nothing was committed. Replaced only between attempts
	arrivalSeq uint64            // see replica.Progress

	// Only on a node that makes an attempt:
	beforeAttempt context.Context // the call's context without the attempt
	itemRefusal   error           // why a batch that is partly committed is no longer allowed; its other items get this error

	// Only on the node that the client reached:
	route        *route            // of the first attempt
	followed     *fsm.FollowedCall // never nil there; stopped exactly once
	refusedSince time.Time         // when the leader of term first refused an attempt; zero if it has not
}

// interruption ends an attempt whose leader was lost or has stopped leading.
type interruption struct {
	effective bool // some of its commands may be in the log
}

func (*interruption) Error() string { return "interrupted" }

// Unwrap returns what the client and the audit log are told.
func (i *interruption) Unwrap() error {
	if i.effective {
		return errOutcomeUnknown
	}
	return errLostLeadership
}

// finisher continues calls after a failover. It is safe for concurrent use.
type finisher struct {
	node      forwardingNode
	state     *fsm.State
	core      *core.Core
	closing   context.Context // ends when this node stops
	now       func() time.Time
	elections *electionWatch
	metrics   *metrics

	hasLevel atomic.Bool // the cluster has reached feature.FinishedCalls, and never goes back
}

// prepareAttempt prepares the next attempt of a client's call for a term, if the call is one that can be continued.
func (f *finisher) prepareAttempt(c *call, term uint64) (err error) {
	if c.fromPeer {
		return nil
	}
	if f.node.StandsAside() && c.progress() == nil { // the leader would refuse an attempt for this node's term
		if c.continuation != nil {
			c.continuation.followed.Stop()
			c.continuation = nil
		}
		return nil
	}
	if c.continuation == nil && f.finishes(c) {
		c.continuation, err = f.follow(c.route)
	}
	k := c.continuation
	if k != nil && (c.forward.held || (k.term != 0 && k.term != term)) {
		k.arrivalSeq = c.forward.arrivalSeq
	}
	if k != nil && k.term != term {
		k.term, k.refusedSince = term, time.Time{}
	}
	return err
}

// noteArrival records where the log was when a client's call with a key first needed the leader.
func (f *finisher) noteArrival(c *call) {
	if c.forward.arrivalSeq == 0 && !c.fromPeer && c.r.Header[headerIdempotency] != nil {
		f.state.Read(func(v *fsm.View) { c.forward.arrivalSeq = v.Seq() + 1 })
	}
}

func (f *finisher) follow(row *route) (_ *continuation, err error) {
	k := &continuation{route: row}
	if row.finish == finishedWithToken {
		if k.bearer, err = f.core.Tokens.NewBearer(); err != nil {
			return nil, err
		}
	}
	if k.id, err = f.core.NewCallID(); err != nil {
		return nil, err
	}
	k.followed = f.state.FollowCall(k.id)
	return k, nil
}

func (f *finisher) finishes(c *call) bool {
	if c.route == nil || c.route.finish == 0 || c.wrapTTL != 0 || c.help || c.handler.writes.Proposed() || c.caller.useTaken {
		return false
	}
	if c.route.class == backend.Login && f.core.Router.IsOnce(c.mount, c.op.backend(), c.pathInMount) {
		return false
	}
	if !f.hasLevel.Load() {
		f.state.Read(func(v *fsm.View) { f.hasLevel.Store(v.FeatureLevel() >= feature.FinishedCalls) })
	}
	return f.hasLevel.Load()
}

// begin begins an attempt on this node, which leads in c.basis.term.
func (f *finisher) begin(c *call) error {
	if err := f.prepareAttempt(c, c.basis.term); err != nil || c.continuation == nil {
		return err
	}
	if earlier := c.continuation.earlier; earlier != nil {
		restored := false
		f.state.Read(func(v *fsm.View) { restored = v.Lineage() != earlier.Lineage })
		if restored {
			return errOutcomeUnknown
		}
	}
	c.attempt = &replica.Attempt{Call: c.continuation.id, Term: c.basis.term}
	c.continuation.beforeAttempt = c.ctx
	c.ctx = c.attempt.Begin(c.ctx)
	return nil
}

// deposed reports whether this node's attempt has lost its leadership.
func (f *finisher) deposed(a *replica.Attempt) bool {
	return a.Interrupted() || !f.node.Ready() || f.node.Term() != a.Term
}

// interruption returns the interruption that an attempt's error stands for, nil if the error is the call's own.
func (f *finisher) interruption(c *call, err error) *interruption {
	if stop, is := errors.AsType[*interruption](err); is {
		return stop
	}
	if err == nil || c.attempt == nil || c.ctx.Err() != nil || !f.deposed(c.attempt) {
		return nil
	}
	return &interruption{effective: c.attempt.Effective()}
}

// awaitNextAttempt waits until a client's call can have another attempt, and prepares it.
func (f *finisher) awaitNextAttempt(c *call, stop *interruption) error {
	if c.attempt != nil {
		c.ctx = c.continuation.beforeAttempt
	}
	if c.slots.waitsForLock && f.closing.Err() != nil {
		return lessor.ErrWaitCutOff
	}
	if !stop.effective {
		return f.pause(c, stop)
	}
	termEnded := f.awaitLaterTerm(c)
	progress, known := c.continuation.followed.Progress()
	if !termEnded || !known {
		f.metrics.interrupted.WithLabelValues(resultUnknown).Inc()
		return stop
	}
	f.metrics.interrupted.WithLabelValues(resultContinued).Inc()
	if progress.Begun() {
		progress.Route = c.continuation.route.name()
		c.continuation.earlier = progress
	}
	return nil
}

// pause follows an attempt that has done nothing. The same leader may accept the next one, as after a transfer that failed.
func (f *finisher) pause(c *call, stop *interruption) error {
	if c.continuation.refusedSince.IsZero() {
		c.continuation.refusedSince = f.now()
	}
	if f.now().Sub(c.continuation.refusedSince) > f.elections.limit(c.continuation.refusedSince) {
		return stop
	}
	select {
	case <-f.node.LeaderChanged():
	case <-time.After(leaderPause + rand.N(leaderPause)):
	case <-c.ctx.Done():
		return stop
	}
	return nil
}

// awaitLaterTerm reports whether this node has applied a later term than that of a call's attempt. It waits for the election as long
// as a new request would, and somewhat longer for the new leader's first entries.
func (f *finisher) awaitLaterTerm(c *call) bool {
	term, begin := f.state.DuringTerm(c.continuation.term), f.elections.outageBegan()
	for term.Err() == nil && c.ctx.Err() == nil {
		left := f.elections.limit(begin) - f.now().Sub(begin)
		if f.node.LeaderID() != "" && f.node.Term() > c.continuation.term {
			left += f.elections.hold
		}
		if left <= 0 {
			break
		}
		select {
		case <-term.Done():
		case <-time.After(min(left, majorityPoll)):
		case <-c.ctx.Done():
		}
	}
	return term.Err() != nil
}
