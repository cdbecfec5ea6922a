package health

import (
	"sync/atomic"
	"time"
)

// recentFor is how long an occurrence counts as a problem. That is longer than Prometheus' default interval, so that one which recurs shows
// in every scrape, and shorter than the alerts wait, so that a single one raises none.
const recentFor = 90 * time.Second

// Recent turns something that happens, such as a refusal, into a problem that lasts while it keeps happening. The zero value has none. It
// is safe for concurrent use.
type Recent struct{ last atomic.Pointer[occurrence] }

type occurrence struct {
	at  time.Time
	err error
}

// Note records an occurrence. err becomes the detail of the problem.
func (r *Recent) Note(now time.Time, err error) { r.last.Store(&occurrence{now, err}) }

// Clear forgets the last occurrence.
func (r *Recent) Clear() { r.last.Store(nil) }

// Check returns the error of the last occurrence if that was a short time ago, and otherwise nil.
func (r *Recent) Check(now time.Time) error {
	if last := r.last.Load(); last != nil && now.Sub(last.at) <= recentFor {
		return last.err
	}
	return nil
}
