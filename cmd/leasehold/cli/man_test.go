package cli

// This test is inside the package to reach the tree of commands, like help_test.go.

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Each command has a man page, and the pages are reproducible.
func TestManPages(t *testing.T) {
	t.Setenv("SOURCE_DATE_EPOCH", "1766188800")
	dir := filepath.Join(t.TempDir(), "man1")

	var out, errs bytes.Buffer
	code := Run(t.Context(), []string{"man", dir}, Options{Stdout: &out, Stderr: &errs, Version: "1.2.3"})
	if code != 0 {
		t.Fatalf("exit code = %d, want 0: %q", code, errs.String())
	}
	if out.Len() > 0 {
		t.Fatalf("standard output = %q, want nothing", out.String())
	}
	if !strings.Contains(errs.String(), "Wrote the manual pages to "+dir) {
		t.Fatalf("standard error = %q, want that the pages were written to %s", errs.String(), dir)
	}

	eachCommand(func(path string, cmd *cobra.Command) {
		page := filepath.Join(dir, "leasehold-"+strings.ReplaceAll(path, " ", "-")+".1")
		text, err := os.ReadFile(page)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			return
		}
		if !bytes.Contains(text, []byte(cmd.Short)) {
			t.Errorf("%s: its page is\n%.400s\nwant %q in it", path, text, cmd.Short)
		}
		if !bytes.Contains(text, []byte(`"Dec 2025" "Leasehold 1.2.3"`)) {
			t.Errorf("%s: its page is\n%.400s\nwant the date Dec 2025 and the version 1.2.3", path, text)
		}
	})

	if code := Run(t.Context(), []string{"man", filepath.Join(dir, "leasehold.1")}, Options{Stdout: &out, Stderr: &errs}); code != 1 {
		t.Errorf("into a file: exit code %d, want 1", code)
	}
}
