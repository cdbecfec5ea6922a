package httpapi

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// HandOverWait is how long a planned hand-over waits for the calls that the next leader could not continue.
const HandOverWait = 10 * time.Second

// handOverPoll is the pause between two checks of the gate, for calls and for hand-overs that wait at it.
const handOverPoll = 5 * time.Millisecond

// handOverGate keeps a planned change of the leader from interrupting calls that cannot be continued. The hand-over waits for those
// that run, and new ones wait for the next leader as they would during an election. It is safe for concurrent use.
type handOverGate struct {
	node forwardingNode
	log  *slog.Logger

	// Each side raises its own count before it reads the other's, so a call is either kept out or waited for.
	handOvers atomic.Int64 // the hand-overs that are under way
	calls     atomic.Int64 // the running calls that a hand-over has to wait for
}

// closed reports whether a hand-over is under way.
func (g *handOverGate) closed() bool { return g.handOvers.Load() > 0 }

// enter reports whether a call may run, which it may not during a hand-over unless it has entered before. From then on, hand-overs wait
// until it ends.
func (g *handOverGate) enter(c *call) bool {
	if c.forward.delaysHandOver {
		return true
	}

	g.calls.Add(1)
	if g.closed() {
		g.calls.Add(-1)
		return false
	}

	c.forward.delaysHandOver = true
	c.atEnd(func() { g.leave(c) })
	return true
}

// await waits until a call that is already running can enter, or until its context ends. If the leader changes meanwhile, the call's next
// command is refused, and the next leader continues it.
func (g *handOverGate) await(c *call) {
	for {
		if g.enter(c) {
			return
		}
		if c.ctx.Err() != nil {
			return
		}
		time.Sleep(handOverPoll)
	}
}

// leave ends what enter began. It does nothing for a call that has not entered, or has already left.
func (g *handOverGate) leave(c *call) {
	if c.forward.delaysHandOver {
		c.forward.delaysHandOver = false
		g.calls.Add(-1)
	}
}

// run closes the gate, and calls transfer once the calls that have entered are over. It stops waiting for them after HandOverWait, when ctx
// ends, or when this node no longer leads. The gate stays closed until transfer returns.
func (g *handOverGate) run(ctx context.Context, transfer func() error) error {
	g.handOvers.Add(1)
	defer g.handOvers.Add(-1)

	ctx, cancel := context.WithTimeout(ctx, HandOverWait)
	defer cancel()
	for g.calls.Load() > 0 && g.node.Ready() {
		if sleep.For(ctx, handOverPoll) != nil {
			g.log.Warn("leadership is handed over although calls still run that the next leader cannot continue", "calls", g.calls.Load())
			return transfer()
		}
	}
	return transfer()
}

// runFor performs the hand-over that the call c asks for. The call leaves the gate first, or it would wait for itself.
func (g *handOverGate) runFor(c *call, transfer func() error) error {
	g.leave(c)
	return g.run(c.ctx, transfer)
}

// HandOver calls transfer, which is to make another node the leader, once the calls that this would break have ended. It does not wait for
// streams, nor for most calls that wait for a lock. It stops waiting when ctx ends, or after HandOverWait.
func (s *Server) HandOver(ctx context.Context, transfer func() error) error {
	return s.pipeline.forward.gate.run(ctx, transfer)
}

// needsOneLeader reports whether a call would fail if the leader changed while it runs, and is likely to end soon.
func (f *forwarder) needsOneLeader(c *call) bool {
	// A hand-over does not wait for streams. It waits for a call that waits for a lock only if that is wrapped, and so cannot be continued.
	wrapped := c.wrapTTL != 0
	if c.endless() || (c.slots.waitsForLock && !wrapped) {
		return false
	}

	// A former leader can still respond to a quick read that writes nothing.
	takesUse := c.caller.token != nil && c.caller.token.NumUses != 0
	if c.reads() && !c.route.Slow && !wrapped && !takesUse {
		return false
	}

	// The entry node decides whether a forwarded call can be continued. A client's own call may not have its continuation yet.
	continuable := c.continuation != nil || (!c.fromPeer && f.finish.canContinue(c))
	if !continuable {
		return true
	}

	// Each attempt calls the target anew, so a slow call that has been continued once may have no time for a third attempt.
	return c.callsTargetOnce() || (c.slots.waitsForTarget && c.progress() != nil)
}

// callsTargetOnce reports whether a call gets something from its target that another leader could not get again.
func (c *call) callsTargetOnce() bool {
	return c.slots.waitsForTarget && c.mount != nil && c.engines.IsOnce(c.mount, c.op.Backend(), c.pathInMount)
}
