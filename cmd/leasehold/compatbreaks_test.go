//go:build !race

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// checkBreaks compares the breaks that a test has found with a list of deliberate ones. The list is a file beside the record of the last
// release, so the next release begins without one. Each line has a break as the test reports it, then " => ", and then the bold words with
// which its upgrade step begins in the changelog.
func checkBreaks(t *testing.T, listName string, found []string) {
	t.Helper()
	record := filepath.Dir(releasedFile(t, "interface.txt"))
	list, err := os.ReadFile(filepath.Join(record, listName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}

	for _, fault := range faultsOfBreaks(found, string(list), upgradeSteps(readPage(t, "../CHANGELOG.md"), version)) {
		t.Errorf("%s: %s", filepath.Join(record, listName), fault)
	}
}

// faultsOfBreaks describes the breaks that are not listed or have no upgrade step, and the entries of the list that are no breaks.
func faultsOfBreaks(found []string, list, steps string) (faults []string) {
	listed := make(map[string]string)
	for line := range strings.Lines(list) {
		if text, step, _ := strings.Cut(strings.TrimSpace(line), " => "); text != "" {
			listed[text] = step
		}
	}

	for _, text := range found {
		step, isListed := listed[text]
		switch {
		case !isListed:
			faults = append(faults, "this break is not listed: "+text)
		case step == "" || !strings.Contains(steps, "- **"+step):
			faults = append(faults, fmt.Sprintf("the changelog has no upgrade step %q for: %s", step, text))
		}
	}

	for _, text := range without(slices.Sorted(maps.Keys(listed)), found) {
		faults = append(faults, "this entry is no break: "+text)
	}
	return faults
}

// upgradeSteps returns the section "Check before you upgrade" of a release in the changelog, on one line.
func upgradeSteps(changelog, release string) string {
	_, entry, _ := strings.Cut(changelog, "\n## "+release)
	entry, _, _ = strings.Cut(entry, "\n## ")

	_, steps, _ := strings.Cut(entry, "\n### Check before you upgrade")
	steps, _, _ = strings.Cut(steps, "\n### ")
	return strings.Join(strings.Fields(steps), " ")
}

func TestABreakPassesOnlyWithItsUpgradeStep(t *testing.T) {
	t.Parallel()
	const changelog = `# Changelog

## 2.0.0

### Check before you upgrade

- **If a script runs
  seal,** stop the node instead.

### New

- **If you like,** try it.

## 1.0.0

### Check before you upgrade

- **If you use join,** stop.
`
	const gone = "command seal is gone"
	steps := upgradeSteps(changelog, "2.0.0")

	for name, c := range map[string]struct{ list, want string }{
		"a break with its step passes":       {gone + " => If a script runs seal\n", ""},
		"a break must be listed":             {"", "not listed"},
		"an entry must name a step":          {gone + "\n", "no upgrade step"},
		"other sections do not count":        {gone + " => If you like\n", "no upgrade step"},
		"earlier releases do not count":      {gone + " => If you use join\n", "no upgrade step"},
		"an entry without a break is a slip": {gone + " => If a script runs seal\nmetric a is gone => If a script runs seal\n", "no break"},
	} {
		got := strings.Join(faultsOfBreaks([]string{gone}, c.list, steps), "\n")
		if c.want == "" && got != "" {
			t.Errorf("%s: got %q, want no fault", name, got)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
