//go:build system

package ui

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// removalPolicy returns the policy that the manual gives for removing a person.
func removalPolicy(t *testing.T) string {
	t.Helper()
	return string(regexp.MustCompile("(?s)```hcl\n(.*?)```").FindSubmatch(removalPage(t))[1])
}

func removalPage(t *testing.T) []byte {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(cluster.Root, "docs/operate/revoke-access.md"))
	if err != nil {
		t.Fatal(err)
	}
	return page
}

// removalCommands returns the manual's commands that preview and revoke what a person holds.
func removalCommands(t *testing.T) []string {
	t.Helper()
	commands := regexp.MustCompile(`(?m)^leasehold lease revoke -(preview|sync) .*carol$`).FindAllString(string(removalPage(t)), 2)
	if len(commands) != 2 {
		t.Fatalf("the page has the commands %q, want a preview and a revocation", commands)
	}
	return commands
}
