//go:build system && release

package faults

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestT27_NoReleaseHasTheFaultClock checks that no release contains the clock that can be set: neither its code nor the name of
// its variable. The test build contains both, which shows that the search would find them. (T27)
func TestT27_NoReleaseHasTheFaultClock(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		tags string
		want bool
	}{{"", false}, {ClockTag, true}} {
		bin := filepath.Join(t.TempDir(), "leasehold")
		build := exec.Command("go", "build", "-tags", test.tags, "-o", bin, "./cmd/leasehold")
		build.Dir = root
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}

		symbols, err := exec.Command("go", "tool", "nm", bin).Output()
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(symbols), "main.run") {
			t.Fatal("go tool nm shows nothing of package main")
		}

		if got := strings.Contains(string(symbols), "main.faultClock"); got != test.want {
			t.Errorf("tags %q: main.faultClock… among the symbols: got %t, want %t", test.tags, got, test.want)
		}
		if got := exec.Command("grep", "-q", ClockVariable, bin).Run() == nil; got != test.want {
			t.Errorf("tags %q: %s in the binary: got %t, want %t", test.tags, ClockVariable, got, test.want)
		}
	}
}
