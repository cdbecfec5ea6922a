//go:build !race

// One goroutine does everything here, so the race detector could find nothing, and would take ten times as long.

package fsm_test

import (
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"testing"

	"github.com/leasehold/leasehold/fsm"
)

// TestS18_ASnapshotChangesNoDecision: random histories of all commands are applied to a node that replays everything, and to one
// that starts again from a snapshot at random points. Their results and states must be equal. All limits are so small that the
// histories cross them, and those that must decide nothing differ between the two.
func TestS18_ASnapshotChangesNoDecision(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // many small states are created and dropped
	chance := rand.New(rand.NewPCG(0, 0))
	fsm.ShrunkLimits(chance).UseIn(t)
	fsm.ShrunkLocalLimits(chance).UseIn(t)
	first, last := uint64(1), uint64(*replayHistories)
	if *replaySeed != 0 {
		first, last = *replaySeed, *replaySeed
	} else if testing.Short() {
		last = min(last, 100)
	}
	seen := outcomes{accepted: map[reflect.Type]int{}, refusals: map[string]bool{}}
	for seed := first; seed <= last; seed++ {
		if err := runHistory(t, seed, seen); err != nil {
			t.Fatalf("seed %d: %v\nrun it alone: go test ./fsm -run %s -replay.seed %d -v", seed, err, t.Name(), seed)
		}
	}
	if last-first >= 99 {
		seen.check(t)
	}
}
