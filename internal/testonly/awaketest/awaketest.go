// Package awaketest simulates pauses of the process for tests in virtual time.
package awaketest

import (
	"time"

	"github.com/leasehold/leasehold/internal/awake"
)

// Clock returns a clock for which, if paused is set, every wait of more than a second is a pause. Otherwise there are none.
func Clock(paused bool) *awake.Clock {
	// With so long a tick, no wait of a test is long enough to count as a pause.
	if !paused {
		return awake.NewClock(time.Now, 1000*time.Hour)
	}

	// Nothing runs this clock, so successive readings that are more than two ticks apart have a pause between them.
	return awake.NewClock(time.Now, 500*time.Millisecond)
}
