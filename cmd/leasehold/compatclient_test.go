//go:build integration && !race

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestTheReleasedClientStays asks apidiff whether programs that compile with the last release's package client still do.
func TestTheReleasedClientStays(t *testing.T) {
	t.Parallel()
	released, err := filepath.Abs(releasedFile(t, "client.export"))
	if err != nil {
		t.Fatal(err)
	}
	var complaints strings.Builder
	cmd := exec.Command("go", "tool", "-modfile=scripts/tools.mod", "apidiff", "-incompatible", released, "./client")
	cmd.Dir, cmd.Stderr = "../..", &complaints
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.Output(); err != nil {
		t.Fatalf("apidiff: %v\n%s", err, &complaints)
	} else if len(out) > 0 {
		t.Errorf("package client has incompatible changes:\n%s", out)
	}
}
