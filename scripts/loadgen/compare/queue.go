package compare

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const (
	fewWaiters  = 10     // the length of the short queue
	manyWaiters = 10_000 // the length of the long queue, if it fills in time
	fillStep    = 200    // the number of waiters that arrive at once

	// holdFor and renewEvery keep the load the same for every length of the queue, and below what the machine can do.
	holdFor    = 10 * time.Millisecond
	renewEvery = 20 * time.Millisecond
	renewers   = 6 // the number of clients that renew other leases meanwhile
)

// queuePlan has the time limit for filling a queue, and the time for which it is then measured.
type queuePlan struct{ fill, measure time.Duration }

// queueFigures are the results for one length of the queue.
type queueFigures struct {
	waiters             int            // how many waiters were started
	filledIn            time.Duration  // how long it took until all were queued
	handOvers, renewals measure.Sample // the durations of hand-overs, and of renewals of other leases
}

// queued describes how many waiters were queued, and in what time.
func (f *queueFigures) queued() string {
	return fmt.Sprintf("%d in %.1f s", f.waiters, f.filledIn.Seconds())
}

// queue is one name with its waiters. Each holds the lock briefly and then waits again, so that the length stays the same.
type queue struct {
	queueFigures
	system    Cluster
	name      string
	group     *errgroup.Group           // runs the waiters and the renewers
	measuring atomic.Bool               // durations are recorded only while it is set
	released  atomic.Pointer[time.Time] // when the last holder began its release; nil while the lock is held
}

// run measures a short queue and a long one, and ends the calls of the system.
func (p queuePlan) run(ctx context.Context, s Cluster) (few, many *queueFigures, err error) {
	if few, err = (queuePlan{p.fill, p.measure / 3}).measureWith(ctx, s, fewWaiters, func() {}); err != nil {
		return nil, nil, err
	}
	many, err = p.measureWith(ctx, s, manyWaiters, s.EndCalls)
	return few, many, err
}

// measureWith measures a queue of one length. It calls atEnd before it waits for the waiters to leave.
func (p queuePlan) measureWith(parent context.Context, s Cluster, waiters int, atEnd func()) (*queueFigures, error) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	q := &queue{system: s, name: fmt.Sprint("queue-", waiters)}
	q.group, ctx = errgroup.WithContext(ctx)

	err := q.fill(ctx, waiters, p.fill)
	if err == nil {
		for i := range renewers {
			q.group.Go(func() error { return q.renew(ctx, i) })
		}
		measure.Sleep(ctx, warmUp)
		q.measuring.Store(true)
		measure.Sleep(ctx, p.measure)
		q.measuring.Store(false)
	}

	// If a waiter or a renewer has failed, its error is the cause of the context's end.
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}

	cancel()
	atEnd()

	// Whatever fails from here on was canceled.
	_ = q.group.Wait()
	command.Progress("%s, waiters: %s; hand-over: %s; renewal: %s", s, q.queued(), latencies(&q.handOvers), latencies(&q.renewals))
	return &q.queueFigures, err
}

// fill takes the lock, and adds waiters until there are enough or limit has passed. Then it releases the lock.
func (q *queue) fill(ctx context.Context, waiters int, limit time.Duration) error {
	lock, err := q.system.Mutex(ctx, 0, q.name, longTTL)
	if err != nil {
		return err
	}
	unlock, err := lock(ctx)
	if err != nil {
		return err
	}

	begin := time.Now()
	for q.waiters < waiters && time.Since(begin) < limit {
		for range min(fillStep, waiters-q.waiters) {
			q.waiters++
			i := q.waiters
			q.group.Go(func() error { return q.contend(ctx, i) })
		}

		// The next step begins only when the system has queued all waiters so far.
		for queued := 0; queued < q.waiters; measure.Sleep(ctx, 10*time.Millisecond) {
			if queued, err = q.system.Waiters(ctx, q.name); err != nil {
				return err
			}
			if time.Since(begin) > limit+time.Minute {
				return fmt.Errorf("only %d of %d waiters are in the queue", queued, q.waiters)
			}
		}
	}

	q.filledIn = time.Since(begin)
	q.released.Store(new(time.Now()))
	return unlock()
}

// contend lets client i take the lock, hold it briefly and release it, again and again, and records the hand-overs.
func (q *queue) contend(ctx context.Context, i int) error {
	lock, err := q.system.Mutex(ctx, i, q.name, longTTL)
	for err == nil {
		var unlock func() error
		if unlock, err = lock(ctx); err != nil {
			break
		}

		// Each holder takes the time of the release before it. If there is none, two clients hold the lock at once.
		released := q.released.Swap(nil)
		if released == nil && ctx.Err() == nil {
			return fmt.Errorf("%s was granted without a release", q.name)
		}
		if released != nil && q.measuring.Load() {
			q.handOvers.Record(time.Since(*released), nil)
		}

		measure.Sleep(ctx, holdFor)
		q.released.Store(new(time.Now()))
		err = unlock()
	}
	return err
}

// renew lets client i renew a lease that has nothing to do with the lock, and records how long the renewals take.
func (q *queue) renew(ctx context.Context, i int) error {
	client := q.system.Client(i)
	id, err := client.Issue(ctx)
	for err == nil && measure.Sleep(ctx, renewEvery) {
		begin := time.Now()
		if err = client.Renew(ctx, id); err == nil && q.measuring.Load() {
			q.renewals.Record(time.Since(begin), nil)
		}
	}
	return err
}
