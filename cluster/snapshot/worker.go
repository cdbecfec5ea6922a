package snapshot

import (
	"context"
	"time"
)

// abandonAfter is how long the end of a leadership waits for a disk that hangs.
const abandonAfter = 2 * time.Second

// Worker runs a leader's work on the directory of snapshots, whose disk may hang.
type Worker struct {
	busy chan struct{} // holds a token while work runs, which may outlast the leadership that started it
}

// NewWorker returns an idle Worker.
func NewWorker() Worker { return Worker{busy: make(chan struct{}, 1)} }

// Run calls work once the work of earlier calls has returned. It returns soon after ctx ends, and reports whether the work that it has
// started still hangs. If ctx ends while earlier work hangs, it starts none and reports false.
func (w Worker) Run(ctx context.Context, work func(context.Context)) (abandoned bool) {
	select {
	case w.busy <- struct{}{}:
	case <-ctx.Done():
		return false
	}

	// The work gets a goroutine of its own, because a call to a disk that hangs cannot be cancelled.
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { <-w.busy }()
		work(ctx)
	}()

	<-ctx.Done()
	select {
	case <-done:
		return false
	case <-time.After(abandonAfter):
		return true
	}
}
