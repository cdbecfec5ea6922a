//go:build manual

package sim

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"
)

// TestRemovedFixes builds the simulation without each fix in turn, and prints the first seed that fails. A seed counts only if it
// passes with the fix.
func TestRemovedFixes(t *testing.T) {
	first, runs := seedRange(t, 1, 200)
	const mostMissed = 2
	missed := 0
	for _, f := range removedFixes {
		t.Run(f.commit, func(t *testing.T) {
			seed, found := firstFailure(f.build(t), first, runs)
			if seed == 0 {
				missed++
				fmt.Printf("| `%s` | %s | not found | |\n", f.commit, f.bug)
				return
			}
			fmt.Printf("| `%s` | %s | %d | %s |\n", f.commit, f.bug, seed, found.Violations[0].Rule)
			t.Log(found.Violations[0])
		})
	}
	if missed > mostMissed {
		t.Errorf("%d of %d bugs were not found, want at most %d", missed, len(removedFixes), mostMissed)
	}
}

// build returns a test binary without the fix. It adds its file to the overlay of the runtime, if scripts/simulate.sh has made one.
func (f removedFix) build(t *testing.T) string {
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	if path := os.Getenv("LEASEHOLD_SIM_OVERLAY"); path != "" {
		text, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(text, &overlay)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	write := func(name string, text []byte) string {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	overlay.Replace["../../"+f.file] = write("without.go", f.source(t))
	text, _ := json.Marshal(overlay) // never fails for this type
	binary := filepath.Join(dir, "sim.test")
	build := exec.Command("go", "test", "-c", "-o", binary, "-overlay", write("overlay.json", text), ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}

// firstFailure returns the lowest seed that fails with a binary, and passes with this one; 0 if there is none.
func firstFailure(binary string, first, runs uint64) (failed uint64, found runReport) {
	var mu sync.Mutex // guards the results
	var workers errgroup.Group
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for seed := first; seed < first+runs; seed++ {
		workers.Go(func() error {
			mu.Lock()
			needless := failed != 0 && failed < seed
			mu.Unlock()
			if needless {
				return nil
			}
			o := runPlanWith(binary, planOf(seed))
			if len(o.Violations) == 0 || len(runPlan(planOf(seed)).Violations) > 0 {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			if failed == 0 || seed < failed {
				failed, found = seed, o
			}
			return nil
		})
	}
	_ = workers.Wait() // none returns an error
	return failed, found
}
