package cluster

import (
	"testing"
	"time"
)

// TestS32_TheAgeDuringASnapshot is internal because a test cannot stop a node between dropping its state and loading the next.
func TestS32_TheAgeDuringASnapshot(t *testing.T) {
	now, applied := time.Unix(1000, 0), uint64(5)
	a := &stateAge{now: func() time.Time { return now }, applied: func() uint64 { return applied }}

	a.record(5, now)
	for i := range uint64(1000) {
		now = now.Add(time.Second)
		a.record(100+i, now)
	}
	if len(a.pending) > maxPending {
		t.Errorf("%d points are kept, want at most %d", len(a.pending), maxPending)
	}

	for _, step := range []struct {
		what    string
		applied uint64
		want    time.Duration
	}{
		{"while the snapshot arrives", 5, 1000 * time.Second},
		{"when the state was dropped", 0, UnknownAge},
		{"with a snapshot of 15 s ago", 1084, 15 * time.Second},
		{"with the entries after it", 1099, 0},
	} {
		applied = step.applied
		if got := a.age(); got != step.want {
			t.Errorf("%s: got %v, want %v", step.what, got, step.want)
		}
	}
}
