package sim

import (
	"fmt"
	"maps"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

const (
	worldRuns = 40
	// reductionRuns limits the runs that reduce a failure.
	reductionRuns = 60
	// progressInterval is the least time between two lines of progress.
	progressInterval = 30 * time.Second
)

// summary adds up the outcomes of several runs.
type summary struct {
	mu               sync.Mutex // guards the fields below
	runs             int
	failed           []uint64
	cpu              time.Duration
	counts, exempted map[string]int
	steps            map[string]int // by name
	lastProgress     time.Time
}

func newSummary() *summary {
	return &summary{counts: map[string]int{}, exempted: map[string]int{}, steps: map[string]int{}, lastProgress: time.Now()}
}

func (s *summary) add(p plan, o runReport) (failures int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs++
	s.cpu += o.CPU
	if len(o.Violations) > 0 {
		s.failed = append(s.failed, p.Seed)
	}
	for _, st := range p.Steps {
		s.steps[st.Name]++
	}
	for name, n := range o.Counts {
		s.counts[name] += n
	}
	for name, n := range o.Exempted {
		s.exempted[name] += n
	}
	return len(s.failed)
}

// progress returns a line if one is due, and otherwise nothing.
func (s *summary) progress(now time.Time, total uint64) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.lastProgress) < progressInterval {
		return ""
	}
	s.lastProgress = now
	return fmt.Sprintf("%s %d of %d seeds done, %d failed\n", now.Format(time.TimeOnly), s.runs, total, len(s.failed))
}

func (s *summary) totals() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d seeds in %.0f s of CPU time; failed: %v\n", s.runs, s.cpu.Seconds(), slices.Sorted(slices.Values(s.failed)))
	for _, name := range slices.Sorted(maps.Keys(s.counts)) {
		fmt.Fprintf(&text, "%9d %s\n", s.counts[name], name)
	}
	return text.String()
}

func (s *summary) String() string {
	var text strings.Builder
	text.WriteString(s.totals())
	for _, o := range operations() {
		fmt.Fprintf(&text, "%9d operation: %s\n", s.steps[o.name], o.name)
	}
	for _, name := range slices.Sorted(maps.Keys(s.exempted)) {
		fmt.Fprintf(&text, "%9d exempted: %s\n", s.exempted[name], name)
	}
	return text.String()
}

// TestWorld runs whole servers with real engines against modelled targets, under a random operator, random clients and faults.
func TestWorld(t *testing.T) {
	first, runs := worldSeeds(t, testsize.Pick[uint64](4, worldRuns))
	seen := runWorlds(t, first, runs, planOf)
	fmt.Print(seen)
	for _, name := range []string{lockOuts, replicaCalls} {
		if first == 1 && runs >= worldRuns && seen.counts[name] == 0 {
			t.Errorf("no seed had %s", name)
		}
	}
}

// worldSeeds returns the first seed and the number of seeds of a test that has so many by default.
func worldSeeds(t *testing.T, byDefault uint64) (first, runs uint64) {
	first, runs = 1, byDefault
	if os.Getenv("LEASEHOLD_SIM_SEED") != "" {
		runs = 1
	} else if os.Getenv("LEASEHOLD_SEED") != "" {
		first = max(testseed.Get(t), 1)
	}
	return seedRange(t, first, runs)
}

func runWorlds(t *testing.T, first, runs uint64, planOf func(seed uint64) plan) *summary {
	reduced := number(t, "LEASEHOLD_SIM_REDUCE", 1)
	seen := newSummary()

	var workers errgroup.Group
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for seed := first; seed < first+runs; seed++ {
		workers.Go(func() error {
			p := planOf(seed)
			o := runPlan(p)
			if os.Getenv("LEASEHOLD_SIM_TRACE") != "" {
				fmt.Printf("trace of seed %d, at %v:\n%s", seed, p.Kinds, o.Trace)
			}
			if failures := seen.add(p, o); len(o.Violations) > 0 {
				t.Errorf("seed %d, whose story is above: %s", seed, o.Violations[0]) // a CI may show only the end of the output
				printFailure(p, o, uint64(failures) <= reduced)
			}
			fmt.Print(seen.progress(time.Now(), runs))
			return nil
		})
	}
	_ = workers.Wait() // none returns an error

	if len(seen.failed) > 0 {
		t.Errorf("%d of %d seeds failed; their stories are above", len(seen.failed), runs)
	}
	return seen
}

// printFailure prints at once, whereas the log of a test appears only at its end.
func printFailure(p plan, o runReport, reduceFirst bool) {
	all := len(p.Steps)
	replay := fmt.Sprint("replay it with: scripts/simulate.sh ", p.Seed)
	if p.Failover {
		replay = fmt.Sprint("replay it with: scripts/simulate.sh failover ", p.Seed)
	}
	if !replays() {
		replay += " (this run had Go's ordinary scheduler, so the replay may differ)"
	}
	if reduceFirst {
		fmt.Printf("seed %d FAILED (%s) and is being reduced; %s\n", p.Seed, o.Violations[0].Rule, replay)
		p, o = reduce(p, o, reductionRuns)
		if os.Getenv("LEASEHOLD_SIM_TRACE") != "" {
			fmt.Printf("trace of seed %d with %d of its steps, which the story below is about:\n%s", p.Seed, len(p.Steps), o.Trace)
		}
	} else {
		replay += ", which also reduces it to the steps that matter"
	}
	fmt.Printf("seed %d FAILED, at %v, with %d of its %d steps:\n%s\n%s\n\n",
		p.Seed, p.Kinds, len(p.Steps), all, strings.TrimRight(o.Story, "\n"), replay)
}

// seedRange returns the first seed and the number of seeds: those of the environment, or else the given ones.
func seedRange(t *testing.T, first, runs uint64) (uint64, uint64) {
	t.Helper()
	first, runs = number(t, "LEASEHOLD_SIM_SEED", first), number(t, "LEASEHOLD_SIM_RUNS", runs)
	if !validSeeds(first, runs) {
		t.Fatalf("cannot run %d seeds from %d on: give at least one seed, all between 1 and %d", runs, first, uint64(math.MaxUint64-1))
	}
	return first, runs
}

// validSeeds refuses the ranges for which a loop up to first+runs would run nothing, and pass.
func validSeeds(first, runs uint64) bool { return first > 0 && first+runs > first }

func TestEmptyAndOverflowingSeedRangesAreRefused(t *testing.T) {
	for _, c := range []struct {
		first, runs uint64
		want        bool
	}{
		{1, 1, true},
		{math.MaxUint64 - 1, 1, true},
		{math.MaxUint64 - 1, 2, false},
		{2, math.MaxUint64, false},
		{1, 0, false},
		{0, 1, false},
	} {
		if got := validSeeds(c.first, c.runs); got != c.want {
			t.Errorf("validSeeds(%d, %d) = %v, want %v", c.first, c.runs, got, c.want)
		}
	}
}
