package main

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// The garbage collector's headroom over live memory follows the load: it is sized so that collecting takes collectorShare of a
// processor. An idle node therefore needs little more than its live memory, and a busy one does not collect all the time.
const (
	collectorShare = 0.02
	collectorSpeed = 1 << 30 // approximate bytes of live memory scanned per second of processor time
	minHeadroom    = 12 << 20
	// Under load, the headroom is at most headroomShare percent of live memory, or busyHeadroom if that is more.
	headroomShare = 50
	busyHeadroom  = 96 << 20
	tuneInterval  = 500 * time.Millisecond
	// A node that has allocated less than idleRate bytes a second for idleAfter returns the headroom of its last burst to the system.
	idleRate  = 4 << 20
	idleAfter = 30 * time.Second
	// maxReturned is the most memory that is returned at once, in bytes. That cannot be interrupted, and gigabytes would stop a node
	// for so long that it loses its leadership.
	maxReturned = 128 << 20
)

// tuneCollector adjusts the garbage collector's headroom from when opened is closed until ctx ends: a restore allocates little
// garbage, whatever its rate. Before that, it delays the collector up to a size of the heap. GOGC in the environment turns both off.
func tuneCollector(ctx context.Context, opened <-chan struct{}, delayUpTo uint64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	delayCollector(ctx, opened, delayUpTo)
	select {
	case <-ctx.Done():
		return
	case <-opened:
	}
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/memory/classes/heap/free:bytes"}}
	metrics.Read(sample)
	allocated, load, last := sample[1].Value.Uint64(), allocation{rate: busyHeadroom}, 0
	ticker := time.NewTicker(tuneInterval)
	defer ticker.Stop()
	for {
		if sleep.UntilTick(ctx, ticker) != nil {
			return
		}
		metrics.Read(sample)
		now := sample[1].Value.Uint64()
		if load.observe(float64(now-allocated) / tuneInterval.Seconds()) {
			runtime.GC() // the runtime then returns memory gradually, but keeps a tenth more than is live
		} else if load.shouldRelease(sample[2].Value.Uint64()) {
			debug.FreeOSMemory()
		}
		allocated = now
		if percent := gcPercent(sample[0].Value.Uint64(), load.rate); percent > last || percent < last*9/10 {
			debug.SetGCPercent(percent) // stops the process for a moment, so small changes wait
			last = percent
		}
	}
}

// allocation estimates how fast a node will allocate memory.
type allocation struct {
	rate    float64       // bytes a second
	quiet   time.Duration // time since the rate was last above idleRate
	pending bool          // the node is idle, and has not returned all memory of its last burst
}

// observe takes the rate of the last tuneInterval, and reports whether the node has just become idle after a burst.
func (a *allocation) observe(rate float64) (idle bool) {
	a.rate = max(rate, a.rate*0.98) // soon after a burst, the next one is expected
	a.quiet += tuneInterval
	if rate > idleRate {
		a.quiet, a.pending = 0, false
	}
	if idle = a.quiet >= idleAfter && a.rate > idleRate; idle {
		a.rate, a.pending = rate, true
	}
	return idle
}

// shouldRelease reports whether the node should now return its free bytes to the system. That happens once after each burst.
func (a *allocation) shouldRelease(free uint64) bool {
	if !a.pending || free > maxReturned {
		return false
	}
	a.pending = false
	return true
}

// gcPercent returns the GC percentage that gives live bytes their headroom while rate bytes a second are allocated.
func gcPercent(live uint64, rate float64) int {
	const largest = 2000
	if live == 0 {
		return largest
	}
	size := float64(live)
	headroom := rate * size / collectorSpeed / collectorShare
	headroom = max(minHeadroom, min(headroom, max(busyHeadroom, size*headroomShare/100)))
	return int(min(max(headroom*100/size, 1), largest)) // with 0, collections would run back to back
}
