package repository

import (
	"go/build/constraint"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testTags are the build tags of tests that "go test ./..." does not run. CONTRIBUTING.md says which command runs each.
var testTags = []string{"integration", "system", "faults", "servers", "manual"}

// releaseLine begins the files of "make test-release". They need both tags, because they use the helpers of the system tests.
const releaseLine = "//go:build system && release"

// builtWith reports whether a file is built on Linux with the given tag, without the race detector or with it.
func builtWith(line constraint.Expr, tag string) bool {
	for _, race := range []bool{false, true} {
		if line.Eval(func(t string) bool { return t == tag || t == "linux" || t == "unix" || (t == "race" && race) }) {
			return true
		}
	}
	return false
}

// TestOneCommandRunsEachTest: a test with a misspelled tag would never run, and one with two tags would run twice.
func TestOneCommandRunsEachTest(t *testing.T) {
	hasTests := regexp.MustCompile(`(?m)^func (Test|Fuzz)\w*\(\w+ \*testing\.[TF]\)`)
	tagged := 0
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}

		code, err := os.ReadFile(path)
		first, _, _ := strings.Cut(string(code), "\n")
		if err != nil || !constraint.IsGoBuild(first) || first == releaseLine || !hasTests.Match(code) {
			return err
		}
		line, err := constraint.Parse(first)
		if err != nil || builtWith(line, "") {
			return err
		}

		tagged++
		tags := slices.DeleteFunc(slices.Clone(testTags), func(tag string) bool { return !builtWith(line, tag) })
		if len(tags) != 1 {
			t.Errorf("%s has tests and is built with the tags %v, want exactly one of %v", path, tags, testTags)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	if tagged == 0 {
		t.Error("no tagged test was found")
	}
}

func TestCIRunsAllTestCommands(t *testing.T) {
	script, err := os.ReadFile(".ci/run")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(string(script), "\nmake test\nmake test-integration\nmake test-system\n") {
		t.Errorf(".ci/run does not end with the three test commands:\n%s", script)
	}
}
