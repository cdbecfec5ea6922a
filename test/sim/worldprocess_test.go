package sim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// planVariable makes TestOnePlan run the plan that it holds.
const planVariable = "LEASEHOLD_SIM_PLAN"

// reportMark precedes the report in the output of a process.
const reportMark = "\nreport: "

// replayMemory limits a process that replays, in bytes. It has no garbage collector, whose work would change the order of goroutines,
// so the kernel must stop one that runs away.
const replayMemory = 2 << 30

// runReport is what one run of a plan reports.
type runReport struct {
	Violations []judge.Violation
	Story      string // what led to the first violation
	Trace      string
	Exempted   map[string]int
	Routes     []string
	Counts     map[string]int
	CPU        time.Duration
}

// runPlan runs a plan in a process of its own: what earlier runs leave in memory would keep it from replaying, and a node that
// panics ends its process.
func runPlan(p plan) (o runReport) {
	text, _ := json.Marshal(p) // never fails for this type
	cmd := exec.Command(os.Args[0], "-test.run=^TestOnePlan$")
	cmd.Env = append(os.Environ(), planVariable+"="+string(text), "HTTP_PROXY=", "http_proxy=") // the engine aws would use a proxy
	if dir := os.Getenv("LEASEHOLD_SIM_COVERAGE"); dir != "" {
		cmd.Args = append(cmd.Args, fmt.Sprintf("-test.coverprofile=%s/%d.cover", dir, p.Seed))
	}
	if replays() {
		cmd.Env = append(cmd.Env, "LEASEHOLD_SIM_REPLAY=1", "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=off")
	} else {
		cmd.Env = append(cmd.Env, "GOGC=400")
	}

	out, err := cmd.CombinedOutput()
	before, report, found := bytes.Cut(out, []byte(reportMark))
	if os.Getenv("LEASEHOLD_SIM_LOG") != "" {
		os.Stderr.Write(before)
	}
	if found {
		found = json.NewDecoder(bytes.NewReader(report)).Decode(&o) == nil
	}

	if err != nil || !found {
		if found {
			_, out, _ = bytes.Cut(report, []byte("\n"))
			out = append(before, out...)
		}
		failure := judge.Violation{Rule: "0, the process", Text: fmt.Sprintf("failed (%v):\n%.6000s", err, out)}
		o.Violations, o.Story = append(o.Violations, failure), o.Story+failure.String()
	}

	if cmd.ProcessState != nil {
		o.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return o
}

// TestOnePlan is the process that runPlan starts. Without a plan it runs one seed itself, which suits a debugger or a profile.
func TestOnePlan(t *testing.T) {
	p := planOf(number(t, "LEASEHOLD_SIM_SEED", 1))
	text := os.Getenv(planVariable)
	if text != "" {
		p = plan{}
		if err := json.Unmarshal([]byte(text), &p); err != nil {
			t.Fatal(err)
		}
	}

	if text != "" && replays() {
		if err := syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: replayMemory, Max: replayMemory}); err != nil {
			t.Fatal(err)
		}
	}

	watch := time.AfterFunc(standstill, func() { panic(fmt.Sprintf("seed %d stands still", p.Seed)) })
	defer watch.Stop()
	cryptotest.SetGlobalRandom(t, p.Seed)
	synctest.Test(t, func(t *testing.T) {
		for range p.Seed % 1000 { // with the overlay, each process has the same random numbers
			rand.Uint64()
		}

		w, err := newWorld(p)
		if err != nil {
			t.Fatal(err)
		}
		w.run()

		o := w.report()
		if text != "" {
			report, _ := json.Marshal(o) // never fails for this type
			fmt.Printf("%s%s\n", reportMark, report)
		} else if o.Story != "" {
			t.Error(o.Story)
		}
	})
}

func (w *world) report() runReport {
	verdict, lines := w.verdict(), w.allLines()
	o := runReport{
		Violations: verdict.Violations, Exempted: verdict.Exempted, Trace: trace(lines), Routes: slices.Sorted(maps.Keys(w.routes)),
		Counts: map[string]int{
			"credentials": len(w.facts.Credentials), "reads of static passwords": len(w.facts.Showings),
			"restores": len(w.facts.Restores), "rewinds": len(w.facts.Rewinds()),
			"copies": len(w.facts.Copies), "calls to targets": len(w.facts.Calls),
			"locks held": len(w.facts.Holdings), "virtual seconds": int(w.facts.End.Seconds()), "drills": len(w.facts.Drills),
		},
	}
	maps.Copy(o.Counts, w.counts)
	o.Counts[lockOuts] += countCalls(w.facts.Calls, sql.IsLockOut)
	o.Counts[bulkDrops] += countCalls(w.facts.Calls, sql.IsBulkDrop)
	o.Counts[replicaCalls] = countCalls(w.facts.Calls, sql.IsAtReplica)
	if !slices.ContainsFunc(w.lines, func(l line) bool { return l.kind == faultLine }) {
		o.Counts["seeds without a fault"] = 1
	}
	if len(o.Violations) > 0 {
		o.Story = story(lines, o.Violations[0], w.facts.Credentials)
	}
	return o
}

// replays reports whether the binary was built with the overlay of test/sim/overlay, which adds this method.
func replays() bool {
	_, overlaid := any(new(runtime.MemStats)).(interface{ Replays() })
	return overlaid
}

// reduce leaves steps out of a plan for as long as the same rule is broken, and returns the smallest plan that it finds.
func reduce(p plan, o runReport, runs int) (plan, runReport) {
	rule := o.Violations[0].Rule
	try := func(smaller plan) bool {
		if runs--; runs < 0 {
			return false
		}
		again := runPlan(smaller)
		if len(again.Violations) == 0 || again.Violations[0].Rule != rule {
			return false
		}
		p, o = smaller, again
		return true
	}

	without := func(drop func(i int, st planStep) bool) plan {
		smaller := p
		smaller.Steps = nil
		for i, st := range p.Steps {
			if !drop(i, st) {
				smaller.Steps = append(smaller.Steps, st)
			}
		}
		return smaller
	}

	try(without(func(_ int, st planStep) bool { return st.At > o.Violations[0].At }))
	if calm := p; calm.Contenders {
		calm.Contenders = false
		try(calm)
	}

	for size := (len(p.Steps) + 1) / 2; size > 0 && runs > 0; size /= 2 {
		for from := 0; from < len(p.Steps); {
			if !try(without(func(i int, _ planStep) bool { return from <= i && i < from+size })) {
				from += size
			}
		}
	}
	return p, o
}
