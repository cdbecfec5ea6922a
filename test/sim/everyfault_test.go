//go:build system && release

package sim

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// TestEveryFault continues TestSimulation with the next seeds, enough of them for every kind of fault to strike.
func TestEveryFault(t *testing.T) {
	const runs, more = 100, 25
	first, seen := testseed.Get(t)+defaultRuns, newTally()
	runSeeds(t, seen, first, runs)
	// A fault strikes only if the cluster is in the right state, so more runs may be needed.
	for ; !t.Failed() && seen.void() != "" && seen.extra < 2*runs; seen.extra += more {
		runSeeds(t, seen, first+runs+uint64(seen.extra), more)
	}
	fmt.Print(seen)
	if why := seen.void(); why != "" {
		t.Errorf("too little happened in the runs:\n%s", why)
	}
}
