package sim

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/testseed"
)

const (
	worldRuns = 40
	// reductionRuns limits the runs that reduce a failure.
	reductionRuns = 60
)

// summary adds up the outcomes of several runs.
type summary struct {
	mu               sync.Mutex // guards the fields below
	runs             int
	failed           []uint64
	cpu              time.Duration
	counts, exempted map[string]int
}

func (s *summary) add(seed uint64, o runReport) (failures int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs++
	s.cpu += o.CPU
	if len(o.Violations) > 0 {
		s.failed = append(s.failed, seed)
	}
	for name, n := range o.Counts {
		s.counts[name] += n
	}
	for name, n := range o.Exempted {
		s.exempted[name] += n
	}
	return len(s.failed)
}

func (s *summary) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d seeds in %.0f s of CPU time; failed: %v\n", s.runs, s.cpu.Seconds(), slices.Sorted(slices.Values(s.failed)))
	for _, name := range slices.Sorted(maps.Keys(s.counts)) {
		fmt.Fprintf(&text, "%9d %s\n", s.counts[name], name)
	}
	for _, name := range slices.Sorted(maps.Keys(s.exempted)) {
		fmt.Fprintf(&text, "%9d exempted: %s\n", s.exempted[name], name)
	}
	return text.String()
}

// TestWorld runs whole servers with real engines against modelled targets, under a random operator, random clients and faults.
func TestWorld(t *testing.T) {
	first, runs := testseed.Get(t), uint64(worldRuns)
	if seed := number(t, "LEASEHOLD_SIM_SEED", 0); seed != 0 {
		first, runs = seed, 1
	}
	runs = number(t, "LEASEHOLD_SIM_RUNS", runs)
	reduced := int(number(t, "LEASEHOLD_SIM_REDUCE", 1))
	seen := &summary{counts: map[string]int{}, exempted: map[string]int{}}
	var workers errgroup.Group
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for seed := first; seed < first+runs; seed++ {
		workers.Go(func() error {
			p := planOf(seed)
			o := runPlan(p)
			if os.Getenv("LEASEHOLD_SIM_TRACE") != "" {
				fmt.Print(o.Trace)
			}
			failures := seen.add(seed, o)
			if len(o.Violations) == 0 {
				return nil
			}
			all := len(p.Steps)
			if failures <= reduced {
				p, o = reduce(p, o, reductionRuns)
			}
			t.Errorf("seed %d, at %v, with %d of its %d steps:\n%s", seed, p.Kinds, len(p.Steps), all, o.Story)
			return nil
		})
	}
	_ = workers.Wait() // none returns an error
	fmt.Print(seen)
}
