package client

import (
	"testing"
	"time"
)

// The test is in the package, since only thousands of waiters would show the spread from outside.
func TestWaitersDoNotRepeatTheirCallsTogether(t *testing.T) {
	seen := map[time.Duration]bool{}
	for range 1000 {
		wait := spread(longPoll)
		seen[wait] = true
		if wait < longPoll/2 || wait > longPoll || wait%time.Second != 0 {
			t.Fatalf("a wait of %v, want whole seconds between half of %v and all of it", wait, longPoll)
		}
	}
	if len(seen) < 10 || spread(0) != 0 {
		t.Errorf("%d different waits, and %v for no wait; want at least 10, and 0", len(seen), spread(0))
	}
}
