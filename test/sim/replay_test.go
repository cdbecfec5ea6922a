//go:build manual

package sim

import (
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"
)

const (
	replayRuns = 100
	// replayPercent is the share of seeds that must give the same trace twice.
	replayPercent = 99
)

// TestReplay runs each seed twice and compares the traces, whether or not the seed breaks a rule. Run it with scripts/simulate.sh.
func TestReplay(t *testing.T) {
	if !replays() {
		t.Fatal(`this binary was built without the overlay: run "scripts/simulate.sh replay"`)
	}

	first, runs := seedRange(t, 1, replayRuns)
	var repeated atomic.Uint64
	var workers errgroup.Group
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for seed := first; seed < first+runs; seed++ {
		workers.Go(func() error {
			a, b := runPlan(planOf(seed)), runPlan(planOf(seed))
			switch {
			case a.Trace == "" || b.Trace == "":
				fmt.Printf("seed %d left no trace:\n%s\n", seed, a.Story+b.Story)
			case a.Trace != b.Trace:
				fmt.Printf("seed %d does not repeat:\n%s", seed, firstDifference(a.Trace, b.Trace))
			default:
				repeated.Add(1)
			}
			return nil
		})
	}
	_ = workers.Wait() // none returns an error

	fmt.Printf("%d of %d seeds gave the same trace twice\n", repeated.Load(), runs)
	if repeated.Load()*100 < runs*replayPercent {
		t.Errorf("fewer than %d of 100 seeds repeat", replayPercent)
	}
}

// firstDifference shows the last lines that two traces share, and how each goes on.
func firstDifference(a, b string) string {
	const shown = 3
	left, right := strings.Split(a, "\n"), strings.Split(b, "\n")
	same := 0
	for same < min(len(left), len(right)) && left[same] == right[same] {
		same++
	}
	var text strings.Builder
	show := func(mark string, lines []string) {
		for _, l := range lines[:min(shown, len(lines))] {
			fmt.Fprintf(&text, "%s %s\n", mark, l)
		}
	}
	show(" ", left[max(same-shown, 0):same])
	show("-", left[same:])
	show("+", right[same:])
	return text.String()
}
