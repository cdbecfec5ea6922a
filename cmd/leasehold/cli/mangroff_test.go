//go:build integration

package cli_test

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
)

func TestGroffReadsTheManPages(t *testing.T) {
	dir := t.TempDir()
	var said bytes.Buffer
	if code := cli.Run(t.Context(), []string{"man", dir}, cli.Options{Stdout: &said, Stderr: &said, Version: "1.2.3"}); code != 0 {
		t.Fatalf("exit code %d: %s", code, &said)
	}

	pages, err := filepath.Glob(filepath.Join(dir, "*.1"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("got the pages %v (%v), want some", pages, err)
	}

	groff := exec.Command("groff", append([]string{"-man", "-Tascii", "-z"}, pages...)...) // names the page in each warning
	if out, err := groff.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("groff: got %v and %q, want success without warnings", err, out)
	}
}
