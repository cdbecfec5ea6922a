package harness

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Release is a release from which clusters are upgraded.
type Release struct {
	Commit string
	root   string // the root directory of the repository
}

// Releases returns the releases whose commits are listed in scripts/upgrade-from, oldest first.
func Releases(t *testing.T) (all []Release) {
	t.Helper()
	root, err := repositoryRoot()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "scripts/upgrade-from"))
	if err != nil {
		t.Fatal(err)
	}

	for _, commit := range strings.Fields(string(text)) {
		all = append(all, Release{commit, root})
	}
	return all
}

// LastRelease returns the newest of Releases.
func LastRelease(t *testing.T) Release {
	t.Helper()
	all := Releases(t)
	return all[len(all)-1]
}

// git runs git in the repository.
func (r Release) git(args ...string) ([]byte, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = r.root
	return cmd.Output()
}

// Build builds the release in dir, and returns the path of the binary. If a shallow clone lacks the commit, git fetches it from origin.
func (r Release) Build(t *testing.T, dir string) string {
	t.Helper()

	if _, err := r.git("cat-file", "-e", r.Commit+"^{commit}"); err != nil {
		if _, err := r.git("fetch", "--quiet", "--depth=1", "origin", r.Commit); err != nil {
			t.Fatalf("this clone lacks %s, from which clusters are upgraded (scripts/upgrade-from): fetch it, or clone in full", r.Commit)
		}
	}

	source, err := r.git("archive", r.Commit)
	if err != nil {
		t.Fatal(err)
	}
	untar := exec.Command("tar", "-x", "-C", dir)
	untar.Stdin = bytes.NewReader(source)
	if out, err := untar.CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v\n%s", r.Commit, err, out)
	}

	// "go run" keeps the linked binary in the build cache, which "go build" does not. Instead of running it, cp copies it.
	binary := filepath.Join(dir, "leasehold")
	build := exec.Command("go", "run", "-trimpath", "-ldflags=-s -w -X main.version=before", "-exec=cp", "./cmd/leasehold", binary)
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-gcflags=all=-dwarf=false")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", r.Commit, err, out)
	}
	return binary
}

// FeatureLevel returns the highest feature level that the release supports. Build must have been called.
func (r Release) FeatureLevel(t *testing.T) int {
	t.Helper()

	// The name of the constant and its package differ between releases.
	line, failed := r.git("grep", "-hE", "^const ([Ff]eatureLevel|Current) = ", r.Commit, "--", "fsm", "cmd", "internal/feature")
	_, number, _ := strings.Cut(string(line), "=")
	level, err := strconv.Atoi(strings.TrimSpace(number))
	if err != nil {
		t.Fatalf("the feature level of %s: %v, %v", r.Commit, failed, err)
	}
	return level
}
