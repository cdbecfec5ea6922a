package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestTable: runs of the same fault are added up, another form of cluster has its own row, and quantiles are computed
// over all runs.
func TestTable(t *testing.T) {
	ten := []float64{100, 200, 300, 400, 500, 600, 700, 800, 900, 1000}
	got := table([]result{
		{Form: "processes", Fault: "kill", Strikes: 10, Checked: 1000, Failover: ten, Gaps: ten},
		{Form: "processes", Fault: "kill", Strikes: 1, Checked: 234, Violations: 1, Failover: []float64{3000}, Gaps: []float64{3100}},
		{Form: "compose", Fault: "rolling restart", Strikes: 2, Checked: 10, Gaps: []float64{5, 15}, Stock: 1500, Bare: 900, BareFailed: 3},
	})
	for _, want := range []string{
		"| kill | processes | 11 | 1,234 | 1 | 0.60 s, 3.00 s | 0.60 s, 3.10 s |\n",
		"| rolling restart (stock clients with their retries: 0 of 1,500 calls failed; without: " +
			"3 of 900) | compose | 2 | 10 | 0 |  | 0.01 s, 0.01 s |\n",
		"| **all** | | **13** | **1,244** | **1** | | |\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant in it\n%s", got, want)
		}
	}
	if strings.Index(got, "| kill |") > strings.Index(got, "| rolling") {
		t.Errorf("got compose before processes:\n%s", got)
	}
}

// TestReplace: the text around the table is not changed.
func TestReplace(t *testing.T) {
	text := "a\n" + begin + "\n\nold\n" + end + "\nb\n"
	for range 2 {
		got, err := replace(text, "new\n")
		if want := "a\n" + begin + "\n\nnew\n\n" + end + "\nb\n"; err != nil || got != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
		text = got
	}
	if _, err := replace("a", "b"); err == nil {
		t.Error("a page without marks was taken")
	}
}

// TestWriteTable: the page gets the table for the runs in a directory, and is not changed if there are none.
func TestWriteTable(t *testing.T) {
	runs := t.TempDir()
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("docs/internals", 0o755); err != nil {
		t.Fatal(err)
	}
	text := begin + "\n\nold\n" + end + "\n"
	if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}

	if err := run(runs); err == nil {
		t.Error("a directory without runs was taken")
	}

	line := `{"form":"processes","fault":"kill","strikes":3,"checked":70}` + "\n"
	if err := os.WriteFile(filepath.Join(runs, "one.jsonl"), []byte(line), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := run(runs); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(page); err != nil || !strings.Contains(string(got), "| kill | processes | 3 | 70 |") {
		t.Errorf("the page holds %s (%v), want the row of the run", got, err)
	}
}
