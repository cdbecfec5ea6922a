//go:build !race

// The lists share no state, so the race detector could find nothing, and would take ten times as long.

package fsm_test

import (
	"flag"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
)

var (
	modelLists = flag.Uint64("model.lists", 1000, "random command lists that TestModel runs")
	modelSeed  = flag.Uint64("model.seed", 0, "run this one list of TestModel and say what it does")
)

// TestModel: random lists of commands are applied to the state and to the naive model. At random points, copies that were
// restored, replayed or built from differently packed entries must be equal to the state, and all derived state must be equal to
// what is recomputed. The test covers S3, S4, S7, S8, S9, S10, S14, S17, S18 and S20.
func TestModel(t *testing.T) {
	if *modelSeed != 0 {
		if err := runList(t, *modelSeed, true); err != nil {
			t.Fatal(err)
		}
		return
	}
	lists := *modelLists
	if testing.Short() {
		lists = min(lists, 50)
	}
	runLists(t, 1, lists)
}

// runLists runs the lists of consecutive seeds, on all processors.
func runLists(t *testing.T, first, lists uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // many small states are created and dropped
	var next atomic.Uint64
	var failed atomic.Bool
	var running sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		running.Go(func() {
			for n := next.Add(1) - 1; n < lists && !failed.Load(); n = next.Add(1) - 1 {
				if err := runList(t, first+n, false); err != nil {
					failed.Store(true)
					t.Errorf("seed %d: %v\nrun it alone: go test ./fsm -run TestModel -model.seed %d -v", first+n, err, first+n)
				}
			}
		})
	}
	running.Wait()
}
