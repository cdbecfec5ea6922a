package httpapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/pace"
)

// Reads that pause divide the time into cycles, and work only at the beginning of each.
const (
	paceWork   = 2 * time.Millisecond
	busyCycle  = 2 * paceWork // while they take all CPUs
	crowdCycle = 4 * paceWork // while others wait for a turn as well
)

// maxPacedCPUs is the number of CPUs up to which a node pauses its long reads.
const maxPacedCPUs = 2

// longReads makes searches and statistics pause while they keep all CPUs of a small node busy. It is safe for concurrent use.
//
// A renewal needs the network several times, and Go polls that only every 10 ms while no CPU is idle. So it does not help to yield: the
// reads must sleep, and all at the same time.
type longReads struct {
	cpus    int64
	turns   int64        // how many are built at the same time
	epoch   time.Time    // when the first cycle began
	present atomic.Int64 // how many have a turn, or wait for one
}

func newLongReads(cpus, turns int64) *longReads {
	return &longReads{cpus: cpus, turns: turns, epoch: time.Now()}
}

// paced returns the context for a read that has just got its turn.
func (l *longReads) paced(ctx context.Context) context.Context {
	if l.cpus > maxPacedCPUs {
		return ctx
	}

	begun := time.Now()
	return pace.NewContext(ctx, func() { l.rest(begun) })
}

// rest sleeps until the next cycle if it is time for a pause.
func (l *longReads) rest(begun time.Time) {
	cycle := busyCycle
	switch present := l.present.Load(); {
	case present < l.cpus:
		return
	case present > l.turns:
		cycle = crowdCycle
	}

	// A read that has just begun goes on, since it may be a short one.
	now := time.Now()
	inCycle := now.Sub(l.epoch) % cycle
	if inCycle >= paceWork && now.Sub(begun) >= paceWork {
		time.Sleep(cycle - inCycle)
	}
}
