//go:build locktime && !race

package fsm

import (
	"sync/atomic"
	"time"
)

// longestRead is in nanoseconds, and is that of all states of the process.
var longestRead atomic.Int64

// show calls fn with a view, and measures how long that takes. Only benchmarks are built with it, so a release has no clock in its lock.
func show(fn func(*View), v *View) {
	begin := time.Now()
	fn(v)

	took := int64(time.Since(begin))
	for longest := longestRead.Load(); took > longest && !longestRead.CompareAndSwap(longest, took); {
		longest = longestRead.Load()
	}
}

// TakeLongestRead returns the longest time for which a read has held the state's lock since the last call.
func TakeLongestRead() time.Duration { return time.Duration(longestRead.Swap(0)) }
