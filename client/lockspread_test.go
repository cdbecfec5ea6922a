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
		if wait < longPoll/2 || wait > longPoll {
			t.Fatalf("a wait of %v, want between half of %v and all of it", wait, longPoll)
		}
		if wait%time.Second != 0 {
			t.Fatalf("a wait of %v, want whole seconds", wait)
		}
	}

	if len(seen) < 10 {
		t.Errorf("got %d different waits, want at least 10", len(seen))
	}
	if spread(0) != 0 {
		t.Errorf("spread(0) = %v, want 0", spread(0))
	}
}
