package harness

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// BuildLoadgen builds the load generator, and returns the path of its binary.
func BuildLoadgen(t testing.TB) string {
	t.Helper()
	root, err := repositoryRoot()
	if err != nil {
		t.Fatal(err)
	}

	binary := filepath.Join(t.TempDir(), "loadgen")
	if out, err := exec.Command("go", "build", "-C", root, "-o", binary, "./scripts/loadgen").CombinedOutput(); err != nil {
		t.Fatalf("build the load generator: %v\n%s", err, out)
	}
	return binary
}
