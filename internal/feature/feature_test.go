package feature_test

import (
	"io/fs"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/feature"
)

// TestTableDescribesEachLevel: the table has one section for each level up to Current, and each name is in that of its level.
func TestTableDescribesEachLevel(t *testing.T) {
	text, err := os.ReadFile("feature.go")
	if err != nil {
		t.Fatal(err)
	}
	sections := regexp.MustCompile(`(?m)^\t// Level \d+: `).Split(string(text), -1)
	if len(sections) != feature.Current+1 {
		t.Errorf("the table describes %d levels, want %d", len(sections)-1, feature.Current)
	}
	declared := regexp.MustCompile(`(?m)^\t(\w+) += (\d+)`)
	for level, section := range sections {
		for _, m := range declared.FindAllStringSubmatch(section, -1) {
			if m[2] != strconv.Itoa(level) {
				t.Errorf("%s has level %s, and is in the section of level %d", m[1], m[2], level)
			}
		}
	}
}

// TestOnlyTheStateMachineKnowsOldLevels: all other code runs at the floor or above it, so a check of such a level there is dead code.
func TestOnlyTheStateMachineKnowsOldLevels(t *testing.T) {
	table, err := os.ReadFile("feature.go")
	if err != nil {
		t.Fatal(err)
	}

	var old []string
	for _, m := range regexp.MustCompile(`(?m)^\t(\w+) += (\d+) //`).FindAllStringSubmatch(string(table), -1) {
		if level, _ := strconv.Atoi(m[2]); level <= feature.Floor {
			old = append(old, m[1])
		}
	}
	useOutsideComment := regexp.MustCompile(`(?m)^[^/\n]*\bfeature\.(` + strings.Join(old, "|") + `)\b`)

	repository := os.DirFS("../..")
	err = fs.WalkDir(repository, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (path == "fsm" || (path != "." && strings.HasPrefix(entry.Name(), "."))):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}

		text, err := fs.ReadFile(repository, path)
		if m := useOutsideComment.FindSubmatch(text); m != nil {
			t.Errorf("%s uses feature.%s, which every cluster that serves has", path, m[1])
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
