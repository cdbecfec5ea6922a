//go:build integration || release

package main

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// checkRepeats builds a program that depends on chance with the overlay. It must always print the same, but only when it is to replay.
func checkRepeats(t *testing.T) {
	s, err := generate()
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "chance")
	if err := s.build("-o", program, "./chance"); err != nil {
		t.Fatal(err)
	}

	const runs = 5
	for replay, want := range map[string]int{"1": 1, "": runs} {
		outputs := make(map[string]bool)
		for range runs {
			cmd := exec.Command(program)
			cmd.Env = []string{"LEASEHOLD_SIM_REPLAY=" + replay, "GOMAXPROCS=1", "GOGC=off"}
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			outputs[string(out)] = true
		}

		if len(outputs) != want {
			t.Errorf("LEASEHOLD_SIM_REPLAY=%s: got %d different outputs in %d runs, want %d", replay, len(outputs), runs, want)
		}
	}
}
