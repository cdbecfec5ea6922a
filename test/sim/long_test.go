//go:build manual

package sim

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestLong runs new seeds for the duration in LEASEHOLD_SIM_FOR, and goes on after those that fail. It starts a process for every
// few seeds, because a node that panics or stands still ends its process.
func TestLong(t *testing.T) {
	text := os.Getenv("LEASEHOLD_SIM_FOR")
	if text == "" {
		t.Fatal("set LEASEHOLD_SIM_FOR to a duration such as 1h")
	}
	length, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("LEASEHOLD_SIM_FOR: %v: give a duration such as 1h", err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()

	const batch = 20
	passed, failed := 0, 0
	for seed := number(t, "LEASEHOLD_SIM_SEED", newSeed()); ctx.Err() == nil; seed += batch {
		cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestSimulation$", "-test.v")
		cmd.Env = append(os.Environ(), fmt.Sprint("LEASEHOLD_SIM_SEED=", seed), fmt.Sprint("LEASEHOLD_SIM_RUNS=", batch))
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState == nil && ctx.Err() == nil {
			t.Fatal(err)
		}

		passed += bytes.Count(out, []byte("--- PASS: TestSimulation/runs/"))
		failed += bytes.Count(out, []byte("--- FAIL: TestSimulation/runs/"))
		if err != nil && (ctx.Err() == nil || bytes.Contains(out, []byte("_test.go:"))) { // else the time is over
			t.Fail()
			fmt.Printf("FAILED among the seeds %d to %d: %v\n", seed, seed+batch-1, err)
			printFailures(string(out))
		}
		fmt.Printf("%s seeds up to %d: %d passed, %d failed\n", time.Now().Format(time.TimeOnly), seed+batch-1, passed, failed)
	}
}

// printFailures prints the output of a test without the lines about seeds that waited or passed.
func printFailures(out string) {
	for line := range strings.Lines(out) {
		if !strings.HasPrefix(line, "=== RUN") && !strings.HasPrefix(line, "=== PAUSE") && !strings.Contains(line, "--- PASS") {
			fmt.Print(line)
		}
	}
}
