package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// onAMac runs a script with only a few POSIX tools on the PATH. Its go reports an empty cache, and runs the given commands to build.
func onAMac(t *testing.T, build string, command ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for _, tool := range []string{"date", "dirname", "getconf", "grep"} {
		if path, err := exec.LookPath(tool); err == nil {
			if err := os.Symlink(path, filepath.Join(dir, tool)); err != nil {
				t.Fatal(err)
			}
		}
	}

	packages := "echo '" + strings.Repeat("a/b\n", 199) + "a/b'"
	for name, script := range map[string]string{
		"uname": "echo Darwin",
		"go":    "case $1 in list) " + packages + " ;; build) " + packages + " >&2; " + build + " ;; esac",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = []string{"PATH=" + dir}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestTheFirstBuildNeedsNoGNUTools(t *testing.T) {
	out, err := onAMac(t, "true", "scripts/build.sh")
	if err != nil {
		t.Errorf("the build failed: %v\n%s", err, out)
	}
	if !strings.Contains(out, "200 of 200 packages") {
		t.Errorf("got\n%s\nwant the progress up to 200 of 200 packages", out)
	}
	if strings.Contains(out, "not found") {
		t.Errorf("got\n%s\nwant no tool to be missing", out)
	}
}

func TestAFirstBuildThatFailsSaysWhy(t *testing.T) {
	out, err := onAMac(t, "echo 'a.go:1: syntax error' >&2; exit 1", "scripts/build.sh")
	if err == nil {
		t.Errorf("the build succeeded, want a failure:\n%s", out)
	}
	if !strings.Contains(out, "syntax error") {
		t.Errorf("got\n%s\nwant the compiler's message", out)
	}
}

func TestAnotherSystemIsPointedToCompose(t *testing.T) {
	for _, target := range []string{"demo", "test"} {
		out, err := onAMac(t, "true", "make", target)
		if err == nil {
			t.Errorf("make %s succeeded, want a refusal:\n%s", target, out)
		}
		if !strings.Contains(out, "docker compose up") {
			t.Errorf("make %s: got\n%s\nwant the advice to use docker compose up", target, out)
		}
		if strings.Contains(out, "Building") {
			t.Errorf("make %s: got\n%s\nwant the refusal before the build", target, out)
		}
	}
}

func TestImagesAreBuiltWithTheGoOfReleases(t *testing.T) {
	find := func(file, pattern string) string {
		text, err := os.ReadFile(file)
		match := regexp.MustCompile(pattern).FindSubmatch(text)
		if match == nil {
			t.Fatalf("%s has nothing like %s: %v", file, pattern, err)
		}
		return string(match[1])
	}
	want := find("scripts/versions.sh", `RELEASE_GO:-go(\d+\.\d+)`)
	for _, file := range []string{"Dockerfile", "docker-compose.yml", "docs/start/compose.md", "scripts/need-linux.sh"} {
		if got := find(file, `golang:(\d+\.\d+)`); got != want {
			t.Errorf("%s has Go %s, want %s", file, got, want)
		}
	}
}
