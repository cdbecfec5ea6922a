package leases

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// TestFrozenLeasesEnd: while leases are frozen, each change keeps the old value. That must end, also under constant renewals.
func TestFrozenLeasesEnd(t *testing.T) {
	var mu sync.RWMutex
	all, r := New(Lookups{}, nil, nil), recordAt("", "a/1").Record
	kept := func() int {
		all.tree.changing(r)
		return len(all.tree.frozen)
	}

	held := all.Freeze(&mu)
	all.CountByLabel(&mu, "", "team")(func() {})
	if got := kept(); got != 1 {
		t.Fatalf("old values are kept for %d readers, want only for the snapshot that is in use", got)
	}

	held.Release()
	if kept() != 0 {
		t.Fatal("old values are kept for a snapshot that was released")
	}

	all.Freeze(&mu)
	go runtime.GC()
	for begin := time.Now(); kept() != 0; runtime.Gosched() {
		if time.Since(begin) > time.Minute {
			t.Fatal("old values are kept for a snapshot that nobody has any more")
		}
	}
}
