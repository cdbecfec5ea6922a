//go:build integration

package repository

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// tinyTest returns a test file whose test records that it ran.
func tinyTest(buildLine, name, more string) string {
	return fmt.Sprintf(`%s

package tiny

import (
	"os"
	"testing"
)

func %[2]s(t *testing.T) {
	os.WriteFile(os.Getenv("RAN")+"/%[2]s", nil, 0o600)
	%[3]s
}
`, buildLine, name, more)
}

var tinyModule = map[string]string{
	"go.mod":           "module tiny\n\ngo 1.26\n",
	"Makefile":         "build:\n",
	"scripts/deps.sh":  "#!/bin/sh\n",
	"a/plain_test.go":  tinyTest("", "TestPlain", ""),
	"a/race_test.go":   tinyTest("//go:build race", "TestRace", ""),
	"a/norace_test.go": tinyTest("//go:build !race", "TestNoRace", ""),
	"a/system_test.go": tinyTest("//go:build system", "TestSystem", ""),
	"test/b/b_test.go": tinyTest("//go:build integration", "TestIntegration", ""),
	"test/d/d_test.go": tinyTest("", "TestSized", "_ = testing.Short()"),

	"scripts/lint-scripts.sh":  "#!/bin/sh\n", // the tiny module has no scripts to check
	"cmd/leasehold/version.go": "package leasehold\n",

	"test/interop/go.mod":           "module tiny/test/interop\n\ngo 1.26\n",
	"test/interop/c/plain_test.go":  tinyTest("", "TestNested", ""),
	"test/interop/c/tagged_test.go": tinyTest("//go:build integration", "TestNestedIntegration", ""),
}

// emptiedSteps are the functions of scripts/test.sh that need the real repository, or root.
const emptiedSteps = `
lint() { :; }
lint_other_systems() { :; }
lint_peers() { :; }
prepare_system() { :; }
replay() { :; }
`

// makeTest runs scripts/test.sh without emptiedSteps, on tinyModule with some other files.
func makeTest(t *testing.T, mode, ci string, other map[string]string) (ran []string, output string, err error) {
	t.Helper()
	script, err := os.ReadFile("scripts/test.sh")
	if err != nil {
		t.Fatal(err)
	}

	files := maps.Clone(tinyModule)
	maps.Copy(files, other)
	for _, sourced := range []string{"scripts/goflags.sh", "scripts/versions.sh"} {
		text, err := os.ReadFile(sourced)
		if err != nil {
			t.Fatal(err)
		}
		files[sourced] = string(text)
	}
	files["scripts/test.sh"] = strings.Replace(string(script), "\nlogs=", emptiedSteps+"logs=", 1)
	dir, records := t.TempDir(), t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	cmd := exec.Command("bash", filepath.Join(dir, "scripts/test.sh"), mode)
	cmd.Env = append(os.Environ(), "RAN="+records, "TMPDIR="+t.TempDir(), "CI="+ci, "RELEASE_GO=", "BAO_ADDR=http://127.0.0.1:1")
	out, err := cmd.CombinedOutput()

	entries, _ := os.ReadDir(records)
	for _, entry := range entries {
		ran = append(ran, entry.Name())
	}
	return ran, string(out), err
}

func TestMakeTestRunsTestsByTheirTags(t *testing.T) {
	ran, out, err := makeTest(t, "integration", "true", nil)
	want := []string{"TestIntegration", "TestNestedIntegration"}
	if err != nil || !slices.Equal(ran, want) {
		t.Errorf("got %v and the error %v, want %v:\n%s", ran, err, want, out)
	}
}

// timersAtOnce crashes the race detector of Go 1.26 in most runs.
const timersAtOnce = `//go:build race

package tiny

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimers(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		var waiters sync.WaitGroup
		for range 8 {
			waiters.Go(func() {
				for range 30_000 {
					<-time.After(0)
				}
			})
		}
		waiters.Wait()
	})
}
`

func TestTheRaceDetectorSurvivesVirtualTimers(t *testing.T) {
	_, out, _ := makeTest(t, "release", "true", map[string]string{"timers/timers_test.go": timersAtOnce})

	if !strings.Contains(out, "ok  \ttiny/timers") {
		t.Errorf("the package timers has not passed:\n%s", out)
	}
}

// fullSized are the tests of tinyModule that gain from a run with their full sizes or the race detector.
var fullSized = []string{"TestNoRace", "TestPlain", "TestRace", "TestSized"}

func TestAReleaseGetsFullSizesAndRealServersWithTheRaceDetector(t *testing.T) {
	files := map[string]string{}
	files["a/plain_test.go"] = tinyTest("", "TestPlain", `if testing.Short() { os.Remove(os.Getenv("RAN") + "/TestPlain") }`)
	files["a/server_test.go"] = tinyTest("//go:build integration && race", "TestWithAServer", "")
	files["a/system_test.go"] = tinyTest("//go:build system && race", "TestSystem", "")

	ran, out, _ := makeTest(t, "release", "true", files)

	want := append(slices.Clone(fullSized), "TestSystem", "TestWithAServer")
	if !slices.Equal(ran, want) {
		t.Errorf("got %v, want %v:\n%s", ran, want, out)
	}
}

func TestTheShortTestsInstallNothingAndNameTheOthers(t *testing.T) {
	ran, out, err := makeTest(t, "short", "true", map[string]string{
		"scripts/deps.sh": "#!/bin/sh\ntouch $RAN/installed\n",
		"a/plain_test.go": tinyTest("", "TestPlain", `if !testing.Short() || os.Getenv("BAO_ADDR") != "" { t.Fail() }`),
	})
	if want := []string{"TestNested", "TestNoRace", "TestPlain", "TestSized"}; err != nil || !slices.Equal(ran, want) {
		t.Errorf("got %v and the error %v, want %v:\n%s", ran, err, want, out)
	}
	for _, want := range []string{"(1 of 3)", "(3 of 3)", "make test-integration", "make test-system"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}

// These tests fail in the step that runs in the background, or in a pipeline.
func TestMakeTestReportsAFailure(t *testing.T) {
	for mode, buildLine := range map[string]string{"short": "", "integration": "//go:build integration"} {
		for _, file := range []string{"test/b/b_test.go", "test/interop/c/plain_test.go"} {
			_, out, err := makeTest(t, mode, "", map[string]string{file: tinyTest(buildLine, "TestBad", `t.Error("the reason")`)})
			if err == nil {
				t.Errorf("%s, %s: got success, want a failure:\n%s", mode, file, out)
			}
			if _, summary, _ := strings.Cut(out, "== done"); !strings.Contains(summary, "the reason") {
				t.Errorf("%s, %s: got\n%s\nwant the failure's reason at the end", mode, file, out)
			}
		}
	}
}

// systemFiles has a failing test for each step of "make test-system" and "make test-release" that selects tests by their files.
func systemFiles() map[string]string {
	files := map[string]string{"scripts/fuzz.sh": "#!/bin/sh\n"}
	for file, name := range map[string]string{
		"a/system_test.go":                "TestSystem",
		"cmd/e/e_test.go":                 "TestCommand",
		"test/compose/compose_test.go":    "TestCompose",
		"test/credentials/orphan_test.go": "TestCredentials",
		"test/docs/demo_test.go":          "TestDemo",
		"test/interop/ui/ui_test.go":      "TestUI",
		"test/packaging/balance_test.go":  "TestBalancers",
		"test/services/events_test.go":    "TestServices",
		"test/sim/world_test.go":          "TestSimulation",
	} {
		files[file] = tinyTest("//go:build system", name, `t.Error("with the Go", os.Getenv("RELEASE_GO")+".")`)
	}
	files["test/b/older_test.go"] = tinyTest(releaseLine, "TestOlder", `t.Error("with the Go", os.Getenv("RELEASE_GO")+".")`)
	return files
}

func TestCIGivesTheRaceDetectorToTheSimulationAndTheClient(t *testing.T) {
	files := systemFiles()
	files["test/sim/race_test.go"] = tinyTest("//go:build race", "TestWorld", `t.Error("a race")`)
	files["client/race_test.go"] = tinyTest("//go:build race", "TestClient", `t.Error("a race")`)

	_, out, _ := makeTest(t, "system", "true", files)

	_, summary, _ := strings.Cut(out, "== done")
	for _, name := range []string{"TestWorld", "TestClient"} {
		if !strings.Contains(summary, "--- FAIL: "+name+" ") {
			t.Errorf("the end does not name %s:\n%s", name, out)
		}
	}
}

// The steps divide the files among themselves, and some run in the background. None may lose a test or its failure.
func TestTheLongerCommandsRunAndReportEachOfTheirTests(t *testing.T) {
	for _, test := range []struct {
		mode, releaseGo string
		want            []string
	}{
		{"system", "local", []string{
			"TestBalancers", "TestCommand", "TestCompose", "TestCredentials", "TestDemo", "TestServices", "TestSimulation",
			"TestSystem", "TestUI",
		}},
		{"release", "", []string{"TestCommand", "TestCompose", "TestOlder", "TestSystem"}},
	} {
		ran, out, err := makeTest(t, test.mode, "true", systemFiles())
		ran = slices.DeleteFunc(ran, func(name string) bool { return slices.Contains(fullSized, name) && test.mode == "release" })
		if err == nil {
			t.Errorf("%s: got success, want a failure:\n%s", test.mode, out)
		}
		if !slices.Equal(ran, test.want) {
			t.Errorf("%s: ran %v, want %v:\n%s", test.mode, ran, test.want, out)
		}

		_, summary, _ := strings.Cut(out, "== done")
		for _, name := range test.want {
			if !strings.Contains(summary, "--- FAIL: "+name+" ") {
				t.Errorf("%s: the end does not name %s:\n%s", test.mode, name, summary)
			}
		}
		if want := "with the Go " + test.releaseGo + "."; !strings.Contains(summary, want) {
			t.Errorf("%s: no test says %q:\n%s", test.mode, want, summary)
		}
	}
}

func TestMakeTestSaysWhatItCouldNotRun(t *testing.T) {
	cannotInstall := map[string]string{"scripts/deps.sh": "#!/bin/sh\n[ $1 = -missing ] && echo redis-server\n"}
	for ci, fails := range map[string]bool{"": false, "true": true} {
		ran, out, err := makeTest(t, "integration", ci, cannotInstall)
		if len(ran) > 0 {
			t.Errorf("CI=%s: ran %v, want no test:\n%s", ci, ran, out)
		}
		if (err != nil) != fails {
			t.Errorf("CI=%s: got the error %v, want a failure: %t\n%s", ci, err, fails, out)
		}

		_, summary, _ := strings.Cut(out, "== done")
		if !strings.Contains(summary, "redis-server") {
			t.Errorf("CI=%s: the end does not name the missing package:\n%s", ci, out)
		}
		if !strings.Contains(summary, "./test/b") {
			t.Errorf("CI=%s: the end does not name the tests that need the package:\n%s", ci, out)
		}
	}
}
