package sim

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// busyTime is the part of a run in which steps begin.
const busyTime = 50 * time.Second

// plan is everything that a seed decides before a run. A run of whole servers takes a plan and not a seed, so that a failure can be
// reduced by leaving steps out.
type plan struct {
	Seed       uint64
	Kinds      []string // the kind of each mount's target
	Statics    bool     // the mounts have static roles, if their engine does
	Contenders bool     // clients compete for a lock all the time, so that every step meets holders and waiters
	Audit      bool     // an audit device is enabled
	Flaky      bool     // clients' requests and responses are delayed and lost
	SlowTimers bool
	Offsite    bool // the seal key is wrapped for sources, and snapshots are uploaded
	Failover   bool // the steps are the rounds of TestFailover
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
	share int // the percentage of plans that have it
	run   func(a *actor)
	needs string // another operation, without which this one does nothing
}

// operationGroup is a set of related operations, which some plans favour together.
type operationGroup struct {
	name       string
	operations []operation
}

// operationGroups lists all operations. To add one, see CONTRIBUTING.md.
func operationGroups() []operationGroup {
	return []operationGroup{
		{"clients", clientOperations},
		{"holders", holderOperations},
		{"locks", lockOperations},
		{"repeats", repeatOperations},
		{"static roles", staticOperations},
		{"operator", operatorOperations},
		{"access", accessOperations},
		{"tokens", tokenOperations},
		{"backups", backupOperations},
		{"exercises", exerciseOperations},
		{"site", siteOperations},
	}
}

func operations() (all []operation) {
	for _, group := range operationGroups() {
		all = append(all, group.operations...)
	}
	return all
}

// generators returns a function that gives each name its own random generator, seeded by the seed and the name. A new operation or
// fault thus does not shift the choices of the others.
func generators(seed uint64) func(name string) *rand.Rand {
	byName := make(map[string]*rand.Rand)
	return func(name string) *rand.Rand {
		if byName[name] == nil {
			byName[name] = rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendf(nil, "%d %s", seed, name))))
		}
		return byName[name]
	}
}

// style is the mix of a plan. Each restore, pause or further fault brings exemptions, so a narrow plan finds what a busy one hides.
type style int

const (
	busy    style = iota // many operations, and several faults
	focused              // some groups of operations very often, the others rarely, and at most one kind of fault
	lossy                // few operations, and one loss of recent history, at a target or in the cluster
)

// planOf returns the plan of a seed. Each has only some of the operations and faults, but has those several times, so that rare
// pairs meet.
func planOf(seed uint64) plan { return planFrom(seed, operationGroups(), targetFaults) }

func planFrom(seed uint64, groups []operationGroup, atTargets []fault) plan {
	rngOf := generators(seed)
	rng := rngOf("plan")
	p := plan{Seed: seed, Statics: rng.IntN(4) > 0, Audit: rng.IntN(6) == 0, Flaky: rng.IntN(3) == 0, SlowTimers: rng.IntN(8) > 0}
	style := pick(rng, []style{busy, focused, lossy})
	for range 1 + rng.IntN(4)/3 {
		p.Kinds = append(p.Kinds, pick(rng, weightedKinds))
	}
	p.Contenders = style != lossy && rngOf("contenders").IntN(4) > 0
	if style == focused {
		p.Flaky = rng.IntN(2) == 0
	}

	for _, group := range groups {
		favoured := style == focused && rngOf("group "+group.name).IntN(2) == 0
		for _, o := range group.operations {
			share, times := o.share, o.times
			if favoured {
				share, times = share*5/2, times*2
			} else if style != busy {
				share /= 3
			}
			if rngOf(o.name).IntN(100) < share {
				p.add(rngOf(o.name), o.name, times, o.needs)
			}
		}
	}

	if style == lossy {
		p.addLoss(rngOf("loss"))
	} else {
		p.addFaults(rngOf, atTargets, style)
	}
	if rng := rngOf(hitsLockOut.name); style == busy && slices.Contains([]string{"postgres", "mysql"}, p.Kinds[0]) && rng.IntN(4) > 0 {
		p.add(rng, hitsLockOut.name, 3, "")
	}
	if p.Offsite = rngOf("offsite").IntN(offsiteShare) == 0; p.Offsite {
		p.addSiteSteps(rngOf("site"))
	}

	if style == focused && rng.IntN(2) == 0 {
		p.crowd()
	}
	slices.SortStableFunc(p.Steps, func(a, b planStep) int { return cmp.Compare(a.At, b.At) })
	return p
}

// crowd moves all steps into a part of the busy time, so that more of them overlap.
func (p *plan) crowd() {
	for i := range p.Steps {
		p.Steps[i].At = (p.Steps[i].At / 3).Truncate(time.Millisecond)
	}
}

// addLoss gives the plan a target that has something to lose, and one step that loses it.
func (p *plan) addLoss(rng *rand.Rand) {
	switch rng.IntN(5) {
	case 0:
		p.Statics = true
		p.add(rng, undoChanges, 1, "")
	case 1:
		p.add(rng, saveSnapshot, 1, "")
		p.add(rng, clusterLost.name, 1, saveSnapshot)
	case 2:
		p.Kinds, p.Statics = []string{pick(rng, []string{"redis", "sentinel"})}, true
		p.add(rng, setsBack.name, 1, "")
	case 3:
		p.add(rng, majorityLost.name, 1, "")
	default:
		p.Kinds, p.Statics = []string{pick(rng, []string{"postgres", "mysql"})}, true
		p.add(rng, losesChanges.name, 1, "")
	}
}

func (p *plan) addFaults(rngOf func(string) *rand.Rand, atTargets []fault, style style) {
	// Each fault draws a number and the highest wins, so a new fault changes only the plans that get it.
	addOneOf := func(faults []fault, most int) {
		name, highest := "", uint64(0)
		for _, f := range faults {
			if n := rngOf("choice of " + f.name).Uint64(); n >= highest {
				name, highest = f.name, n
			}
		}
		p.add(rngOf(name), name, most, "")
	}

	rng, own := rngOf("faults"), faultsOfKind[p.Kinds[0]]
	families := [][]fault{clusterFaults(), atTargets, atTargets}
	if style == focused {
		if rng.IntN(2) == 0 { // without faults, the rules allow much less
			addOneOf(pick(rng, families), 3)
		}
		return
	}

	if rng.IntN(8) == 0 {
		return
	}
	for range 1 + rng.IntN(3) {
		addOneOf(pick(rng, families), 3)
	}

	if rng.IntN(4) > 0 && len(own) > 0 {
		addOneOf(own, 2)
	}
	if rng.IntN(4) == 0 {
		p.add(rngOf(clusterLost.name), clusterLost.name, 1, saveSnapshot)
	}
	if rng.IntN(8) == 0 {
		p.add(rngOf(majorityLost.name), majorityLost.name, 1, "")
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

func TestANewOperationOrFaultLeavesOtherStepsAlone(t *testing.T) {
	isNew := func(st planStep) bool { return st.Name == "new" }
	groups := slices.Insert(operationGroups(), 0, operationGroup{"new", []operation{{name: "new", times: 3, share: 50}}})
	atTargets := slices.Concat([]fault{{name: "new"}}, targetFaults)

	withOperation, withFault := 0, 0
	for seed := range uint64(200) {
		want := planOf(seed).Steps
		got := planFrom(seed, groups, targetFaults).Steps
		withOperation += len(got) - len(want)
		if got = slices.DeleteFunc(got, isNew); !slices.Equal(got, want) {
			t.Fatalf("seed %d with a new operation: the other steps are %v, want %v", seed, got, want)
		}

		if got = planFrom(seed, operationGroups(), atTargets).Steps; slices.ContainsFunc(got, isNew) {
			withFault++
		} else if !slices.Equal(got, want) {
			t.Fatalf("seed %d does not get the new fault: its steps are %v, want %v", seed, got, want)
		}
	}

	if withOperation == 0 {
		t.Error("the new operation has no steps, want some")
	}
	if withFault == 0 {
		t.Error("the new fault is in no plan, want it in some")
	}
}
