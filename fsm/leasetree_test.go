package fsm

import (
	"runtime"
	"testing"
	"time"
)

// TestFrozenLeasesEnd: while leases are frozen, each change keeps the old value. That must end, also under constant renewals.
func TestFrozenLeasesEnd(t *testing.T) {
	s, r := New(), recordAt("", "a/1").record
	kept := func() int {
		s.core.tree.changing(r)
		return len(s.core.tree.frozen)
	}
	held := s.Snapshot()
	s.Hash()
	s.CountByLabel("", "team")
	if got := kept(); got != 1 {
		t.Fatalf("old values are kept for %d readers, want only for the snapshot that is in use", got)
	}
	if held.Release(); kept() != 0 {
		t.Fatal("old values are kept for a snapshot that was released")
	}
	s.Snapshot()
	go runtime.GC()
	for begin := time.Now(); kept() != 0; runtime.Gosched() {
		if time.Since(begin) > time.Minute {
			t.Fatal("old values are kept for a snapshot that nobody has any more")
		}
	}
}
