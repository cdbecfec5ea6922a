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
	if code != 0 || out.Len() > 0 || !strings.Contains(errs.String(), "Wrote the manual pages to "+dir) {
		t.Fatalf("exit code %d, %q, %q", code, out.String(), errs.String())
	}
	eachCommand(func(path string, cmd *cobra.Command) {
		page := filepath.Join(dir, "leasehold-"+strings.ReplaceAll(path, " ", "-")+".1")
		text, err := os.ReadFile(page)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			return
		}
		if !bytes.Contains(text, []byte(cmd.Short)) || !bytes.Contains(text, []byte(`"Dec 2025" "Leasehold 1.2.3"`)) {
			t.Errorf("%s: its page is\n%.400s", path, text)
		}
	})
	if code := Run(t.Context(), []string{"man", filepath.Join(dir, "leasehold.1")}, Options{Stdout: &out, Stderr: &errs}); code != 1 {
		t.Errorf("into a file: exit code %d, want 1", code)
	}
}
