package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	barrierLimit  = 30 * time.Second // replaying a long log takes a while
	takeoverLimit = 10 * time.Second // for the first entries of a leadership
	restartPause  = 5 * time.Second  // before the node leads again after a failure
)

// Duty is work that runs on the leader. It must run until ctx ends, and then return soon, since the node cannot lead again
// before. If it returns earlier, with or without an error, the leadership ends.
type Duty func(ctx context.Context) error

// leadership is a leadership of this node that is ready.
type leadership struct {
	term uint64
	ctx  context.Context // ends with it
}

// dutyList holds the duties. More can be registered while the node leads.
type dutyList struct {
	mu      sync.Mutex // guards the fields below
	list    []Duty
	changed chan struct{} // closed when list grows
}

func newDutyList(list []Duty) *dutyList {
	return &dutyList{list: append([]Duty(nil), list...), changed: make(chan struct{})}
}

// from returns the duties after the first n, and a channel that is closed when there are more.
func (d *dutyList) from(n int) ([]Duty, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]Duty(nil), d.list[n:]...), d.changed
}

func (d *dutyList) add(duty Duty) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.list = append(d.list, duty)
	close(d.changed)
	d.changed = make(chan struct{})
}

// leading makes this node serve as the leader whenever raft has elected it.
type leading struct {
	*peers
	state       *fsm.State
	clock       *logClock
	clocks      *clockSync
	proposer    *proposer
	transfer    *transfer
	restore     *restore
	membership  *membership
	age         *stateAge
	leaderships *leadershipLog
	origin      *dataOrigin
	levels      *featureLevels
	problems    *health.Problems
	record      fsm.Node      // this node's record as it should be in the state
	own         []Duty        // of the node itself
	duties      *dutyList     // registered by other packages
	changed     chan struct{} // cap 1: receives a token when IsLeader has changed without raft
	log         *slog.Logger

	term *atomic.Pointer[leadership] // nil unless ready
}

// monitor starts and ends leaderships as raft reports them. The channel holds only the latest value, so a true after a true means
// that a loss of leadership in between was missed.
func (l *leading) monitor(ctx context.Context) {
	stop := func() {}
	defer func() { stop() }()
	for {
		var leads bool
		select {
		case <-ctx.Done():
			return
		case leads = <-l.raft.LeaderCh():
		case <-l.changed:
			leads = l.IsLeader()
		}
		l.leaderChanges.notify() // leaderWatch does so too, but may be held up by the log's output
		stop()
		stop = func() {}
		if leads {
			stop = l.startLeading(ctx)
		}
	}
}

// startLeading runs lead in a goroutine. The returned function ends it and waits for it.
func (l *leading) startLeading(ctx context.Context) func() {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		l.lead(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}

// lead serves as the leader until ctx ends. If serving fails, it tries to transfer leadership to another node, and starts again
// if that fails.
func (l *leading) lead(ctx context.Context) {
	defer l.problems.Report(health.LeadershipFails, "", nil)
	for {
		err := l.serve(ctx)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errRestoring) {
			continue
		}
		l.log.Error("leadership failed", "err", err)
		l.problems.Report(health.LeadershipFails, "", err)
		if err := l.transfer.run(ctx); err == nil {
			<-ctx.Done() // raft will report the loss of leadership
			return
		}
		if sleep.For(ctx, restartPause) != nil {
			return
		}
	}
}

// serve makes this node ready to lead and runs the duties. Before it returns, it undoes both.
func (l *leading) serve(leading context.Context) error {
	term := l.raft.CurrentTerm()
	if err := l.barrier(leading); err != nil {
		return err
	}
	if l.raft.State() != raft.Leader || l.raft.CurrentTerm() != term {
		return errNotLeader
	}
	from, err := l.clocks.coldStart(leading)
	if err != nil {
		return err
	}
	l.clock.lead(from)
	if from != 0 {
		// The members learn log time before an entry has it. Otherwise, should this node die, their readings would look outdated.
		l.clocks.askAll(leading, coldClockLimit)
	}
	ctx, cancel := context.WithCancel(leading)
	var proposing sync.WaitGroup
	l.proposer.begin()
	proposing.Go(func() { l.proposer.run(ctx) })
	begun := l.age.now()
	err = l.takeOver(ctx, term)
	if err == nil {
		l.age.record(l.state.Applied(), begun) // a majority has accepted entries of this term since
		l.term.Store(&leadership{term: term, ctx: ctx})
		l.leaderChanges.notify()
		l.log.Info("leading", "term", term)
		l.problems.Report(health.LeadershipFails, "", nil)
		err = l.runDuties(ctx)
		l.term.Store(nil)
		if ctx.Err() != nil { // raft has reported the loss of leadership, or the node stops
			l.log.Info("leading no more", "term", term)
		} else {
			l.log.Warn("leading no more", "term", term, "reason", err)
		}
	}
	cancel()
	proposing.Wait()
	l.restore.finish(leading)
	l.clock.follow()
	return err
}

// barrier waits until the state contains all entries of earlier terms.
func (l *leading) barrier(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- l.await(l.raft.Barrier(barrierLimit)) }()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("barrier: %w", err)
		}
		return nil
	case <-time.After(barrierLimit):
		return errors.New("barrier: not applied in time")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// takeOver proposes the first entries of a leadership: the epoch, which invalidates unfinished work of earlier leaders, this
// node's addresses and, in a new cluster, the feature level.
func (l *leading) takeOver(ctx context.Context, term uint64) error {
	ctx, cancel := context.WithTimeout(ctx, takeoverLimit)
	defer cancel()
	if err := l.origin.recordRecovery(ctx, l.proposer); err != nil {
		return fmt.Errorf("record the recovery: %w", err)
	}
	if err := l.nameLineage(ctx); err != nil {
		return err
	}
	if _, err := l.proposer.propose(ctx, &command.Epoch{Term: term, Leader: l.self}); err != nil {
		return fmt.Errorf("open epoch %d: %w", term, err)
	}
	if err := l.membership.record(ctx, l.record); err != nil {
		return fmt.Errorf("record own addresses: %w", err)
	}
	if err := l.levels.establish(ctx); err != nil {
		return fmt.Errorf("establish the feature level: %w", err)
	}
	return l.leaderships.record(ctx, term)
}

// runDuties runs the node's own duties and the registered ones until ctx ends or one of them returns.
func (l *leading) runDuties(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	run := func(d Duty) {
		running.Go(func() {
			err := d(ctx)
			if err == nil {
				err = errors.New("a duty ended by itself")
			}
			cancel(err)
		})
	}
	for _, d := range l.own {
		run(d)
	}
	started := 0
	for ctx.Err() == nil {
		more, changed := l.duties.from(started)
		started += len(more)
		for _, d := range more {
			run(d)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
	l.term.Store(nil) // before the duties end, so that no new requests are accepted
	running.Wait()
	return context.Cause(ctx)
}

// nameLineage proposes the ID of the last restore in the history of this leader's state. A node whose state has another lineage
// must stop. As long as some member does not know this command, there has been no restore.
func (l *leading) nameLineage(ctx context.Context) error {
	var lineage string
	if featureLevelOf(l.state) < fsm.LevelOf(&command.Lineage{}) {
		return nil
	}
	l.state.Read(func(v *fsm.View) { lineage = v.Lineage() })
	if _, err := l.proposer.propose(ctx, &command.Lineage{Restore: lineage}); err != nil {
		return fmt.Errorf("name lineage %q: %w", lineage, err)
	}
	return nil
}
