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
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("apidiff: %v\n%s", err, &complaints)
	}

	var found []string
	for line := range strings.Lines(string(out)) {
		found = append(found, strings.TrimSpace(strings.TrimPrefix(line, "- ")))
	}
	checkBreaks(t, "client-breaks.txt", found)
}
