//go:build system

package ui

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// removalCommands returns the manual's commands that preview and revoke what a person holds.
func removalCommands(t *testing.T) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(cluster.Root, "docs/operate/remove-a-person.md"))
	if err != nil {
		t.Fatal(err)
	}

	commands := regexp.MustCompile(`(?m)^leasehold lease revoke -(preview|sync) .*$`).FindAllString(string(page), 2)
	if len(commands) != 2 {
		t.Fatalf("the page has the commands %q, want a preview and a revocation", commands)
	}
	return commands
}
