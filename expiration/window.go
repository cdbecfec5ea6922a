package expiration

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// Window holds the times of what counts towards a rate, the oldest first.
type Window []lease.Time

// add records n events at now, and forgets those that no longer count.
func (w *Window) add(now lease.Time, n int) {
	*w = w.lastSecond(now)
	for range n {
		*w = append(*w, now)
	}
}

// left returns how many events may happen at now if any second may have at most rate. If there are none, next is the time of the
// next one.
func (w Window) left(rate int, now lease.Time) (n int, next lease.Time) {
	if used := len(w.lastSecond(now)); used < rate {
		return rate - used, 0
	}
	return 0, w[len(w)-rate].Add(time.Second)
}

func (w Window) lastSecond(now lease.Time) Window {
	first, _ := slices.BinarySearch(w, now.Add(-time.Second)+1)
	return w[first:]
}
