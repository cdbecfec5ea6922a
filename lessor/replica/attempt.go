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
	fsm.Progress        // what earlier attempts have committed; it does not change during an attempt
	Continuable  bool   // another attempt follows if this node stops leading. Invariant: if false, all other fields are zero
	Bearer       string // the secret for a token that the call creates; the same in all attempts
	ArrivalSeq   uint64 // the first sequence number after the call arrived; 0 unless it has an Idempotency-Key and a failover delayed it
}

// Attempt is one leader's work on a call that the next leader can continue. Commands that are proposed with its context, also by an
// engine's store, are labelled as steps of that call and take effect only in its term. Like a deadline, the label must reach every
// command, through code that knows nothing of it. No operation can read it: they decide by Progress (decision 0024).
type Attempt struct {
	Call, Term uint64 // as in fsm.Step

	own         Context
	effective   atomic.Bool // never reset
	interrupted atomic.Bool // never reset
}

// Context is the context of an attempt, or of one of its items.
type Context struct {
	context.Context
	attempt *Attempt // never nil once it is in use
	item    uint32   // 0 for the call itself

	first     fsm.InCall // most have a single step, which then needs no allocation
	firstUsed atomic.Bool
}

type attemptKey struct{}

// Value implements context.Context.
func (c *Context) Value(key any) any {
	if key == (attemptKey{}) {
		return c
	}
	return c.Context.Value(key)
}

func attemptOf(ctx context.Context) *Context {
	c, _ := ctx.Value(attemptKey{}).(*Context)
	return c
}

// Begin returns the context of the attempt. It must be called once.
func (a *Attempt) Begin(parent context.Context) context.Context {
	return a.Item(&a.own, parent, 0)
}

// Item makes an unused Context that of an item of a batch, counted from 1, and returns it.
func (a *Attempt) Item(c *Context, parent context.Context, item uint32) context.Context {
	c.Context, c.attempt, c.item = parent, a, item
	return c
}

// Effective reports whether a command of the attempt has taken effect, or may still do so.
func (a *Attempt) Effective() bool { return a.effective.Load() }

// Interrupted reports whether a step has failed because this node stopped leading.
func (a *Attempt) Interrupted() bool { return a.interrupted.Load() }

// note records the outcome of a command. c may be nil.
func (c *Context) note(err error) {
	if c == nil {
		return
	}
	uncertain := err != nil && lease.CodeOf(err) == lease.Uncertain
	if err == nil || uncertain {
		c.attempt.effective.Store(true)
	}
	if uncertain || errors.Is(err, lease.ErrNotLeader) {
		c.attempt.interrupted.Store(true)
	}
}

// AsStep returns a command as a step of the Attempt of ctx, if there is one. Propose does that by itself, ProposeAll does not.
func AsStep(ctx context.Context, cmd fsm.Command) fsm.Command { return attemptOf(ctx).step(cmd) }

func (c *Context) step(cmd fsm.Command) fsm.Command {
	if c == nil {
		return cmd
	}
	step := &c.first
	if c.firstUsed.Swap(true) {
		step = new(fsm.InCall)
	}
	*step = fsm.InCall{Command: cmd, Step: fsm.Step{Call: c.attempt.Call, Term: c.attempt.Term, Item: c.item}}
	return step
}

// ProposeLast is Propose for the last step of a call. If an earlier attempt has taken that step, it returns that result.
func (r *Replica) ProposeLast(ctx context.Context, earlier Progress, cmd fsm.Command) (fsm.Result, error) {
	if earlier.Done != nil {
		return *earlier.Done, nil
	}
	return r.Propose(ctx, cmd)
}

// NewCallID returns an ID that no other call of any node has. The IDs of a process count up from a random number.
func (r *Replica) NewCallID() (uint64, error) {
	if r.lastCall.Load() == 0 {
		var first [8]byte
		if _, err := io.ReadFull(r.Rand, first[:]); err != nil {
			return 0, noRandomness(err)
		}
		r.lastCall.CompareAndSwap(0, binary.LittleEndian.Uint64(first[:])>>1)
	}
	return r.lastCall.Add(1), nil
}

// WhileLeading returns a context for a call to a target. It ends with this node's leadership, and its cause is then lease.ErrNotLeader
// (S24). A Proposer that cannot tell when that is always leads.
func (r *Replica) WhileLeading(ctx context.Context) (context.Context, context.CancelFunc) {
	p, ok := r.Proposer.(interface{ Leadership() context.Context })
	if !ok {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	leadership := p.Leadership()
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
