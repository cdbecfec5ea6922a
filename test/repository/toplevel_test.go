//go:build integration

package repository

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// topLevel has the files and folders that belong into the root directory.
var topLevel = strings.Fields(`
	.ci .dockerignore .github .gitignore CHANGELOG.md CONTRIBUTING.md Dockerfile LICENSE Makefile README.md SECURITY.md
	doc.go docker-compose.yml go.mod go.sum
	backend backup client cluster cmd docs examples expiration fsm httpapi internal lessor packaging scripts server test`)

// A mistyped command can leave files in the root directory, where the next commit picks them up.
func TestNothingStrayIsCommittedAtTheTopLevel(t *testing.T) {
	out, err := exec.Command("git", "ls-files", "-z").Output()
	if err != nil {
		t.Fatalf("list the files of the repository: %v", err)
	}

	for path := range strings.SplitSeq(strings.TrimSuffix(string(out), "\x00"), "\x00") {
		if first, _, _ := strings.Cut(path, "/"); !slices.Contains(topLevel, first) {
			t.Errorf("%s is outside the known top level: remove it, or add %s to topLevel", path, first)
		}
	}
}
