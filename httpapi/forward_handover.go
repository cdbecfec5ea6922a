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

const handOverPoll = 5 * time.Millisecond

// handOverGate keeps a planned change of the leader from interrupting calls that cannot be continued. The hand-over waits for those
// that run, and new ones wait for the next leader as they would during an election. It is safe for concurrent use.
type handOverGate struct {
	node forwardingNode
	log  *slog.Logger

	// Each side raises its own count before it reads the other's, so a call is either kept out or waited for.
	handOvers atomic.Int64
	calls     atomic.Int64
}

// closed reports whether a hand-over is under way.
func (g *handOverGate) closed() bool { return g.handOvers.Load() > 0 }

// enter reports whether a call may run. If so, hand-overs wait until it ends.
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

// await is enter for a call that is already running. If the leader changes meanwhile, its next command is refused, and it is continued.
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

func (g *handOverGate) leave(c *call) {
	if c.forward.delaysHandOver {
		c.forward.delaysHandOver = false
		g.calls.Add(-1)
	}
}

// run calls transfer once the calls have ended, or HandOverWait is over, or ctx has ended.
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

// runFor is run for a call that asks for the hand-over, and so must not wait for itself.
func (g *handOverGate) runFor(c *call, transfer func() error) error {
	g.leave(c)
	return g.run(c.ctx, transfer)
}

// HandOver calls transfer, which is to make another node the leader, at a moment when that fails no call. It waits for one until ctx
// ends, and at most for HandOverWait.
func (s *Server) HandOver(ctx context.Context, transfer func() error) error {
	return s.pipeline.forward.gate.run(ctx, transfer)
}

// needsOneLeader reports whether a call would fail if the leader changed while it runs, and is likely to end soon.
func (f *forwarder) needsOneLeader(c *call) bool {
	// A hand-over does not wait for streams, nor for calls that wait for a lock. A wrapped one is the exception: it cannot be continued.
	wrapped := c.wrapTTL != 0
	if c.endless() || (c.slots.waitsForLock && !wrapped) {
		return false
	}

	// A former leader can still respond to a quick read that writes nothing.
	takesUse := c.caller.token != nil && c.caller.token.NumUses != 0
	if c.reads() && !c.route.slow && !wrapped && !takesUse {
		return false
	}

	continuable := c.continuation != nil || (!c.fromPeer && f.finish.canContinue(c))
	if !continuable {
		return true
	}

	// Each attempt calls the target anew, so a slow call that has been continued once may have no time for a third attempt.
	return c.callsTargetOnce() || (c.slots.waitsForTarget && c.progress() != nil)
}

// callsTargetOnce reports whether a call gets something from its target that another leader could not get again.
func (c *call) callsTargetOnce() bool {
	return c.slots.waitsForTarget && c.mount != nil && c.engines.IsOnce(c.mount, c.op.backend(), c.pathInMount)
}
