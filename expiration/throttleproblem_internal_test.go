package expiration

import "testing"

// A node whose applying is stuck must still report its health. The scheduler has no state here, so any attempt to read that panics.
func TestThrottledNeedsNoStateWhileNothingIsThrottled(t *testing.T) {
	var s Scheduler
	if err := s.Throttled(); err != nil {
		t.Errorf("got %v, want no problem", err)
	}
}
