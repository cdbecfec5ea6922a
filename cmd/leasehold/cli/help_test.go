package cli

// This test is inside the package to reach the tree of commands; all others go through Run.

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// eachCommand calls do with every visible command of the CLI and its path.
func eachCommand(do func(path string, cmd *cobra.Command)) {
	var walk func(*cobra.Command)
	walk = func(parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			if !cmd.Hidden {
				do(strings.TrimPrefix(cmd.CommandPath(), "leasehold "), cmd)
				walk(cmd)
			}
		}
	}
	root, _ := newRoot(Options{}, nil)
	walk(root)
}

// silentFlag matches a flag in the help without a description.
var silentFlag = regexp.MustCompile(`(?m)^ +(-\w, )?--[a-z-]+( [a-zA-Z=]+)? *$`)

// Each command has a summary, a description and an example; each flag has a description.
func TestHelpIsWhole(t *testing.T) {
	seen := 0
	eachCommand(func(path string, cmd *cobra.Command) {
		seen++
		if cmd.Short == "" {
			t.Errorf("%s: the short text is missing", path)
		}
		if cmd.Long == "" {
			t.Errorf("%s: the long text is missing", path)
		}
		if !strings.Contains(cmd.Example, "leasehold "+path) && !cmd.HasSubCommands() {
			t.Errorf("%s: example = %q, want the command in it", path, cmd.Example)
		}

		for line := range strings.Lines(cmd.Long + "\n") {
			if len(line) > 101 {
				t.Errorf("%s: a line of its help has %d characters, at most 100 fit: %s", path, len(line)-1, line)
			}
		}
		for _, flag := range silentFlag.FindAllString(cmd.LocalFlags().FlagUsages(), -1) {
			t.Errorf("%s: the flag %s says nothing", path, strings.TrimSpace(flag))
		}
	})

	if seen < 40 {
		t.Errorf("%d commands were seen, want at least 40", seen)
	}
}

// Each command in kit.AbsentCommands is really absent, its group exists, and its hint names existing commands.
func TestAbsentCommands(t *testing.T) {
	root, _ := newRoot(Options{}, nil)
	for path, hint := range kit.AbsentCommands {
		words := strings.Fields(path)
		group, name := root, words[len(words)-1]
		for _, word := range words[:len(words)-1] {
			group = kit.Subcommand(group, word)
			if group == nil {
				t.Fatalf("%s: there is no group %s", path, word)
			}
		}

		if kit.Subcommand(group, name) != nil {
			t.Errorf("%s is there", path)
		}

		for _, quoted := range regexp.MustCompile(`"leasehold ([a-z -]+)`).FindAllStringSubmatch(hint, -1) {
			if first, _, _ := strings.Cut(quoted[1], " "); first == "validate" || first == "tls" { // commands of the server's binary
				continue
			}
			if cmd, rest, err := root.Find(strings.Fields(quoted[1])); err != nil || cmd == root {
				t.Errorf("%s: the hint names %q, which is not there (%v, %v)", path, quoted[1], rest, err)
			}
		}
	}
}
