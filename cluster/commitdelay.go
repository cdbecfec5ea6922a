package cluster

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	maxCommitDelay = 6 * time.Millisecond
	commitSiblings = 24 // callers that must be active at the same time before an entry waits for them
	returningShare = 90 // percent of them for which it waits
)

// commitDelay lets an entry wait for more commands while many callers write. Callers that were just answered usually write again at
// once. If the next entry left without them, they would form two groups that take turns, at twice the number of syncs.
type commitDelay struct {
	expected atomic.Int64  // number of commands for which the next entry waits; 0: it does not
	arrived  chan struct{} // receives a token when so many are queued
}

func newCommitDelay() *commitDelay { return &commitDelay{arrived: make(chan struct{}, 1)} }

// answering takes the number of callers that wait, in an entry that is about to be answered or in the queue.
func (d *commitDelay) answering(callers int) {
	if callers < commitSiblings {
		callers = 0
	}
	d.expected.Store(int64(min(callers*returningShare/100, secondEntryAt)))
}

// queued takes the number of commands in the queue after it has grown.
func (d *commitDelay) queued(commands int64) {
	if expected := d.expected.Load(); expected > 0 && commands >= expected {
		signal(d.arrived)
	}
}

// wait returns when the expected number of commands is queued, or after maxCommitDelay.
func (d *commitDelay) wait(ctx context.Context, commands *atomic.Int64) {
	expected := d.expected.Load()
	if expected == 0 {
		return
	}
	defer d.expected.Store(0)
	limit := time.NewTimer(maxCommitDelay)
	defer limit.Stop()
	for commands.Load() < expected {
		select {
		case <-d.arrived:
		case <-limit.C:
			return
		case <-ctx.Done():
			return
		}
	}
}
