package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// busyTime is the part of a run in which steps begin.
const busyTime = 50 * time.Second

// plan is everything that a seed decides before a run. A run of whole servers takes a plan and not a seed, so that a failure can be
// reduced by leaving steps out.
type plan struct {
	Seed       uint64
	Kinds      []string // of the mounts' targets
	Statics    bool     // the mounts have static roles, if their engine does
	Audit      bool     // an audit device is enabled
	Flaky      bool     // clients' requests and responses are delayed and lost
	SlowTimers bool
	Steps      []planStep
}

// planStep is one operation or fault. Its choices depend only on its own seed.
type planStep struct {
	At   time.Duration
	Name string
	Seed uint64
}

// operation is something that a client or an operator does. It runs in a goroutine of its own.
type operation struct {
	name  string
	times int // the most that a plan has
	share int // of the plans that have it, in percent
	run   func(a *actor)
	needs string // another operation, without which this one does nothing
}

// operationGroups lists all operations. To add one, see CONTRIBUTING.md.
func operationGroups() [][]operation {
	return [][]operation{
		clientOperations, lockOperations, repeatOperations, staticOperations, operatorOperations, accessOperations, backupOperations,
	}
}

func operations() []operation { return slices.Concat(operationGroups()...) }

// planOf returns the plan of a seed. Each has only some of the operations and faults, but has those several times, so that rare
// pairs meet. One group of operations is twice as likely as usual.
func planOf(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 4))
	p := plan{Seed: seed, Statics: rng.IntN(4) > 0, Audit: rng.IntN(6) == 0, Flaky: rng.IntN(3) == 0, SlowTimers: rng.IntN(8) > 0}
	for range 1 + rng.IntN(4)/3 {
		p.Kinds = append(p.Kinds, pick(rng, weightedKinds))
	}
	// Each restore, pause or further fault brings exemptions, so a quiet plan finds what a busy one hides.
	quiet := rng.IntN(4) == 0
	favourite := rng.IntN(len(operationGroups()))
	for i, group := range operationGroups() {
		for _, o := range group {
			share := o.share
			if quiet {
				share /= 3
			} else if i == favourite {
				share *= 2
			}
			if rng.IntN(100) < share {
				p.add(rng, o.name, o.times, o.needs)
			}
		}
	}
	own := faultsOfKind[p.Kinds[0]]
	switch {
	case quiet && len(own) > 0:
		p.add(rng, pick(rng, own).name, 1, "")
	case rng.IntN(3) > 0: // without faults, the rules allow much less
		p.addFaults(rng, own)
	}
	slices.SortStableFunc(p.Steps, func(a, b planStep) int { return cmp.Compare(a.At, b.At) })
	return p
}

func (p *plan) addFaults(rng *rand.Rand, own []fault) {
	for range 1 + rng.IntN(3) {
		p.add(rng, pick(rng, pick(rng, [][]fault{clusterFaults(), targetFaults, targetFaults})).name, 3, "")
	}
	if len(own) > 0 && rng.IntN(4) > 0 {
		p.add(rng, pick(rng, own).name, 2, "")
	}
	if rng.IntN(4) == 0 {
		p.add(rng, clusterLost.name, 1, saveSnapshot)
	}
}

// add adds a step up to most times. If it needs another one, it comes after the first of those, or not at all.
func (p *plan) add(rng *rand.Rand, name string, most int, needs string) {
	earliest := time.Duration(0)
	if needs != "" {
		earliest = busyTime
		for _, st := range p.Steps {
			if st.Name == needs {
				earliest = min(earliest, st.At)
			}
		}
	}
	for n := 1 + rng.IntN(most); n > 0 && earliest < busyTime; n-- {
		p.Steps = append(p.Steps, planStep{between(rng, earliest, busyTime).Truncate(time.Millisecond), name, rng.Uint64()})
	}
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

func between(rng *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(rng.Int64N(int64(most-least)))
}
