// Package sim runs clusters of whole servers in virtual time, in a synctest bubble. The network, the disks, the clocks and the targets
// are simulated, and a seed chooses their faults. Clients record what they see, and each run is checked by its history alone.
//
// There are two workloads. TestWorld (world*_test.go) uses the real engines against models of targets, and asks which passwords work;
// docs/internals/reliability.md has its commands. TestSimulation makes many more calls against a fake engine, and checks their order:
//
//	go test ./test/sim                                                    the first 50 seeds
//	go test -tags system,release ./test/sim                               and 100 more
//	LEASEHOLD_SEED=random go test ./test/sim                              new seeds
//	LEASEHOLD_SIM_SEED=17 go test -run TestSimulation ./test/sim          repeat the faults and calls of one seed
//	LEASEHOLD_SIM_FOR=1h go test -tags manual -v -timeout 0 -run TestLong ./test/sim
//	LEASEHOLD_SIM_HISTORY=file go test -tags manual -run TestKeptHistory ./test/sim
//
// A seed determines the faults and the calls, but not the order in which goroutines run. So the history of a failed run is saved
// (below LEASEHOLD_SIM_DIR, or a directory for temporary files) and can be checked again. With LEASEHOLD_SIM_LOG=1, the nodes'
// logs are printed.
package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/test/lockcheck"
)

const (
	defaultRuns = 50
	standstill  = 5 * time.Minute // limit of the real time of one run
)

// simulate runs one seed in its own bubble.
func simulate(t *testing.T, seed uint64, opts options) *history {
	t.Helper()
	// Virtual time stops while a goroutine waits for something outside of the bubble. This timer is outside, and ends such a run.
	watch := time.AfterFunc(standstill, func() { panic(fmt.Sprintf("seed %d stands still", seed)) })
	defer watch.Stop()
	var h *history
	synctest.Test(t, func(t *testing.T) {
		s, err := newSim(seed, opts)
		if err != nil {
			t.Fatal(err)
		}
		s.run()
		h = &s.hist
	})
	return h
}

// optionsOf returns the options of a seed. Most clusters have three nodes, some four or five.
func optionsOf(seed uint64) options {
	nodes := 3
	switch seed % 8 {
	case 3, 7:
		nodes = 5
	case 5:
		nodes = 4
	}
	opts := options{nodes: nodes, length: 25 * time.Second, clients: 7, faults: faults, rareSnapshots: seed/8%3 == 0}
	if seed%5 == 0 { // they make a run a quarter longer
		opts.contenders = lockcheck.Contenders
	}
	return opts
}

func newSeed() uint64 { return uint64(time.Now().UnixNano()) % 1e12 }

// number reads an integer from the environment.
func number(t *testing.T, name string, or uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return or
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v: give a whole number", name, err)
	}
	return n
}

func historyDir() string {
	if dir := os.Getenv("LEASEHOLD_SIM_DIR"); dir != "" {
		return dir
	}
	return filepath.Join(os.TempDir(), "leasehold-sim")
}

// TestSimulation runs clusters under random faults. They must keep their guarantees, and serve and clean up after the faults. (S1
// to S3, S5 to S8, S10 to S15, S17, S18, S20, S22, S24, S27 to S29, S31, L1 to L3, L5, L6, L8, L9)
func TestSimulation(t *testing.T) {
	first, runs := testseed.Get(t), testsize.Pick[uint64](3, defaultRuns)
	if seed := number(t, "LEASEHOLD_SIM_SEED", 0); seed != 0 {
		first, runs = seed, 1
	}
	seen := newTally()
	runSeeds(t, seen, first, number(t, "LEASEHOLD_SIM_RUNS", runs))
	fmt.Print(seen)
	if why := seen.idle(); why != "" && seen.runs >= defaultRuns {
		t.Errorf("too little happened in the runs:\n%s", why)
	}
}

// runSeeds runs and checks count seeds, and adds what they saw to a tally.
func runSeeds(t *testing.T, seen *tally, first, count uint64) {
	fmt.Printf("seeds %d to %d\n", first, first+count-1)
	defer debug.SetGCPercent(debug.SetGCPercent(300)) // much is created and dropped
	t.Run("runs", func(t *testing.T) {
		for seed := first; seed < first+count; seed++ {
			t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
				t.Parallel()
				h := simulate(t, seed, optionsOf(seed))
				wrong := h.check()
				seen.add(h, len(wrong))
				report(t, h, wrong)
			})
		}
	})
}

// report fails the test for each violation and saves the history.
func report(t *testing.T, h *history, wrong []violation) {
	t.Helper()
	for i, v := range wrong {
		if i == 10 {
			t.Errorf("and %d more", len(wrong)-i)
			break
		}
		t.Error(v)
	}
	if len(wrong) == 0 {
		return
	}
	path, err := h.save(historyDir())
	if err != nil {
		t.Errorf("the history is lost: %v", err)
		return
	}
	t.Errorf("seed %d of %d nodes; the history is in %s; "+
		"LEASEHOLD_SIM_HISTORY=%s go test -tags manual -run TestKeptHistory ./test/sim checks it again",
		h.Seed, h.Nodes, path, path)
}
