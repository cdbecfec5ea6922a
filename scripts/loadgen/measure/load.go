// Package measure runs calls under load, and records their latencies and what they cost the nodes. It knows nothing about the system that
// is called, so the same code times every client and every server.
package measure

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// Unlimited is the Duration of a load that runs until its calls return ErrDone, or until it is stopped.
const Unlimited = time.Duration(math.MaxInt64)

// ErrDone is what a Call returns in place of a request if its client has no work left.
var ErrDone = errors.New("no work is left")

// Call makes the n-th call of a client. Both numbers count from 0.
type Call func(ctx context.Context, client, n int) error

// Load is a number of clients, each of which makes one call after the other.
type Load struct {
	Clients  int
	Duration time.Duration // for how long they begin calls; each makes at least one
	Pause    time.Duration // how long a client waits after each call
	Items    int           // see Sample.Items

	Nodes  Processes     // whose CPU time is measured; may be nil
	Settle time.Duration // how long after the last call that is read, so that it includes the work that follows a response
}

// Run runs the load, and waits for its last calls. Failed calls are counted, and do not end it.
func (l Load) Run(ctx context.Context, call Call) *Sample {
	s := &Sample{Items: l.Items}
	before, beforeErr := l.Nodes.CPUTime()
	begin := time.Now()

	var clients sync.WaitGroup
	for client := range l.Clients {
		clients.Go(func() {
			for n := 0; ctx.Err() == nil && (n == 0 || time.Since(begin) < l.Duration); n++ {
				sent := time.Now()
				err := call(ctx, client, n)
				if errors.Is(err, ErrDone) {
					return
				}
				s.Record(time.Since(sent), err)
				if l.Pause > 0 {
					Sleep(ctx, l.Pause)
				}
			}
		})
	}
	clients.Wait()
	s.Took = time.Since(begin)

	// A load that was interrupted, or has lost a node, must not pass for a measurement.
	Sleep(ctx, l.Settle)
	after, afterErr := l.Nodes.CPUTime()
	if err := errors.Join(beforeErr, afterErr, ctx.Err()); err != nil {
		s.Record(0, err)
		return s
	}

	s.CPU = after - before
	return s
}

// Start runs the load in the background, whatever its Duration. stop lets the calls in progress end, and returns the result. It may be
// called more than once.
func (l Load) Start(ctx context.Context, call Call) (stop func() *Sample) {
	var stopped atomic.Bool
	result := make(chan *Sample, 1)

	l.Duration = Unlimited
	go func() {
		result <- l.Run(ctx, func(ctx context.Context, client, n int) error {
			if stopped.Load() {
				return ErrDone
			}
			return call(ctx, client, n)
		})
	}()

	return sync.OnceValue(func() *Sample {
		stopped.Store(true)
		return <-result
	})
}

// InTurns gives each contender one turn in each round, since a machine's speed varies. The order rotates, so that none always runs first,
// or on a machine that a certain other has warmed up. It ends at the first error.
func InTurns[T any](rounds int, contenders []T, turn func(round int, contender T) error) error {
	for round := range rounds {
		for i := range contenders {
			if err := turn(round, contenders[(round+i)%len(contenders)]); err != nil {
				return err
			}
		}
	}
	return nil
}

// Sleep waits for d, and reports whether it did. It returns false as soon as ctx ends.
func Sleep(ctx context.Context, d time.Duration) bool { return sleep.For(ctx, d) == nil }

// Retry calls try at intervals until it succeeds. After limit it returns the last error.
func Retry(ctx context.Context, limit, interval time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	for {
		if err := try(ctx); err == nil || !Sleep(ctx, interval) {
			return err
		}
	}
}
