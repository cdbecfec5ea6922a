package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// While a snapshot is loaded, nearly all that is allocated stays, and collections would scan it again and again for nothing. So
	// they wait until the heap has startFactor times its size, which the collector would allow the loaded state anyway.
	startFactor = 2
	// startShare is the most that this may be of the memory limit, in percent. Until it collects, a node does not know what it uses.
	startShare    = 25
	startInterval = 10 * time.Millisecond
)

// startHeap returns the size of the heap up to which a starting node collects no garbage. limit is 0 if it is unknown.
func startHeap(snapshot, limit uint64) uint64 {
	return min(startFactor*snapshot, limit/100*startShare)
}

// delayCollector turns the garbage collector off until the heap has a size, or until shortly after opened is closed. Meanwhile the
// heap gets huge pages.
func delayCollector(ctx context.Context, opened <-chan struct{}, size uint64) {
	if size == 0 {
		return
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer useHugePages(size)()
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	var joined <-chan time.Time
	for metrics.Read(heap); heap[0].Value.Uint64() < size; metrics.Read(heap) {
		select {
		case <-ctx.Done():
			return
		case <-opened:
			opened, joined = nil, time.After(tuneInterval)
		case <-joined:
			size = 0
		case <-time.After(startInterval):
		}
	}
	if opened == nil {
		runtime.GC() // in the background: a collector that finds itself late would make raft and the requests wait
	}
}
