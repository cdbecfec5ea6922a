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

// Release is a release of Leasehold, which tests can build.
type Release struct {
	Commit string
	root   string // the root directory of the repository
}

// LastRelease returns the release whose commit is in scripts/upgrade-from.
func LastRelease(t *testing.T) Release {
	t.Helper()
	root, err := repositoryRoot()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "scripts/upgrade-from"))
	if err != nil {
		t.Fatal(err)
	}
	return Release{strings.TrimSpace(string(text)), root}
}

// ReleaseAt returns the release at a commit of this clone, which may be abbreviated or named by a tag.
func ReleaseAt(t *testing.T, commit string) Release {
	t.Helper()
	r := LastRelease(t)
	hash, err := r.git("rev-parse", "--verify", commit+"^{commit}")
	if err != nil {
		t.Fatalf("this clone has no commit %s: %v", commit, err)
	}
	r.Commit = strings.TrimSpace(string(hash))
	return r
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
