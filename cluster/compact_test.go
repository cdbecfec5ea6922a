package cluster

import (
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestSnapshotIsDueByCommands: a restart replays all commands since the last snapshot, so their number decides when a snapshot is
// due, not the number of entries.
func TestSnapshotIsDueByCommands(t *testing.T) {
	t.Parallel()
	state := fsm.New()
	tick, err := fsm.EncodeCommand(&command.Tick{})
	if err != nil {
		t.Fatal(err)
	}

	batch := make([][]byte, 4096)
	for i := range batch {
		batch[i] = tick
	}
	apply := func(index uint64, commands int) {
		if _, err := state.Apply(index, fsm.EncodeEntry(lease.Time(1), batch[:commands])); err != nil {
			t.Fatal(err)
		}
	}

	var c sinceSnapshot
	c.begin(state)
	index, commands := uint64(0), 0
	for ; commands < compactAfter-4096; commands += 4096 {
		index++
		apply(index, 4096)
	}
	apply(index+1, compactAfter-commands-1)
	if c.due(state) {
		t.Fatalf("a snapshot is due after %d commands, want %d", compactAfter-1, compactAfter)
	}

	apply(index+2, 1)
	if !c.due(state) {
		t.Fatalf("no snapshot is due after %d commands in %d entries", compactAfter, index+2)
	}

	c.begin(state)
	if c.due(state) {
		t.Fatal("a snapshot is due right after one was taken")
	}

	index += 2
	for commands = 0; !c.due(state) && commands < 2*burstFactor*compactAfter; commands += 8 * 4096 {
		for range 8 {
			index++
			apply(index, 4096)
		}
	}
	if commands != burstFactor*compactAfter {
		t.Errorf("during a burst a snapshot is due after %d commands, want %d", commands, burstFactor*compactAfter)
	}

	for _, tt := range []struct{ entries, wantChecks int }{
		{compactAfter / restFactor / 4096, restIntervals + 1}, // the first check finds them
		{compactAfter/restFactor/4096 - 1, 0},
	} {
		c.begin(state)
		for range tt.entries {
			index++
			apply(index, 4096)
		}

		got := 0
		for checks := 1; got == 0 && checks < 3*restIntervals; checks++ {
			if c.due(state) {
				got = checks
			}
		}
		if got != tt.wantChecks {
			t.Errorf("at rest after %d commands, a snapshot is due at check %d, want %d (0: never)", tt.entries*4096, got, tt.wantChecks)
		}
	}
}

// TestASnapshotIsDueAfterARestore: the parts of a restored snapshot are in the log, so a new snapshot is due at once, but only
// one.
func TestASnapshotIsDueAfterARestore(t *testing.T) {
	state := fsm.New()
	var c sinceSnapshot
	c.begin(state)
	if c.due(state) {
		t.Fatal("a snapshot of nothing is due")
	}
	c.lineage = "r1" // as if it had got its state in another way
	if !c.due(state) {
		t.Error("no snapshot is due after a restore")
	}
	c.begin(state)
	if c.due(state) {
		t.Error("a snapshot is due right after one was taken")
	}
}
