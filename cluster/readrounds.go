package cluster

import (
	"context"
	"sync"

	"github.com/leasehold/leasehold/internal/lease"
)

// rounds lets many reads share one round of requests. A read that arrives during a round joins the next one, because the requests
// must be sent after the read has arrived.
type rounds struct {
	run func(context.Context) (readPoint, error)
	wg  sync.WaitGroup

	mu   sync.Mutex // guards next and busy
	next *round     // not started yet
	busy bool       // drive is running
}

type round struct {
	done  chan struct{}
	point readPoint
	err   error
}

// join waits for a round that begins after the call.
func (r *rounds) join(ctx context.Context) (readPoint, error) {
	r.mu.Lock()
	if r.next == nil {
		r.next = &round{done: make(chan struct{})}
	}
	mine := r.next
	if !r.busy {
		r.busy = true
		r.wg.Add(1)
		go r.drive()
	}
	r.mu.Unlock()
	select {
	case <-mine.done:
		return mine.point, mine.err
	case <-ctx.Done():
		return readPoint{}, &lease.Error{Code: lease.Unavailable, Message: "the read was canceled while it waited", Err: ctx.Err()}
	}
}

// drive runs rounds until no read is waiting.
func (r *rounds) drive() {
	defer r.wg.Done()
	for {
		r.mu.Lock()
		current := r.next
		r.next = nil
		if current == nil {
			r.busy = false
			r.mu.Unlock()
			return
		}
		r.mu.Unlock()
		ctx, cancel := context.WithTimeout(context.Background(), roundLimit)
		current.point, current.err = r.run(ctx)
		cancel()
		close(current.done)
	}
}

// wait returns when no round is running.
func (r *rounds) wait() { r.wg.Wait() }
