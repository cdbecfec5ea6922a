package cluster

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// Limits of the proposer.
const (
	maxBatchCommands = 256
	maxBatchBytes    = 256 << 10 // for the commands of an entry, and for a single command
	maxOutstanding   = 2         // entries that raft has not answered
	secondEntryAt    = 128       // number of commands that must wait before a second entry is proposed
	maxQueued        = 8192      // maximum number of waiting commands
	handoverLimit    = 2 * time.Second
)

// The stages of a proposal. It changes only once, from waiting to taken or withdrawn.
const (
	waiting   int32 = iota
	taken           // may reach the log: the log decides the outcome
	withdrawn       // will never be proposed
)

// proposal is what waits to be committed in one entry: a command, or several of one caller.
type proposal struct {
	framed  [][]byte // the encoded commands
	size    int      // of all of them
	one     [1][]byte
	canWait bool // see proposer.canWait
	stage   atomic.Int32
	done    chan outcome // cap 1, so that sending never blocks
	span    telemetry.Span
	queued  time.Time // zero unless span is recorded
}

// outcome has a result for each command of a proposal, unless err is set.
type outcome struct {
	results []fsm.Result
	err     error
}

// first returns the outcome of a proposal with a single command.
func (o outcome) first() (fsm.Result, error) {
	switch {
	case o.err != nil:
		return fsm.Result{}, o.err
	case o.results[0].Err != nil:
		return o.results[0], o.results[0].Err
	}
	return o.results[0], nil
}

// entryLog is the part of raft that the proposer uses.
type entryLog interface {
	Apply(entry []byte, timeout time.Duration) raft.ApplyFuture
}

// applyTimes returns when an entry was applied, if that is known.
type applyTimes func(index uint64) (begun, ended time.Time, known bool)

// proposer packs waiting commands into log entries. It first takes a free slot, and then all commands that have been queued in
// the meantime. So batches form automatically under load, and a single command does not have to wait. Commands enter the log in
// the order in which they were queued.
//
// Each entry costs a commit and a sync on three nodes, whatever it contains. So a second entry is proposed while the first is
// unanswered only if enough commands are waiting. With fewer, it is better to wait and pack more commands into fewer entries.
// With more, the processors can work on one batch while the other waits for the disks.
type proposer struct {
	log       entryLog
	clock     *logClock
	level     func() uint32 // returns the cluster's feature level
	appliedAt applyTimes    // for traces; may be nil
	// canWait reports whether nothing is gained by committing a command at once; may be nil. Such commands wait up to maxCommitDelay
	// to share another's entry. Otherwise the entry of a lock's new waiter would hold up the release that all waiters wait for.
	canWait  func(fsm.Command) bool
	slots    chan struct{}
	freed    chan struct{} // receives a token when a slot becomes free
	crowd    chan struct{} // receives a token when the queue reaches secondEntryAt
	delay    *commitDelay
	queue    chan *proposal
	commands atomic.Int64 // in queue
	held     *proposal    // taken from the queue, but too large for the last entry; used by run only
	wait     sync.WaitGroup
	gone     chan struct{} // closed when raft is shut down, which may leave futures unanswered

	mu   sync.RWMutex // guards open, and excludes senders while the queue is emptied
	open bool
}

func newProposer(log entryLog, clock *logClock, level func() uint32, appliedAt applyTimes) *proposer {
	return &proposer{
		log:       log,
		clock:     clock,
		level:     level,
		appliedAt: appliedAt,
		slots:     make(chan struct{}, maxOutstanding),
		freed:     make(chan struct{}, 1),
		crowd:     make(chan struct{}, 1),
		delay:     newCommitDelay(),
		queue:     make(chan *proposal, maxQueued),
		gone:      make(chan struct{}),
	}
}

// propose queues cmd and waits for its result. If ctx belongs to a trace, the proposal and its stages are recorded in it.
func (p *proposer) propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	ctx, span := telemetry.Begin(ctx, "propose")
	if span.On() {
		span.Set("leasehold.command", string(cmd.ProtoReflect().Descriptor().Name()))
	}
	res, err := p.offer(ctx, cmd, span)
	span.End(err != nil)
	return res, err
}

func (p *proposer) offer(ctx context.Context, cmd fsm.Command, span telemetry.Span) (fsm.Result, error) {
	if err := p.awaitLevel(ctx, fsm.LevelOf(cmd)); err != nil {
		return fsm.Result{}, err
	}
	framed, err := encode(cmd)
	if err != nil {
		return fsm.Result{}, err
	}
	if err := ctx.Err(); err != nil {
		return fsm.Result{}, notQueued(err)
	}
	prop := &proposal{one: [1][]byte{framed}, size: len(framed), done: make(chan outcome, 1), span: span}
	prop.framed, prop.canWait = prop.one[:], p.canWait != nil && p.canWait(cmd)
	if span.On() {
		prop.queued = p.clock.mono()
	}
	if err := p.enqueue(prop); err != nil {
		return fsm.Result{}, err
	}
	return p.await(ctx, prop).first()
}

// notQueued returns the error for a caller that gave up before its command was passed to raft.
func notQueued(err error) *lease.Error {
	return &lease.Error{Code: lease.Unavailable, Message: "the write was canceled while it waited", Err: err}
}

func (p *proposer) enqueue(prop *proposal) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.open {
		return errNotLeader
	}
	select {
	case p.queue <- prop:
		commands := p.commands.Add(int64(len(prop.framed)))
		p.delay.queued(commands)
		if commands >= secondEntryAt {
			signal(p.crowd)
		}
		return nil
	default:
		return errQueueFull
	}
}

// begin allows commands to be queued. run must follow.
func (p *proposer) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open = true
}

// run proposes queued commands until ctx ends, and then refuses the remaining ones. Raft may still have unanswered entries. Only
// one run may be active at a time.
func (p *proposer) run(ctx context.Context) {
	for ctx.Err() == nil {
		if !p.takeSlot(ctx) {
			continue
		}
		if !p.proposeNext(ctx) {
			p.giveSlot()
		}
	}
	p.mu.Lock()
	p.open = false
	p.mu.Unlock()
	p.refuseQueued()
}

// outstanding returns the number of entries that raft has not answered.
func (p *proposer) outstanding() int { return len(p.slots) }

// takeSlot waits for a free slot. It also waits until enough commands are queued: for the second slot always, for the first under load.
func (p *proposer) takeSlot(ctx context.Context) bool {
	for len(p.slots) > 0 && p.commands.Load() < secondEntryAt {
		select {
		case <-p.freed:
		case <-p.crowd:
		case <-ctx.Done():
			return false
		}
	}
	if len(p.slots) == 0 && p.held == nil {
		p.delay.wait(ctx, &p.commands)
	}
	select {
	case p.slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (p *proposer) giveSlot() {
	<-p.slots
	signal(p.freed)
}

// signal puts a token into ch, which holds one, unless it is full.
func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// close gives up on everything that raft has not answered. Raft must be shut down, and run must have returned.
func (p *proposer) close() {
	close(p.gone)
	p.wait.Wait()
}

// refuseQueued answers all queued commands that will not be proposed.
func (p *proposer) refuseQueued() {
	refuse := func(prop *proposal) {
		if prop.stage.CompareAndSwap(waiting, withdrawn) {
			prop.done <- outcome{err: errNotLeader}
		}
	}
	if p.held != nil {
		refuse(p.held)
		p.held = nil
	}
	for {
		select {
		case prop := <-p.queue:
			refuse(p.dequeued(prop))
		default:
			return
		}
	}
}

// proposeNext passes one entry to raft. It reports whether the slot is in use: then it becomes free when raft has answered.
func (p *proposer) proposeNext(ctx context.Context) bool {
	batch := p.gather(ctx)
	if len(batch) == 0 {
		return false
	}
	framed := make([][]byte, 0, commandsIn(batch))
	for _, prop := range batch {
		framed = append(framed, prop.framed...)
	}
	// This is the only line in which time enters the log.
	now, err := p.clock.stamp()
	if err != nil {
		fail(batch, proposalError(err))
		return false
	}
	handed := p.clock.mono()
	future := p.log.Apply(fsm.EncodeEntry(now, framed), handoverLimit)
	p.wait.Add(1)
	go func() {
		defer p.wait.Done()
		p.deliver(batch, future, handed)
		p.giveSlot()
	}()
	return true
}

// gather waits for a command, and takes as many of the following ones as an entry may contain. Commands whose callers have given
// up are dropped only here: everything in the returned batch will be proposed.
func (p *proposer) gather(ctx context.Context) []*proposal {
	var batch []*proposal
	size, count, yielded := 0, 0, false
	for urgent := false; count < maxBatchCommands; {
		prop := p.next(ctx, !urgent)
		if prop == nil && len(batch) > 0 && !yielded {
			yielded = true
			runtime.Gosched() // requests that have arrived already get the chance to join
			continue
		}
		if prop == nil {
			break
		}
		if size+prop.size > maxBatchBytes || (count > 0 && count+len(prop.framed) > maxBatchCommands) {
			p.held = prop
			break
		}
		if !prop.stage.CompareAndSwap(waiting, taken) {
			continue
		}
		size += prop.size
		count += len(prop.framed)
		batch = append(batch, prop)
		urgent = urgent || !prop.canWait
		if !urgent && len(batch) == 1 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, maxCommitDelay)
			defer cancel()
		}
	}
	return batch
}

// next returns the command that was held back, or the first in the queue. If there is none, it returns nil or, with block, waits
// until there is one or ctx ends.
func (p *proposer) next(ctx context.Context, block bool) *proposal {
	if prop := p.held; prop != nil {
		p.held = nil
		return prop
	}
	select {
	case prop := <-p.queue:
		return p.dequeued(prop)
	default:
	}
	if !block {
		return nil
	}
	select {
	case prop := <-p.queue:
		return p.dequeued(prop)
	case <-ctx.Done():
		return nil
	}
}

func (p *proposer) dequeued(prop *proposal) *proposal {
	p.commands.Add(-int64(len(prop.framed)))
	return prop
}

// deliver waits for raft's response and gives each command its own result.
func (p *proposer) deliver(batch []*proposal, future raft.ApplyFuture, handed time.Time) {
	answered := make(chan error, 1)
	go func() { answered <- awaitFuture(future, p.gone) }()
	var err error
	select {
	case err = <-answered:
	case <-p.gone:
		err = raft.ErrRaftShutdown
	}
	if err != nil {
		fail(batch, proposalError(err))
		return
	}
	results, ok := future.Response().([]fsm.Result)
	if count := commandsIn(batch); !ok || len(results) != count {
		err, _ := future.Response().(error)
		if err == nil {
			err = fmt.Errorf("got %d results for %d commands", len(results), count)
		}
		fail(batch, proposalError(err))
		return
	}
	p.delay.answering(len(batch) + len(p.queue))
	for _, prop := range batch {
		o := outcome{results: results[:len(prop.framed)]}
		results = results[len(prop.framed):]
		p.trace(prop, handed, future.Index())
		prop.done <- o
	}
}

// trace adds the stages of a proposal to its trace: the queue, the commit and the application.
func (p *proposer) trace(prop *proposal, handed time.Time, index uint64) {
	if !prop.span.On() || p.appliedAt == nil {
		return
	}
	prop.span.Part("queue", prop.queued, handed)
	if begun, ended, known := p.appliedAt(index); known {
		prop.span.Part("commit", handed, begun)
		prop.span.Part("apply", begun, ended)
	}
}

func fail(batch []*proposal, err *lease.Error) {
	for _, prop := range batch {
		prop.done <- outcome{err: err}
	}
}
