package sim

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

const (
	failoverRuns   = 14 // each kind of target twice
	failoverRounds = 8
	failoverStep   = "failover"
	plannedRounds  = 2
	plannedStep    = "planned work"
)

// failoverKinds has each kind of target once. Consecutive seeds take them in turn.
var failoverKinds = []string{"postgres", "redis", "webhook", "mysql", "rabbitmq", "sentinel", "aws"}

// failoverPlanOf returns a plan whose steps are rounds. They follow each other, so they need no times.
func failoverPlanOf(seed uint64) plan {
	rng := generators(seed)(failoverStep)
	p := plan{Seed: seed, Failover: true, Kinds: []string{failoverKinds[seed%uint64(len(failoverKinds))]}, Audit: rng.IntN(3) == 0}
	for range failoverRounds {
		p.Steps = append(p.Steps, planStep{Name: failoverStep, Seed: rng.Uint64()})
	}
	for range plannedRounds {
		p.Steps = append(p.Steps, planStep{Name: plannedStep, Seed: rng.Uint64()})
	}
	return p
}

// TestFailover hits only the leader, while clients that never retry make every kind of call that their node must finish. (S25)
func TestFailover(t *testing.T) {
	first, runs := worldSeeds(t, testsize.Pick[uint64](2, failoverRuns))
	seen := runWorlds(t, first, runs, failoverPlanOf)
	fmt.Print(seen.totals())
	if got, want := seen.counts[countSurvived], int(runs)*failoverRounds; got < want {
		t.Errorf("%d calls got their response across a change of the leader, want at least %d: the faults miss the calls", got, want)
	}
}
