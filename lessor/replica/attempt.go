package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync/atomic"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// Progress tells an operation how far its call had come before a failover. The zero value is that of a call with only one attempt.
type Progress struct {
	// Progress is what earlier attempts have committed. It does not change during an attempt.
	fsm.Progress

	// Continuable means that another attempt follows if this node stops leading. Invariant: if it is false, all other fields are zero.
	Continuable bool
	// Bearer is the secret for a token that the call creates. It is the same in all attempts.
	Bearer string
	// ArrivalSeq is the first sequence number after the call arrived. It is 0 unless the call has an Idempotency-Key and a failover has
	// delayed it.
	ArrivalSeq uint64
}

// Attempt is one leader's work on a call that the next leader can continue. Each command that Propose gets with the attempt's context,
// also from an engine's store, is labelled as a step of that call, and takes effect only in the attempt's term.
//
// The label travels in the context because, like a deadline, it must reach every command through code that knows nothing of it.
// Operations cannot read the label: they decide by their Progress argument (decision 0024).
type Attempt struct {
	Call, Term uint64 // as in fsm.Step

	ctx         Context     // the context of the call itself, which Begin sets up
	effective   atomic.Bool // never reset
	interrupted atomic.Bool // never reset
}

// Context is the context of an attempt, or of one item if the call is a batch.
type Context struct {
	context.Context
	attempt *Attempt // never nil once the context is in use
	item    uint32   // 0 for the call itself

	// Most calls have a single step. It is stored here, so that labelling it needs no allocation.
	firstStep     fsm.InCall
	firstStepUsed atomic.Bool
}

type attemptKey struct{}

// Value implements context.Context.
func (c *Context) Value(key any) any {
	if key == (attemptKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// attemptOf returns the innermost Context of ctx, or nil if ctx belongs to no attempt.
func attemptOf(ctx context.Context) *Context {
	c, _ := ctx.Value(attemptKey{}).(*Context)
	return c
}

// Begin returns the context of the attempt. It must be called once.
func (a *Attempt) Begin(parent context.Context) context.Context {
	return a.Item(&a.ctx, parent, 0)
}

// Item sets up c, which must be unused, as the context of an item of a batch, and returns it. Items are counted from 1.
func (a *Attempt) Item(c *Context, parent context.Context, item uint32) context.Context {
	c.Context = parent
	c.attempt = a
	c.item = item
	return c
}

// Effective reports whether a command of the attempt has taken effect, or may still do so.
func (a *Attempt) Effective() bool { return a.effective.Load() }

// Interrupted reports whether a step has failed because this node stopped leading, or has an uncertain outcome.
func (a *Attempt) Interrupted() bool { return a.interrupted.Load() }

// noteResult records in the attempt how the proposal of a command has ended. c may be nil.
func (c *Context) noteResult(err error) {
	if c == nil {
		return
	}

	// An uncertain command counts as both: it may take effect, and this node could not see it through.
	uncertain := err != nil && lease.CodeOf(err) == lease.Uncertain
	if err == nil || uncertain {
		c.attempt.effective.Store(true)
	}
	if uncertain || errors.Is(err, lease.ErrNotLeader) {
		c.attempt.interrupted.Store(true)
	}
}

// AsStep labels a command as a step of the Attempt of ctx, if there is one. Propose does that by itself; callers of ProposeAll must do
// it for each command.
func AsStep(ctx context.Context, cmd fsm.Command) fsm.Command { return attemptOf(ctx).step(cmd) }

// step labels cmd with the call, the term and the item. If c is nil, it returns cmd unchanged.
func (c *Context) step(cmd fsm.Command) fsm.Command {
	if c == nil {
		return cmd
	}

	step := &c.firstStep
	alreadyUsed := c.firstStepUsed.Swap(true)
	if alreadyUsed {
		step = new(fsm.InCall)
	}

	*step = fsm.InCall{Command: cmd, Step: fsm.Step{Call: c.attempt.Call, Term: c.attempt.Term, Item: c.item}}
	return step
}

// ProposeLast is Propose for the last step of a call. If an earlier attempt has committed that step, it proposes nothing and returns
// the earlier result.
func (r *Replica) ProposeLast(ctx context.Context, earlier Progress, cmd fsm.Command) (fsm.Result, error) {
	if earlier.Done != nil {
		return *earlier.Done, nil
	}
	return r.Propose(ctx, cmd)
}

// NewCallID returns an ID for a call. The IDs of a process count up from a random number of 63 bits, so in practice no other call of any
// node has the same one.
func (r *Replica) NewCallID() (uint64, error) {
	if r.lastCall.Load() == 0 {
		var random [8]byte
		if _, err := io.ReadFull(r.Rand, random[:]); err != nil {
			return 0, randomnessError(err)
		}

		// The top bit stays clear, so that the counter cannot wrap around to 0, which is no valid ID. If several calls get here at
		// once, the start of the first one counts.
		start := binary.LittleEndian.Uint64(random[:]) >> 1
		r.lastCall.CompareAndSwap(0, start)
	}
	return r.lastCall.Add(1), nil
}

// WhileLeading returns a context for a call to a target. It ends with this node's leadership, and its cause is then lease.ErrNotLeader
// (guarantee S24). A Proposer that cannot report its leadership is taken to lead for ever.
func (r *Replica) WhileLeading(ctx context.Context) (context.Context, context.CancelFunc) {
	reporter, ok := r.Proposer.(leadershipReporter)
	if !ok {
		return ctx, func() {}
	}

	// AfterFunc cancels in another goroutine. If this node does not lead now, the caller must see that before it calls the target.
	ctx, cancel := context.WithCancelCause(ctx)
	leadership := reporter.Leadership()
	if leadership == nil || leadership.Err() != nil {
		cancel(lease.ErrNotLeader)
		return ctx, func() {}
	}

	stop := context.AfterFunc(leadership, func() { cancel(lease.ErrNotLeader) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}
